#include "broker/partition/cluster_events.h"

namespace skein::shard {

void ClusterEvents::OnPeerUp(NodeNumber peer, ShardId shards) {
  state_.cluster.PeerUp(peer, shards);
  check_.Forget(peer);
  routes_.TellAll(state_.cluster.PartnerAt(peer));
  feed_.Start(peer);
  copies_.OnLink(peer);
}

void ClusterEvents::OnPeerDown(NodeNumber peer) {
  feed_.Stop(peer);
  for (ShardId shard = 0; shard < state_.cluster.ShardsOf(peer); ++shard)
    state_.MailTo({peer, shard}).clear();
  state_.cluster.PeerDown(peer);
  routes_.OnPeerDown(peer);
  check_.Forget(peer);
  forwarder_.OnPeerDown(peer);
  offers_.OnPeerDown(peer);
  registry_.OnPeerDown(peer);
  copies_.OnLink(peer);
}

void ClusterEvents::OnPeerGone(NodeNumber peer, bool gone) {
  state_.cluster.SetRefused(peer, gone);
  copies_.CheckWithin(0);
}

void ClusterEvents::OnRows(const std::vector<PlacedRow>& rows) {
  for (const PlacedRow& placed : rows) {
    if (placed.partition >= state_.cluster.partitions()) continue;
    copies_.OnRow(placed);
    if (copies_.deposed()) return;
    state_.cluster.SetStarved(placed.partition, placed.starved);
    SetRow(placed.partition, {placed.since, placed.row.owner});
  }
}

void ClusterEvents::SetRow(session::PartitionId partition, const PartitionRow& row) {
  const bool mine_before = state_.cluster.IsMine(partition);
  const bool changed = state_.cluster.SetRow(partition, row);
  if (state_.cluster.IsOurPart(partition)) handover_.OnRow(partition, mine_before && changed);
}

// A peer says that it has a partition, and may know it before the coordinator tells us. But nobody
// can take one of ours in this way, unless it is given away.
bool ClusterEvents::Believes(ShardAddress from, const RowChange& change) const {
  if (from.node() == state_.options.node) return true;
  if (state_.ports.placement == nullptr) return false;
  if (!state_.cluster.IsMine(change.partition)) return true;
  if (state_.cluster.IsOurPart(change.partition))
    return handover_.Gives(change.partition, change.row.node);
  return !state_.cluster.partition(change.partition).serving();
}

void ClusterEvents::On(ShardAddress from, const RowChange& change) {
  if (change.partition >= state_.cluster.partitions()) return;
  if (Believes(from, change)) SetRow(change.partition, change.row);
  const ShardId shards = state_.cluster.ShardsOf(from.node());
  if (change.row.node != from.node() || change.partition % shards != from.shard()) return;
  state_.cluster.SetServing(change.partition, change.row, change.serving);
  if (!change.serving && from.node() != state_.options.node)
    routes_.TellKnown(from, change.partition);
}

}  // namespace skein::shard
