// Which shards are asked about a repeated job, and who gets it if none of them has it.
//
// Purpose: the job visits each shard that has members of its group. When a link ends, two copies of
// the job can do so at once, and both find nothing. So every search ends on the group's first
// shard, which chooses the same destination for both. That destination then recognises the second
// copy. Thread: confined to the shard. Limits: remembers the last kMostJobs jobs.
#pragma once

#include <deque>
#include <optional>
#include <span>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/services.h"

namespace skein::shard::publish {

// Each `job` is a GroupDedupId().
class JobSearch : private Uses<Env, ClusterMap> {
 public:
  static constexpr size_t kMostJobs = 16'384;

  explicit JobSearch(Uses uses) : Uses(uses) {}

  // False for a partition that cannot be asked now. A job does not wait behind held or unanswered
  // messages: it may be a part of one of them, and the two would wait for each other for ever.
  bool Answers(routing::Destination to) const {
    return !ClusterMap::IsPartition(to) || cluster_.IsServed(ClusterMap::PartitionOf(to));
  }
  // Returns the next shard to visit, or an empty address if the search ends here. Returns nothing
  // if the group has no member. `tried` ends with this shard.
  std::optional<ShardAddress> NextOf(std::string_view group,
                                     std::span<const ShardAddress> tried) const;

  void NoteSought(uint64_t job);
  bool WasSought(uint64_t job) const { return chosen_.contains(job); }
  // Returns the destination of an earlier copy if that still takes jobs, and else `picked`.
  routing::Destination Choose(uint64_t job, const routing::RouteTable::SharedRoute& route,
                              routing::Destination picked);

 private:
  absl::flat_hash_map<uint64_t, std::optional<routing::Destination>> chosen_;
  std::deque<uint64_t> order_;  // the keys of chosen_, the oldest first
};

}  // namespace skein::shard::publish
