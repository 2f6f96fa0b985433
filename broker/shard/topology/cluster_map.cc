#include "broker/shard/topology/cluster_map.h"

#include "broker/base/check.h"

namespace skein::shard {

using session::PartitionId;

ClusterMap::ClusterMap(const ShardOptions& options, Partitions* own)
    : own_(*own),
      node_(options.node),
      shard_(options.id),
      shards_(options.count),
      members_(options.members),
      partitions_(options.table.size()),
      sites_{{options.node, options.site}},
      rows_(options.rows) {
  SKEIN_CHECK(options.partitions <= kMaxPartitions) << options.partitions << " partitions";
  table_.resize(ShardAddress(node_, shards_).index());
  for (ShardId shard = 0; shard < shards_; ++shard) {
    Other& other = table_[ShardAddress(node_, shard).index()];
    other.up = other.routes_known = true;
  }
  for (PartitionId id = 0; id < partitions_.size(); ++id)
    partitions_[id].row = options.table[id];
  ListOthers();
  Refresh();
}

void ClusterMap::ListOthers() {
  others_.clear();
  partners_.clear();
  unaware_ = 0;
  for (size_t index = 0; index < table_.size(); ++index) {
    const ShardAddress other = ShardAddress::At(index);
    if (!table_[index].up || other == self()) continue;
    others_.push_back(other);
    if (other.node() == node_) continue;
    if (other == PartnerAt(other.node())) {
      partners_.push_back(other);
    } else if (table_[index].routes_applied == 0 && !table_[index].skipped) {
      ++unaware_;
    }
  }
  applied_changed_ = true;
  FindUnlinked();
}

void ClusterMap::FindUnlinked() {
  any_unlinked_ =
      await_members_ && std::any_of(members_.begin(), members_.end(), [this](NodeNumber member) {
        return !IsUp(member) && !IsEvicted(member) &&
               std::find(excused_.begin(), excused_.end(), member) == excused_.end();
      });
}

void ClusterMap::SetRefused(NodeNumber node, bool refused) {
  if (refused) {
    refused_.insert(node);
  } else {
    refused_.erase(node);
  }
  FindUnlinked();
}

void ClusterMap::SetAnnouncedStop(NodeNumber node, bool planned) {
  if (planned) {
    planned_stops_.insert(node);
  } else {
    planned_stops_.erase(node);
  }
}

void ClusterMap::SetExcused(std::vector<NodeNumber> excused) {
  excused_ = std::move(excused);
  FindUnlinked();
}

void ClusterMap::PeerUp(NodeNumber node, ShardId shards) {
  if (shards_of_.size() <= node) shards_of_.resize(node + size_t{1});
  shards_of_[node] = shards;
  const size_t end = ShardAddress(node, shards).index();
  if (table_.size() < end) table_.resize(end);
  PeerDown(node);
  for (ShardId shard = 0; shard < shards; ++shard)
    other({node, shard}) = {.up = true};
  ListOthers();
  Refresh();
}

void ClusterMap::PeerDown(NodeNumber node) {
  for (ShardId shard = 0; shard < kMaxShardsANode; ++shard) {
    const ShardAddress address(node, shard);
    if (address.index() < table_.size()) other(address) = Other();
  }
  for (PartitionView& partition : partitions_)
    if (partition.served.node == node) partition.served = {};
  ListOthers();
  Refresh();
}

void ClusterMap::SetRetainedSyncs(NodeNumber node, Site site) {
  for (ShardId shard = 0; shard < ShardsOf(node); ++shard)
    other({node, shard}).retained_syncs = true;
  sites_[node] = std::move(site);
}

bool ClusterMap::IsInSync(PartitionId id, NodeNumber node) const {
  const auto is_there = [node](const replication::Copy& copy) { return copy.node == node; };
  return OwnerOf(id) == node ||
         (id < rows_.size() &&
          std::any_of(rows_[id].in_sync.begin(), rows_[id].in_sync.end(), is_there));
}

void ClusterMap::SetSkipped(NodeNumber node, bool skipped) {
  for (ShardId shard = 0; shard < ShardsOf(node); ++shard)
    other({node, shard}).skipped = skipped;
  ListOthers();
}

void ClusterMap::DoubtUnservedRoutes() {
  for (PartitionView& partition : partitions_)
    partition.routes_known = false;
  Refresh();
}

void ClusterMap::SetRoutesKnown(ShardAddress address, const PartitionSet& partitions) {
  other(address).routes_known = true;
  partitions.ForEach([this](PartitionId id) { partitions_[id].routes_known |= !IsMine(id); });
  Refresh();
}

void ClusterMap::SetMembers(std::vector<NodeNumber> members, bool some_away) {
  members_ = std::move(members);
  some_away_ = some_away;
  await_members_ = true;
  FindUnlinked();
}

void ClusterMap::SetLease(bool counted, TimeMs until, TimeMs confirmed_until) {
  confirmed_until_ = confirmed_until;
  counted_until_ = counted ? until : 0;
  if (counted == counted_) return;
  // Who was not counted may have missed what others subscribed to.
  if (counted) DoubtUnservedRoutes();
  counted_ = counted;
  keeps_unrouted_ = false;
  Refresh();
}

bool ClusterMap::AllMembersUp() const {
  return std::all_of(members_.begin(), members_.end(),
                     [this](NodeNumber member) { return IsUp(member); });
}

bool ClusterMap::Joined() const {
  if (!clustered()) return true;
  const auto known = [this](NodeNumber member) {
    if (member == node_) return true;
    if (!IsUp(member)) return false;
    for (ShardId shard = 0; shard < ShardsOf(member); ++shard) {
      if (!other({member, shard}).routes_known) return false;
    }
    return true;
  };
  return std::all_of(members_.begin(), members_.end(), known);
}

bool ClusterMap::AwaitsTables() const {
  return std::any_of(others_.begin(), others_.end(),
                     [this](ShardAddress shard) { return other(shard).resyncing; });
}

bool ClusterMap::Settled() const {
  bool settled = counted_;
  routes_missing_.ForEach([&](PartitionId id) { settled &= !IsOwnerUp(id); });
  return settled;
}

bool ClusterMap::RoutesApplied(uint64_t sequence) {
  if (await_members_ && !AllMembersUp()) return false;
  if (std::exchange(applied_changed_, false)) {
    applied_ = UINT64_MAX;
    for (const ShardAddress partner : partners_) {
      if (!other(partner).skipped) applied_ = std::min(applied_, other(partner).routes_applied);
    }
  }
  return unaware_ == 0 && applied_ >= sequence;
}

ShardAddress ClusterMap::OwnerShard(PartitionId id) const {
  return ShardAt(OwnerOf(id), id);
}

ShardAddress ClusterMap::ShardAt(NodeNumber node, PartitionId id) const {
  const ShardId shards = node == kNoNode ? ShardId{0} : ShardsOf(node);
  return shards == 0 ? ShardAddress() : ShardAddress(node, static_cast<ShardId>(id % shards));
}

bool ClusterMap::IsServed(PartitionId id) const {
  if (!clustered()) return true;
  if (!IsSaidToBeServed(id)) return false;
  const ShardAddress owner = OwnerShard(id);
  return owner && IsUp(owner) && other(owner).routes_known;
}

bool ClusterMap::ServesAnyHere() const {
  for (PartitionId id = shard_; id < partitions_.size(); id += shards_) {
    if (IsServedHere(id)) return true;
  }
  return !clustered();
}

bool ClusterMap::IsMoving(PartitionId id) const {
  return clustered() && !IsSaidToBeServed(id) && IsOwnerUp(id);
}

bool ClusterMap::HasReachableCopy(PartitionId id) const {
  const auto is_up = [this](const replication::Copy& copy) { return IsUp(copy.node); };
  return IsOwnerUp(id) || (id < rows_.size() &&
                           std::any_of(rows_[id].in_sync.begin(), rows_[id].in_sync.end(), is_up));
}

bool ClusterMap::SetRow(PartitionId id, const PartitionRow& row) {
  PartitionView& partition = partitions_[id];
  if (row.epoch <= partition.row.epoch) return false;
  partition.row = row;
  partition.moved_at = ++moves_;
  partition.settling = partition.unanswered;
  Refresh(id);
  return true;
}

void ClusterMap::Enter(PartitionId id, Partition::State state) {
  const bool was_served = IsServedHere(id);
  own_[id].Enter(state);
  if (!clustered() || IsServedHere(id) == was_served) return;
  if (!was_served) ++partitions_[id].servings;
  Refresh(id);
}

void ClusterMap::SetServing(PartitionId id, const PartitionRow& row, bool serving) {
  PartitionRow& served = partitions_[id].served;
  if (row.epoch < served.epoch || row.epoch == 0) return;
  if (row.epoch > partitions_[id].claimed.epoch) partitions_[id].claimed = row;
  served = serving ? row : PartitionRow();
  if (serving) ++partitions_[id].servings;
  Refresh(id);
}

void ClusterMap::CountAnswered(PartitionId id, uint64_t sent_at) {
  PartitionView& partition = partitions_[id];
  --partition.unanswered;
  if (sent_at < partition.moved_at && --partition.settling == 0) NoteOpened();
}

void ClusterMap::NoteStopped(PartitionId id) {
  PartitionView& partition = partitions_[id];
  partition.moved_at = ++moves_;
  partition.settling = partition.unanswered;
  stopped_.Add(id);
  ++version_;
}

PartitionSet ClusterMap::Resume(const PartitionSet& partitions) {
  PartitionSet resumed;
  if (stopped_.empty()) return resumed;
  partitions.ForEach([&](PartitionId id) {
    if (!stopped_.Has(id)) return;
    stopped_.Remove(id);
    resumed.Add(id);
  });
  return resumed;
}

void ClusterMap::Refresh() {
  for (PartitionId id = 0; id < partitions_.size(); ++id)
    Refresh(id);
}

void ClusterMap::Refresh(PartitionId id) {
  const bool served = IsServed(id);
  partitions_[id].routes_known |= served;
  unserved_.Set(id, !served);
  routes_missing_.Set(id, !partitions_[id].routes_known);
  ++version_;
}

}  // namespace skein::shard
