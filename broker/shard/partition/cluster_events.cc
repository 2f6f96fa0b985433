#include "broker/shard/partition/cluster_events.h"

#include "absl/algorithm/container.h"
#include "broker/shard/catalog/catalog_peers.h"

namespace skein::shard::partition {

void ClusterEvents::On(const LinkUp& up) {
  const NodeNumber peer = up.node;
  if (up.same_process && !cluster_.IsEvicted(peer)) CloseTransientSubscribers();
  cluster_.PeerUp(peer, up.shards);
  if (up.retained_syncs) cluster_.SetRetainedSyncs(peer, up.site);
  for (Module* const module : modules_)
    module->OnPeerUp(peer);
  forwarder_.doubtful().Check();
}

// Nothing is kept for them while a link is down, and the peer acknowledges all the same.
void ClusterEvents::CloseTransientSubscribers() {
  const auto is_promised = [this](const auto& subscription) {
    return subscriptions_.options(subscription.second).qos != Qos::kAtMostOnce;
  };
  for (ConnectionSlot slot = 0; slot < connections_.slots(); ++slot) {
    Connection& connection = connections_[slot];
    if (!connection.open() || connection.session == kNoSession) continue;
    const session::Session& session = sessions_[connection.session];
    if (session.recorded() || absl::c_none_of(session.subscriptions, is_promised)) continue;
    lifecycle_.Close(connection, EndCause::kMessagesMissed);
  }
}

void ClusterEvents::Beat() {
  catalog_.Check();
  forwarder_.doubtful().Check();
  if (env_.ports.placement != nullptr && forwarder_.begun() && cluster_.Settled() &&
      !cluster_.routes_missing().empty() && !cluster_.keeps_unrouted())
    env_.ports.placement->ReportRefusing();
}

void ClusterEvents::On(const LinkDown& down) {
  const NodeNumber peer = down.node;
  for (ShardId shard = 0; shard < cluster_.ShardsOf(peer); ++shard)
    mail_.To({peer, shard}).clear();
  for (session::PartitionId partition = 0; partition < cluster_.partitions(); ++partition) {
    if (cluster_.OwnerOf(partition) == peer) retained_.OnOwnerUnlinked(partition);
  }
  cluster_.PeerDown(peer);
  for (Module* const module : modules_)
    module->OnPeerDown(peer);
  forwarder_.doubtful().Check();
}

void ClusterEvents::Apply(const EvictionChanged& change) {
  cluster_.SetRefused(change.node, change.evicted);
  cluster_.SetAnnouncedStop(change.node, change.planned);
  copies_.CheckWithin(0);
}

void ClusterEvents::Apply(const RowsChanged& change) {
  for (const PlacedRow& placed : change.rows) {
    if (placed.partition >= cluster_.partitions()) continue;
    copies_.OnRow(placed);
    if (copies_.deposed()) return;
    if (placed.row.owner == kNoNode && placed.row.epoch > 0 &&
        cluster_.IsOurPart(placed.partition)) {
      env_.ports.placement->ReportOrphan(placed.partition,
                                         copies_.table()[placed.partition].replica.end());
    }
    cluster_.SetCopies(placed.partition, placed.row);
    cluster_.SetStarved(placed.partition, placed.starved);
    homes_.resize(cluster_.partitions(), kNoNode);
    homes_[placed.partition] = placed.home;
    SetRow(placed.partition, {placed.since, placed.row.owner});
  }
  if (env_.options.id == 0) BorrowQuotas();
}

// A whole quota for each node, however few of its partitions are here: one queue may fill it.
void ClusterEvents::BorrowQuotas() {
  absl::flat_hash_set<NodeNumber> lenders;
  for (session::PartitionId partition = 0; partition < homes_.size(); ++partition) {
    if (cluster_.IsMine(partition)) lenders.insert(homes_[partition]);
  }
  lenders.erase(kNoNode);
  lenders.erase(env_.options.node);
  quota_.budgets.Borrow(lenders.size());
  quota_.connector_budgets.Borrow(lenders.size());
}

void ClusterEvents::SetRow(session::PartitionId partition, const PartitionRow& row) {
  const bool mine_before = cluster_.IsMine(partition);
  if (row.epoch > cluster_.partition(partition).row.epoch) retained_.OnOwnerLost(partition);
  const bool changed = cluster_.SetRow(partition, row);
  if (partition == catalog::kCatalogPartition) catalog_.Check();
  if (cluster_.IsOurPart(partition)) handover_.OnRow(partition, mine_before && changed);
}

// A peer says that it has a partition, and may know it before the coordinator tells us. But nobody
// can take one of ours in this way, unless it is given away.
bool ClusterEvents::Believes(ShardAddress from, const RowChange& change) const {
  if (from.node() == env_.options.node) return true;
  if (env_.ports.placement == nullptr) return false;
  if (!cluster_.IsMine(change.partition)) return true;
  if (cluster_.IsOurPart(change.partition))
    return handover_.Gives(change.partition, change.row.node);
  return !cluster_.IsSaidToBeServed(change.partition);
}

void ClusterEvents::OnMail(ShardAddress from, const RowChange& change) {
  mail_.PassOn(from, change);
  if (change.partition >= cluster_.partitions()) return;
  if (Believes(from, change)) SetRow(change.partition, change.row);
  const ShardId shards = cluster_.ShardsOf(from.node());
  if (change.row.node != from.node() || change.partition % shards != from.shard()) return;
  cluster_.SetServing(change.partition, change.row, change.serving);
  if (!change.serving && from.node() != env_.options.node)
    routes_.TellKnown(from, change.partition);
}

}  // namespace skein::shard::partition
