#include "broker/dispatch/offer_taker.h"

#include <algorithm>
#include <span>
#include <utility>

namespace skein::shard {
namespace {

std::span<const uint32_t> IdentifiersOf(const routing::Subscriber& subscriber) {
  return {&subscriber.identifier, subscriber.identifier == 0 ? size_t{0} : size_t{1}};
}

}  // namespace

void OfferTaker::OnMail(ShardAddress from, const GroupOffer& offer) {
  using Answer = GroupAnswer::Verdict;
  Candidates candidates = CandidatesFor(offer);
  GroupAnswer answer{offer.token, {}};
  bool stopped = false;  // no message may overtake one that was declined
  for (const GroupOffer::Entry& entry : offer.entries) {
    if (entry.dedup_id != 0 && deliverer_.AnybodyHas({entry.dedup_id, true})) {
      answer.verdicts.push_back(Answer::kTaken);
    } else {
      answer.verdicts.push_back(stopped ? Answer::kBusy : Take(offer, entry, &candidates));
    }
    stopped |= candidates.ordered && answer.verdicts.back() == Answer::kBusy;
  }
  ++turn_;
  const bool taken = std::count(answer.verdicts.begin(), answer.verdicts.end(), Answer::kTaken) > 0;
  const PublicationId number = tracker_.Open({}, 0);
  tracker_.Find(number)->done = [this, from, answer = std::move(answer)](bool) {
    mail_.Post(from, answer);
  };
  tracker_.Answer(tracker_.Asked(number), taken ? journal_.last() : 0, false);
}

OfferTaker::Candidates OfferTaker::CandidatesFor(const GroupOffer& offer) const {
  Candidates candidates;
  const routing::SharedGroup* const group = subscriptions_.FindShared(offer.group);
  if (group == nullptr || offer.kind == GroupOffer::Kind::kAsk) return candidates;
  candidates.ordered = holders_.KeepsOrder(offer.group);
  candidates.group = *group;
  candidates.group.next = turn_;
  const auto is_out = [&](const routing::Subscriber& member) {
    const session::Session& session = sessions_[member.session];
    if (!cluster_.Serves(session.key)) return true;
    if (offer.paced && session.connected() && session.has_queued())
      candidates.behind.insert(member.session);
    if (offer.kind == GroupOffer::Kind::kAnybody) return false;
    const GroupHolders::State state = holders_.StateOf(member.handle);
    if (offer.kind == GroupOffer::Kind::kIdle) return holders_.PrecedenceOf(member.handle) > 1;
    if (!session.connected()) return state != GroupHolders::State::kReceiving;
    return candidates.ordered && state == GroupHolders::State::kMoving;
  };
  routing::Subscribers& members = candidates.group.members;
  members.erase(std::remove_if(members.begin(), members.end(), is_out), members.end());
  return candidates;
}

GroupAnswer::Verdict OfferTaker::Take(const GroupOffer& offer, const GroupOffer::Entry& entry,
                                      Candidates* candidates) {
  const mqtt::Message& message = *entry.message;
  if (candidates->group.members.empty()) return GroupAnswer::Verdict::kAbsent;
  if (IsForged(env_, message)) return GroupAnswer::Verdict::kUnwanted;
  const auto look = [&](const routing::Subscriber& each) {
    return Look(offer, *candidates, each, message);
  };
  const routing::Subscriber* const member =
      picker_.PickMember(&candidates->group, message, look, /*ranked=*/true);
  if (member == nullptr) return GroupAnswer::Verdict::kUnwanted;
  if (candidates->behind.contains(member->session) || !HasRoomFor(*member, message))
    return GroupAnswer::Verdict::kBusy;
  session::Session& session = sessions_[member->session];
  Publication publication{entry.message, nullptr, nullptr, &candidates->group.name};
  publication.dedup.id = entry.dedup_id;
  deliverer_.Offer(&publication, session, member->qos(),
                   message.retain() && member->retain_as_published(), IdentifiersOf(*member));
  deliverer_.Remember(&publication);
  using State = GroupHolders::State;
  const State holds = candidates->ordered ? State::kReceiving : State::kHolding;
  holders_.OnGiven(*member, session, entry.unwanted ? State::kUnwanted : holds);
  return GroupAnswer::Verdict::kTaken;
}

Member OfferTaker::Look(const GroupOffer& offer, const Candidates& candidates,
                        const routing::Subscriber& subscriber, const mqtt::Message& message) {
  const session::Session& session = sessions_[subscriber.session];
  const Qos qos = std::min(message.qos(), subscriber.qos());
  Member member{MemberState::kUnfit, session.client_hash()};
  const bool fit = session.connected() ? !TooLarge(connections_[session.connection], message, qos,
                                                   IdentifiersOf(subscriber))
                                       : qos != Qos::kAtMostOnce;
  if (!fit || !access_.MayReceive(session, message.topic(), &candidates.group.name)) return member;
  member.state = session.connected() ? MemberState::kReady : MemberState::kAway;
  if (!candidates.ordered) {
    if (candidates.behind.contains(subscriber.session) || !HasRoomFor(subscriber, message))
      member.state = MemberState::kFull;
  } else if (offer.kind == GroupOffer::Kind::kConnected) {
    member.precedence = holders_.SeniorityOf(subscriber.handle, session, offer.since);
  } else {
    member.precedence = holders_.PrecedenceOf(subscriber.handle);
  }
  return member;
}

bool OfferTaker::HasRoomFor(const routing::Subscriber& subscriber,
                            const mqtt::Message& message) const {
  const session::Session& session = sessions_[subscriber.session];
  const Judgement judgement =
      JudgeDelivery(session, ServingConnection(connections_, session), message,
                    std::min(message.qos(), subscriber.qos()), IdentifiersOf(subscriber),
                    env_.limits, session.recorded() && journal_.disk_full());
  if (judgement.verdict != Verdict::kQueue) return judgement.verdict == Verdict::kSend;
  if (judgement.room != session::Room::kFree || routing::Refuses(session.fullness)) return false;
  if (session.budgeted()) return quota_.budgets.used() + message.cost() <= quota_.budgets.level();
  return session.recorded() ||
         session.held_bytes() < session.Bounds(env_.limits).bytes / kMemoryParts;
}

}  // namespace skein::shard
