#include "broker/shard/inspect/census.h"

#include <algorithm>
#include <utility>

namespace skein::shard::inspect {

using session::Session;

void CensusFigures::Merge(const CensusFigures& other) {
  const auto add = [](Kind* to, const Kind& from) {
    to->connected += from.connected;
    to->offline += from.offline;
    to->subscriptions += from.subscriptions;
  };
  add(&transient, other.transient);
  add(&durable, other.durable);
  work.Merge(other.work);
  streams.insert(streams.end(), other.streams.begin(), other.streams.end());
  for (const auto& [definition, messages] : other.undeclared)
    undeclared[definition] += messages;
  shared_subscriptions += other.shared_subscriptions;
  queued_messages += other.queued_messages;
  dead_letters += other.dead_letters;
  queued_bytes += other.queued_bytes;
  quota_bytes = std::max(quota_bytes, other.quota_bytes);
  quota_used_bytes += other.quota_used_bytes;
  connector_quota_bytes = std::max(connector_quota_bytes, other.connector_quota_bytes);
  connector_quota_used_bytes += other.connector_quota_used_bytes;
  partition_bytes.resize(std::max(partition_bytes.size(), other.partition_bytes.size()));
  for (size_t id = 0; id < other.partition_bytes.size(); ++id)
    partition_bytes[id] += other.partition_bytes[id];
  inflight_messages += other.inflight_messages;
  queued_since = std::min(queued_since, other.queued_since);
  for (const DroppingClient& client : other.dropping)
    Add(client);
  fullest.Merge(other.fullest);
  filters = std::max(filters, other.filters);
  route_bytes += other.route_bytes;
  for (const auto& [node, count] : other.routes)
    routes[node] += count;
  for (const auto& [node, changes] : other.lag)
    lag[node] = std::max(lag[node], changes);
}

void CensusFigures::Add(DroppingClient client) {
  const auto less = std::find_if(dropping.begin(), dropping.end(), [&](const DroppingClient& each) {
    return each.dropped < client.dropped;
  });
  dropping.insert(less, std::move(client));
  if (dropping.size() > DroppingClient::kMostNamed) dropping.pop_back();
}

bool Census::Step(const ShardState& state, const JobKeepers& keepers) {
  if (next_ == 0) {
    CountRoutes(state);
    work_.Begin(state);
    const session::QueueBudget& all = state.quota.budgets.all();
    figures_.quota_bytes = state.env.limits.max_total_queued_bytes;
    figures_.quota_used_bytes = state.env.options.id == 0 ? all.counted() : all.without_payloads();
    figures_.connector_quota_bytes = state.env.limits.max_total_connector_bytes;
    if (state.env.options.id == 0)
      figures_.connector_quota_used_bytes = state.quota.connector_budgets.node().used();
    figures_.partition_bytes.resize(state.env.options.partitions);
  }
  for (size_t cost = 0; cost < kSlice && next_ < state.sessions.slots(); ++next_, ++cost) {
    const Session* const session = state.sessions.At(next_);
    if (session == nullptr) continue;
    Count(*session, state);
    cost += work_.Count(*session, state, keepers);
  }
  if (next_ < state.sessions.slots()) return false;
  figures_.work = work_.report();
  figures_.fullest = fullest_.Take(state);
  return true;
}

void Census::Count(const Session& session, const ShardState& state) {
  if (session.recorded() && session.budgeted())
    figures_.partition_bytes[session.key.partition] += session.weight();
  const std::optional<Undeclared> lacking = FindUndeclared(state.env.options, session);
  if (lacking) figures_.undeclared[*lacking] += session.waiting_messages();
  if (session.of_stream) return;                 // nobody waits for its messages
  if (!lacking) fullest_.Count(session, state);  // else it has no publishers
  CensusFigures::Kind& kind = session.durable() ? figures_.durable : figures_.transient;
  if (!session.of_queue()) ++(session.connected() ? kind.connected : kind.offline);
  kind.subscriptions += session.subscriptions.size();
  if (session.shares) {
    for (const auto& [filter, handle] : session.subscriptions)
      figures_.shared_subscriptions += state.subscriptions.text(filter).starts_with("$share/");
  }
  uint64_t waiting = session.listed_messages();
  figures_.queued_bytes += session.stored.bytes;
  if (const session::Outbound* outbound = session.outbound_if_any()) {
    // A connector holds its window until the target takes it.
    (session.of_connector() ? waiting : figures_.inflight_messages) += outbound->in_flight();
    figures_.queued_bytes += outbound->queued_bytes();
  }
  figures_.queued_messages += waiting;
  if (session::KeepsDeadLetters(session.client_id())) figures_.dead_letters += waiting;
  if (!session.of_dead_letters())  // they wait for an operator, and have their own alert
    figures_.queued_since = std::min(figures_.queued_since, session.queued_since());
  const session::QueueNotes* const notes = session.notes_if_any();
  if (notes != nullptr && notes->dropped > 0 &&
      state.env.now < notes->dropped_at + DroppingClient::kLatelyMs)
    figures_.Add(
        {session.client_id(), kLimitNames[static_cast<size_t>(notes->dropped_by)], notes->dropped});
}

void Census::CountRoutes(const ShardState& state) {
  const ClusterMap& cluster = state.cluster;
  uint64_t& own = figures_.routes[state.env.options.node];
  if (!cluster.has_others()) {
    own = figures_.filters = state.subscriptions.filters();
  } else if (state.env.options.id == 0) {
    const NodeRoutes::View routes = state.env.Routes();
    figures_.filters = routes->size();
    figures_.route_bytes = routes->bytes() * state.env.ports.routes->copies();
    own += routes->CountOf(ClusterMap::ToRoute(cluster.self()));
    for (const ShardAddress other : cluster.others())
      figures_.routes[other.node()] += routes->CountOf(ClusterMap::ToRoute(other));
    for (session::PartitionId id = 0; id < cluster.partitions(); ++id) {
      if (cluster.OwnerOf(id) != kNoNode)
        figures_.routes[cluster.OwnerOf(id)] += routes->CountOf(ClusterMap::ToRoute(id));
    }
  }
  for (const ShardAddress other : cluster.partners()) {
    uint64_t& most = figures_.lag[other.node()];
    most = std::max(most, state.cluster.route_sequence() - cluster.other(other).routes_applied);
  }
}

}  // namespace skein::shard::inspect
