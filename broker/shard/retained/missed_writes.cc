#include "broker/shard/retained/missed_writes.h"

namespace skein::shard::retained {

using session::PartitionId;

// In a fixed list, the outboxes have what was published while this node was offline.
void MissedWrites::OnLearnt(const mqtt::MessagePtr& message) {
  const bool lost = env_.ports.placement != nullptr || message->received_at() > started_at_;
  Report(message, lost, Owners::kUnserved);
}

// An owner may have delivered the value that is replaced, though its own store has never had it.
void MissedWrites::OnRetaining(const mqtt::MessagePtr& message, const DedupId& dedup,
                               bool from_client) {
  if (!dedup.repeated || env_.ports.retained->Holds(*message)) return;
  const Owners some =
      message->qos() == Qos::kExactlyOnce ? Owners::kUnservedOrCutOff : Owners::kUnserved;
  Report(message, /*lost=*/false, from_client ? Owners::kAll : some);
}

void MissedWrites::Report(const mqtt::MessagePtr& message, bool lost, Owners owners) {
  if (!cluster_.has_others()) return;  // the only shard delivers what it stores
  env_.Routes()->Match(message->topic(), &matches_);
  const bool may_have_left =
      lost && message->received_at() + RecentWrites::kRecentMs >= started_at_;
  std::set<ShardAddress> shards;
  PartitionSet partitions;
  for (const routing::Destination to : matches_.destinations) {
    shards.insert(cluster_.ShardOf(to));
    if (!ClusterMap::IsPartition(to)) continue;
    const PartitionId partition = ClusterMap::PartitionOf(to);
    if (may_have_left) shards.insert(cluster_.ShardAt(env_.options.node, partition));
    partitions.Set(partition, IsAmong(owners, partition));
  }
  for (const ShardAddress shard : shards) {
    if (shard && shard.node() == env_.options.node)
      mail_.Post(shard, RetainedChange{message, /*repair=*/lost});
  }
  TellOwners(message->topic(), partitions);
}

// Between two owners, no node takes a partition for its own.
bool MissedWrites::IsAmong(Owners owners, PartitionId partition) const {
  if (owners == Owners::kNone || env_.ports.placement == nullptr) return false;
  return owners == Owners::kAll || !cluster_.IsSaidToBeServed(partition) ||
         (owners == Owners::kUnservedOrCutOff &&
          failures_.HasJustFailed(cluster_.OwnerShard(partition).node()));
}

void MissedWrites::OnMail(const RetainedChange& change) {
  const std::string_view topic = change.message->topic();
  const bool lost = change.repair;
  env_.Routes()->Match(topic, &matches_);
  OutdatedTopics::Receivers subscribed;
  // A partition that is leaving, or has left, has already named its topics to its next owner.
  PartitionSet moving;
  for (const routing::Destination to : matches_.destinations) {
    if (cluster_.ShardOf(to) != cluster_.self()) {
      if (!lost || !ClusterMap::IsPartition(to)) continue;
      const auto left = left_at_.find(ClusterMap::PartitionOf(to));
      if (left != left_at_.end() && left->second >= change.message->received_at())
        moving.Add(left->first);
    } else if (ClusterMap::IsPartition(to)) {
      subscribed.partitions.Add(ClusterMap::PartitionOf(to));
    } else {
      subscribed.transient = true;
      // On a single node, this route is that of durable sessions, too.
      if (!cluster_.clustered()) subscribed.partitions = PartitionSet::All();
    }
  }
  if (!subscribed.empty()) outdated_.OnMissed(topic, subscribed, lost);
  subscribed.partitions.ForEach([&](PartitionId partition) {
    if (env_.ports.placement != nullptr && !cluster_.IsServedHere(partition)) moving.Add(partition);
  });
  TellOwners(topic, moving);
}

void MissedWrites::TellOwners(std::string_view topic, const PartitionSet& partitions) {
  partitions.ForEach([&](PartitionId partition) {
    if (waiting_.size() >= OutdatedTopics::kMostForQos0)
      return outdated_.WarnOfForgotten("topics of partitions that are not served");
    waiting_.emplace(partition, topic);
    seen_version_ = 0;
  });
}

void MissedWrites::SendWaiting() {
  if (std::exchange(seen_version_, cluster_.version()) == cluster_.version()) return;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const PartitionId partition = next->first;
    if (cluster_.IsServed(partition) || (outdated_.stopping() && cluster_.IsOwnerUp(partition))) {
      mail_.Post(cluster_.OwnerShard(partition), RetainedOwed{partition, next->second});
      next = waiting_.erase(next);
    } else {
      next = waiting_.lower_bound({static_cast<PartitionId>(partition + 1), {}});
    }
  }
}

}  // namespace skein::shard::retained
