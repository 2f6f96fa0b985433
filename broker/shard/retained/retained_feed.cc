#include "broker/shard/retained/retained_feed.h"

#include "broker/access/auth/topic_rules.h"

namespace skein::shard::retained {

bool RetainedFeed::IsLate(const mqtt::Message& message) const {
  const TimeMs written = message.received_at();
  return written + env_.options.digest_interval_ms <= env_.now && written >= links_changed_at_ &&
         cluster_.AllMembersUp();
}

void RetainedFeed::OnMail(ShardAddress from, const RetainedChange& change) {
  if (from.node() == env_.options.node) return NoteMissed(*change.message, change.repair);
  if (SysTopics::Holds(change.message->topic()) && change.message->from_broker()) {
    if (env_.ports.sys != nullptr) env_.ports.sys->Set(change.message, env_.now);
    return;
  }
  if (change.announced && change.repair) ReportToSubscribers(change.message, /*lost=*/true);
  const bool missed = !change.announced && !env_.ports.retained->Holds(*change.message);
  if (!Merge(change.message, change.repair)) return;
  journal_.AppendRetained(change.message);
  RecentWrites& recent = env_.ports.progress->recent_writes;
  const TimeMs age = env_.now - change.message->received_at();
  if (age <= RecentWrites::kRecentMs) {
    recent.Add(*change.message, {.published = !change.announced});
  } else if (age <= OutdatedTopics::kAwayMs) {  // an offline subscriber may have missed it
    recent.AddIfRoom(*change.message, {.published = !change.announced});
  }
  if (missed) ReportToSubscribers(change.message, IsLost(*change.message));
}

void RetainedFeed::ReportToSubscribers(const mqtt::MessagePtr& message, bool lost) {
  ReportMissed(message, lost);
  ReportToNextOwners(message->topic(), [](session::PartitionId) { return false; });
}

void RetainedFeed::ReportIfReplacing(const mqtt::MessagePtr& message, const DedupId& dedup,
                                     bool to_all_owners) {
  if (!dedup.repeated || env_.ports.retained->Holds(*message)) return;
  ReportMissed(message, /*lost=*/false);
  // An owner may have delivered the replaced value, though a failed link has kept it from its
  // store.
  const bool is_once = message->qos() == Qos::kExactlyOnce;
  ReportToNextOwners(message->topic(), [&](session::PartitionId partition) {
    return to_all_owners || (is_once && HasLinkJustFailed(cluster_.OwnerShard(partition).node()));
  });
}

bool RetainedFeed::HasLinkJustFailed(NodeNumber peer) const {
  const auto failed = link_failed_at_.find(peer);
  return failed != link_failed_at_.end() && failed->second + RecentWrites::kRecentMs >= env_.now;
}

// Between two owners, no node takes a partition for its own.
void RetainedFeed::ReportToNextOwners(
    std::string_view topic, absl::FunctionRef<bool(session::PartitionId)> also_if_served) {
  if (env_.ports.placement == nullptr) return;
  PartitionSet told;
  for (const routing::Destination to : matches_.destinations) {
    if (!ClusterMap::IsPartition(to)) continue;
    const session::PartitionId partition = ClusterMap::PartitionOf(to);
    if (also_if_served(partition) || !cluster_.IsSaidToBeServed(partition)) told.Add(partition);
  }
  NoteSkipped(topic, told);
}

void RetainedFeed::ReportMissed(const mqtt::MessagePtr& message, bool lost) {
  env_.Routes()->Match(message->topic(), &matches_);
  std::set<ShardAddress> shards;
  const bool may_have_left =
      lost && message->received_at() + RecentWrites::kRecentMs >= started_at_;
  for (const routing::Destination to : matches_.destinations) {
    shards.insert(cluster_.ShardOf(to));
    if (may_have_left && ClusterMap::IsPartition(to))
      shards.insert(cluster_.ShardAt(env_.options.node, ClusterMap::PartitionOf(to)));
  }
  for (const ShardAddress shard : shards) {
    if (shard && shard.node() == env_.options.node)
      mail_.Post(shard, RetainedChange{message, /*repair=*/lost});
  }
}

void RetainedFeed::NoteMissed(const mqtt::Message& message, bool lost) {
  const std::string_view topic = message.topic();
  env_.Routes()->Match(topic, &matches_);
  OutdatedTopics::Receivers subscribed;
  // A partition that is leaving, or has left, has already told its next owner what it is owed.
  PartitionSet moving;
  for (const routing::Destination to : matches_.destinations) {
    if (cluster_.ShardOf(to) != cluster_.self()) {
      if (!lost || !ClusterMap::IsPartition(to)) continue;
      const auto left = left_at_.find(ClusterMap::PartitionOf(to));
      if (left != left_at_.end() && left->second >= message.received_at()) moving.Add(left->first);
    } else if (ClusterMap::IsPartition(to)) {
      subscribed.partitions.Add(ClusterMap::PartitionOf(to));
    } else {
      subscribed.transient = true;
      // On a single node, this route is that of durable sessions, too.
      if (!cluster_.clustered()) subscribed.partitions = PartitionSet::All();
    }
  }
  if (!subscribed.empty()) outdated_.OnMissed(topic, subscribed, lost);
  subscribed.partitions.ForEach([&](session::PartitionId partition) {
    if (env_.ports.placement != nullptr && !cluster_.IsServedHere(partition)) moving.Add(partition);
  });
  NoteSkipped(topic, moving);
}

void RetainedFeed::NoteSkipped(std::string_view topic, const PartitionSet& partitions) {
  partitions.ForEach([&](session::PartitionId partition) {
    if (skipped_.size() >= OutdatedTopics::kMostForQos0)
      return outdated_.WarnOfForgotten("topics of partitions that are not served");
    skipped_.emplace(partition, topic);
    seen_version_ = 0;
  });
}

void RetainedFeed::ReportSkipped() {
  if (std::exchange(seen_version_, cluster_.version()) == cluster_.version()) return;
  for (auto next = skipped_.begin(); next != skipped_.end();) {
    const session::PartitionId partition = next->first;
    // A node that stops cannot wait until the owner serves.
    if (cluster_.IsServed(partition) || (stopping_ && cluster_.IsOwnerUp(partition))) {
      mail_.Post(cluster_.OwnerShard(partition), RetainedOwed{partition, next->second});
      next = skipped_.erase(next);
    } else {
      next = skipped_.lower_bound({static_cast<session::PartitionId>(partition + 1), {}});
    }
  }
}

// Another shard may have merged this message or a newer one, and not have synced it yet. So the
// record is appended in any case.
session::Lsn RetainedFeed::Retain(const mqtt::MessagePtr& stamped) {
  Merge(stamped, false);
  return journal_.AppendRetained(stamped);
}

session::Lsn RetainedFeed::RetainFrom(ShardAddress from, const ForwardedPublish& publish) {
  const uint64_t refusals = refusals_;
  ReportIfReplacing(publish.message, publish.dedup);
  const mqtt::MessagePtr stamped = publish.message->ReceivedAt(publish.retained_at);
  const bool asks_for_syncs = cluster_.other(from).retained_syncs;
  session::Lsn lsn = session::kNoLsn;
  if (asks_for_syncs && !stopping_ && publish.token != kNoToken && !journal_.too_many_bytes() &&
      !stamped->has_large_payload()) {
    Gather(stamped);
  } else {
    lsn = Retain(stamped);
  }
  if (refusals_ != refusals) {
    refused_.insert(from);
  } else {
    NotePublished(*stamped, {.peer = from.node(),
                             .fingerprint = RecentWrites::FingerprintOf(*publish.message)});
  }
  if (cluster_.IsPartnerOf(from)) ReportIfRaced(publish.message);
  return asks_for_syncs && !journal_.too_many_bytes() ? session::kNoLsn : lsn;
}

void RetainedFeed::Gather(const mqtt::MessagePtr& stamped) {
  constexpr uint64_t kMostBytes = 256 << 10;
  Merge(stamped, false);
  gathered_.push_back(stamped);
  gathered_bytes_ += stamped->cost();
  append_at_ = std::min(append_at_, env_.now + kGatherMs);
  if (gathered_bytes_ >= kMostBytes) AppendGathered();
}

void RetainedFeed::AppendGathered() {
  for (const mqtt::MessagePtr& message : gathered_)
    journal_.AppendRetained(message);
  gathered_.clear();
  gathered_bytes_ = 0;
  append_at_ = kNever;
}

void RetainedFeed::OnMail(ShardAddress from, const RetainedSync& sync) {
  AppendGathered();
  syncs_.push_back({from, journal_.last(), {sync.round, refused_.erase(from) == 0}});
}

void RetainedFeed::AnswerSyncs() {
  const session::Lsn synced = journal_.store().durable();
  for (; !syncs_.empty() && syncs_.front().lsn <= synced; syncs_.pop_front()) {
    Sync& sync = syncs_.front();
    sync.answer.counts &= !leaving_;
    mail_.To(sync.asker).emplace_back(sync.answer);
  }
}

void RetainedFeed::Sweep() {
  constexpr size_t kSlice = 1'000;
  constexpr TimeMs kPauseMs = 1'000 * kSlice / RetainedStore::kExpiredASecond;
  const bool more =
      env_.options.id == 0 && env_.trusts_clock && env_.ports.retained->Sweep(env_.now, kSlice);
  sweep_at_ = more ? env_.now + kPauseMs : kNever;
}

void RetainedFeed::OnPeerDown(NodeNumber peer) {
  links_changed_at_ = env_.now;
  if (!cluster_.HasStoppedAsPlanned(peer)) link_failed_at_[peer] = env_.now;
  std::erase_if(syncs_, [peer](const Sync& sync) { return sync.asker.node() == peer; });
}

bool RetainedFeed::Merge(const mqtt::MessagePtr& message, bool repair) {
  switch (env_.ports.retained->Merge(message, env_.ExpiryNow())) {
    case RetainedStore::PutResult::kStored:
    case RetainedStore::PutResult::kRemoved:
      if (repair && IsLate(*message)) env_.stats.retained_divergence.Add();
      if (env_.ports.on_kept != nullptr && auth::IsOwnTopic(message->topic()))
        env_.ports.on_kept(*message);
      return true;
    case RetainedStore::PutResult::kFull:
      ++refusals_;
      env_.stats.Drop(DropReason::kRetainedFull);
      env_.stats.Hit(LimitHit::kMaxRetained);
      break;
    case RetainedStore::PutResult::kOlder:
      break;
  }
  return false;
}

}  // namespace skein::shard::retained
