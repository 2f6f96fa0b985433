// Closes the connections that other parts of the shard have marked.
//
// Purpose: a part that finds a reason to close a connection is often in the middle of a delivery,
// where the session must stay. It notes the connection, and this module closes it later in the same
// turn. Thread: confined to the shard.
#pragma once

#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/promises.h"
#include "broker/shard/queues/drop_report.h"

namespace skein::shard::clients {

class ForcedCloses final : public Module,
                           private Uses<Env, Journal, ConnectionTable, SessionTable> {
 public:
  ForcedCloses(Uses uses, Access* access, publish::Promises* promises, Lifecycle* lifecycle,
               Claims* claims, queues::DropReport* report)
      : Uses(uses),
        access_(*access),
        promises_(*promises),
        lifecycle_(*lifecycle),
        claims_(*claims),
        report_(*report) {}

  bool OnTurn() override {
    const bool more = access_.Recheck();
    if (access_.has_findings()) CloseUnwelcome();
    if (!connections_.overflowed.empty()) CloseOverflowed();
    return more;
  }
  bool OnDurable(session::Lsn /*durable*/) override {
    if (!connections_.closing.empty() || promises_.any_refused()) EndClosing();
    return false;
  }
  // A reader whose stream goes would get nothing more, and no error. So it is disconnected once,
  // and its next SUBSCRIBE is refused with the cause.
  void OnRedefined(const Definitions& before) override;

 private:
  // Closes clients that would no longer be admitted, and ends the copies of revoked wills.
  void CloseUnwelcome();
  // Transient sessions that exceed limits.max_session_memory.
  void CloseOverflowed();
  // Finishes closes whose record is now durable, and closes connections after a refused publish.
  void EndClosing();

  Access& access_;
  publish::Promises& promises_;
  Lifecycle& lifecycle_;
  Claims& claims_;
  queues::DropReport& report_;
};

}  // namespace skein::shard::clients
