#include "broker/shard/publish/retained_corrections.h"

#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"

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

void RetainedCorrections::ReviewCutOff() {
  review_from_ = env_.now + kReviewPauseMs;
  absl::flat_hash_map<uint64_t, TimeMs> connected_at;  // by the session's token
  std::erase_if(outdated_.cut_off(), [&](const auto& each) {
    const auto [partition, token] = each.first;
    const bool served = cluster_.IsServedHere(partition);
    if (served) connected_at.emplace(token, each.second);
    return served || !cluster_.IsMine(partition);
  });
  if (connected_at.empty()) return;
  const RetainedStore::Written written =
      env_.ports.retained->WrittenSince(env_.now - RetainedStore::kRecentMs);
  if (!written.whole) outdated_.WarnOfForgotten("recent writes");
  routing::SubscriptionTable::Matches matches;
  for (const auto& [topic, write] : written.topics) {
    const auto [written_at, qos] = write;
    subscriptions_.Match(topic, &matches);
    for (const routing::Subscribers* const subscribers : matches.plain) {
      for (const routing::Subscriber& subscriber : *subscribers) {
        // The store does not say whether a value is the session's own.
        if (std::min(qos, subscriber.qos()) != Qos::kAtMostOnce || subscriber.no_local()) continue;
        const session::Session& session = sessions_[subscriber.session];
        const auto since = connected_at.find(session.token());
        if (since != connected_at.end() && since->second <= written_at + OutdatedTopics::kQuietMs)
          outdated_.OnAway(topic, session);
      }
    }
  }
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
