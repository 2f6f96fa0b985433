#include "broker/shard/jobs/ordered_moves.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace skein::shard::jobs {

void OrderedMoves::Advance(const groups::BacklogOwners::Group& group,
                           const groups::GroupSurvey& survey) {
  const groups::BacklogOwners::Backlogs& moving = group.in(groups::Backlog::State::kMoving);
  if (!moving.empty()) return Continue(moving.begin()->second, survey);
  if (survey.sum.connected == 0) return;
  for (const auto& each : group.in(groups::Backlog::State::kHolding)) {
    groups::Backlog* const backlog = each.second;
    if (env_.now < backlog->moves_from || !taker_.MayTake(*backlog)) continue;
    backlog->move = std::make_shared<OrderedMove>();
    backlog->move->first = {survey.places, env_.now + 1};  // another shard may be a tick ahead
    owners_.Set(backlog, groups::Backlog::State::kMoving);
    return Continue(backlog, survey);
  }
}

void OrderedMoves::Continue(groups::Backlog* backlog, const groups::GroupSurvey& survey) {
  OrderedMove& move = *backlog->move;
  const session::Session& session = owners_.SessionOf(*backlog);
  move.blocks_since = session.connected() ? std::min(move.blocks_since, env_.now) : kNever;
  if (move.blocks_since <= env_.now - kMostPauseMs)
    return End(backlog, groups::Backlog::State::kIdle);
  const bool ready = backlog->in_transit == 0;
  const bool in_vain = survey.sum.connected == 0 && move.returned;
  if (ready && (in_vain || !cluster_.Serves(session.key)))
    return End(backlog, groups::Backlog::State::kHolding);
  const bool over = ready && !taker_.HasJobs(backlog);
  const TimeMs since = move.pause.since == kNever ? kNever : env_.now - move.pause.since;
  const bool begins = backlog->jobs.Left(session) <= kLastMessages && since >= 2 * kMostPauseMs;
  SetPausing(backlog, over || (backlog->pausing ? since < kMostPauseMs : begins));
  if (!over) {
    if (ready) taker_.Take(backlog, {});
  } else if (IsKnown(move.pause)) {
    End(backlog, groups::BacklogOwners::StateWithoutJobs(*backlog));
  } else {
    owners_.Touch(backlog->group.text(), env_.now + groups::PausedGroups::kPollMs);
  }
}

void OrderedMoves::SetPausing(groups::Backlog* backlog, bool pausing) {
  if (std::exchange(backlog->pausing, pausing) == pausing) return;
  routes_.OnGroup(backlog->group.text(), cluster_.RouteTo(owners_.SessionOf(*backlog).key));
  if (!pausing) return;
  paused_.Pause(backlog->group.text());
  backlog->move->pause = {env_.now, cluster_.route_sequence()};
}

bool OrderedMoves::IsKnown(const groups::Pause& pause) {
  const TimeMs lasted = env_.now - pause.since;
  return lasted >= kMostPauseMs || (lasted >= kLeastPauseMs && cluster_.RoutesApplied(pause.route));
}

void OrderedMoves::End(groups::Backlog* backlog, groups::Backlog::State next) {
  session::Session& session = owners_.SessionOf(*backlog);
  owners_.Set(backlog, session.connected() ? groups::Backlog::State::kIdle : next);
  if (session.connected())
    owners_.OnGiven(backlog->group.text(), session, groups::Backlog::State::kBusy);
  deliverer_.Pump(session);
}

void OrderedMoves::BeginDeparture(session::Session& member, routing::FilterId group,
                                  std::string_view text) {
  deliverer_.Pump(member);  // a move may have blocked its queue
  if (!owners_.BeginDeparture(group)) return;
  routes_.OnGroup(text, ClusterMap::ToRoute(cluster_.self()));
  paused_.Pause(text);
}

void OrderedMoves::EndDepartures() {
  groups::BacklogOwners::Departures& departures = owners_.departures();
  for (auto each = departures.begin(); each != departures.end();) {
    auto& [group, pause] = *each;
    if (pause.route == 0) pause.route = cluster_.route_sequence();
    const bool needed = !IsKnown(pause) || ended_.HasJobsOfTransient(group) ||
                        owners_.Has(group, groups::Backlog::State::kLeft);
    if (needed && env_.now - pause.since < kMostPauseMs) {
      paused_.Pause(group);
      ++each;
      continue;
    }
    const auto over = departures.extract(each++);
    routes_.OnGroup(over.key(), ClusterMap::ToRoute(cluster_.self()));
  }
}

}  // namespace skein::shard::jobs
