#include "broker/groups/group_backlogs.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace skein::shard::groups {

using session::Session;
using session::StoredDelivery;

void GroupBacklogs::Run() {
  owners_.CheckVersion();
  owners_.CheckDeserted();
  std::set<std::string> groups = owners_.TakeTouched();
  groups.merge(std::exchange(ending_, {}));
  for (const std::string& group : groups)
    CheckGroup(group);
  if (env_.now >= poll_at_) PollGroups();
  while (!queued_.empty() && pages_.free_reads > 0) {
    const std::string group = std::move(queued_.front());
    queued_.pop_front();
    const auto found = moves_.find(group);
    if (found == moves_.end() || found->second.phase != Move::Phase::kQueued) continue;
    found->second.phase = Move::Phase::kReady;
    CheckGroup(group);
  }
  EndDepartures();
  Announce();
  if (!owners_.groups().empty()) alarm_.SetAt(poll_at_);
}

void GroupBacklogs::Announce() {
  for (const BacklogOwners::Handle member : owners_.TakeUnannounced()) {
    const Session& session = sessions_[subscriptions_.session(member)];
    routes_.OnGroup(owners_.GroupOf(member), cluster_.RouteTo(session.key));
  }
}

// --- when a backlog moves ---

// Polls, because no event reports a member that connects on another shard or node.
void GroupBacklogs::PollGroups() {
  constexpr size_t kPolledAMs = 100;  // keeps polling a small share of the shard's time
  for (size_t left = kGroupsATurn; left > 0; --left) {
    const auto next = owners_.groups().upper_bound(polled_up_to_);
    if (next == owners_.groups().end()) {
      polled_up_to_.clear();
      poll_at_ = env_.now + kPollMs + static_cast<TimeMs>(std::exchange(polled_, 0) / kPolledAMs);
      return;
    }
    polled_up_to_ = next->first;
    polled_ += next->second.in(State::kHolding).size() + 4;
    CheckGroup(polled_up_to_);
  }
}

void GroupBacklogs::CheckGroup(const std::string& group) {
  const GroupSurvey survey = owners_.Survey(group);
  Review(group, survey);
  if (!moves_.contains(group)) Begin(group, survey);
  if (const auto found = moves_.find(group); found != moves_.end())
    Advance(group, &found->second, survey);
}

void GroupBacklogs::Review(const std::string& group, const GroupSurvey& survey) {
  const auto found = owners_.groups().find(group);
  if (found == owners_.groups().end()) return;
  std::vector<BacklogOwners::Handle> members;
  const auto add = [&](State state) {
    members.insert(members.end(), found->second.in(state).begin(), found->second.in(state).end());
  };
  add(State::kRestored);
  if (!survey.sum.moving) add(State::kReceiving);
  if (found->second.unwanted_by != survey.connected_digest + permissions_.epoch() ||
      found->second.retry_at <= env_.now)
    add(State::kUnwanted);
  for (const BacklogOwners::Handle member : members) {
    Holder& holder = *owners_.Find(member);
    const Session& session = *sessions_.Find(holder.session);
    holder.last = session.last_sequence();
    holder.unwanted = false;
    const bool holds =
        session.stored.messages > 0 && subscriptions_.options(member).qos != Qos::kAtMostOnce;
    owners_.Set(member, holds ? State::kHolding : State::kIdle);
  }
}

bool GroupBacklogs::HasTaker(const std::string& group, const Holder& holder,
                             const GroupSurvey& survey) const {
  if (survey.sum.connected > 0) return true;
  return survey.traits.declared && !sessions_.Find(holder.session)->of_queue() &&
         !owners_.IsOrdered(group) && holder.offline_since <= env_.now - kReconnectMs;
}

void GroupBacklogs::Begin(const std::string& group, const GroupSurvey& survey) {
  const auto found = owners_.groups().find(group);
  if (found == owners_.groups().end() || (survey.sum.connected == 0 && !survey.traits.declared) ||
      !ended_.begun() || connections_.draining || !owners_.BacklogsMove())
    return;
  for (const BacklogOwners::Handle member : found->second.in(State::kHolding)) {
    const SessionRef ref = owners_.Find(member)->session;
    Session& session = *sessions_.Find(ref);
    if (!cluster_.Serves(session.key) || !HasTaker(group, *owners_.Find(member), survey)) continue;
    Move& move = moves_[group];
    move.id = ++last_id_;
    move.member = member;
    move.session = ref;
    owners_.Find(member)->in_run = false;
    move.ordered = owners_.IsOrdered(group);
    if (move.ordered) {
      // Another shard's time may be a tick ahead.
      *move.pace = {EndedSessions::kPageMessages, {survey.places, env_.now + 1}};
      ++session.stored.moving;
    }
    return owners_.Set(move.member, State::kMoving);
  }
}

GroupBacklogs::Holder* GroupBacklogs::HolderOf(const Move& move) {
  Holder* const holder = owners_.Find(move.member);
  const bool same = holder != nullptr && holder->state == State::kMoving &&
                    holder->session.token == move.session.token;
  return same ? holder : nullptr;
}

