// Keeps the queues of each tenant within its max_queued_bytes.
//
// Purpose: tells each tenant what its queues on this shard hold. Its portions of shared queues
// count as queues. If a tenant is over its quota on the node, its largest queues are capped and cut
// to one level, on whichever shards they are. A queue that cannot be cut is only capped, and no
// other queue pays for what it holds beyond its cap. Thread: confined to the shard. Limits: kSlice
// sessions a turn. queues::TenantCaps bounds what a tenant queues between two looks.
#pragma once

#include <map>
#include <vector>

#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/queue_trimmer.h"
#include "broker/shard/queues/tenant_caps.h"

namespace skein::shard {

class TenantQueues final : public Module,
                           private Uses<Env, ClusterMap, SessionTable, SubscriptionTable, Quota> {
 public:
  static constexpr size_t kSlice = 2'000;
  // The pause between two looks. It grows with the number of tenants and sessions.
  static constexpr TimeMs kLookEveryMs = 20;

  TenantQueues(Uses uses, queues::Portions* portions, queues::TenantCaps* caps,
               queues::QueueTrimmer* trimmer, jobs::EndedSessions* ended)
      : Uses(uses), portions_(*portions), caps_(*caps), trimmer_(*trimmer), ended_(*ended) {}

  bool OnTurn() override { return (env_.tenants.used() || !env_.tenants.empty()) && RunSome(); }
  TimeMs NextWake() const override { return next_at_; }

 private:
  struct Queue {
    SessionRef session;
    uint64_t ended = 0;  // see EndedSessions::Charged; 0: the queue has a session
    uint64_t bytes = 0;  // up to its cap
    uint64_t beyond_cap = 0;
  };

  bool RunSome();
  // Reports every seat, and fills over_.
  void Look();
  // Adds the next kSlice sessions to over_. Returns true after the last session.
  bool CollectSome();
  void Collect(const session::Session& session);
  bool CanBeCut(const session::Session& session) const;
  // queues: the largest first.
  uint64_t LevelOf(tenants::Seat* seat, uint64_t excess, const std::vector<Queue>& queues) const;
  void CutLargest(uint32_t number, std::vector<Queue>* queues);

  queues::Portions& portions_;
  queues::TenantCaps& caps_;
  queues::QueueTrimmer& trimmer_;
  jobs::EndedSessions& ended_;
  TimeMs look_at_ = 0;
  TimeMs next_at_ = kNever;
  size_t slot_ = 0;
  std::map<uint32_t, std::vector<Queue>> over_;  // by seat; not empty during a pass
};

}  // namespace skein::shard
