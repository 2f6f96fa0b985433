#include "broker/shard/retained/failure_review.h"

#include <optional>
#include <utility>

namespace skein::shard::retained {

void FailureReview::Beat() {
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

void FailureReview::HandOver(session::PartitionId partition, NodeNumber target) {
  // A review that is still to come would find the partition's sessions gone.
  if (!failures_.empty() && failures_at_ == kNever) outdated_.ReviewLostConnectionsOf(partition);
  if (!outdated_.cut_off().empty()) ReviewRecentWrites(partition);
  known_.Complete(partition, target);
  if (known_.WatermarkOf(partition) != kNever) handed_over_[partition] = {target, env_.now};
  for (const std::string& topic : outdated_.TopicsOf(partition)) {
    mail_.Post(cluster_.ShardAt(target, partition), RetainedOwed{partition, topic});
    moving_[partition].insert(topic);
  }
}

void FailureReview::OnMail(RetainedOwed owed) {
  if (owed.topic == RetainedOwed::kAnyTopic) {
    if (!cluster_.IsServedHere(owed.partition)) return cut_short_.Add(owed.partition);
    if (received_at_.ids().Has(owed.partition)) TreatAsFailover(owed.partition);
    return;
  }
  moving_[owed.partition].insert(std::move(owed.topic));
  if (cluster_.IsServedHere(owed.partition)) Adopt(owed.partition);
}

void FailureReview::Resume(session::PartitionId partition) {
  handed_over_.erase(partition);
  known_.Reopen(partition);
  Adopt(partition);
}

// The publishes that have waited for the partition come next, and may make a correction needless.
void FailureReview::Adopt(session::PartitionId partition) {
  const std::set<std::string>* const topics = moving_.Find(partition);
  if (topics == nullptr) return;
  for (const std::string& topic : *topics)
    outdated_.OnHandedOver(topic, partition);
  moving_.Erase(partition);
}

// An owner that hands a partition over says first that it does not serve it any more.
void FailureReview::OnOwnerLost(session::PartitionId partition) {
  if (cluster_.IsOurPart(partition) && !cluster_.IsMine(partition) &&
      cluster_.IsSaidToBeServed(partition))
    losses_[partition] = {env_.now, cluster_.partition(partition).servings};
}

void FailureReview::OnOwnerUnlinked(session::PartitionId partition) {
  if (cluster_.IsOurPart(partition) && !cluster_.IsSaidToBeServed(partition) &&
      !cluster_.HasAnnouncedStop(cluster_.OwnerOf(partition)))
    cut_short_.Add(partition);
  OnOwnerLost(partition);
}

void FailureReview::OnPeerDown(NodeNumber peer) {
  if (cluster_.HasStoppedAsPlanned(peer)) return;
  Failure& failure = failures_[peer];
  failure.at = env_.now;
  ScheduleFailures();
  if (env_.ports.placement == nullptr) return;
  for (session::PartitionId id = 0; id < cluster_.partitions(); ++id) {
    if (!cluster_.IsOurPart(id)) continue;
    const TimeMs* const received_at = received_at_.Find(id);
    if (!cluster_.IsServed(id) ||
        (received_at != nullptr && *received_at + KnownValues::kLagMs >= env_.now))
      failure.moving.Add(id);
  }
}

void FailureReview::ReviewFailures() {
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
      if (received_at_.ids().Has(id)) TreatAsFailover(id);
      if (HasFailedOver(id) || cluster_.IsServedHere(id)) moving.Remove(id);
    });
  }
  if (down_at.empty()) return;
  unfinished_.Review(down_at);
  // The next owner does not see that a link of this node has ended.
  for (const auto& [id, move] : std::exchange(handed_over_, {})) {
    if (move.at + KnownValues::kLagMs >= env_.now)
      mail_.Post(cluster_.ShardAt(move.target, id), RetainedOwed{id, RetainedOwed::kAnyTopic});
  }
}

void FailureReview::TreatAsFailover(session::PartitionId partition) {
  to_review_[partition] = *received_at_.Find(partition);
  received_at_.Erase(partition);
  for (const SessionRef& each : sessions_.Of(partition))
    outdated_.OnListLost(sessions_[each.slot], /*planned=*/false);
}

