#include "broker/shard/retained/outdated_topics.h"

#include "absl/algorithm/container.h"
#include "broker/base/check.h"

namespace skein::shard::retained {

OutdatedTopics::Receivers OutdatedTopics::Receivers::Of(const DeliveryScope* scope) {
  if (scope != nullptr && !scope->all) return {scope->transient, scope->partitions};
  return {true, PartitionSet::All()};
}

void OutdatedTopics::Receivers::Set(const Receivers& these, bool included) {
  if (these.transient) transient = included;
  these.partitions.ForEach([&](session::PartitionId id) { partitions.Set(id, included); });
}

bool OutdatedTopics::Entry::IsOutdated(const session::Session& session,
                                       Subscription subscription) const {
  const auto found = sessions.find(IdOf(session));
  const Causes causes = found == sessions.end() ? Causes() : found->second;
  // The store does not say who has published its value, which may be the session's own.
  const bool has_older = overtaken.Has(session) || passed.Has(session);
  const bool crossed = has_older || skipped.Has(session) || causes.resent;
  if (crossed && subscription.no_local && session.hid_own_retained) return false;
  if (has_older || (subscription.qos2 && causes.resent)) return true;
  if (subscription.given) return false;
  if (causes.away || causes.unconfirmed) return true;
  // A durable session gets a missed publish from its queue or an outbox, unless it has subscribed
  // later or a replay has followed.
  return missed.Has(session) && (subscription.qos0 || !session.recorded() || session.had_replay ||
                                 lost.Has(session) || skipped.Has(session));
}

bool OutdatedTopics::Entry::IsOutdated(session::PartitionId partition) const {
  const auto first = sessions.lower_bound({partition, 0});
  // The mail that says whether a skipped message has replaced the value may still be under way.
  return missed.partitions.Has(partition) || skipped.partitions.Has(partition) ||
         overtaken.partitions.Has(partition) || passed.partitions.Has(partition) ||
         (first != sessions.end() && first->first.first == partition);
}

OutdatedTopics::Entry& OutdatedTopics::Postpone(std::string_view topic) {
  const auto [found, added] = entries_.try_emplace(std::string(topic));
  found->second.due_at = env_.now + kQuietMs;
  if (added) order_.emplace_back(found->second.due_at, found);
  return found->second;
}

void OutdatedTopics::OnMissed(std::string_view topic, const Receivers& subscribed, bool lost) {
  Entry& entry = Postpone(topic);
  entry.missed.Set(subscribed, true);
  if (!lost) return;
  entry.lost.Set(subscribed, true);
  if (known_.IsOld(topic))
    subscribed.partitions.ForEach([&](session::PartitionId id) { known_.MarkPending(topic, id); });
}

void OutdatedTopics::OnHandedOver(std::string_view topic, session::PartitionId partition) {
  Receivers sessions;
  sessions.partitions.Add(partition);
  Postpone(topic).overtaken.Set(sessions, false);
  OnMissed(topic, sessions, /*lost=*/true);
}

void OutdatedTopics::NoteIfPassed(std::string_view topic, const session::Session& session) {
  const auto found = entries_.find(topic);
  if (found == entries_.end() || !found->second.last ||
      env_.ports.retained->Holds(*found->second.last))
    return;
  OnAway(topic, session);
  if (session.recorded()) known_.Invalidate(topic, session.key.partition);
}

bool OutdatedTopics::OnDelivered(const mqtt::MessagePtr& message, const DeliveryScope* scope,
                                 bool repeated) {
  if (!repeated && !MayHaveRaced(*message) && !entries_.contains(message->topic()) &&
      env_.ports.retained->Holds(*message))
    return false;
  Entry& entry = Postpone(message->topic());
  const Receivers receivers = Receivers::Of(scope);
  entry.overtaken.Set(receivers, false);
  // The other receivers of the last message do not get this one, at least not now.
  if (!entry.overtaken.empty() && entry.last->payload() != message->payload()) {
    ReviewLast(&entry);
    entry.passed.Set(std::exchange(entry.overtaken, {}), true);
  }
  entry.passed.Set(receivers, false);
  for (auto each = entry.sessions.begin(); each != entry.sessions.end();) {
    Causes& causes = each->second;
    if (receivers.partitions.Has(each->first.first)) causes.unconfirmed = false;
    each = causes.resent || causes.away || causes.unconfirmed ? std::next(each)
                                                              : entry.sessions.erase(each);
  }
  entry.overtaken.Set(receivers, true);
  entry.last = message;
  return true;
}

void OutdatedTopics::OnSkipped(std::string_view topic, const DeliveryScope* scope) {
  Postpone(topic).skipped.Set(Receivers::Of(scope), true);
}

void OutdatedTopics::OnResent(const mqtt::Message& message, const session::Session& session) {
  // The store may have yet to learn the value that this message follows.
  if (!IsOvertaken(message)) return known_.OnReplayed(message, session.key.partition);
  Postpone(message.topic()).sessions[IdOf(session)].resent = true;
  const auto takes_qos2 = [this](const auto& subscription) {
    return subscriptions_.options(subscription.second).qos == Qos::kExactlyOnce;
  };
  if (absl::c_any_of(session.subscriptions, takes_qos2))
    known_.Invalidate(message.topic(), session.key.partition);
}

bool OutdatedTopics::IsAway(const session::Session& session) const {
  constexpr std::string_view kDraining = kEndReasonNames[static_cast<size_t>(EndReason::kDraining)];
  if (!session.recorded()) return false;
  if (session.connected())
    return connections_[session.connection].state != Connection::State::kServing;
  return session.last_seen.EndedBy(kDraining, env_.now - kAwayMs) ||
         session.last_seen.EndedBy(session::kNodeLost, env_.now - kAwayMs);
}

void OutdatedTopics::OnAway(std::string_view topic, const session::Session& session) {
  if (!session.connected()) return Park(topic, session);
  if (entries_.size() >= kMostForQos0 && !entries_.contains(topic))
    return WarnOfForgotten("topics that wait for a correction");
  ListFor(topic, session);
}

void OutdatedTopics::ListFor(std::string_view topic, const session::Session& session) {
  Postpone(topic).sessions[IdOf(session)].away = true;
  if (session.recorded()) known_.MarkPending(topic, session.key.partition);
}

std::map<std::string, RecentWrites::Write> OutdatedTopics::WritesSince(TimeMs since) {
  RecentWrites::Topics topics = env_.ports.progress->recent_writes.Since(since);
  if (!topics.whole) WarnOfForgotten("recent writes");
  std::erase_if(topics.last, [this](const auto& each) {
    return env_.tenants.WasDeleted(each.first, each.second.at);
  });
  return std::move(topics.last);
}

void OutdatedTopics::WarnOfForgotten(std::string_view list) {
  constexpr TimeMs kPauseMs = 60'000;
  if (env_.now < warn_from_) return;
  warn_from_ = env_.now + kPauseMs;
  env_.Log(LogLevel::kWarn, "retained.corrections_forgotten", {{"full", list}});
}

size_t OutdatedTopics::ParkedBytesOf(std::string_view topic) {
  constexpr size_t kOverheadBytes = 200;  // of a session's first topic
  return topic.size() + kOverheadBytes;
}

void OutdatedTopics::Park(std::string_view topic, const session::Session& session) {
  const size_t bytes = ParkedBytesOf(topic);
  if (parked_bytes_ + bytes > kMostParkedBytes)
    return WarnOfForgotten("topics of offline subscribers");
  Parked& parked = parked_.try_emplace(IdOf(session), Parked{env_.now + kAwayMs}).first->second;
  if (parked.topics.contains(topic)) return;
  if (parked.topics.empty() && !session.last_seen.empty())
    parked.disconnected_at = session.last_seen.Unpack().disconnected_at;
  if (stopping_) ListIfEarlier(topic, session.key.partition, parked);
  parked.topics.emplace(topic);
  parked.bytes += bytes;
  parked_bytes_ += bytes;
}

void OutdatedTopics::OnQueued(std::string_view topic, const session::Session& session) {
  const auto parked = parked_.find(IdOf(session));
  if (parked == parked_.end() || parked->second.topics.erase(std::string(topic)) == 0) return;
  parked->second.bytes -= ParkedBytesOf(topic);
  parked_bytes_ -= ParkedBytesOf(topic);
  if (parked->second.topics.empty()) parked_.erase(parked);
}

void OutdatedTopics::Unpark(const session::Session& session) {
  const auto parked = parked_.extract(IdOf(session));
  if (parked.empty()) return;
  parked_bytes_ -= parked.mapped().bytes;
  for (const std::string& topic : parked.mapped().topics)
    ListFor(topic, session);
}

void OutdatedTopics::ListParkedOf(const session::Session& session) {
  const auto parked = parked_.find(IdOf(session));
  if (parked == parked_.end()) return;
  for (const std::string& topic : parked->second.topics)
    known_.MarkPending(topic, session.key.partition);
}

void OutdatedTopics::ListIfEarlier(std::string_view topic, session::PartitionId partition,
                                   const Parked& parked) {
  if (env_.ports.retained->WrittenAt(topic) + kQuietMs < parked.disconnected_at)
    known_.Invalidate(topic, partition);
}

template <class Visit>
void OutdatedTopics::ForEachParked(session::PartitionId partition, Visit visit) const {
  for (auto each = parked_.lower_bound({partition, 0});
       each != parked_.end() && each->first.first == partition; ++each)
    visit(each->second);
}

void OutdatedTopics::OnGivenOnce(std::string_view topic, const PartitionSet& partitions) {
  if (!stopping_) return;
  partitions.ForEach([&](session::PartitionId partition) {
    ForEachParked(partition, [&](const Parked& parked) {
      if (parked.topics.contains(topic)) ListIfEarlier(topic, partition, parked);
    });
  });
}

void OutdatedTopics::BeginStop() {
  stopping_ = true;
  for (const auto& [session, parked] : parked_) {
    for (const std::string& topic : parked.topics)
      ListIfEarlier(topic, session.first, parked);
  }
}

void OutdatedTopics::Sweep() {
  constexpr TimeMs kSweepMs = 60'000;
  if (parked_.empty() || env_.now < sweep_at_) return;
  sweep_at_ = env_.now + kSweepMs;
  std::erase_if(parked_, [this](const auto& each) {
    const bool over = each.second.until <= env_.now;
    if (over) parked_bytes_ -= each.second.bytes;
    return over;
  });
}

void OutdatedTopics::OnDisconnected(const session::Session& session, bool orderly) {
  if (session.subscriptions.empty()) return;
  if (session.last_seen.EndedBy(session::kNodeLost, env_.now)) {
    NoteGap({IdOf(session), session.last_seen.Unpack().connected_at, env_.now});
  } else if (!orderly && cluster_.clustered()) {
    // Also in a drain, since the last output may still be on the link to the client's node.
    lost_connections_.push_back({IdOf(session), session.connected_at, env_.now});
  }
}

void OutdatedTopics::ReviewLostConnections(bool failed) {
  constexpr TimeMs kPauseMs = 5'000;  // each review walks the recent writes
  const bool reviews = failed && env_.now >= review_lost_from_;
  for (; !lost_connections_.empty(); lost_connections_.pop_front()) {
    const LostConnection& lost = lost_connections_.front();
    if (lost.ended_at + RecentWrites::kRecentMs < env_.now) continue;
    if (!reviews) return;
    review_lost_from_ = env_.now + kPauseMs;
    NoteGap(lost);
  }
}

void OutdatedTopics::ReviewLostConnectionsOf(session::PartitionId partition) {
  for (const LostConnection& lost : lost_connections_) {
    if (lost.session.first == partition) NoteGap(lost);
  }
}

void OutdatedTopics::OnListLost(const session::Session& session, bool planned) {
  if (session.subscriptions.empty()) return;
  if (session.connected()) {
    cut_off_.try_emplace(IdOf(session), Gap{0, true, planned});
    return;
  }
  if (!IsAway(session)) return;
  const session::LastSeen seen = session.last_seen.Unpack();
  const bool in_order = planned && seen.reason != session::kNodeLost;
  const TimeMs unnoticed = in_order ? 0 : RecentWrites::kRecentMs;
  const TimeMs since = std::max(seen.connected_at, seen.disconnected_at - unnoticed) - kQuietMs;
  cut_off_.try_emplace(IdOf(session), Gap{since, false, in_order});
}

std::set<std::string> OutdatedTopics::TopicsOf(session::PartitionId partition) const {
  std::set<std::string> topics;
  ForEachParked(partition, [&topics](const Parked& parked) {
    topics.insert(parked.topics.begin(), parked.topics.end());
  });
  for (const auto& [topic, entry] : entries_) {
    if (!entry.IsOutdated(partition)) continue;
    Entry reviewed = entry;
    if (reviewed.last) ReviewLast(&reviewed);
    if (reviewed.IsOutdated(partition)) topics.insert(topic);
  }
  return topics;
}

bool OutdatedTopics::Has(std::string_view topic, const session::Session& session) const {
  const auto parked = parked_.find(IdOf(session));
  const auto is_own = [&](const LostConnection& lost) { return lost.session == IdOf(session); };
  return entries_.contains(topic) || cut_off_.contains(IdOf(session)) ||
         absl::c_any_of(lost_connections_, is_own) ||
         (parked != parked_.end() && parked->second.topics.contains(topic));
}

void OutdatedTopics::CheckEverything(bool is_reading) const {
  SKEIN_CHECK(order_.size() + (is_reading ? 1 : 0) == entries_.size()) << "a topic is never due";
  size_t bytes = 0;
  for (const auto& [session, parked] : parked_)
    bytes += parked.bytes;
  SKEIN_CHECK(bytes == parked_bytes_);
}

const std::string* OutdatedTopics::TakeDue() {
  const Entries::iterator next = order_.front().second;
  order_.pop_front();
  Entry& entry = next->second;
  if (!IsDue(entry)) {
    order_.emplace_back(env_.now + kQuietMs, next);
    return nullptr;
  }
  if (entry.last) ReviewLast(&entry);
  if (!entry.missed.empty() || !entry.overtaken.empty() || !entry.passed.empty() ||
      !entry.sessions.empty())
    return &next->first;
  entries_.erase(next);
  return nullptr;
}

// If the store has refused the message, its older value must not follow.
bool OutdatedTopics::IsOvertaken(const mqtt::Message& message) const {
  const RetainedStore& store = *env_.ports.retained;
  const TimeMs written_at = store.WrittenAt(message.topic());
  return written_at != 0 && written_at + kQuietMs >= message.received_at() &&
         !message.expired(env_.ExpiryNow()) && !store.Holds(message);
}

void OutdatedTopics::ReviewLast(Entry* entry) const {
  if (IsOvertaken(*entry->last)) return;
  Receivers served = std::exchange(entry->overtaken, {});
  served.Set(entry->skipped, false);
  entry->missed.Set(served, false);
}

std::optional<OutdatedTopics::Entry> OutdatedTopics::Finish(const std::string& topic) {
  const auto found = entries_.find(topic);
  if (IsDue(found->second)) return std::move(entries_.extract(found).mapped());
  order_.emplace_back(env_.now + kQuietMs, found);
  return std::nullopt;
}

}  // namespace skein::shard::retained
