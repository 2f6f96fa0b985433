// Closes the connection of a worker that keeps a job for longer than its queue's `ack_deadline`.
//
// Purpose: looks at the workers' windows every kScanMs, so that a delivery pays nothing for the
// deadline. Without a deadline, it sends the jobs that have waited out a suspect's isolation.
// Thread: confined to the shard. Limits: a connection is closed up to two scans late.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::jobs {

class AckDeadlines : private Uses<Env, ConnectionTable, SessionTable, SubscriptionTable> {
 public:
  static constexpr TimeMs kScanMs = 200;
  static constexpr TimeMs kIsolationScanMs = 1'000;

  using Close = std::function<void(Connection&, EndCause)>;

  AckDeadlines(Uses uses, publish::Deliverer* deliverer, Close close)
      : Uses(uses), deliverer_(*deliverer), close_(std::move(close)) {}

  // The next scan would not find this worker among the members.
  void OnUnsubscribing(const session::Session& worker) {
    if (scan_at_ != kNever) watched_.insert(worker.slot());
  }

  void OnRedefined() { scan_at_ = 0; }

  // Returns when to call it again.
  TimeMs Run() {
    if (scan_at_ <= env_.now) Scan();
    return scan_at_;
  }

 private:
  // A connection, its generation, and a job's packet id.
  using Job = std::tuple<ConnectionSlot, uint32_t, PacketId>;
  using Running = absl::flat_hash_map<Job, TimeMs>;  // when a scan first saw it

  void Scan();
  // Adds the worker's jobs to `running`. Returns the queue of a job that is overdue, or null.
  const DeclaredQueue* FindOverdue(session::Session* worker, Running* running) const;

  publish::Deliverer& deliverer_;
  const Close close_;
  Running running_;
  std::set<SessionSlot> watched_;  // the next scan visits them, too
  TimeMs scan_at_ = 0;             // kNever: no queue is declared
};

}  // namespace skein::shard::jobs