void FailureReview::OnPartitionLoaded(session::PartitionId partition) {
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
    if (has_watermark) received_at_[partition] = env_.now;
    if (has_watermark && cut_short && !list_is_lost) TreatAsFailover(partition);
  } else if (!loss.empty() && loss.mapped().servings == cluster_.partition(partition).servings) {
    to_review_[partition] = loss.mapped().at;
  } else {
    // In a fixed list, the outboxes have what was published while this node was offline.
    to_review_[partition] = env_.ports.placement != nullptr ? env_.now : restored_until_;
  }
}

FailureReview::Gaps FailureReview::TakeCutOff(std::optional<session::PartitionId> leaving) {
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

TimeMs FailureReview::RecentSince(session::PartitionId partition) const {
  const TimeMs recent = env_.now - RecentWrites::kRecentMs;
  return HasFailedOver(partition) ? std::min(recent, known_.WatermarkOf(partition)) : recent;
}

bool FailureReview::HasJustFailed(NodeNumber peer) const {
  const auto failure = failures_.find(peer);
  return failure != failures_.end() && failure->second.at + RecentWrites::kRecentMs >= env_.now;
}

// A write after the failure has waited for the partition.
bool FailureReview::MayLack(session::PartitionId partition,
                            const RecentWrites::Write& write) const {
  const TimeMs* const owner_lost_at = to_review_.Find(partition);
  if (owner_lost_at == nullptr || !write.source.published) return false;
  return known_.WatermarkOf(partition) <= write.at &&
         write.at <= *owner_lost_at + RecentWrites::kClockMarginMs;
}

template <class Visit>
void FailureReview::ForEachDurable(std::string_view topic, Visit visit) {
  subscriptions_.Match(topic, &matches_);
  ForEachSubscriber(matches_, [&](const routing::Subscriber& subscriber) {
    const session::Session& session = sessions_[subscriber.session];
    // The store does not say whether a value is the session's own.
    if (!subscriber.no_local() && session.recorded()) visit(session, subscriber.qos());
  });
}

void FailureReview::ReviewRecentWrites(std::optional<session::PartitionId> leaving) {
  review_from_ = env_.now + kPauseMs;
  const Gaps gaps = TakeCutOff(leaving);
  if (gaps.empty() && to_review_.empty()) return;
  TimeMs since = kNever;
  for (const auto& [token, gap] : gaps)
    since = std::min(since, gap.since);
  to_review_.ForEach(
      [&](session::PartitionId id, TimeMs) { since = std::min(since, RecentSince(id)); });
  for (const auto& each : outdated_.WritesSince(since)) {
    const std::string& topic = each.first;
    const RecentWrites::Write& write = each.second;
    ForEachDurable(topic, [&](const session::Session& session, Qos granted) {
      if (std::min(write.qos, granted) != Qos::kAtMostOnce) {
        if (MayLack(session.key.partition, write)) outdated_.OnUnconfirmed(topic, session);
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
void FailureReview::ReviewKnownValues(const Gaps& gaps) {
  known_.ForEachTopic([&](const std::string& topic, const PartitionSet& partitions) {
    const TimeMs written_at = env_.ports.retained->WrittenAt(topic);
    PartitionSet failed;
    partitions.ForEach([&](session::PartitionId id) {
      failed.Set(id, HasFailedOver(id) &&
                         written_at <= *to_review_.Find(id) + RecentWrites::kClockMarginMs);
    });
    if ((failed.empty() && gaps.empty()) || written_at == 0) return;
    ForEachDurable(topic, [&](const session::Session& session, Qos granted) {
      const session::PartitionId partition = session.key.partition;
      if (failed.Has(partition)) return outdated_.OnUnconfirmed(topic, session);
      // A correction with QoS 0 may have ended with the session's connection.
      const auto gap = gaps.find(session.token());
      if (gap == gaps.end() || !partitions.Has(partition)) return;
      if (!known_.HasAny(topic, partition) || (granted == Qos::kAtMostOnce && !gap->second.planned))
        outdated_.OnAway(topic, session);
    });
  });
}

}  // namespace skein::shard::retained
