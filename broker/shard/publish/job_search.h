// Which shards are asked about a repeated job, and who gets it if none of them has it.
//
// Purpose: the job visits each shard that has members of its group. It also visits the owner of
// each partition, since the member that got it may have left. When a link ends, two copies of the
// job can search at once, and both find nothing. So every search ends on one shard, the arbiter,
// which chooses the same destination for both. That destination then recognises the second copy.
// Thread: confined to the shard. Limits: remembers kMostJobs jobs.
#pragma once

#include <deque>
#include <optional>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::publish {

// Each `job` is a GroupDedupId().
class JobSearch final : public Module, private Uses<Env, ClusterMap> {
 public:
  static constexpr size_t kMostJobs = 16'384;
  // For so long after a link has ended, any partition of that peer may have a repeated job.
  static constexpr TimeMs kDoubtMs = 10'000;

  JobSearch(Uses uses, const DedupWindow* window) : Uses(uses), window_(*window) {}

  // False for a partition that cannot be asked now. A job does not wait behind held or unanswered
  // messages: it may be a part of one of them, and the two would wait for each other for ever.
  bool Answers(routing::Destination to) const {
    return !ClusterMap::IsPartition(to) || cluster_.IsServed(ClusterMap::PartitionOf(to));
  }

  // Returns true if a session of this shard was given the job.
  bool Visit(uint64_t job, GroupTrail* trail);
  // Returns a partition that may have a repeated job of the group, and cannot be asked now.
  std::optional<session::PartitionId> FindAwaited(std::string_view group,
                                                  const PartitionSet& searched = {}) const;
  // True if no failover will bring the partition back. Its repeated jobs then enter the outbox at
  // once, so that their publishers can go on.
  bool AwaitsRestart(session::PartitionId partition) const {
    return env_.ports.placement == nullptr && !cluster_.IsOwnerUp(partition);
  }
  // Returns the next shard to visit, or an empty address if the search ends here. Returns nothing
  // if the group has no member. The trail ends with this shard.
  std::optional<ShardAddress> NextOf(std::string_view group, const GroupTrail& trail) const;
  // Returns the destination of an earlier copy even if its member has left, and else `picked`.
  routing::Destination Choose(uint64_t job, const routing::RouteTable::SharedRoute& route,
                              const GroupTrail& trail, routing::Destination picked);

  // Returns true if another copy has searched here for the mail's job. The mail then loses the
  // groups that have the job, and searches if the other copy may have reached a member elsewhere.
  bool MeetsOtherCopy(ForwardedPublish* mail);

  void OnPeerDown(NodeNumber peer) override { doubt_until_[peer] = env_.now + kDoubtMs; }

 private:
  struct Sought {
    std::optional<routing::Destination> chosen;  // where this shard has sent a copy
    uint8_t rechecks = 8;  // so many more searches may begin here, so that no job circles
  };

  // True if this shard has sent a copy to a reachable shard that is not on the trail.
  bool LeadsOn(const Sought& sought, const GroupTrail& trail) const;
  bool AsksAllPartitions(const routing::RouteTable::SharedRoute& route) const;

  const DedupWindow& window_;
  absl::flat_hash_map<uint64_t, Sought> sought_;
  std::deque<uint64_t> order_;  // the keys of sought_, the oldest first
  absl::flat_hash_map<NodeNumber, TimeMs> doubt_until_;
};

}  // namespace skein::shard::publish
