#include "broker/shard/route_sync/route_replica.h"

#include <algorithm>
#include <string>

namespace skein::shard::routes {

using routing::Destination;
using routing::FilterId;
using routing::Fullness;
using session::PartitionId;
using session::Session;

namespace {

// All other mail waits behind the routes of a loaded partition, so few of them may be under way.
constexpr uint64_t kMostUnappliedRoutes = 2'048;
// A peer that confirms nothing delays the partition for so long.
constexpr TimeMs kMostStalledMs = 2'000;

bool IsShared(std::string_view filter) {
  return filter.starts_with("$share/");
}

}  // namespace

uint32_t RouteReplica::PlainWeightOf(const Key& route) const {
  const uint32_t flag = counts_.HasOnlyConnectors(route) ? routing::kOnlyConnectors : 0;
  const auto found = marked_routes_.find(route);
  if (found == marked_routes_.end()) return flag | 1;
  size_t fullest = routing::kFullnessCount - 1;
  while (fullest > 0 && found->second[fullest] == 0)
    --fullest;
  return flag | routing::WeightOf(static_cast<Fullness>(fullest));
}

bool RouteReplica::Mark(const Session& session, FilterId filter, Fullness fullness) {
  const auto old = marks_.extract(std::pair(session.slot(), filter));
  if (old.empty() && fullness == Fullness::kNone) return false;
  const Key route(filter, cluster_.RouteTo(session.key));
  const uint32_t before = PlainWeightOf(route);
  if (!old.empty()) --marked_routes_[route][static_cast<size_t>(old.mapped())];
  if (fullness != Fullness::kNone) {
    marks_[{session.slot(), filter}] = fullness;
    ++marked_routes_[route][static_cast<size_t>(fullness)];
  }
  const uint32_t weight = PlainWeightOf(route);
  if (routing::FullnessOf(weight) == Fullness::kNone) marked_routes_.erase(route);
  return weight != before;
}

void RouteReplica::OnFullness(const Session& session) {
  for (const auto& [filter, handle] : session.subscriptions)
    OnFullness(session, filter);
}

void RouteReplica::OnFullness(const Session& session, FilterId filter) {
  if (!cluster_.has_others()) return;
  const std::string_view text = subscriptions_.text(filter);
  const Destination to = cluster_.RouteTo(session.key);
  if (IsShared(text)) return OnGroup(text, to);
  const bool queues =
      subscriptions_.options(session.subscriptions.at(filter)).qos != Qos::kAtMostOnce;
  if (Mark(session, filter, queues ? session.fullness : Fullness::kNone))
    Announce(text, to, PlainWeightOf({filter, to}));
}

void RouteReplica::OnRefusedFilter(std::string_view filter) {
  if (!cluster_.has_others()) return;
  const Key route(subscriptions_.Find(filter), ClusterMap::ToRoute(cluster_.self()));
  const bool wanted =
      route.first != routing::kNoFilter && counts_.IsWanted(route.first, route.second);
  Announce(filter, route.second, wanted ? PlainWeightOf(route) : 0);
}

routing::RouteTable::Update RouteReplica::UpdateOf(std::string_view filter, Destination to,
                                                   uint32_t weight) const {
  routing::RouteTable::Update update(filter, to, weight, env_.now);
  update.texts_per_shape = env_.options.route_texts_per_shape;
  return update;
}

void RouteReplica::ApplySlice() {
  env_.ports.routes->Set(slice_);
  slice_.clear();
}

// No publish passes a new mark: not here, and not on the node's other shards in their next turn.
void RouteReplica::Set(std::string_view filter, Destination to, uint32_t weight) {
  if (!slice_.empty()) ApplySlice();
  env_.ports.routes->Set(UpdateOf(filter, to, weight), cluster_.VersionOf(to));
  if (routing::FullnessOf(weight) == Fullness::kNone) return;
  quota_.tight = true;
  quota_.budgets.node().Signal();
}

void RouteReplica::OnSubscribed(const Session& session, FilterId filter) {
  const std::string_view text = subscriptions_.text(filter);
  if (IsShared(text)) owners_.OnSubscribed(session, filter);
  if (!cluster_.has_others()) return;
  const Destination to = cluster_.RouteTo(session.key);
  if (IsShared(text)) return OnGroup(text, to);
  if (unwanted_.searching()) unwanted_.OnSubscribed(text, to);
  const RouteCounts::Change change = counts_.OnSubscribed(session, filter);
  if (change == RouteCounts::Change::kNone) return;
  const uint32_t weight = PlainWeightOf({filter, to});
  Loading* const loading = session.recorded() ? loading_.Find(session.key.partition) : nullptr;
  if (loading == nullptr || change == RouteCounts::Change::kWeight)
    return Announce(text, to, weight);
  loading->untold.push_back(filter);
  loading->digest += routing::RouteHash(text, weight);
}

void RouteReplica::OnUnsubscribing(const Session& session, FilterId filter) {
  const std::string_view text = subscriptions_.text(filter);
  if (IsShared(text)) owners_.OnUnsubscribing(session, filter);
  if (!cluster_.has_others()) return;
  const Destination to = cluster_.RouteTo(session.key);
  if (IsShared(text)) return Announce(text, to, owners_.WeightOf(text, to, &session));
  if (session.fullness != Fullness::kNone && Mark(session, filter, Fullness::kNone))
    Announce(text, to, PlainWeightOf({filter, to}));
  const RouteCounts::Change change = counts_.OnUnsubscribing(session, filter);
  if (change == RouteCounts::Change::kNone) return;
  if (change == RouteCounts::Change::kWeight)
    return Announce(text, to, PlainWeightOf({filter, to}));
  session.connected() ? Announce(text, to, 0) : WithdrawLater(text, to);
}

void RouteReplica::OnPresence(const Session& session) {
  if (!session.shares) return;
  for (const auto& [filter, handle] : session.subscriptions) {
    const std::string_view text = subscriptions_.text(filter);
    if (!IsShared(text)) continue;
    owners_.OnPresence(session, filter);
    OnGroup(text, cluster_.RouteTo(session.key));
  }
}

void RouteReplica::OnGroup(std::string_view group, Destination to) {
  if (cluster_.has_others()) Announce(group, to, owners_.WeightOf(group, to, nullptr));
}

std::optional<RouteChange> RouteReplica::SetOwn(std::string_view filter, Destination to,
                                                uint32_t weight) {
  RouteChange change;
  if (ClusterMap::IsPartition(to)) {
    change.partition = ClusterMap::PartitionOf(to);
    // Of a partition that has left us its new owner speaks.
    if (!cluster_.IsMine(change.partition)) return std::nullopt;
    if (Loading* const loading = loading_.Find(change.partition)) loading->told = true;
  } else if (quota_.refused_filters.contains(filter)) {
    weight = routing::WeightOf(std::max(routing::FullnessOf(weight), Fullness::kQueue));
  }
  Set(filter, to, weight);
  change.weight = weight;
  change.filter = filter;
  return change;
}

void RouteReplica::Announce(std::string_view filter, Destination to, uint32_t weight) {
  std::optional<RouteChange> change = SetOwn(filter, to, weight);
  if (!change) return;
  SendWithdrawals();
  Send(*std::move(change));
}

void RouteReplica::WithdrawLater(std::string_view filter, Destination to) {
  std::optional<RouteChange> change = SetOwn(filter, to, 0);
  if (!change) return;
  withdrawals_.push_back(*std::move(change));
  withdraw_at_ = std::min(withdraw_at_, env_.now + kGatherMs);
  if (withdrawals_.size() >= env_.options.table_slice || cluster_.partners().empty())
    SendWithdrawals();
}

void RouteReplica::SendWithdrawals() {
  withdraw_at_ = kNever;
  for (RouteChange& change : withdrawals_)
    Send(std::move(change));
  withdrawals_.clear();
}

void RouteReplica::Send(RouteChange change) {
  change.sequence = cluster_.NextRouteSequence();
  mail_.PostToPeers(change);
}

void RouteReplica::TellKnown(ShardAddress owner, PartitionId partition) {
  const PartitionView& known = cluster_.partition(partition);
  if (!known.routes_known || !cluster_.IsPartnerOf(owner) || cluster_.other(owner).resyncing)
    return;
  mail_.To(owner).emplace_back(
      RoutesKnown{partition, known.row.epoch,
                  env_.ports.routes->Seal(ClusterMap::ToRoute(partition), known.row.epoch)});
}

void RouteReplica::OnMail(ShardAddress from, const RoutesKnown& known) {
  Loading* const loading = loading_.Find(known.partition);
  if (loading != nullptr && known.epoch == cluster_.VersionOf(ClusterMap::ToRoute(known.partition)))
    loading->known[from.node()] = known.digest;
}

bool RouteReplica::AllHaveRoutesOf(PartitionId partition, const Loading& loading) {
  const Destination to = ClusterMap::ToRoute(partition);
  const auto has_them = [&](ShardAddress partner) {
    const auto known = loading.known.find(partner.node());
    return known != loading.known.end() && known->second == loading.digest;
  };
  const std::vector<ShardAddress>& partners = cluster_.partners();
  return !loading.told && env_.ports.routes->Seal(to, cluster_.VersionOf(to)) == loading.digest &&
         std::all_of(partners.begin(), partners.end(), has_them);
}

void RouteReplica::AnnounceUntold(PartitionId partition, Loading* loading) {
  const Destination to = ClusterMap::ToRoute(partition);
  const bool told = loading->told;
  for (size_t i = 0; i < env_.options.table_slice && !loading->untold.empty(); ++i) {
    const FilterId filter = loading->untold.back();
    loading->untold.pop_back();
    if (counts_.IsWanted(filter, to))
      Announce(subscriptions_.text(filter), to, PlainWeightOf({filter, to}));
  }
  loading->told = told;  // the digest covers these routes, so a late answer still counts
}

bool RouteReplica::AwaitsSlowPeer() {
  bool awaits = false;
  for (const ShardAddress partner : cluster_.partners()) {
    const ClusterMap::Other& peer = cluster_.other(partner);
    // Only a node that starts waits for another one that starts.
    if ((peer.skipped && cluster_.enlisted()) || cluster_.IsEvicted(partner.node()) ||
        cluster_.route_sequence() <= peer.routes_applied + kMostUnappliedRoutes)
      continue;
    const Progress now{peer.routes_applied, env_.now};
    Progress& last = progress_.try_emplace(partner.node(), now).first->second;
    if (last.applied != now.applied) last = now;
    awaits |= env_.now < last.since + kMostStalledMs;
  }
  return awaits;
}

RouteReplica::Announced RouteReplica::AnnounceSlice(PartitionId partition) {
  Loading* const loading = loading_.Find(partition);
  if (loading == nullptr || loading->untold.size() <= env_.options.table_slice ||
      AllHaveRoutesOf(partition, *loading))
    return Announced::kEnough;
  if (!loading->told && loading->known.size() < cluster_.partners().size() &&
      env_.now < loading->began + kAnswersMs)
    return Announced::kNone;
  if (AwaitsSlowPeer()) return Announced::kNone;
  AnnounceUntold(partition, loading);
  return Announced::kSome;
}

bool RouteReplica::EndLoading(PartitionId partition) {
  if (!loading_.ids().Has(partition)) return true;
  Loading loading = std::move(loading_[partition]);
  loading_.Erase(partition);
  if (AllHaveRoutesOf(partition, loading)) return false;
  while (!loading.untold.empty())
    AnnounceUntold(partition, &loading);
  return true;
}

void RouteReplica::ClaimLoaded(bool recovered) {
  const PartitionSet partitions = std::exchange(unclaimed_, {});
  // Only a node that starts alone has heard of no route.
  if (partitions.empty() || (!recovered && !had_partners_)) return;
  unwanted_.Search(partitions);
  ClaimSlice();
}

bool RouteReplica::ClaimSlice() {
  for (const NodeRoutes::Route& route : unwanted_.NextSlice())
    Announce(route.filter, route.destination, 0);
  return unwanted_.searching();
}

void RouteReplica::OnPeerDown(NodeNumber peer) {
  ApplySlice();
  progress_.erase(peer);
  loading_.ForEach([peer](PartitionId, Loading& loading) { loading.known.erase(peer); });
}

void RouteReplica::OnMail(ShardAddress from, const RouteReset& reset) {
  BeginResync(from);
  Applied(from, reset.sequence);
}

void RouteReplica::OnMail(ShardAddress from, const RouteChange& change) {
  if (change.partition == kNoPartition || Believes(from, change.partition, change.weight > 0)) {
    const Destination to = ClusterMap::DestinationOf(from, change);
    // A route of a whole table repeats the last sequence, and no mail depends on it.
    if (change.sequence == cluster_.other(from).routes_told && change.weight == 1 &&
        routing::KeyName::Is(change.filter)) {
      slice_.push_back({UpdateOf(change.filter, to, 1), cluster_.VersionOf(to)});
    } else {
      Set(change.filter, to, change.weight);
    }
  }
  Applied(from, change.sequence);
}

bool RouteReplica::Believes(ShardAddress from, PartitionId partition, bool added) const {
  if (partition >= cluster_.partitions()) return false;
  const PartitionView& known = cluster_.partition(partition);
  // While nobody serves it, a route too many costs less than one that is missed.
  if (added && !cluster_.IsSaidToBeServed(partition)) return true;
  // It may be the next owner of one that we do not serve, and would not say it again.
  if (known.claimed.epoch > known.row.epoch && known.claimed.node == from.node() &&
      !cluster_.IsSaidToBeServed(partition))
    return true;
  return cluster_.OwnerShard(partition) == from ||
         !(cluster_.IsMine(partition) || known.routes_known);
}

void RouteReplica::OnMail(ShardAddress from, const RouteReady& ready) {
  ApplySlice();
  if (!cluster_.IsPartnerOf(from)) {  // who is has passed it on
    cluster_.SetRoutesKnown(from, ready.partitions);
    mail_.To(from).emplace_back(RouteApplied{UINT64_MAX});
    return;
  }
  cluster_.other(from).resyncing = false;
  cluster_.SetRoutesKnown(from, ready.partitions);
  Applied(from, cluster_.other(from).routes_told);
  mail_.PassOn(from, ready);
}

// What is told at the start counts when all of it is there.
void RouteReplica::Applied(ShardAddress from, uint64_t sequence) {
  ClusterMap::Other& other = cluster_.other(from);
  other.routes_told = sequence;
  if (!other.routes_known || other.resyncing) return;
  // One answer a batch is enough: a later one covers the earlier.
  std::vector<Mail>& box = mail_.To(from);
  if (!box.empty()) {
    if (auto* last = std::get_if<RouteApplied>(&box.back())) {
      last->sequence = sequence;
      return;
    }
  }
  box.emplace_back(RouteApplied{sequence});
}

}  // namespace skein::shard::routes
