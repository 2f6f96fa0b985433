#include "broker/shard/retained/retained_feed.h"

#include "broker/access/auth/topic_rules.h"

namespace skein::shard::retained {

bool RetainedFeed::IsLate(const mqtt::Message& message) const {
  const TimeMs written = message.received_at();
  return written + env_.options.digest_interval_ms <= env_.now && written >= links_changed_at_ &&
         cluster_.AllMembersUp();
}

void RetainedFeed::OnMail(ShardAddress from, const RetainedChange& change) {
  if (from.node() == env_.options.node) return missed_.OnMail(change);
  if (SysTopics::Holds(change.message->topic()) && change.message->from_broker()) {
    if (env_.ports.sys != nullptr) env_.ports.sys->Set(change.message, env_.now);
    return;
  }
  if (change.announced && change.repair) missed_.OnWithheld(change.message);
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
  if (missed) missed_.OnLearnt(change.message);
}

// Another shard may have merged this message or a newer one, and not have synced it yet. So the
// record is appended in any case.
session::Lsn RetainedFeed::Retain(const mqtt::MessagePtr& stamped) {
  Merge(stamped, false);
  return journal_.AppendRetained(stamped);
}

session::Lsn RetainedFeed::RetainFrom(ShardAddress from, const ForwardedPublish& publish) {
  const uint64_t refusals = refusals_;
  missed_.OnRetaining(publish.message, publish.dedup, /*from_client=*/false);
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
  if (cluster_.IsPartnerOf(from)) missed_.OnRetained(publish.message);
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
