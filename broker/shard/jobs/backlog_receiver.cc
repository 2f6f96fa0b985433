#include "broker/shard/jobs/backlog_receiver.h"

#include <algorithm>
#include <utility>

#include "broker/session/job_labels.h"
#include "broker/shard/jobs/inherited_jobs.h"
#include "broker/shard/jobs/job_records.h"

namespace skein::shard::jobs {

void BacklogReceiver::OnMail(ShardAddress from, const GroupOffer& offer) {
  using Answer = GroupAnswer::Verdict;
  Candidates candidates = CandidatesFor(offer);
  GroupAnswer answer{offer.token, {}};
  bool stopped = false;  // no message may overtake one that was declined
  for (const GroupOffer::Entry& entry : offer.entries) {
    const uint64_t job = publish::GroupDedupId(entry.dedup_id, offer.group);
    if (job != 0 &&
        (deliverer_.AnybodyHas({job, true}) || deliverer_.AnybodyHas({entry.dedup_id, true}))) {
      answer.verdicts.push_back(Answer::kTaken);
    } else {
      answer.verdicts.push_back(stopped ? Answer::kBusy : Accept(from, offer, entry, &candidates));
    }
    stopped |= candidates.ordered && answer.verdicts.back() == Answer::kBusy;
  }
  ++turn_;
  const bool taken = std::count(answer.verdicts.begin(), answer.verdicts.end(), Answer::kTaken) > 0;
  puller_.OnOffer(from, offer, answer);
  const PublicationId number = tracker_.Open({}, 0);
  tracker_.Find(number)->done = [this, from, answer = std::move(answer)](bool) {
    mail_.Post(from, answer);
  };
  tracker_.Answer(tracker_.Asked(number), taken ? journal_.last() : session::kNoLsn, false);
}

BacklogReceiver::Candidates BacklogReceiver::CandidatesFor(const GroupOffer& offer) const {
  Candidates candidates;
  const routing::SharedGroup* const group = subscriptions_.FindShared(offer.group);
  if (group == nullptr || offer.entries.empty() || offer.kind == GroupOffer::Kind::kAsk)
    return candidates;
  candidates.ordered = owners_.IsOrdered(offer.group);
  candidates.group = *group;
  candidates.group.next = turn_;
  const routing::GroupTraits traits = owners_.Survey(offer.group).traits;
  candidates.stored = traits.stored || (offer.stored && traits.has_worker());
  const auto is_out = [&](const routing::Subscriber& member) {
    const session::Session& session = sessions_[member.session];
    if (!cluster_.Serves(session.key) || (candidates.stored && !groups::IsWorker(member)))
      return true;
    if (offer.kind == GroupOffer::Kind::kAnybody) {
      if (session.of_queue()) candidates.queue = &sessions_[member.session];
      return traits.declared && !candidates.ordered && !session.of_queue();
    }
    const groups::BacklogOwners::State state = owners_.StateOf(member.handle);
    if (offer.kind == GroupOffer::Kind::kIdle) return owners_.PrecedenceOf(member.handle) > 1;
    // An offline member's full queue would hold the move up until that member returns.
    if (!session.connected())
      return state != groups::BacklogOwners::State::kReceiving ||
             !HasRoomFor(offer.group, member, *offer.entries.front().message);
    return candidates.ordered && state == groups::BacklogOwners::State::kMoving;
  };
  routing::Subscribers& members = candidates.group.members;
  members.erase(std::remove_if(members.begin(), members.end(), is_out), members.end());
  return candidates;
}

GroupAnswer::Verdict BacklogReceiver::Accept(ShardAddress from, const GroupOffer& offer,
                                             const GroupOffer::Entry& entry,
                                             Candidates* candidates) {
  const mqtt::Message& message = *entry.message;
  const bool dead = IsDeadLetter(env_, offer.group, message);
  if (candidates->group.members.empty() || (dead && candidates->queue == nullptr))
    return GroupAnswer::Verdict::kAbsent;
  if (clients::IsForged(env_, message)) return GroupAnswer::Verdict::kUnwanted;
  if (candidates->queue == nullptr && groups::IsOrderedQueue(env_, offer.group))
    return GroupAnswer::Verdict::kBusy;  // the sender does not know the queue yet
  publish::Publication job{entry.message, nullptr, nullptr, &candidates->group.name};
  // A job has the same id as in a publish, so that JobSearch finds it.
  job.dedup.id = publish::GroupDedupId(entry.dedup_id, offer.group);
  job.frees_disk = true;
  if (dead) {
    KeepDeadLetter(*candidates->queue, &job);
  } else if (candidates->queue == nullptr || candidates->ordered) {
    return GiveToMember(offer, entry, candidates, &job);
  } else if (from.node() == cluster_.self().node() || session::IsRetried(message) ||
             quota_.budgets.used() + message.cost() <= quota_.budgets.level()) {
    ReturnToQueue(*candidates->queue, &job, entry.unwanted);
  } else {
    return GroupAnswer::Verdict::kBusy;
  }
  deliverer_.Remember(&job);
  return GroupAnswer::Verdict::kTaken;
}

// The job is stored at the end of the queue, but is older than the jobs that wait there.
void BacklogReceiver::ReturnToQueue(session::Session& queue, publish::Publication* job,
                                    bool unwanted) {
  std::optional<session::StoredDelivery> stored = deliverer_.Requeue(job, queue);
  if (!stored) return;
  const std::string_view group = job->share->text();
  if (groups::IsOrderedQueue(env_, group)) {
    AddInheritedJob(&journal_, &queue, stored->cost);
    return owners_.OnGiven(group, queue, groups::Backlog::State::kHolding);
  }
  owners_.OnGiven(group, queue,
                  unwanted ? groups::Backlog::State::kUnwanted : groups::Backlog::State::kHolding);
  if (!unwanted) owners_.Find(queue.token(), group)->jobs.PutFirst(*std::move(stored));
  owners_.Touch(group);
}

// A queue that refuses keeps every letter, and refuses publishers instead (Quota::FullnessOf).
void BacklogReceiver::KeepDeadLetter(const session::Session& queue, publish::Publication* letter) {
  session::Session& letters = dead_letters_of_(queue);
  const session::Room room = letters.RoomFor(letter->message->cost(), env_.limits);
  if (room == session::Room::kFree || letters.Refuses(room, env_.limits)) {
    deliverer_.Requeue(letter, letters);
  } else {
    deliverer_.Offer(letter, letters, Qos::kExactlyOnce, /*retain=*/false, {});
  }
}

GroupAnswer::Verdict BacklogReceiver::GiveToMember(const GroupOffer& offer,
                                                   const GroupOffer::Entry& entry,
                                                   Candidates* candidates,
                                                   publish::Publication* job) {
  const mqtt::Message& message = *entry.message;
  bool unwanted = entry.unwanted;
  const auto assess = [&](const routing::Subscriber& each) {
    const groups::Member seen = Assess(offer, *candidates, each, message);
    unwanted |= seen.state == groups::MemberState::kUnfit && !candidates->ordered &&
                workers_.IsReady(sessions_[each.session]);
    return seen;
  };
  const routing::Subscriber* const member =
      picker_.PickMember(&candidates->group, message, assess, /*ranked=*/true);
  if (member == nullptr) return GroupAnswer::Verdict::kUnwanted;
  session::Session& session = sessions_[member->session];
  if (!Takes(offer, *candidates, *member, message) ||
      (offer.paced && !unwanted && session.connected() &&
       !workers_.IsReadyFor(session, offer.group, message)))
    return GroupAnswer::Verdict::kBusy;
  job->stored_job = candidates->stored && !session.recorded();
  if (session::IsRetried(message)) session.had_retry = true;
  if (tracing_.on()) [[unlikely]]
    tracing_.Note(trace::Step::kPicked, session, message, "from the backlog of " + offer.group);
  deliverer_.Offer(job, session, member->qos(), message.retain() && member->retain_as_published(),
                   member->identifiers());
  deliverer_.Remember(job);
  using State = groups::BacklogOwners::State;
  const State holds = candidates->ordered ? State::kReceiving : State::kHolding;
  owners_.OnGiven(offer.group, session, unwanted ? State::kUnwanted : holds);
  return GroupAnswer::Verdict::kTaken;
}

Qos BacklogReceiver::QosFor(std::string_view group, const routing::Subscriber& subscriber,
                            const mqtt::Message& message) const {
  const bool upgraded =
      message.qos() == Qos::kAtMostOnce &&
      publish::UpgradesQos0(env_.options.queues, sessions_[subscriber.session], group);
  return std::min(upgraded ? Qos::kAtLeastOnce : message.qos(), subscriber.qos());
}

groups::Member BacklogReceiver::Assess(const GroupOffer& offer, const Candidates& candidates,
                                       const routing::Subscriber& subscriber,
                                       const mqtt::Message& message) {
  const session::Session& session = sessions_[subscriber.session];
  const Qos qos = QosFor(offer.group, subscriber, message);
  groups::Member member{groups::MemberState::kUnfit, session.client_hash()};
  const bool fit = session.connected() ? !publish::TooLarge(connections_[session.connection],
                                                            message, qos, subscriber.identifiers())
                                       : qos != Qos::kAtMostOnce || session.queues_qos0();
  if (!fit || !access_.MayReceive(session, message.topic(), &candidates.group.name)) return member;
  member.state = session.connected() ? groups::MemberState::kReady : groups::MemberState::kAway;
  if (session.of_queue()) member.state = groups::MemberState::kQueue;
  if (!candidates.ordered) {
    if (session.connected() && !workers_.IsReadyFor(session, offer.group, message))
      member.state = workers_.RoomOf(session, offer.group) > 0 ? groups::MemberState::kBusy
                                                               : groups::MemberState::kLagging;
    if (workers_.IsHeldBack(session) && !groups::IsSuspect(env_, offer.group, message))
      member.state = groups::MemberState::kLagging;
    if (!Takes(offer, candidates, subscriber, message)) member.state = groups::MemberState::kFull;
  } else if (offer.kind == GroupOffer::Kind::kConnected) {
    member.precedence = owners_.SeniorityOf(subscriber.handle, session, offer.since);
  } else {
    member.precedence = owners_.PrecedenceOf(subscriber.handle);
  }
  return member;
}

bool BacklogReceiver::Takes(const GroupOffer& offer, const Candidates& candidates,
                            const routing::Subscriber& subscriber,
                            const mqtt::Message& message) const {
  if (!HasRoomFor(offer.group, subscriber, message)) return false;
  const session::Session& session = sessions_[subscriber.session];
  if (candidates.stored && !session.recorded() && !copies_.CanKeep(session)) return false;
  if (workers_.IsReady(session)) return true;
  if (candidates.stored && journal_.disk_full()) return false;
  if (candidates.ordered || !session.connected()) return true;
  // It would be sent to a member that may hang, and could not return.
  if (QosFor(offer.group, subscriber, message) == Qos::kAtMostOnce)
    return session.SendsAtOnce(connections_[session.connection].send_window(), env_.limits);
  return true;
}

bool BacklogReceiver::HasRoomFor(std::string_view group, const routing::Subscriber& subscriber,
                                 const mqtt::Message& message) const {
  const session::Session& session = sessions_[subscriber.session];
  const Qos qos = QosFor(group, subscriber, message);
  publish::Judgement judgement = publish::JudgeDelivery(
      session, publish::ServingConnection(connections_, session), message,
      {qos, /*upgraded=*/qos > message.qos()}, subscriber.identifiers(), env_.limits,
      /*disk_full=*/false);
  if (judgement.verdict == publish::Verdict::kSend && qos != Qos::kAtMostOnce &&
      !groups::FitsJobWindow(env_, session, group, message))
    judgement = publish::JudgeQueueing(session, message, env_.limits, /*disk_full=*/false);
  if (judgement.verdict != publish::Verdict::kQueue)
    return judgement.verdict != publish::Verdict::kDrop;
  if (judgement.room != session::Room::kFree || routing::Refuses(session.fullness)) return false;
  if (!env_.tenants.HasRoomFor(session, message.cost())) return false;
  if (session.budgeted()) return quota_.budgets.used() + message.cost() <= quota_.budgets.level();
  return session.recorded() ||
         session.held_bytes() < session.Bounds(env_.limits).bytes / kMemoryParts;
}

}  // namespace skein::shard::jobs
