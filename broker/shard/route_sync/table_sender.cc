#include "broker/shard/route_sync/table_sender.h"

#include <iterator>
#include <string>
#include <vector>

namespace skein::shard::routes {

using session::PartitionId;

// A node that starts while an owner is offline has nobody else to ask for its partitions. But no
// SUBACK has waited for a node that is no member or has not enlisted, so its knowledge may be old.
bool TableSender::KnowsAllOf(PartitionId partition) const {
  if (!cluster_.partition(partition).routes_known) return false;
  return cluster_.IsMine(partition) ||
         (cluster_.counted() && cluster_.enlisted() && cluster_.MayPromise(env_.now) &&
          !cluster_.IsUp(cluster_.OwnerOf(partition)));
}

void TableSender::DropIncomplete(Transfer* transfer) const {
  transfer->complete.ForEach([&](PartitionId id) {
    if (!KnowsAllOf(id) || cluster_.partition(id).moved_at > transfer->moves)
      transfer->complete.Remove(id);
  });
}

void TableSender::OnPeerUp(NodeNumber peer) {
  transfers_.erase(peer);
  for (auto& [other, transfer] : transfers_)
    DropIncomplete(&transfer);
  Begin(peer);
}

// The receiver repeats its request until it has the table, so a transfer must not begin again.
void TableSender::OnMail(ShardAddress from, const RouteAsk& /*ask*/) {
  if (!transfers_.contains(from.node())) return Begin(from.node());
  transfers_[from.node()].paused = false;
}

void TableSender::OnMail(ShardAddress from, const RoutePace& pace) {
  if (pace.step == RoutePace::Step::kSliceEnd) {
    mail_.To(from).emplace_back(RoutePace{RoutePace::Step::kNextSlice});
  } else if (transfers_.contains(from.node())) {
    transfers_[from.node()].paused = false;
  }
}

void TableSender::Begin(NodeNumber peer) {
  Transfer transfer;
  transfer.moves = cluster_.moves();
  std::vector<Mail>& box = mail_.To(cluster_.PartnerAt(peer));
  for (PartitionId id = env_.options.id; id < cluster_.partitions(); id += env_.options.count) {
    transfer.complete.Set(id, KnowsAllOf(id));
    if (cluster_.IsMine(id))
      box.emplace_back(RowChange{id, cluster_.partition(id).row, cluster_.IsSaidToBeServed(id)});
  }
  box.emplace_back(RouteReset{cluster_.route_sequence()});
  if (!SendSlice(peer, &transfer)) transfers_[peer] = transfer;
}

bool TableSender::SendSlices() {
  bool more = false;
  for (auto each = transfers_.begin(); each != transfers_.end();) {
    Transfer& transfer = each->second;
    DropIncomplete(&transfer);
    const bool ended = !transfer.paused && SendSlice(each->first, &transfer);
    more |= !ended && !transfer.paused;
    each = ended ? transfers_.erase(each) : std::next(each);
  }
  return more;
}

bool TableSender::SendSlice(NodeNumber peer, Transfer* transfer) {
  // The peer lacks the routes of transient sessions, so its publishes race with them as with new
  // subscriptions.
  env_.ports.progress->replayed_at = env_.now;
  const ShardAddress partner = cluster_.PartnerAt(peer);
  std::vector<Mail>& box = mail_.To(partner);
  const size_t before = box.size();
  const auto is_sent = [&](routing::Destination to) {
    if (!ClusterMap::IsPartition(to)) return to == ClusterMap::ToRoute(cluster_.self());
    // Of a partition that is being loaded, only the other routes will follow as changes.
    const PartitionId id = ClusterMap::PartitionOf(to);
    return transfer->complete.Has(id) || cluster_.IsHere(id);
  };
  const auto send = [&](std::string_view name, routing::Destination to, uint32_t weight) {
    const PartitionId id = ClusterMap::IsPartition(to) ? ClusterMap::PartitionOf(to) : kNoPartition;
    box.emplace_back(RouteChange{cluster_.route_sequence(), id, weight, std::string(name)});
  };
  if (env_.Routes()->Walk(&transfer->cursor, env_.options.table_slice, is_sent, send)) {
    box.emplace_back(RouteReady{transfer->complete});
    return true;
  }
  transfer->paused = box.size() > before;
  if (transfer->paused) box.emplace_back(RoutePace{RoutePace::Step::kSliceEnd});
  return false;
}

}  // namespace skein::shard::routes
