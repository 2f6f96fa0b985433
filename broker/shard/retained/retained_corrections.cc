#include "broker/shard/retained/retained_corrections.h"

#include <optional>
#include <utility>
#include <vector>

namespace skein::shard::retained {

void RetainedCorrections::OnStart() {
  restored_until_ = env_.ports.progress->recent_writes.Restore(env_.ports.retained);
}

void RetainedCorrections::Beat() {
  if (outdated_.sweep_at() <= env_.now) outdated_.Sweep();
  if (to_review_.empty() && !known_.Beat())
    outdated_.WarnOfForgotten("topics that were delivered once");
  const auto remove_those_of_others = [this](PartitionSet* moving) {
    moving->ForEach([&](session::PartitionId id) {
      if (!cluster_.IsMine(id) && cluster_.IsServed(id)) moving->Remove(id);
    });
  };
  remove_those_of_others(&cut_short_);
  for (auto& [peer, failure] : failures_)
    remove_those_of_others(&failure.moving);
  std::erase_if(failures_, [this](const auto& each) {
    return each.second.moving.empty() && each.second.at + RecentWrites::kRecentMs < env_.now;
  });
  // Until the review, a planned stop may still count as a failure.
  if (failures_at_ == kNever) outdated_.ReviewLostConnections(!failures_.empty());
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
  const bool doubts = listed && known_.IsOld(message.topic()) && outdated_.IsOvertaken(message);
  // A message that must not be repeated takes the place of a missed one with QoS 0.
  const bool replaces =
      delivery.dedup.id != 0 && outdated_.has_parked() && !outdated_.IsOvertaken(message);
  if (!doubts && !replaces) return;
  const auto receivers = OutdatedTopics::Receivers::Of(delivery.scope);
  for (const auto* subscribers : delivery.matches.plain) {
    for (const routing::Subscriber& subscriber : *subscribers) {
      const session::Session& session = sessions_[subscriber.session];
      if (!session.recorded() || !receivers.Has(session)) continue;
      if (doubts) known_.Doubt(message.topic(), session.key.partition);
      if (replaces && std::min(message.qos(), subscriber.qos()) != Qos::kAtMostOnce)
        outdated_.OnQueued(message.topic(), session);
    }
  }
}

void RetainedCorrections::OnDelivered(const mqtt::Message& message, const DeliveryScope* scope,
                                      const DedupId& dedup, const PartitionSet& given) {
  if (dedup.id == 0) return known_.OnDelivered(message, scope);
  known_.OnDeliveredOnce(message, given);
  outdated_.OnGivenOnce(message.topic(), given);
}

void RetainedCorrections::BeginStop() {
  outdated_.BeginStop();
  completes_ = true;
}

void RetainedCorrections::CompleteAll() {
  completes_ = false;
  for (session::PartitionId partition = 0; partition < env_.options.partitions; ++partition) {
    if (cluster_.IsServedHere(partition) && !HasFailed(partition))
      known_.Complete(partition, kNoNode);
  }
}

void RetainedCorrections::HandOver(session::PartitionId partition, NodeNumber heir) {
  // A review that is still to come would find the partition's sessions gone.
  outdated_.ReviewLostConnectionsOf(partition, !failures_.empty() && failures_at_ == kNever);
  if (!outdated_.cut_off().empty()) ReviewRecentWrites(partition);
  known_.Complete(partition, heir);
  if (known_.WatermarkOf(partition) != kNever) handed_over_[partition] = {heir, env_.now};
  for (const std::string& topic : outdated_.ListOwedTo(partition)) {
    mail_.Post(cluster_.ShardAt(heir, partition), RetainedOwed{partition, topic});
    moving_[partition].insert(topic);
  }
}

void RetainedCorrections::OnMail(ShardAddress /*from*/, RetainedOwed owed) {
  if (owed.topic == RetainedOwed::kAnyTopic) {
    if (!cluster_.IsServedHere(owed.partition)) return cut_short_.Add(owed.partition);
    if (inherited_at_.ids().Has(owed.partition)) DoubtInheritance(owed.partition);
    return;
  }
  moving_[owed.partition].insert(std::move(owed.topic));
  if (cluster_.IsServedHere(owed.partition)) Adopt(owed.partition);
}

void RetainedCorrections::Resume(session::PartitionId partition) {
  handed_over_.erase(partition);
  known_.Reopen(partition);
  Adopt(partition);
}

// The publishes that have waited for the partition come next, and may make a correction needless.
void RetainedCorrections::Adopt(session::PartitionId partition) {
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

void RetainedCorrections::OnOwnerUnlinked(session::PartitionId partition) {
  if (cluster_.IsOurPart(partition) && !cluster_.IsSaidToBeServed(partition) &&
      !cluster_.HasAnnouncedStop(cluster_.OwnerOf(partition)))
    cut_short_.Add(partition);
  OnOwnerLost(partition);
}

void RetainedCorrections::OnPeerDown(NodeNumber peer) {
  if (cluster_.HasStoppedAsPlanned(peer)) return;
  Failure& failure = failures_[peer];
  failure.at = env_.now;
  ScheduleFailures();
  if (env_.ports.placement == nullptr) return;
  for (session::PartitionId id = 0; id < cluster_.partitions(); ++id) {
    if (!cluster_.IsOurPart(id)) continue;
    const TimeMs* const inherited_at = inherited_at_.Find(id);
    if (!cluster_.IsServed(id) ||
        (inherited_at != nullptr && *inherited_at + KnownValues::kLagMs >= env_.now))
      failure.moving.Add(id);
  }
}

void RetainedCorrections::ReviewFailures() {
  failures_at_ = kNever;
  // The eviction that ends a planned stop can follow the end of the link.
  std::erase_if(failures_,
                [this](const auto& each) { return cluster_.HasStoppedAsPlanned(each.first); });
  std::map<NodeNumber, TimeMs> down_at;
  for (auto& [peer, failure] : failures_) {
    // Its link may have failed during its drain. That repeats only QoS 0, see Beat().
    if (cluster_.HasAnnouncedStop(peer)) {
      failure.moving = {};
      continue;
    }
    down_at[peer] = failure.at;
    failure.moving.ForEach([this, &moving = failure.moving](session::PartitionId id) {
      if (inherited_at_.ids().Has(id)) DoubtInheritance(id);
      if (HasFailed(id) || cluster_.IsServedHere(id)) moving.Remove(id);
    });
  }
  if (down_at.empty()) return;
  unfinished_.Review(down_at);
  // An heir does not see that a link of this node has ended.
  for (const auto& [id, move] : std::exchange(handed_over_, {})) {
    if (move.at + KnownValues::kLagMs >= env_.now)
      mail_.Post(cluster_.ShardAt(move.heir, id), RetainedOwed{id, RetainedOwed::kAnyTopic});
  }
}

void RetainedCorrections::DoubtInheritance(session::PartitionId partition) {
  to_review_[partition] = *inherited_at_.Find(partition);
  inherited_at_.Erase(partition);
  for (const SessionRef& each : sessions_.Of(partition))
    outdated_.OnListLost(sessions_[each.slot], /*planned=*/false);
}

void RetainedCorrections::OnPartitionLoaded(session::PartitionId partition) {
  if (!failures_.empty()) ScheduleFailures();
  const bool has_watermark = known_.WatermarkOf(partition) != kNever;
  const bool list_is_lost = known_.HasOutlivedItsOwner(partition);
  const bool has_failed = known_.Reopen(partition);
  if (list_is_lost) {
    for (const SessionRef& each : sessions_.Of(partition))
      outdated_.OnListLost(sessions_[each.slot], /*planned=*/!has_failed);
  }
  Adopt(partition);
  const auto loss = losses_.extract(partition);
  const bool cut_short = cut_short_.Has(partition);
  cut_short_.Remove(partition);
  if (!has_failed) {
    if (has_watermark) inherited_at_[partition] = env_.now;
    if (has_watermark && cut_short && !list_is_lost) DoubtInheritance(partition);
  } else if (!loss.empty() && loss.mapped().servings == cluster_.partition(partition).servings) {
    to_review_[partition] = loss.mapped().at;
  } else {
    // In a fixed list, the outboxes have what was published while this node was offline.
    to_review_[partition] = env_.ports.placement != nullptr ? env_.now : restored_until_;
  }
}

RetainedCorrections::Gaps RetainedCorrections::TakeCutOff(
    std::optional<session::PartitionId> leaving) {
  Gaps gaps;
  std::erase_if(outdated_.cut_off(), [&](const auto& each) {
    const auto [partition, token] = each.first;
    const bool served = cluster_.IsServedHere(partition) || partition == leaving;
    OutdatedTopics::Gap gap = each.second;
    if (gap.only_recent) gap.since = std::max(gap.since, RecentSince(partition));
    if (served) gaps.emplace(token, gap);
    return served || !cluster_.IsMine(partition);
  });
  return gaps;
}

TimeMs RetainedCorrections::RecentSince(session::PartitionId partition) const {
  const TimeMs recent = env_.now - RecentWrites::kRecentMs;
  return HasFailed(partition) ? std::min(recent, known_.WatermarkOf(partition)) : recent;
}

bool RetainedCorrections::HasFailed(session::PartitionId partition) const {
  return to_review_.ids().Has(partition);
}

// A write after the failure has waited for the partition.
bool RetainedCorrections::MayLack(session::PartitionId partition,
                                  const RecentWrites::Write& write) const {
  const TimeMs* const owner_lost_at = to_review_.Find(partition);
  if (owner_lost_at == nullptr || !write.source.published) return false;
  return known_.WatermarkOf(partition) <= write.at &&
         write.at <= *owner_lost_at + RecentWrites::kClockMarginMs;
}

template <class Visit>
void RetainedCorrections::ForEachDurable(std::string_view topic, Visit visit) {
  subscriptions_.Match(topic, &matches_);
  for (const routing::Subscribers* const subscribers : matches_.plain) {
    for (const routing::Subscriber& subscriber : *subscribers) {
      const session::Session& session = sessions_[subscriber.session];
      // The store does not say whether a value is the session's own.
      if (!subscriber.no_local() && session.recorded()) visit(session, subscriber.qos());
    }
  }
}

void RetainedCorrections::ReviewRecentWrites(std::optional<session::PartitionId> leaving) {
  review_from_ = env_.now + kReviewPauseMs;
  const Gaps gaps = TakeCutOff(leaving);
  if (gaps.empty() && to_review_.empty()) return;
  TimeMs since = kNever;
  for (const auto& [token, gap] : gaps)
    since = std::min(since, gap.since);
  to_review_.ForEach(
      [&](session::PartitionId id, TimeMs) { since = std::min(since, RecentSince(id)); });
  const RecentWrites::Topics topics = env_.ports.progress->recent_writes.Since(since);
  if (!topics.whole) outdated_.WarnOfForgotten("recent writes");
  for (const auto& each : topics.last) {
    const std::string& topic = each.first;
    const RecentWrites::Write& write = each.second;
    if (env_.tenants.WasDeleted(topic, write.at)) continue;
    ForEachDurable(topic, [&](const session::Session& session, Qos granted) {
      if (std::min(write.qos, granted) != Qos::kAtMostOnce) {
        if (MayLack(session.key.partition, write)) outdated_.OnDoubted(topic, session);
        return;
      }
      const auto gap = gaps.find(session.token());
      if (gap != gaps.end() && gap->second.since <= write.at) outdated_.OnAway(topic, session);
    });
  }
  ReviewKnownValues(gaps);
  if (!to_review_.empty()) known_.Pause();
  to_review_.ForEach([this](session::PartitionId id, TimeMs) { to_review_.Erase(id); });
}

// A message can be far older than its delivery, and so can the value that has overtaken it.
void RetainedCorrections::ReviewKnownValues(const Gaps& gaps) {
  known_.ForEachTopic([&](const std::string& topic, const PartitionSet& partitions) {
    const TimeMs written_at = env_.ports.retained->WrittenAt(topic);
    PartitionSet failed;
    partitions.ForEach([&](session::PartitionId id) {
      failed.Set(
          id, HasFailed(id) && written_at <= *to_review_.Find(id) + RecentWrites::kClockMarginMs);
    });
    if ((failed.empty() && gaps.empty()) || written_at == 0) return;
    ForEachDurable(topic, [&](const session::Session& session, Qos granted) {
      const session::PartitionId partition = session.key.partition;
      if (failed.Has(partition)) return outdated_.OnDoubted(topic, session);
      // A correction with QoS 0 may have ended with the session's connection.
      const auto gap = gaps.find(session.token());
      if (gap == gaps.end() || !partitions.Has(partition)) return;
      if (!known_.HasAny(topic, partition) || (granted == Qos::kAtMostOnce && !gap->second.planned))
        outdated_.OnAway(topic, session);
    });
  });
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
  const routing::Subscribers owed = FindOwed(*stored, *entry);
  if (owed.empty()) return;
  env_.ports.progress->replayed_at = env_.now;  // a newer value may be under way, as for a replay
  outlet->FanOut(stored, owed);
}

routing::Subscribers RetainedCorrections::FindOwed(const mqtt::Message& stored,
                                                   const OutdatedTopics::Entry& entry) {
  subscriptions_.Match(stored.topic(), &matches_);
  routing::Subscribers owed;
  // The store does not remember the QoS of a deletion.
  const bool may_be_qos2 = stored.qos() == Qos::kExactlyOnce || stored.payload().empty();
  for (const auto* subscribers : matches_.plain) {
    for (routing::Subscriber subscriber : *subscribers) {
      session::Session& session = sessions_[subscriber.session];
      const bool qos2 = may_be_qos2 && subscriber.qos() == Qos::kExactlyOnce;
      const bool qos0 = std::min(stored.qos(), subscriber.qos()) == Qos::kAtMostOnce;
      const bool given = session.recorded() && subscriber.qos() != Qos::kAtMostOnce &&
                         known_.Has(stored, session.key.partition);
      if (subscriber.retain_handling() == 2) continue;
      if (!entry.IsOwedTo(session, {subscriber.no_local(), qos0, qos2, given})) {
        // The publish that its queue is to get may turn out to be a repeated one.
        if (outdated_.stopping() && session.recorded() && entry.missed.Has(session))
          known_.Suspect(stored.topic(), session.key.partition);
        continue;
      }
      if (!cluster_.Serves(session.key)) continue;  // see HandOver()
      if (qos0 && outdated_.IsAway(session)) {
        outdated_.OnAway(stored.topic(), session);
        continue;
      }
      session.had_replay = true;
      subscriber.flags |= routing::Subscriber::kRetainAsPublished;
      owed.push_back(subscriber);
    }
  }
  return owed;
}

}  // namespace skein::shard::retained
