#include "broker/partition/cluster_events.h"

#include "absl/algorithm/container.h"
#include "broker/partition/catalog_peers.h"

namespace skein::shard {

void ClusterEvents::On(const LinkUp& up) {
  const NodeNumber peer = up.node;
  if (up.same_process && !state_.cluster.IsEvicted(peer)) CloseTransientSubscribers();
  state_.cluster.PeerUp(peer, up.shards);
  for (Module* const module : modules_)
    module->OnPeerUp(peer);
  forwarder_.doubtful().Check();
}

// Nothing is kept for them while a link is down, and the peer acknowledges all the same.
void ClusterEvents::CloseTransientSubscribers() {
  const auto is_promised = [this](const auto& subscription) {
    return state_.subscriptions.options(subscription.second).qos != Qos::kAtMostOnce;
  };
  for (ConnectionSlot slot = 0; slot < state_.connections.slots(); ++slot) {
    Connection& connection = state_.connections[slot];
    if (!connection.open() || connection.session == kNoSession) continue;
    const session::Session& session = state_.sessions[connection.session];
    if (session.recorded() || absl::c_none_of(session.subscriptions, is_promised)) continue;
    lifecycle_.Close(connection, mqtt::ReasonCode::kUseAnotherServer,
                     "a link between nodes was down, and messages for this client may be missing");
  }
}

void ClusterEvents::Beat() {
  catalog_.Check();
  forwarder_.doubtful().Check();
  const ClusterMap& cluster = state_.cluster;
  if (state_.ports.placement != nullptr && forwarder_.begun() && cluster.Settled() &&
      !cluster.routes_missing().empty() && !cluster.keeps_unrouted())
    state_.ports.placement->ReportRefusing();
}

void ClusterEvents::On(const LinkDown& down) {
  const NodeNumber peer = down.node;
  for (ShardId shard = 0; shard < state_.cluster.ShardsOf(peer); ++shard)
    state_.MailTo({peer, shard}).clear();
  state_.cluster.PeerDown(peer);
  for (Module* const module : modules_)
    module->OnPeerDown(peer);
  forwarder_.doubtful().Check();
}

void ClusterEvents::Apply(const EvictionChanged& change) {
  state_.cluster.SetRefused(change.node, change.evicted);
  copies_.CheckWithin(0);
}

void ClusterEvents::Apply(const RowsChanged& change) {
  for (const PlacedRow& placed : change.rows) {
    if (placed.partition >= state_.cluster.partitions()) continue;
    copies_.OnRow(placed);
    if (copies_.deposed()) return;
    if (placed.row.owner == kNoNode && placed.row.epoch > 0 &&
        state_.cluster.IsOurPart(placed.partition)) {
      state_.ports.placement->ReportOrphan(placed.partition,
                                           copies_.table()[placed.partition].replica.end());
    }
    state_.cluster.SetStarved(placed.partition, placed.starved);
    homes_.resize(state_.cluster.partitions(), kNoNode);
    homes_[placed.partition] = placed.home;
    SetRow(placed.partition, {placed.since, placed.row.owner});
  }
  if (state_.options.id == 0) BorrowQuotas();
}

// A whole quota for each node, however few of its partitions are here: one queue may fill it.
void ClusterEvents::BorrowQuotas() {
  absl::flat_hash_set<NodeNumber> lenders;
  for (session::PartitionId partition = 0; partition < homes_.size(); ++partition) {
    if (state_.cluster.IsMine(partition)) lenders.insert(homes_[partition]);
  }
  lenders.erase(kNoNode);
  lenders.erase(state_.options.node);
  state_.budgets.Borrow(lenders.size());
}

void ClusterEvents::SetRow(session::PartitionId partition, const PartitionRow& row) {
  const bool mine_before = state_.cluster.IsMine(partition);
  const bool changed = state_.cluster.SetRow(partition, row);
  if (partition == kCatalogPartition) catalog_.Check();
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
