// Closes the connections that other parts of the shard have marked.
//
// Purpose: a part that finds a reason to close a connection is often in the middle of a delivery,
// where the session must stay. It notes the connection, and this module closes it later in the same
// turn. Thread: confined to the shard.
#pragma once

#include "broker/dispatch/drop_report.h"
#include "broker/protocol/lifecycle.h"
#include "broker/protocol/promises.h"
#include "broker/shard/access.h"
#include "broker/shard/module.h"
#include "broker/shard/state.h"

namespace skein::shard {

class ForcedCloses final : public Module {
 public:
  ForcedCloses(ShardState* state, Access* access, Promises* promises, Lifecycle* lifecycle,
               DropReport* report)
      : state_(*state),
        access_(*access),
        promises_(*promises),
        lifecycle_(*lifecycle),
        report_(*report) {}

  bool OnTurn() override {
    const bool more = access_.Recheck();
    CloseUnwelcome();
    if (!state_.out.overflowed.empty()) CloseOverflowed();
    return more;
  }
  bool OnDurable(session::Lsn /*durable*/) override {
    if (!state_.closing.empty() || promises_.any_refused()) EndClosing();
    return false;
  }

 private:
  // Clients that would not be let in any more.
  void CloseUnwelcome();
  // Transient sessions that exceed limits.max_session_memory.
  void CloseOverflowed();
  // Connections whose end waited for a record, and those that a refused publish ends.
  void EndClosing();

  ShardState& state_;
  Access& access_;
  Promises& promises_;
  Lifecycle& lifecycle_;
  DropReport& report_;
};

}  // namespace skein::shard
