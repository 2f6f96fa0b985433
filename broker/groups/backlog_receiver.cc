#include "broker/groups/backlog_receiver.h"

#include <algorithm>
#include <utility>

namespace skein::shard::groups {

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
      answer.verdicts.push_back(stopped ? Answer::kBusy : Accept(offer, entry, &candidates));
    }
    stopped |= candidates.ordered && answer.verdicts.back() == Answer::kBusy;
  }
  ++turn_;
  const bool taken = std::count(answer.verdicts.begin(), answer.verdicts.end(), Answer::kTaken) > 0;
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
    if (!cluster_.Serves(session.key) || (candidates.stored && !IsWorker(member))) return true;
    if (offer.paced && session.connected() && session.has_queued())
      candidates.behind.insert(member.session);
    if (offer.kind == GroupOffer::Kind::kAnybody)
      return traits.declared && !candidates.ordered && !session.connected() && !session.of_queue();
    const BacklogOwners::State state = owners_.StateOf(member.handle);
    if (offer.kind == GroupOffer::Kind::kIdle) return owners_.PrecedenceOf(member.handle) > 1;
    // An offline member's full queue would hold the move up until that member returns.
    if (!session.connected())
      return state != BacklogOwners::State::kReceiving ||
             !HasRoomFor(offer.group, member, *offer.entries.front().message);
    return candidates.ordered && state == BacklogOwners::State::kMoving;
  };
  routing::Subscribers& members = candidates.group.members;
  members.erase(std::remove_if(members.begin(), members.end(), is_out), members.end());
  return candidates;
}

GroupAnswer::Verdict BacklogReceiver::Accept(const GroupOffer& offer,
                                             const GroupOffer::Entry& entry,
                                             Candidates* candidates) {
  const mqtt::Message& message = *entry.message;
  if (candidates->group.members.empty()) return GroupAnswer::Verdict::kAbsent;
  if (clients::IsForged(env_, message)) return GroupAnswer::Verdict::kUnwanted;
  const auto assess = [&](const routing::Subscriber& each) {
    return Assess(offer, *candidates, each, message);
  };
  const routing::Subscriber* const member =
      picker_.PickMember(&candidates->group, message, assess, /*ranked=*/true);
  if (member == nullptr) return GroupAnswer::Verdict::kUnwanted;
  if (!Takes(offer, *candidates, *member, message)) return GroupAnswer::Verdict::kBusy;
  session::Session& session = sessions_[member->session];
  publish::Publication publication{entry.message, nullptr, nullptr, &candidates->group.name};
  // From cluster version 3 on, a job has the same id as in a publish, so that JobSearch finds it.
  publication.dedup.id = env_.ClusterVersion() >= kWorkQueuesVersion
                             ? publish::GroupDedupId(entry.dedup_id, offer.group)
                             : entry.dedup_id;
  publication.stored_job = candidates->stored && !session.recorded();
  publication.frees_disk = workers_.enabled();
  if (tracing_.on()) [[unlikely]]
    tracing_.Note(trace::Step::kPicked, session, message, "from the backlog of " + offer.group);
  deliverer_.Offer(&publication, session, member->qos(),
                   message.retain() && member->retain_as_published(), member->identifiers());
  deliverer_.Remember(&publication);
  using State = BacklogOwners::State;
  const State holds = candidates->ordered ? State::kReceiving : State::kHolding;
  owners_.OnGiven(*member, session, entry.unwanted ? State::kUnwanted : holds);
  return GroupAnswer::Verdict::kTaken;
}

Qos BacklogReceiver::QosFor(std::string_view group, const routing::Subscriber& subscriber,
                            const mqtt::Message& message) const {
  const bool upgraded =
      message.qos() == Qos::kAtMostOnce &&
      publish::UpgradesQos0(env_.options.queues, sessions_[subscriber.session], group);
  return std::min(upgraded ? Qos::kAtLeastOnce : message.qos(), subscriber.qos());
}

Member BacklogReceiver::Assess(const GroupOffer& offer, const Candidates& candidates,
                               const routing::Subscriber& subscriber,
                               const mqtt::Message& message) {
  const session::Session& session = sessions_[subscriber.session];
  const Qos qos = QosFor(offer.group, subscriber, message);
  Member member{MemberState::kUnfit, session.client_hash()};
  const bool fit = session.connected() ? !publish::TooLarge(connections_[session.connection],
                                                            message, qos, subscriber.identifiers())
                                       : qos != Qos::kAtMostOnce || session.queues_qos0();
  if (!fit || !access_.MayReceive(session, message.topic(), &candidates.group.name)) return member;
  member.state = session.connected() ? MemberState::kReady : MemberState::kAway;
  if (session.of_queue()) member.state = MemberState::kQueue;
  if (!candidates.ordered) {
    if (session.connected() && !workers_.IsReady(session)) member.state = MemberState::kBusy;
    if (!Takes(offer, candidates, subscriber, message)) member.state = MemberState::kFull;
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
  if (!workers_.enabled()) return !candidates.behind.contains(subscriber.session);
  const session::Session& session = sessions_[subscriber.session];
  if (candidates.stored && !session.recorded() && !copies_.CanKeep(session)) return false;
  if (workers_.IsReady(session)) return true;
  if (candidates.stored && journal_.disk_full()) return false;
  if (candidates.ordered || !session.connected()) return true;
  // It would be sent, and could not return.
  if (message.qos() == Qos::kAtMostOnce &&
      QosFor(offer.group, subscriber, message) == Qos::kAtMostOnce)
    return false;
  const session::Outbound* const outbound = session.outbound_if_any();
  if (outbound == nullptr || outbound->moved_at() <= env_.now - kHungMs) return false;
  const session::QueueNotes* const notes = session.notes_if_any();
  const bool slow = notes != nullptr && notes->slow_until > env_.now;
  return !offer.paced || (!slow && session.waiting_messages() < kPrefetchedJobs);
}

bool BacklogReceiver::HasRoomFor(std::string_view group, const routing::Subscriber& subscriber,
                                 const mqtt::Message& message) const {
  const session::Session& session = sessions_[subscriber.session];
  const Qos qos = QosFor(group, subscriber, message);
  const publish::Judgement judgement = publish::JudgeDelivery(
      session, publish::ServingConnection(connections_, session), message,
      {qos, /*upgraded=*/qos > message.qos()}, subscriber.identifiers(), env_.limits,
      session.recorded() && journal_.disk_full() && !workers_.enabled());
  if (judgement.verdict != publish::Verdict::kQueue)
    return judgement.verdict == publish::Verdict::kSend;
  if (judgement.room != session::Room::kFree || routing::Refuses(session.fullness)) return false;
  if (!env_.tenants.HasRoomFor(session, message.cost())) return false;
  if (session.budgeted()) return quota_.budgets.used() + message.cost() <= quota_.budgets.level();
  return session.recorded() ||
         session.held_bytes() < session.Bounds(env_.limits).bytes / kMemoryParts;
}

}  // namespace skein::shard::groups
