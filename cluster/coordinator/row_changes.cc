#include "cluster/coordinator/row_changes.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"

namespace skein::cluster {

void RowChanges::Observe(uint64_t version, TimeMs now) {
  now_ = now;
  if (std::exchange(version_, version) != version) version_since_ = now;
  if (read_began_ != kNever) round_trip_ms_ = now - std::exchange(read_began_, kNever);
}

bool RowChanges::CanWait(const Asked& asked, const ClusterState& state) const {
  const replication::Row& from = asked.change.from;
  const replication::Row& to = asked.change.to;
  if (now_ - asked.at >= kMostYieldMs || from.owner != to.owner || from.in_sync == to.in_sync ||
      std::min(from.in_sync.size(), to.in_sync.size()) < rows_.policy().CopiesIn(state))
    return false;
  // While the change is open, the shard can neither drop a failed copy nor hand the partition over.
  const auto is_member = [&state](const replication::Copy& copy) {
    return state.Find(copy.node) != nullptr && state.Find(copy.node)->counted();
  };
  if (!absl::c_all_of(from.in_sync, is_member) || !absl::c_all_of(to.in_sync, is_member))
    return false;
  if (to.in_sync.size() > from.in_sync.size()) return true;
  const std::vector<shard::NodeNumber>& wanted = rows_.WantedOf(asked.partition);
  return !wanted.empty() && wanted.front() == self_ &&
         absl::c_all_of(from.in_sync, [&](const replication::Copy& copy) {
           return to.Has(copy) || !absl::c_linear_search(wanted, copy.node);
         });
}

size_t RowChanges::Apply(bool may_take, ClusterState* state) {
  const bool contended =
      state->version != version_ || now_ - version_since_ < kQuietRoundTrips * round_trip_ms_;
  const auto can_wait = [&](const Asked& asked) { return CanWait(asked, *state); };
  if (contended && absl::c_all_of(asked_, can_wait)) return 0;
  const auto due_end = absl::c_stable_partition(
      asked_, [&](const Asked& asked) { return may_take || asked.change.from.owner == self_; });
  for (auto asked = asked_.begin(); asked != due_end; ++asked)
    Change(asked->partition, self_, asked->change, state);
  return static_cast<size_t>(due_end - asked_.begin());
}

void RowChanges::Remove(size_t applied) {
  asked_.erase(asked_.begin(), asked_.begin() + static_cast<ptrdiff_t>(applied));
}

}  // namespace skein::cluster
