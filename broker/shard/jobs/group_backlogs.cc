#include "broker/shard/jobs/group_backlogs.h"

#include <algorithm>
#include <utility>

namespace skein::shard::jobs {

using session::Session;

bool GroupBacklogs::OnUnsubscribing(Session& session, routing::FilterId group) {
  const std::string_view text = subscriptions_.text(group);
  if (session.held_bytes() == 0) return false;
  deadlines_.OnUnsubscribing(session);
  // EndedSessions takes a transient member's waiting jobs at once, so they overtake its window.
  if (!session.recorded() && !owners_.IsOrdered(text)) return false;
  if (owners_.Count(session, State::kLeft) >= kMostLeft) return false;
  owners_.OnLeft(session, text, session.last_sequence());
  ordered_.BeginDeparture(session, group, text);
  return true;
}

void GroupBacklogs::OnRedefined(const Definitions& before) {
  deadlines_.OnRedefined();
  alarm_.SetNow();
  if (before.queues == env_.options.queues) return;
  for (const auto& [name, group] : owners_.groups()) {
    EndForeignStates(name, group);
    owners_.Touch(name);
  }
  owners_.ReviewMembers();
}

void GroupBacklogs::EndForeignStates(const std::string& name, const Group& group) {
  const bool moves = owners_.IsOrdered(name);
  for (const State state : {State::kBusy, State::kLagging, State::kMoving}) {
    while ((state == State::kMoving) != moves && !group.in(state).empty()) {
      groups::Backlog* const backlog = group.in(state).begin()->second;
      backlog->jobs.Rewind();
      ordered_.End(backlog, State::kHolding);
    }
  }
}

void GroupBacklogs::Run() {
  alarm_.SetAt(deadlines_.Run());
  owners_.CheckDeserted();
  for (const std::string& group : owners_.TakeTouched())
    CheckGroup(group, /*polled=*/false);
  if (env_.now >= poll_at_) PollGroups();
  ordered_.EndDepartures();
  std::set<std::pair<std::string, routing::Destination>> outdated;
  for (const auto& [token, slot, group] : owners_.TakeUnannounced()) {
    if (const Session* const member = sessions_.Find(SessionRef{slot, token}))
      outdated.emplace(group, cluster_.RouteTo(member->key));
  }
  for (const auto& [group, to] : outdated)
    routes_.OnGroup(group, to);
  if (!owners_.groups().empty()) alarm_.SetAt(poll_at_);
}

// Polls, because no event reports a member that connects on another shard or node.
void GroupBacklogs::PollGroups() {
  for (size_t left = kGroupsATurn; left > 0; --left) {
    const auto next = owners_.groups().upper_bound(polled_up_to_);
    if (next == owners_.groups().end()) {
      polled_up_to_.clear();
      poll_at_ = groups::NextPoll(env_.now, std::exchange(polled_, 0));
      return;
    }
    polled_up_to_ = next->first;
    CheckGroup(polled_up_to_, /*polled=*/true);
  }
}

void GroupBacklogs::CheckGroup(const std::string& name, bool polled) {
  const auto found = owners_.groups().find(name);
  if (found == owners_.groups().end()) return;
  Group& group = found->second;
  std::erase_if(group.ended, [&](uint64_t id) { return !ended_.IsPulled(id, name); });
  if (!group.in(State::kMoving).empty()) EndForeignStates(name, group);  // as by `cluster finalize`
  const groups::GroupSurvey survey = owners_.Survey(name);
  // Thousands of members can be offline, and each request comes here.
  std::vector<groups::Backlog*> reviewed;
  for (const State state : {State::kRestored, State::kReceiving, State::kLeft, State::kBusy,
                            State::kLagging, State::kHolding, State::kUnwanted}) {
    constexpr size_t kFew = 16;
    if (!polled && state != State::kRestored && group.in(state).size() > kFew) continue;
    for (const auto& [token, backlog] : group.in(state))
      reviewed.push_back(backlog);
  }
  if (polled) polled_ += reviewed.size();
  for (groups::Backlog* const backlog : reviewed)
    Review(backlog, survey);
  if (owners_.IsOrdered(name)) ordered_.Advance(group, survey);
  Serve(name, group, survey);
  owners_.EraseIfIdle(name);
}

// --- states ---

void GroupBacklogs::Review(groups::Backlog* backlog, const groups::GroupSurvey& survey) {
  const Session& session = owners_.SessionOf(*backlog);
  // The queue's definition can change at any time.
  const DeclaredQueue* const queue =
      session.of_queue() ? env_.declared.Of(backlog->group) : nullptr;
  if (queue != nullptr && (groups::IsOrderedQueue(env_, *queue) || queues_.Lends(session))) {
    backlog->jobs.Reset();  // for the time when it is no longer an ordered queue
    backlog->jobs.Extend(session.last_sequence());
    backlog->moves_from = env_.now + OrderedMoves::kUndeclaredWaitMs;
    owners_.Set(backlog, session.stored.messages > 0 ? State::kHolding : State::kIdle);
    if (session.stored.messages > 0) queues_.Serve(session);
    return;
  }
  if (queue != nullptr && !owners_.IsOrdered(backlog->group.text()))
    backlog->jobs.SetSuspectsAside(queue->max_deliveries);
  const bool unwanted = backlog->state == State::kUnwanted || backlog->jobs.has_skipped();
  const TimeMs retry_at = std::max(backlog->since, backlog->pulled_at) + kRetryMs +
                          static_cast<TimeMs>(session.stored.messages);
  if (backlog->state == State::kRestored ||
      (backlog->state == State::kReceiving && !survey.sum.moving) ||
      (unwanted && backlog->unwanted_by != owners_.DigestOf(survey)) ||
      ((backlog->state == State::kUnwanted || backlog->jobs.at_most_gaps()) && env_.now > retry_at))
    owners_.Restart(backlog, survey);
  if (env_.now > backlog->pulled_at + kKeepPageMs) backlog->jobs.DropPage();
  if (backlog->in_transit == 0 && IsHandedOver(*backlog, survey) && taker_.MayTake(*backlog))
    taker_.Take(backlog, {});
  if (backlog->state == State::kLeft) {
    ReviewLeft(backlog);
  } else if (session.connected()) {
    ReviewConnected(backlog);
  } else if (backlog->state == State::kHolding && !owners_.IsOrdered(backlog->group.text())) {
    ReviewHolder(backlog, survey);
  }
}

void GroupBacklogs::ReviewConnected(groups::Backlog* backlog) {
  if (workers_.RoomOf(owners_.SessionOf(*backlog), backlog->group.text()) > 0) {
    if (backlog->in_transit == 0) owners_.Set(backlog, State::kIdle);
  } else if (backlog->state == State::kBusy && env_.now >= backlog->since + groups::kLagMs) {
    owners_.Set(backlog, State::kLagging);
  }
}

// Under steady load, a queue that gets every new job would never be empty. So it stops taking them
// once it holds only the latest. A single worker gains nothing from that, and keeps its order.
void GroupBacklogs::ReviewHolder(groups::Backlog* backlog, const groups::GroupSurvey& survey) {
  if (backlog->in_transit == 0 && !taker_.HasJobs(backlog)) {
    owners_.Set(backlog, groups::BacklogOwners::StateWithoutJobs(*backlog));
  } else if (owners_.SessionOf(*backlog).of_queue()) {
    owners_.SetTakesNew(
        backlog, survey.traits.workers <= 1 || env_.now >= backlog->drained_at + groups::kLagMs);
  }
}

void GroupBacklogs::ReviewLeft(groups::Backlog* backlog) {
  Session& session = owners_.SessionOf(*backlog);
  // An ordered queue finds an offline session's QoS 2 jobs only by this backlog.
  const bool sent_jobs_count =
      session.connected() || groups::IsOrderedQueue(env_, backlog->group.text());
  bool holds = !cluster_.Serves(session.key) || backlog->in_transit > 0 ||
               backlog->jobs.Left(session) > 0 || backlog->jobs.at_most_gaps() ||
               (sent_jobs_count && session.stored.sent > 0);
  if (const session::Outbound* const outbound = session.outbound_if_any()) {
    outbound->ForEach([&](const session::Delivery& delivery, PacketId) {
      holds |= delivery.share.text() == backlog->group.text();
      return !holds;
    });
  }
  if (holds) return;
  journal_.Record(session, session::Unsubscribed{backlog->group.text()}, nullptr);
  owners_.Erase(backlog);
}

bool GroupBacklogs::IsHandedOver(const groups::Backlog& backlog,
                                 const groups::GroupSurvey& survey) const {
  const Session& session = owners_.SessionOf(backlog);
  const TimeMs lasted = env_.now - backlog.since;
  if (owners_.IsOrdered(backlog.group.text())) {
    return backlog.state == State::kLeft && survey.traits.has_worker() &&
           (!session.connected() || lasted >= kLeavingMs);
  }
  if (!survey.traits.declared || session.of_queue()) return false;
  if (backlog.state == State::kHolding) return survey.sum.connected > 0 || lasted >= kReconnectMs;
  // By then, the jobs that were on their way to a lagging member have arrived.
  return backlog.state == State::kLeft ||
         (backlog.state == State::kLagging && lasted >= groups::kPollMs);
}

// --- notices and requests ---

void GroupBacklogs::OnMail(ShardAddress from, const JobRequest& request) {
  if (!owners_.groups().contains(request.group))
    return mail_.Post(from, JobNotice{request.group, JobNotice::Kind::kNone});
  Pullers& pullers = pullers_[request.group];
  pullers.notified.erase(from);
  pullers.quiet_since = kNever;
  std::erase_if(pullers.asking, [from](const Demand& each) { return each.requester == from; });
  const uint32_t jobs = std::clamp(request.jobs, 1U, Demand::kMostJobs);
  pullers.asking.push_back({from, jobs, std::min(request.suspects, jobs)});
  owners_.Touch(request.group);
}

void GroupBacklogs::OnPeerDown(NodeNumber peer) {
  for (auto& [group, pullers] : pullers_) {
    std::erase_if(pullers.asking,
                  [peer](const auto& each) { return each.requester.node() == peer; });
    std::erase_if(pullers.notified, [peer](const auto& each) { return each.first.node() == peer; });
  }
}

groups::Backlog* GroupBacklogs::NextToPull(const Group& group, const groups::GroupSurvey& survey) {
  for (const State state : {State::kLeft, State::kHolding, State::kLagging}) {
    for (const auto& [token, backlog] : group.in(state)) {
      const Session& session = owners_.SessionOf(*backlog);
      if (IsHash(env_.shares.OfFilter(backlog->group.text())) || queues_.Lends(session))
        return nullptr;
      if ((!survey.traits.declared || session.of_queue()) && taker_.MayTake(*backlog) &&
          taker_.HasJobs(backlog))
        return backlog;
    }
  }
  return nullptr;
}

void GroupBacklogs::Serve(const std::string& name, const Group& group,
                          const groups::GroupSurvey& survey) {
  if (survey.sum.connected == 0 && !pullers_.contains(name)) return;
  Pullers& pullers = pullers_[name];
  for (const uint64_t id : group.ended)
    ended_.Serve(id, name, &pullers.asking);
  groups::Backlog* backlog = NextToPull(group, survey);
  for (; !pullers.asking.empty(); backlog = NextToPull(group, survey)) {
    const Demand demand = pullers.asking.front();
    if (backlog == nullptr || !taker_.HasJobs(backlog, demand)) {
      if (!group.ended.empty()) break;
      mail_.Post(demand.requester, JobNotice{name, JobNotice::Kind::kNone});
    } else if (backlog->in_transit >= kMostInTransit || !taker_.Take(backlog, demand)) {
      if (taker_.HasJobs(backlog, demand)) break;
      continue;
    }
    if (backlog != nullptr && taker_.HasSuspects(backlog))
      BeginHoldBack(demand, &pullers.hold_back);
    pullers.asking.erase(pullers.asking.begin());
  }
  if (backlog != nullptr || !group.ended.empty()) return Notify(name, backlog, survey, &pullers);
  pullers_.erase(name);
}

// A shard that asks has a worker that is alive.
void GroupBacklogs::BeginHoldBack(const Demand& demand, HoldBack* hold_back) const {
  constexpr TimeMs kLongestMs = 3'600'000;
  if (hold_back->shard) {
    if (demand.suspects > 0) hold_back->until = env_.now + hold_back->lasts;
  } else if (env_.now >= hold_back->until) {
    hold_back->shard = demand.requester;
    hold_back->round = static_cast<uint8_t>((hold_back->round % UINT8_MAX) + 1);
    hold_back->lasts = std::min(2 * hold_back->lasts, kLongestMs);
    hold_back->until = env_.now + hold_back->lasts;
  }
}

void GroupBacklogs::ReviewHoldBack(const groups::GroupSurvey& survey, HoldBack* hold_back) const {
  if (!hold_back->shard) return;
  const auto has_worker = [&](const groups::GroupSurvey::Place& place) {
    return place.served && place.weight.has_connected_worker() &&
           cluster_.ShardOf(place.to) == hold_back->shard;
  };
  if (std::ranges::none_of(survey.places, has_worker)) {
    *hold_back = {};
  } else if (env_.now >= hold_back->until) {
    hold_back->shard = {};
    hold_back->until = env_.now + hold_back->lasts;
  }
}

void GroupBacklogs::Notify(const std::string& name, groups::Backlog* backlog,
                           const groups::GroupSurvey& survey, Pullers* pullers) {
  const State state = backlog == nullptr ? State::kHolding : backlog->state;
  const bool offline = state == State::kHolding;
  pullers->quiet_since = std::min(pullers->quiet_since, env_.now);
  const bool overdue = state != State::kLagging && env_.now >= pullers->quiet_since + kOverdueMs;
  JobNotice notice{name, overdue ? JobNotice::Kind::kOverdue : JobNotice::Kind::kWaiting};
  notice.only_suspects = backlog != nullptr && !taker_.HasJobs(backlog, {.suspects = 0});
  if (backlog == nullptr || !taker_.HasSuspects(backlog)) pullers->hold_back = {};
  ReviewHoldBack(survey, &pullers->hold_back);
  for (const groups::GroupSurvey::Place& place : survey.places) {
    if (!place.served || place.weight.connected == 0 || (place.weight.watching && !offline))
      continue;
    const ShardAddress to = cluster_.ShardOf(place.to);
    if (std::ranges::count(pullers->asking, to, &Demand::requester) > 0) continue;
    notice.hold_back = to == pullers->hold_back.shard ? pullers->hold_back.round : 0;
    Notice& last = pullers->notified[to];
    if (last.mail == notice && env_.now < last.sent_at + JobNotice::kRenewMs) continue;
    last = {notice, env_.now};
    mail_.Post(to, notice);
  }
}

}  // namespace skein::shard::jobs