void GroupBacklogs::Advance(const std::string& group, Move* move, const GroupSurvey& survey) {
  const Holder* const holder = HolderOf(*move);
  if (holder == nullptr) return End(group, State::kIdle);
  const Session& session = *sessions_.Find(move->session);
  move->blocks_since = session.connected() ? std::min(move->blocks_since, env_.now) : kNever;
  if (session.connected() && (!move->ordered || move->blocks_since <= env_.now - kMostPauseMs))
    return End(group, State::kIdle);
  const uint64_t from = std::max(holder->from, session.stored.cursor.next());
  const uint64_t left =
      from > holder->last ? 0 : std::min(holder->last - from + 1, session.stored.messages);
  const bool ready = move->phase == Move::Phase::kReady;
  const bool in_vain =
      !HasTaker(group, *holder, survey) && (!move->ordered || move->pace->returned);
  if (ready && (in_vain || !cluster_.Serves(session.key))) return End(group, State::kHolding);
  const bool over = ready && left == 0;
  if (move->ordered) {
    const TimeMs since = move->pause.since == kNever ? kNever : env_.now - move->pause.since;
    const bool begins = left <= kLastMessages && since >= 2 * kMostPauseMs;
    Pause(group, move, over || (holder->pausing ? since < kMostPauseMs : begins));
  }
  if (!over) {
    if (ready) Read(group, move);
    return;
  }
  if (move->ordered && !IsKnown(move->pause)) {
    ending_.insert(group);
    return alarm_.SetAt(env_.now + PausedGroups::kPollMs);
  }
  End(group, holder->unwanted ? State::kUnwanted : State::kIdle);
}

void GroupBacklogs::Pause(const std::string& group, Move* move, bool pausing) {
  if (HolderOf(*move)->pausing == pausing) return;
  owners_.Set(move->member, State::kMoving, pausing);
  if (!pausing) return;
  Announce();
  paused_.Pause(group);
  move->pause = {env_.now, cluster_.route_sequence()};
}

bool GroupBacklogs::IsKnown(const BacklogOwners::Pause& pause) {
  const TimeMs lasted = env_.now - pause.since;
  return lasted >= kMostPauseMs || (lasted >= kLeastPauseMs && cluster_.RoutesApplied(pause.route));
}

void GroupBacklogs::EndDepartures() {
  BacklogOwners::Departures& departures = owners_.departures();
  for (auto each = departures.begin(); each != departures.end();) {
    auto& [group, pause] = *each;
    if (pause.route == 0) pause.route = cluster_.route_sequence();
    const bool needed =
        !IsKnown(pause) || ended_.HasJobsOfTransient(group) || reclaimer_.HasLeftJobs(group);
    if (needed && env_.now - pause.since < kMostPauseMs) {
      paused_.Pause(group);
      ++each;
      continue;
    }
    const auto over = departures.extract(each++);
    routes_.OnGroup(over.key(), ClusterMap::ToRoute(cluster_.self()));
  }
}

void GroupBacklogs::End(const std::string& group, State next) {
  const auto ended = moves_.extract(group);
  const Move& move = ended.mapped();
  Session* const session = sessions_.Find(move.session);
  if (HolderOf(move) != nullptr)
    owners_.Set(move.member, session->connected() ? State::kIdle : next);
  owners_.Touch(group);
  if (session == nullptr || !move.ordered) return;
  --session->stored.moving;
  deliverer_.Pump(*session);
}

// --- a page ---

void GroupBacklogs::Read(const std::string& group, Move* move) {
  if (pages_.free_reads == 0) {
    move->phase = Move::Phase::kQueued;
    queued_.push_back(group);
    return;
  }
  const Session& session = *sessions_.Find(move->session);
  move->phase = Move::Phase::kReading;
  move->cursor.Seek(HolderOf(*move)->BeginPage(session));
  // A page that has left a declared queue no longer counts in the queue's bounds and metrics.
  pages_.messages = session.of_queue() ? move->pace->offer : EndedSessions::kPageMessages;
  journal_.queues().Read(session, session.stored.last_lsn, &move->cursor, &pages_,
                         [this, group, move](CursorPage* page) { OnPage(group, move, page); });
}

void GroupBacklogs::OnPage(const std::string& group, Move* move, CursorPage* page) {
  alarm_.SetNow();
  move->phase = Move::Phase::kReady;
  owners_.Touch(group);
  if (page->stale || HolderOf(*move) == nullptr) return;
  const Session& session = *sessions_.Find(move->session);
  if (cluster_.Serves(session.key) && (move->ordered || !session.connected()))
    MovePage(group, move, page);
}

void GroupBacklogs::MovePage(const std::string& group, Move* move, session::QueuePage* page) {
  Session& session = *sessions_.Find(move->session);
  const std::vector<StoredDelivery> taken =
      HolderOf(*move)->TakeJobs(&session, group, page, /*with_sent=*/true);
  if (taken.empty()) return;
  move->phase = Move::Phase::kGiving;
  if (session.of_queue()) {
    session.notes().offered_jobs += taken.size();
    session.notes().offered_since = taken.front().message->received_at();
  }
  ended_.Adopt(&session, taken, move->pace, [this, group, id = move->id] {
    const auto found = moves_.find(group);
    if (found == moves_.end() || found->second.id != id) return;
    found->second.phase = Move::Phase::kReady;
    owners_.Touch(group);
  });
}

}  // namespace skein::shard::groups
