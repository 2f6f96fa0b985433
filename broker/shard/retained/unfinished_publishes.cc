#include "broker/shard/retained/unfinished_publishes.h"

#include <algorithm>
#include <set>

#include "absl/hash/hash.h"
#include "broker/base/hash.h"

namespace skein::shard::retained {

using session::PartitionId;

uint64_t UnfinishedPublishes::KeyOf(std::string_view topic, PartitionId partition) {
  return StableHash(topic, partition);
}

uint64_t UnfinishedPublishes::KeyOf(const session::Session& session,
                                    routing::SubscriptionHandle handle) {
  return absl::HashOf(session.key.partition, session.token(), handle);
}

void UnfinishedPublishes::OnArrived(const mqtt::Message& message, const DeliveryScope& scope) {
  if (!cluster_.clustered() || scope.empty()) return;
  const uint64_t publish = RecentWrites::FingerprintOf(message);
  if (scope.transient) Add(KeyOf(message.topic(), kNoPartition), publish);
  scope.partitions.ForEach([&](PartitionId id) { Add(KeyOf(message.topic(), id), publish); });
}

void UnfinishedPublishes::Add(uint64_t key, uint64_t value) {
  notes_.push_back({key, value, env_.now});
  if (notes_.size() <= kMostNotes) return;
  forgotten_until_ = notes_.front().at;
  notes_.pop_front();
}

void UnfinishedPublishes::Beat() {
  const TimeMs recent = env_.now - RecentWrites::kRecentMs;
  while (!notes_.empty() && notes_.front().at + OutdatedTopics::kQuietMs < recent)
    notes_.pop_front();
}

void UnfinishedPublishes::Review(const std::map<NodeNumber, TimeMs>& down_at) {
  TimeMs since = env_.now - RecentWrites::kRecentMs;
  if (forgotten_until_ >= since) {
    outdated_.WarnOfForgotten("arrivals of recent writes");
    since = forgotten_until_ + RecentWrites::kClockMarginMs;
  }
  LastNotes notes;
  for (const Note& note : notes_)
    notes[note.key] = note.value;
  for (const auto& [topic, write] : outdated_.WritesSince(since)) {
    const auto down = down_at.find(write.source.peer);
    if (down != down_at.end() && write.at <= down->second + RecentWrites::kClockMarginMs)
      ReviewWrite(topic, write, notes);
  }
}

void UnfinishedPublishes::ReviewWrite(const std::string& topic, const RecentWrites::Write& write,
                                      const LastNotes& notes) {
  std::set<uint64_t> lacking;
  subscriptions_.Match(topic, &matches_);
  ForEachSubscriber(matches_, [&](const routing::Subscriber& subscriber) {
    const session::Session& session = sessions_[subscriber.session];
    const uint64_t key = KeyOf(topic, session.recorded() ? session.key.partition : kNoPartition);
    const auto last = notes.find(key);
    const bool arrived = last != notes.end() && last->second == write.source.fingerprint;
    if (arrived || !WasFor(subscriber, write, notes)) return;
    lacking.insert(key);
    if (session.recorded()) {
      outdated_.OnUnconfirmed(topic, session);
    } else {
      outdated_.OnMissed(topic, {.transient = true, .partitions = {}}, /*lost=*/false);
    }
  });
  // The correction takes the publish's place, so that no later review repeats it.
  for (const uint64_t key : lacking)
    Add(key, write.source.fingerprint);
}

bool UnfinishedPublishes::WasFor(const routing::Subscriber& subscriber,
                                 const RecentWrites::Write& write, const LastNotes& notes) const {
  const session::Session& session = sessions_[subscriber.session];
  // A subscription that has crossed the publish is corrected, see OutdatedTopics::MayHaveRaced().
  const auto began = notes.find(KeyOf(session, subscriber.handle));
  if (began != notes.end() &&
      static_cast<TimeMs>(began->second) + RecentWrites::kClockMarginMs >= write.at)
    return false;
  if (!session.recorded()) return true;
  // A durable session can publish through the peer, and the store does not say whose a value is.
  if (subscriber.no_local() || !cluster_.Serves(session.key)) return false;
  if (std::min(write.qos, subscriber.qos()) == Qos::kAtMostOnce)
    return session.connected() && session.connected_at <= write.at;
  return known_.WatermarkOf(session.key.partition) <= write.at;
}

}  // namespace skein::shard::retained
