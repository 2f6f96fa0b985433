// Moves the backlog of an undeclared ordered group to the members that have its keys now.
//
// Purpose: only one worker may have a key's jobs, so they wait in that worker's queue
// (docs/adr/0024). A move goes on when its member returns, but blocks that member for kMostPauseMs
// at most. Thread: confined to the shard. Limits: one move a group, a page at a time.
#pragma once

#include <cstdint>

#include "broker/shard/groups/paused_groups.h"
#include "broker/shard/jobs/job_taker.h"
#include "broker/shard/route_sync/route_replica.h"

namespace skein::shard::jobs {

class OrderedMoves : private Uses<Env, ClusterMap> {
 public:
  // A group is paused for its backlog's last kLastMessages. A pause lasts kLeastPauseMs at least,
  // so that publishers learn of it. After kMostPauseMs it is lifted for equally long.
  static constexpr uint64_t kLastMessages = 4'096;
  // A queue loses its declaration before its deletion ends its jobs. They must not move meanwhile.
  static constexpr TimeMs kUndeclaredWaitMs = 10'000;
  static constexpr TimeMs kLeastPauseMs = 20;
  static constexpr TimeMs kMostPauseMs = groups::PausedGroups::kMostMs;

  OrderedMoves(Uses uses, groups::BacklogOwners* owners, JobTaker* taker,
               const EndedSessions* ended, publish::Deliverer* deliverer,
               groups::PausedGroups* paused, routes::RouteReplica* routes)
      : Uses(uses),
        owners_(*owners),
        taker_(*taker),
        ended_(*ended),
        deliverer_(*deliverer),
        paused_(*paused),
        routes_(*routes) {}

  // Begins or continues the group's move.
  void Advance(const groups::BacklogOwners::Group& group, const groups::GroupSurvey& survey);
  // Pauses an ordered group until the jobs of a member that unsubscribes have moved.
  void BeginDeparture(session::Session& member, routing::FilterId group, std::string_view text);
  void EndDepartures();
  // next: the state of an offline member.
  void End(groups::Backlog* backlog, groups::Backlog::State next);

 private:
  void Continue(groups::Backlog* backlog, const groups::GroupSurvey& survey);
  void SetPausing(groups::Backlog* backlog, bool pausing);
  // Returns true if publishers have had time to learn of the pause.
  bool IsKnown(const groups::Pause& pause);

  groups::BacklogOwners& owners_;
  JobTaker& taker_;
  const EndedSessions& ended_;
  publish::Deliverer& deliverer_;
  groups::PausedGroups& paused_;
  routes::RouteReplica& routes_;
};

}  // namespace skein::shard::jobs
