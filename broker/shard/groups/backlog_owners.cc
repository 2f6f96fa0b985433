#include "broker/shard/groups/backlog_owners.h"

#include <algorithm>

#include "broker/base/check.h"
#include "broker/routing/topic.h"

namespace skein::shard::groups {

using routing::FilterId;
using routing::GroupWeight;
using session::Session;

bool BacklogOwners::IsOrdered(std::string_view group) const {
  return IsHash(env_.shares.OfFilter(group)) && !IsOrderedQueue(env_, group);
}

// --- what happens to members ---

void BacklogOwners::NoteChange(std::string_view group, const Session& session) {
  if (!IsOrderedQueue(env_, group)) return;
  changed_workers_.emplace(session.token(), session.slot(), routing::ParseFilter(group).share_name);
  alarm_.SetNow();
}

void BacklogOwners::OnSubscribed(const Session& session, FilterId group) {
  const std::string_view text = subscriptions_.text(group);
  NoteChange(text, session);
  if (session.connected()) {
    if (Backlog* const left = Find(session.token(), text)) Set(left, State::kIdle);
    NoteWaiting(text, session);
    return Touch(text);
  }
  if (session.of_queue()) declared_[group] = session.subscriptions.at(group);
  NoteWorker(session, group, session.connected_at);  // of a loaded session: when it went offline
  Set(&BacklogOf(session, text), State::kRestored);
}

void BacklogOwners::OnUnsubscribing(const Session& session, FilterId group) {
  const Handle member = session.subscriptions.at(group);
  if (!session.recorded() && subscriptions_.options(member).qos != Qos::kAtMostOnce)
    BeginDeparture(group);
  NoteChange(subscriptions_.text(group), session);
  if (session.of_queue()) declared_.erase(group);
  if (session.connected() || !session.durable()) NoteWorker(session, group, env_.now);
  if (subscriptions_.subscribers(group) == 1) deserting_.erase({DesertedAt(group), group});
  Backlog* const backlog = Find(session.token(), subscriptions_.text(group));
  if (backlog != nullptr && backlog->state != State::kLeft) Erase(backlog);
}

void BacklogOwners::OnLeft(const Session& session, std::string_view group, uint64_t last) {
  Backlog& backlog = BacklogOf(session, group);
  backlog.jobs.Rewind();
  backlog.jobs.Extend(last);
  backlog.searched_at = 0;
  Set(&backlog, State::kLeft);
  NoteChange(group, session);
}

void BacklogOwners::OnSessionEnd(const Session& session) {
  while (backlogs_.contains(session.token()))
    Erase(&backlogs_.at(session.token()).begin()->second);
}

void BacklogOwners::OnOutdated(const Session& session, uint64_t sequence) {
  const auto found = backlogs_.find(session.token());
  if (found == backlogs_.end()) return;
  for (auto& [group, backlog] : found->second) {
    sequence == 0 ? backlog.jobs.Rewind() : backlog.jobs.Forget(sequence);
    backlog.searched_at = 0;
  }
}

bool BacklogOwners::BeginDeparture(FilterId group) {
  const std::string_view text = subscriptions_.text(group);
  if (!IsOrdered(text) ||
      (subscriptions_.subscribers(group) <= 1 && Survey(text).places.size() <= 1))
    return false;
  departures_[std::string(text)] = {env_.now};
  alarm_.SetNow();
  return true;
}

void BacklogOwners::ReviewMembers() {
  sessions_.ForEach([this](const Session& session) {
    if (!session.shares) return;
    for (const auto& [filter, member] : session.subscriptions) {
      if (subscriptions_.IsPlain(filter)) continue;
      Outdate(subscriptions_.text(filter), session);
      NoteWaiting(subscriptions_.text(filter), session);
      NoteChange(subscriptions_.text(filter), session);
    }
  });
}

void BacklogOwners::NoteWorker(const Session& session, FilterId group, TimeMs at) {
  TimeMs& seen_at = subscriptions_.GroupAt(group).worker_seen_at;
  if (at <= seen_at || !IsWorker(subscriptions_.At(session.subscriptions.at(group)))) return;
  const bool was_due = deserting_.erase({DesertedAt(group), group}) > 0;
  seen_at = at;
  if (!cluster_.has_others() || (!was_due && DesertedAt(group) <= env_.now)) return;
  deserting_.emplace(DesertedAt(group), group);
  alarm_.SetAt(DesertedAt(group));
}

void BacklogOwners::CheckDeserted() {
  constexpr size_t kGroupsATurn = 256;
  for (size_t left = kGroupsATurn; !deserting_.empty(); --left) {
    const auto [at, group] = *deserting_.begin();
    if (at > env_.now || left == 0) return alarm_.SetAt(at);
    deserting_.erase(deserting_.begin());
    for (const routing::Subscriber& member : subscriptions_.members(group)) {
      const Session& session = sessions_[member.session];
      if (!session.connected()) Outdate(subscriptions_.text(group), session);
    }
  }
}

void BacklogOwners::OnPresence(const Session& session, FilterId group) {
  const Handle member = session.subscriptions.at(group);
  const std::string_view text = subscriptions_.text(group);
  NoteChange(text, session);
  Touch(text);
  const State before = StateOf(member);
  const bool worker = subscriptions_.options(member).qos != Qos::kAtMostOnce;
  if (session.connected() || !worker) {
    if (before != State::kIdle && before != State::kMoving)
      Set(&BacklogOf(session, text), State::kIdle);
    return NoteWaiting(text, session);
  }
  NoteWorker(session, group, env_.now);
  Backlog& backlog = BacklogOf(session, text);
  backlog.jobs.Extend(session.last_sequence());
  if (before == State::kMoving) return;
  State next = session.stored.messages > 0 ? State::kHolding : State::kIdle;
  if (IsOrdered(text)) {
    const GroupWeight others = Survey(text).sum;
    if (others.moving && next == State::kHolding) next = State::kReceiving;
    // Even with an empty queue, because messages may be on their way to this member.
    if (!others.has_backlog()) next = State::kHolding;
  }
  Set(&backlog, next);
  backlog.present_since =
      next == State::kReceiving ? std::min(backlog.present_since, session.connected_at) : kNever;
}

void BacklogOwners::NoteWaiting(std::string_view group, const Session& session, State as) {
  if (!session.connected() || !session.has_queued() || IsOrdered(group)) return;
  Backlog& backlog = BacklogOf(session, group);
  backlog.jobs.Extend(session.last_sequence());
  backlog.searched_at = 0;
  if (backlog.state == State::kIdle || as == State::kUnwanted) Set(&backlog, as);
}

void BacklogOwners::OnQueued(std::string_view group, const Session& session, State as) {
  Backlog& backlog = BacklogOf(session, group);
  if (session.connected() && backlog.state != State::kMoving) {
    NoteWaiting(group, session, as == State::kUnwanted ? as : State::kBusy);
    if (backlog.state == State::kBusy && !workers_.MayBuffer(session, group))
      Set(&backlog, State::kLagging);
    return;
  }
  if (backlog.state == State::kIdle) backlog.jobs.StartAt(session.last_sequence());
  backlog.jobs.Extend(session.last_sequence());
  if (as == State::kUnwanted) backlog.jobs.Skip(session.last_sequence());
  if (backlog.jobs.has_set_aside()) Touch(group);  // workers may have heard only of suspects
  if (backlog.state != State::kIdle && backlog.state != State::kUnwanted) return;
  Set(&backlog, as);
  if (as == State::kReceiving) backlog.present_since = env_.now;
}

// --- the table ---

const Backlog* BacklogOwners::Find(const Session& session, std::string_view group) const {
  const auto all = backlogs_.find(session.token());
  if (all == backlogs_.end()) return nullptr;
  const auto found = all->second.find(group);
  return found == all->second.end() ? nullptr : &found->second;
}

Backlog* BacklogOwners::Find(uint64_t token, std::string_view group) {
  const auto all = backlogs_.find(token);
  if (all == backlogs_.end()) return nullptr;
  const auto found = all->second.find(group);
  return found == all->second.end() ? nullptr : &found->second;
}

const Backlog* BacklogOwners::Find(Handle member) const {
  return Find(sessions_[subscriptions_.session(member)],
              subscriptions_.text(subscriptions_.filter(member)));
}

Backlog& BacklogOwners::BacklogOf(const Session& session, std::string_view group) {
  if (Backlog* const known = Find(session.token(), group)) return *known;
  Backlog& backlog = backlogs_[session.token()][std::string(group)];
  backlog.session = {session.slot(), session.token()};
  backlog.group = routing::ShareRef(group);
  return backlog;
}

void BacklogOwners::Erase(Backlog* backlog) {
  Set(backlog, State::kIdle);
  const auto all = backlogs_.find(backlog->session.token);
  all->second.erase(all->second.find(backlog->group.text()));
  if (all->second.empty()) backlogs_.erase(all);
}

void BacklogOwners::EraseIfIdle(const std::string& group) {
  if (groups_.at(group).ended.empty() &&
      std::ranges::all_of(groups_.at(group).by_state, &Backlogs::empty))
    groups_.erase(group);
}

void BacklogOwners::Touch(std::string_view group, TimeMs at) {
  if (!groups_.contains(group)) return;
  touched_.emplace(group);
  alarm_.SetAt(at);
}

void BacklogOwners::CheckInvariants() const {
  for (const auto& [token, all] : backlogs_) {
    const Session* const session = sessions_.Find(all.begin()->second.session);
    SKEIN_CHECK(session != nullptr && session->stored.moving == Count(*session, State::kMoving));
    for (const auto& [group, backlog] : all) {
      const State state = backlog.state;
      SKEIN_CHECK(state == State::kIdle || groups_.at(group).in(state).at(token) == &backlog);
      SKEIN_CHECK(session->subscriptions.contains(subscriptions_.Find(group)) ==
                  (state != State::kLeft));
      SKEIN_CHECK((backlog.move != nullptr) == (state == State::kMoving));
      SKEIN_CHECK(!backlog.takes_new || (session->of_queue() && state == State::kHolding));
      const bool waits_for_window = state == State::kBusy || state == State::kLagging;
      SKEIN_CHECK(!waits_for_window || (session->connected() && !IsOrdered(group)));
      SKEIN_CHECK(!session->connected() ||
                  (state != State::kHolding && state != State::kReceiving));
      SKEIN_CHECK(state != State::kIdle || !session->of_queue() || session->stored.messages == 0)
          << "jobs are stranded in " << group;
    }
  }
}

// --- states ---

BacklogOwners::State BacklogOwners::StateOf(Handle member) const {
  const Backlog* const backlog = Find(member);
  return backlog == nullptr ? State::kIdle : backlog->state;
}

bool BacklogOwners::Has(std::string_view group, State state) const {
  const auto found = groups_.find(group);
  return found != groups_.end() && !found->second.in(state).empty();
}

size_t BacklogOwners::Count(const Session& session, State state) const {
  const auto all = backlogs_.find(session.token());
  if (all == backlogs_.end()) return 0;
  const auto is_in = [state](const auto& each) { return each.second.state == state; };
  return static_cast<size_t>(std::ranges::count_if(all->second, is_in));
}

bool BacklogOwners::HasJobsInTransit(const Session& session, std::string_view group) const {
  const Backlog* const backlog = Find(session, group);
  return backlog != nullptr && backlog->in_transit > 0;
}

BacklogOwners::State BacklogOwners::StateWithoutJobs(const Backlog& backlog) {
  return backlog.jobs.has_skipped() || backlog.jobs.at_most_gaps() ? State::kUnwanted
                                                                   : State::kIdle;
}

void BacklogOwners::Set(Backlog* backlog, State state) {
  const State before = std::exchange(backlog->state, state);
  if (before == state) return;
  const std::string_view text = backlog->group.text();
  Session& session = SessionOf(*backlog);
  auto& by_state = groups_[std::string(text)].by_state;
  if (before != State::kIdle) by_state[static_cast<size_t>(before)].erase(session.token());
  if (state != State::kIdle) by_state[static_cast<size_t>(state)][session.token()] = backlog;
  backlog->since = env_.now;
  if (state == State::kIdle) backlog->jobs.DropPage();
  if (state == State::kMoving) ++session.stored.moving;
  if (before == State::kMoving) {
    --session.stored.moving;
    backlog->move = nullptr;
    backlog->pausing = false;
  }
  // A member that joins later has not seen the jobs that were declined before.
  if (state == State::kUnwanted ? before == State::kIdle || session.connected()
                                : state == State::kMoving && !backlog->jobs.has_skipped())
    backlog->unwanted_by = DigestOf(Survey(text));
  if (IsOrdered(text)) {
    Outdate(text, session);
    if (session.lagging) UpdateLagging(&session);  // since the time when its group had a queue
  } else if (session.of_queue()) {
    SetTakesNew(backlog, state == State::kHolding && !IsOrderedQueue(env_, text) &&
                             Survey(text).traits.workers <= 1);
    backlog->drained_at = backlog->takes_new ? 0 : env_.now;
  } else {
    UpdateLagging(&session);
  }
  Touch(text);
}

void BacklogOwners::SetTakesNew(Backlog* backlog, bool takes_new) {
  if (std::exchange(backlog->takes_new, takes_new) != takes_new)
    Outdate(backlog->group.text(), SessionOf(*backlog));
}

void BacklogOwners::Restart(Backlog* backlog, const GroupSurvey& survey) {
  const Session& session = SessionOf(*backlog);
  backlog->jobs.Rewind();
  backlog->unwanted_by = DigestOf(survey);
  if (backlog->state == State::kLeft) return;
  backlog->jobs.Extend(session.last_sequence());
  backlog->present_since = kNever;
  if (session.connected()) return Set(backlog, State::kLagging);
  const Handle member = session.subscriptions.at(subscriptions_.Find(backlog->group.text()));
  const bool holds = session.stored.messages > 0 && IsWorker(subscriptions_.At(member));
  Set(backlog, holds ? State::kHolding : State::kIdle);
}

void BacklogOwners::UpdateLagging(Session* session) {
  const bool lags = session->connected() &&
                    Count(*session, State::kLagging) + Count(*session, State::kUnwanted) > 0;
  if (std::exchange(session->lagging, lags) == lags || !session->connected()) return;
  for (const auto& [filter, member] : session->subscriptions) {
    if (!subscriptions_.IsPlain(filter)) Outdate(subscriptions_.text(filter), *session);
  }
}

bool BacklogOwners::FindBacklog(std::string_view group) const {
  return IsOrdered(group) && (Has(group, State::kHolding) || Has(group, State::kMoving) ||
                              Has(group, State::kReceiving));
}

uint8_t BacklogOwners::PrecedenceOf(Handle member) const {
  const State state = StateOf(member);
  if (state == State::kHolding || state == State::kMoving) return 2;
  return state == State::kReceiving ? 1 : 0;
}

bool BacklogOwners::TakesNew(Handle queue) const {
  const Backlog* const backlog = groups_.empty() ? nullptr : Find(queue);
  return backlog != nullptr && backlog->takes_new;
}

uint8_t BacklogOwners::SeniorityOf(Handle member, const Session& session, TimeMs since) const {
  const Backlog* const backlog = Find(member);
  const TimeMs present_since = backlog == nullptr ? kNever : backlog->present_since;
  if (std::min(session.connected_at, present_since) <= since) return 2;
  return present_since == kNever ? 0 : 1;
}

// --- routes ---

void BacklogOwners::Outdate(std::string_view group, const Session& session) {
  if (!cluster_.has_others()) return;
  unannounced_.emplace(session.token(), session.slot(), group);
  alarm_.SetNow();
}

uint32_t BacklogOwners::WeightOf(std::string_view group, routing::Destination to,
                                 const Session* without) const {
  const bool backlog = HasBacklog(group);
  bool any = to == ClusterMap::ToRoute(cluster_.self()) && departures_.contains(group);
  GroupWeight weight{0, 0, 0, false, false, routing::Fullness::kDisk};
  if (any) weight = {0, 1, 0, true, true};
  const FilterId id = subscriptions_.Find(group);
  if (id == routing::kNoFilter) return any ? weight.Encode() : 0;
  for (const routing::Subscriber& member : subscriptions_.members(id)) {
    const Session& session = sessions_[member.session];
    if (&session == without || cluster_.RouteTo(session.key) != to) continue;
    any = true;
    const bool queues = member.qos() != Qos::kAtMostOnce;
    weight.fullness =
        std::min(weight.fullness, queues ? session.fullness : routing::Fullness::kNone);
    const State state = backlog ? StateOf(member.handle) : State::kIdle;
    if (state == State::kMoving) {
      ++weight.holders;
      weight.moving = true;
      weight.pausing |= Find(member.handle)->pausing;
      continue;
    }
    weight.connected += session.connected() ? 1 : 0;
    weight.holders += state == State::kHolding ? 1 : 0;
    weight.receivers += state == State::kReceiving ? 1 : 0;
  }
  AddFlags(id, to, without, &weight);
  return any ? weight.Encode() : 0;
}

void BacklogOwners::AddFlags(FilterId group, routing::Destination to, const Session* without,
                             GroupWeight* weight) const {
  const routing::Subscriber* queue = nullptr;
  routing::Fullness fullness = routing::Fullness::kDisk;
  uint32_t connected = 0;
  uint32_t lagging = 0;
  for (const routing::Subscriber& member : subscriptions_.members(group)) {
    const Session& session = sessions_[member.session];
    if (&session == without || cluster_.RouteTo(session.key) != to || !IsWorker(member)) continue;
    if (session.of_queue()) queue = &member;
    weight->stored |= session.recorded();
    fullness = std::min(fullness, session.fullness);
    connected += session.connected() ? 1 : 0;
    lagging += session.connected() && session.lagging ? 1 : 0;
  }
  const bool ordered = IsOrdered(subscriptions_.text(group));
  weight->watching = weight->connected > 0 && connected == 0;
  weight->lagging = !ordered && connected > 0 && lagging == connected;
  weight->deserted =
      weight->stored && connected == 0 && queue == nullptr && DesertedAt(group) <= env_.now;
  if (weight->stored) weight->fullness = fullness;
  if (queue != nullptr) {
    weight->declared = true;
    weight->fullness = sessions_[queue->session].fullness;
    // Older nodes, too, send all new jobs to a holder.
    const bool takes_new =
        TakesNew(queue->handle) || IsOrderedQueue(env_, subscriptions_.text(group));
    if (!ordered) weight->holders = takes_new ? 1 : 0;
  }
}

GroupSurvey BacklogOwners::Survey(std::string_view group) const {
  GroupSurvey survey;
  const auto add = [&](routing::Destination to, uint32_t encoded) {
    GroupWeight weight = GroupWeight::Decode(encoded);
    // A full disk does not stop a move, see Publication::frees_disk.
    const bool full = routing::Refuses(weight.fullness) &&
                      weight.fullness != routing::Fullness::kDisk && !weight.declared &&
                      !weight.has_backlog();
    if (full || (weight.watching && survey.traits.stored)) weight.connected = 0;
    const session::PartitionId partition = ClusterMap::PartitionOf(to);
    const bool served = ClusterMap::IsPartition(to)
                            ? cluster_.IsServed(partition) && !cluster_.starved().Has(partition)
                            : cluster_.IsUp(ClusterMap::AddressOf(to));
    survey.places.push_back({to, weight, served});
    if (!served) return;
    survey.sum.connected += weight.connected;
    survey.sum.holders += weight.holders;
    survey.sum.receivers += weight.receivers;
    survey.sum.moving |= weight.moving;
    survey.sum.pausing |= weight.pausing;
    if (weight.connected > 0)
      survey.connected_digest += routing::RouteHash(std::to_string(to), weight.connected);
  };
  if (!cluster_.has_others()) {  // a single shard keeps no routes
    const routing::Destination here = ClusterMap::ToRoute(cluster_.self());
    const uint32_t weight = WeightOf(group, here, nullptr);
    survey.traits.Add(GroupWeight::Decode(weight));
    if (weight != 0) add(here, weight);
    return survey;
  }
  const NodeRoutes::View routes = env_.Routes();
  if (const routing::RouteTable::SharedRoute* const route = routes->FindShared(group)) {
    survey.number = route->number;
    survey.traits = routing::GroupTraits::Of(route->shares);
    for (const routing::RouteTable::Share& share : route->shares)
      add(share.destination, share.weight);
  }
  return survey;
}

}  // namespace skein::shard::groups
