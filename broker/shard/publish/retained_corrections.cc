#include "broker/shard/publish/retained_corrections.h"

#include <optional>
#include <utility>
#include <vector>

namespace skein::shard::retained {

void RetainedCorrections::HandOver(session::PartitionId partition, NodeNumber heir) {
  for (const std::string& topic : outdated_.ListOwedTo(partition)) {
    mail_.Post(cluster_.ShardAt(heir, partition), RetainedOwed{partition, topic});
    moving_[partition].insert(topic);
  }
}

void RetainedCorrections::OnMail(ShardAddress /*from*/, RetainedOwed owed) {
  moving_[owed.partition].insert(std::move(owed.topic));
  if (cluster_.IsServedHere(owed.partition)) Resume(owed.partition);
}

// The publishes that have waited for the partition come next, and may make a correction needless.
void RetainedCorrections::Resume(session::PartitionId partition) {
  const std::set<std::string>* const topics = moving_.Find(partition);
  if (topics == nullptr) return;
  for (const std::string& topic : *topics)
    outdated_.OnOwed(topic, partition);
  moving_.Erase(partition);
}

// An owner that hands a partition over says first that it does not serve it any more.
void RetainedCorrections::OnOwnerLost(session::PartitionId partition) {
  if (cluster_.IsOurPart(partition) && !cluster_.IsMine(partition) &&
      cluster_.IsSaidToBeServed(partition))
    losses_[partition] = {env_.now, cluster_.partition(partition).servings};
}

void RetainedCorrections::OnPeerDown(NodeNumber peer) {
  down_at_[peer] = env_.now;
  for (session::PartitionId partition = 0; partition < cluster_.partitions(); ++partition) {
    if (cluster_.IsServedHere(partition)) to_review_[partition];
  }
}

void RetainedCorrections::OnPartitionLoaded(session::PartitionId partition) {
  Resume(partition);
  std::erase_if(down_at_, [this](const auto& each) {
    return each.second + RecentWrites::kKeptMs < env_.now;
  });
  if (!down_at_.empty()) to_review_[partition];
  const auto loss = losses_.extract(partition);
  if (!loss.empty() && loss.mapped().servings == cluster_.partition(partition).servings)
    to_review_[partition] = loss.mapped().at;
}

absl::flat_hash_map<uint64_t, TimeMs> RetainedCorrections::TakeCutOff() {
  absl::flat_hash_map<uint64_t, TimeMs> connected_at;
  std::erase_if(outdated_.cut_off(), [&](const auto& each) {
    const auto [partition, token] = each.first;
    const bool served = cluster_.IsServedHere(partition);
    if (served) connected_at.emplace(token, each.second);
    return served || !cluster_.IsMine(partition);
  });
  return connected_at;
}

// A write after the failure has waited for the partition. A QoS 1 message may be repeated. A QoS 2
// message or a will may not, unless another client's message can have followed it.
bool RetainedCorrections::MayLack(session::PartitionId partition,
                                  const RecentWrites::Write& write) const {
  const TimeMs* const owner_lost_at = to_review_.Find(partition);
  if (owner_lost_at == nullptr || !write.source.published) return false;
  TimeMs lost_at = *owner_lost_at;
  if (const auto holder = down_at_.find(write.source.held_by);
      holder != down_at_.end() && !cluster_.HasStoppedAsPlanned(holder->first))
    lost_at = std::max(lost_at, holder->second);
  return write.at <= lost_at + kClockMarginMs &&
         (write.contested || !window_.Has(write.source.dedup_id, partition));
}

void RetainedCorrections::ReviewRecentWrites() {
  review_from_ = env_.now + kReviewPauseMs;
  const absl::flat_hash_map<uint64_t, TimeMs> connected_at = TakeCutOff();
  if (connected_at.empty() && to_review_.empty()) return;
  const RecentWrites::Topics topics =
      env_.ports.progress->recent_writes.Since(env_.now - RecentWrites::kKeptMs);
  if (!topics.whole) outdated_.WarnOfForgotten("recent writes");
  routing::SubscriptionTable::Matches matches;
  for (const auto& [topic, write] : topics.last) {
    if (env_.tenants.WasDeleted(topic, write.at)) continue;
    subscriptions_.Match(topic, &matches);
    for (const routing::Subscribers* const subscribers : matches.plain) {
      for (const routing::Subscriber& subscriber : *subscribers) {
        const session::Session& session = sessions_[subscriber.session];
        // The store does not say whether a value is the session's own.
        if (subscriber.no_local() || !session.recorded()) continue;
        if (std::min(write.qos, subscriber.qos()) != Qos::kAtMostOnce) {
          if (MayLack(session.key.partition, write)) outdated_.OnDoubted(topic, session);
          continue;
        }
        const auto since = connected_at.find(session.token());
        if (since != connected_at.end() && since->second <= write.at + OutdatedTopics::kQuietMs)
          outdated_.OnAway(topic, session);
      }
    }
  }
  to_review_.ForEach([this](session::PartitionId id, TimeMs) { to_review_.Erase(id); });
}

bool RetainedCorrections::Run() {
  std::vector<mqtt::MessagePtr> found;
  for (size_t left = kTopicsATurn; left > 0 && !fanout_.congested(); --left) {
    if (reader_ == nullptr) {
      if (outdated_.next_at() > env_.now) return false;
      const std::string* const topic = outdated_.TakeDue();
      if (topic == nullptr) continue;
      topic_ = *topic;
      reader_ = env_.ports.retained->Open(topic_, env_.ports.wake);
    }
    found.clear();
    const RetainedReader::Result result = reader_->Read(env_.ExpiryNow(), 1, &found);
    if (found.empty() && result == RetainedReader::Result::kPending) return false;
    if (found.empty() && result == RetainedReader::Result::kMore) continue;
    reader_.reset();
    Correct(found.empty() ? mqtt::MessagePtr() : found.front());
  }
  return true;
}

void RetainedCorrections::Correct(mqtt::MessagePtr stored) {
  const std::optional<OutdatedTopics::Entry> entry = outdated_.Finish(topic_);
  if (!entry || (stored && env_.tenants.IsVoid(*stored))) return;
  if (!stored) {
    // Another node has named the topic, and a comparison has yet to bring its value.
    if (env_.ports.retained->RemovedBy(topic_) == 0) return;
    stored = mqtt::Message::Make(
        {.topic = topic_, .qos = Qos::kAtLeastOnce, .retain = true, .received_at = env_.now});
  }
  fanout_.Correct(stored, *entry);
}

}  // namespace skein::shard::retained
