#include "broker/shard/publish/planner.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "broker/routing/topic.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/publish/moving_topics.h"
#include "broker/shard/topology/partition_of.h"

namespace skein::shard::publish {

using session::PartitionId;

Planner::Part& Planner::PartFor(ShardAddress to) {
  if (to == cluster_.self()) return plan_.here;
  const auto found = std::find_if(plan_.parts.begin(), plan_.parts.end(), [to](const Part& part) {
    return part.to == to && part.scope.queue == kNoPartition;
  });
  if (found != plan_.parts.end()) return *found;
  Part& part = plan_.parts.emplace_back();
  part.to = to;
  part.scope.all = !cluster_.clustered();
  return part;
}

Planner::Plan& Planner::MakePlan(const mqtt::Message& message, bool node_only) {
  plan_.Clear();
  const NodeNumber node = cluster_.self().node();
  const NodeRoutes::View routes = env_.Routes();
  env_.steps += routes->Match(message.topic(), &matches_);
  for (const routing::Destination to : matches_.destinations) {
    if (ClusterMap::IsPartition(to)) {
      const PartitionId partition = ClusterMap::PartitionOf(to);
      if (!node_only || cluster_.IsMine(partition)) PlanPartition(partition, message);
    } else if (const ShardAddress shard = ClusterMap::AddressOf(to);
               node_only ? shard.node() == node : cluster_.IsUp(shard)) {
      PartFor(shard).scope.transient = true;
    }
  }
  if (cluster_.unserved()) [[unlikely]]
    PlanUnservedQueues(message);
  for (const routing::RouteTable::SharedRoute* route : matches_.shared)
    PlanGroup(*route, message);
  if (!env_.options.streams.empty()) [[unlikely]]
    PlanStreams(message, node_only);
  if (cluster_.keeps_unrouted() && !node_only) {
    const bool queues_qos0 = cluster_.routes_missing().Intersects(cluster_.queuing_qos0());
    plan_.queues_qos0 |= queues_qos0;
    if (message.qos() != Qos::kAtMostOnce || queues_qos0) PlanUnrouted();
  }
  return plan_;
}

Planner::Plan& Planner::PlanEnvelope(PartitionId partition, const mqtt::Message& envelope) {
  plan_.Clear();
  if (cluster_.clustered()) {
    PlanPartition(partition, envelope);
  } else {
    PartFor(cluster_.OwnerShard(partition)).scope.transient = true;
  }
  plan_.queues_qos0 = true;
  return plan_;
}

// A node that has just started may know the routes of the workers, but not yet that of their queue.
void Planner::PlanUnservedQueues(const mqtt::Message& message) {
  for (const DeclaredQueue& queue : env_.options.queues) {
    if (!groups::IsOrderedQueue(env_, queue) || !queue.Keeps(message.qos()) ||
        !routing::TopicMatchesFilter(message.topic(), queue.from))
      continue;
    const PartitionId partition =
        clients::PartitionOf(groups::ClientIdOf(queue), env_.options.partitions);
    if (cluster_.IsServed(partition)) continue;
    plan_.starved |= cluster_.starved().Has(partition);
    plan_.queues_qos0 |= message.qos() == Qos::kAtMostOnce;
    plan_.held_groups.push_back({.partition = partition, .text = queue.Group(), .in_order = true});
  }
}

PartitionSet Planner::StreamsOf(const mqtt::Message& message) const {
  PartitionSet partitions;
  for (const uint32_t position : env_.definitions.Of(message.topic()).streams) {
    if (!StreamTakes(env_, position, message.topic())) continue;
    const std::string id = session::StreamIdOf(env_.options.streams[position].name);
    partitions.Add(clients::PartitionOf(id, env_.options.partitions));
  }
  return partitions;
}

[[gnu::noinline]] void Planner::PlanStreams(const mqtt::Message& message, bool node_only) {
  plan_.only_streams = !plan_.leaves();
  StreamsOf(message).ForEach([&](PartitionId partition) {
    if (!cluster_.clustered()) {
      PartFor(cluster_.OwnerShard(partition)).scope.transient = true;
    } else if (!node_only || cluster_.IsMine(partition)) {
      PlanPartition(partition, message);
    }
  });
}

void Planner::PlanUnrouted() {
  cluster_.routes_missing().ForEach([this](PartitionId partition) {
    plan_.unrouted = true;
    plan_.only_streams = false;
    plan_.held.Remove(partition);  // by a route that is known, though not all are
    plan_.all_here &= !cluster_.IsHere(partition);
  });
}

void Planner::PlanPartition(PartitionId partition, const mqtt::Message& message) {
  plan_.starved |= cluster_.starved().Has(partition);
  plan_.queues_qos0 |= cluster_.queuing_qos0().Has(partition);
  if (cluster_.IsOpen(partition)) {
    PartFor(cluster_.OwnerShard(partition)).scope.partitions.Add(partition);
    return;
  }
  plan_.all_here &= !cluster_.IsHere(partition);
  // An older retained message of the topic may be among those that wait.
  const PartitionView& each = cluster_.partition(partition);
  const bool follows = message.retain() && (each.held > 0 || each.hinted || each.unanswered > 0);
  (WaitsFor(partition, message) || follows ? plan_.held : plan_.skipped).Add(partition);
}

void Planner::PlanQueue(PartitionId partition, std::string_view group) {
  const ShardAddress owner = cluster_.OwnerShard(partition);
  if (owner == cluster_.self()) return plan_.here.groups.push_back(std::string(group));
  plan_.parts.push_back({owner, {.queue = partition}, {std::string(group)}});
}

void Planner::PlanGroup(const routing::RouteTable::SharedRoute& route,
                        const mqtt::Message& message) {
  if (std::ranges::count(plan_.held_groups, route.text, &HoldQueue::Group::text) > 0) return;
  const std::optional<routing::Destination> to = picker_.PickDestination(route, message);
  if (!to) return;
  const bool job = IsJob(env_.options.queues, route.text, message);
  plan_.queues_qos0 |= job && message.qos() == Qos::kAtMostOnce;
  const bool ordered = picker_.FindOrderedQueue(route, message) != nullptr;
  if (job && !ordered && paused_.IsPaused(route)) {
    plan_.here.groups.emplace_back(route.text);  // and waits here
    return;
  }
  if (ClusterMap::IsPartition(*to)) {
    const PartitionId partition = ClusterMap::PartitionOf(*to);
    plan_.starved |= cluster_.starved().Has(partition);
    plan_.queues_qos0 |= cluster_.queuing_qos0().Has(partition);
    if (ordered && cluster_.IsOpen(partition) && !hints_.Has(partition, route.text))
      return PlanQueue(partition, route.text);
    if (ordered)
      return plan_.held_groups.push_back({partition, std::string(route.text), false, true});
  }
  if (cluster_.IsReady(*to)) {
    PartFor(cluster_.ShardOf(*to)).groups.emplace_back(route.text);
  } else if (job || WaitsFor(ClusterMap::PartitionOf(*to), message)) {
    plan_.held_groups.push_back({ClusterMap::PartitionOf(*to), std::string(route.text)});
  } else {
    fanout_.DropForGroup(route.text, message);
  }
}

std::optional<DropReason> Planner::WhyNoPromise(const Plan& plan,
                                                const mqtt::Message& message) const {
  if (!cluster_.clustered()) return std::nullopt;
  if (!cluster_.MayPromise(env_.now)) return DropReason::kPeerDown;
  const size_t disks = cluster_.partners().size() + 1;
  if (plan.starved || (message.retain() && disks < env_.options.min_copies))
    return DropReason::kPeerDown;
  if (!plan.waits() && !plan.unrouted) return std::nullopt;
  const uint64_t copies = plan.held.size() + plan.held_groups.size() + (plan.unrouted ? 1 : 0);
  const uint64_t shared = journal_.SharedBytes(message);
  const uint64_t bytes = shared + (copies * (message.cost() - shared));
  if (hints_.HasRoom(bytes, hold_.bytes()) || MayWaitWithoutOutbox(plan, bytes))
    return std::nullopt;
  return journal_.disk_full() ? DropReason::kDiskFull : DropReason::kOutboxFull;
}

bool Planner::MayWaitWithoutOutbox(const Plan& plan, uint64_t bytes) const {
  if (hints_.CanKeep() || plan.unrouted) return false;
  bool soon = true;
  plan.held.ForEach([&](PartitionId partition) { soon &= cluster_.HasReachableCopy(partition); });
  for (const HoldQueue::Group& group : plan.held_groups)
    soon &= cluster_.HasReachableCopy(group.partition);
  return soon && hold_.bytes() + bytes <= env_.PartOf(env_.limits.max_held_bytes);
}

bool Planner::LeavesAtOnce(const Plan& plan) const {
  const auto is_slow = [this](const Part& part) { return cluster_.IsSlow(part.to.node()); };
  return !plan.waits() && !plan.unrouted && absl::c_none_of(plan.parts, is_slow);
}

}  // namespace skein::shard::publish
