#include "broker/shard/retained/retained_corrections.h"

#include <optional>
#include <utility>
#include <vector>

namespace skein::shard::retained {

void RetainedCorrections::Beat() {
  outdated_.Sweep();
  if (!failures_.any_failed_over() && !known_.Beat())
    outdated_.WarnOfForgotten("topics that were delivered once");
  failures_.Beat();
  unfinished_.Beat();
}

bool RetainedCorrections::IsPending(std::string_view topic, const session::Session& session) const {
  const session::PartitionId partition = session.key.partition;
  return outdated_.Has(topic, session) || missed_.Has(topic, partition) ||
         failures_.AwaitsReview(partition);
}

void RetainedCorrections::OnPartitionLeft(session::PartitionId partition) {
  missed_.OnPartitionLeft(partition);
  known_.OnPartitionLeft(partition);
}

void RetainedCorrections::OnDelivering(const Delivery& delivery) {
  const mqtt::Message& message = *delivery.message;
  if (delivery.is_duplicate) {
    outdated_.OnSkipped(message.topic(), delivery.scope);
    // The other partitions get it now, which matters only if it is not the stored value.
    if (env_.ports.retained->Holds(message)) return;
  }
  const bool listed =
      outdated_.OnDelivered(delivery.message, delivery.scope, delivery.dedup.repeated);
  const bool invalidates =
      listed && known_.IsOld(message.topic()) && outdated_.IsOvertaken(message);
  // A message that must not be repeated takes the place of a missed one with QoS 0.
  const bool replaces =
      delivery.dedup.id != 0 && outdated_.has_parked() && !outdated_.IsOvertaken(message);
  if (!invalidates && !replaces) return;
  const auto receivers = OutdatedTopics::Receivers::Of(delivery.scope);
  ForEachSubscriber(delivery.matches, [&](const routing::Subscriber& subscriber) {
    const session::Session& session = sessions_[subscriber.session];
    if (!session.recorded() || !receivers.Has(session)) return;
    if (invalidates) known_.Invalidate(message.topic(), session.key.partition);
    if (replaces && std::min(message.qos(), subscriber.qos()) != Qos::kAtMostOnce)
      outdated_.OnQueued(message.topic(), session);
  });
}

void RetainedCorrections::OnDelivered(const mqtt::Message& message, const DeliveryScope* scope,
                                      const DedupId& dedup, const PartitionSet& given) {
  if (dedup.id == 0) return known_.OnDelivered(message, scope);
  known_.OnDeliveredOnce(message, given);
  outdated_.OnGivenOnce(message.topic(), given);
}

void RetainedCorrections::BeginStop() {
  outdated_.BeginStop();
  missed_.BeginStop();
  completes_ = true;
}

void RetainedCorrections::CompleteAll() {
  completes_ = false;
  for (session::PartitionId partition = 0; partition < env_.options.partitions; ++partition) {
    if (cluster_.IsServedHere(partition) && !failures_.HasFailedOver(partition))
      known_.Complete(partition, kNoNode);
  }
}

bool RetainedCorrections::Run(Outlet* outlet) {
  std::vector<mqtt::MessagePtr> found;
  for (size_t left = kTopicsATurn; left > 0 && !outlet->congested(); --left) {
    if (reader_ == nullptr) {
      if (outdated_.next_at() > env_.now) {
        if (completes_) CompleteAll();
        return false;
      }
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
    Correct(found.empty() ? mqtt::MessagePtr() : found.front(), outlet);
  }
  return true;
}

void RetainedCorrections::Correct(mqtt::MessagePtr stored, Outlet* outlet) {
  std::optional<OutdatedTopics::Entry> entry = outdated_.Finish(topic_);
  if (!entry || (stored && env_.tenants.IsVoid(*stored))) return;
  if (!stored) {
    // Another node has named the topic, and a comparison has yet to bring its value.
    if (env_.ports.retained->RemovedBy(topic_) == 0) return;
    // With its own time, a deletion that is sent again is seen to be overtaken.
    const TimeMs removed_at = env_.ports.retained->WrittenAt(topic_);
    stored = mqtt::Message::Make({.topic = topic_,
                                  .qos = Qos::kAtLeastOnce,
                                  .retain = true,
                                  .received_at = removed_at != 0 ? removed_at : env_.now});
  }
  const routing::Subscribers subscribers = FindOutdated(*stored, *entry);
  if (subscribers.empty()) return;
  env_.ports.progress->replayed_at = env_.now;  // a newer value may be under way, as for a replay
  outlet->FanOut(stored, subscribers);
}

routing::Subscribers RetainedCorrections::FindOutdated(const mqtt::Message& stored,
                                                       const OutdatedTopics::Entry& entry) {
  subscriptions_.Match(stored.topic(), &matches_);
  routing::Subscribers subscribers;
  // The store does not remember the QoS of a deletion.
  const bool may_be_qos2 = stored.qos() == Qos::kExactlyOnce || stored.payload().empty();
  ForEachSubscriber(matches_, [&](routing::Subscriber subscriber) {
    session::Session& session = sessions_[subscriber.session];
    const bool qos2 = may_be_qos2 && subscriber.qos() == Qos::kExactlyOnce;
    const bool qos0 = std::min(stored.qos(), subscriber.qos()) == Qos::kAtMostOnce;
    const bool given = session.recorded() && subscriber.qos() != Qos::kAtMostOnce &&
                       known_.Has(stored, session.key.partition);
    if (subscriber.retain_handling() == 2) return;
    if (!entry.IsOutdated(session, {subscriber.no_local(), qos0, qos2, given})) {
      // The publish that its queue is to get may turn out to be a repeated one.
      if (outdated_.stopping() && session.recorded() && entry.missed.Has(session))
        known_.MarkPending(stored.topic(), session.key.partition);
      return;
    }
    if (!cluster_.Serves(session.key)) return;  // see FailureReview::HandOver()
    if (qos0 && outdated_.IsAway(session)) return outdated_.OnAway(stored.topic(), session);
    session.had_replay = true;
    subscriber.flags |= routing::Subscriber::kRetainAsPublished;
    subscribers.push_back(subscriber);
  });
  return subscribers;
}

}  // namespace skein::shard::retained
