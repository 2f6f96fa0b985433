// Moves the queued messages of a shared group's offline members to connected members.
//
// Purpose: makes a group a work queue (docs/adr/0024). When a group has a connected member, its
// messages leave an offline member's queue a page at a time, through EndedSessions. A QoS 2 message
// that was sent stays [MQTT-4.8.2-4]. A move ends when its member returns or no other is connected.
// An ordered move goes on, but blocks a returned member for kMostPauseMs at most. Thread: confined
// to the shard. Limits: one move a group, kReads pages read at a time. Other shards' members are
// polled every kPollMs, less often with thousands of groups.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "broker/groups/alarm.h"
#include "broker/groups/backlog_owners.h"
#include "broker/groups/ended_sessions.h"
#include "broker/groups/job_reclaimer.h"
#include "broker/groups/paused_groups.h"
#include "broker/publish/deliverer.h"
#include "broker/routes/route_replica.h"
#include "broker/shard/services.h"

namespace skein::shard::groups {

class GroupBacklogs : private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable,
                                   SubscriptionTable, Permissions> {
 public:
  static constexpr size_t kReads = 16;
  static constexpr TimeMs kPollMs = 50;
  // If no worker is connected, an offline one's jobs return to the declared queue after so long.
  static constexpr TimeMs kReconnectMs = 1'000;
  static constexpr size_t kGroupsATurn = 1'000;
  // An ordered group is paused for its backlog's last kLastMessages. A pause lasts kLeastPauseMs at
  // least, so that publishers learn of it. After kMostPauseMs it is lifted for equally long.
  static constexpr uint64_t kLastMessages = 4'096;
  static constexpr TimeMs kLeastPauseMs = 20;
  static constexpr TimeMs kMostPauseMs = PausedGroups::kMostMs;

  GroupBacklogs(Uses uses, BacklogOwners* owners, const JobReclaimer* reclaimer,
                publish::Deliverer* deliverer, PausedGroups* paused, routes::RouteReplica* routes,
                EndedSessions* ended, Alarm* alarm)
      : Uses(uses),
        owners_(*owners),
        reclaimer_(*reclaimer),
        deliverer_(*deliverer),
        paused_(*paused),
        routes_(*routes),
        ended_(*ended),
        alarm_(*alarm) {}

  void Run();

 private:
  using Holder = BacklogOwners::Holder;
  using State = BacklogOwners::State;

  // The move of one member's backlog.
  struct Move {
    enum class Phase : uint8_t { kReady, kQueued, kReading, kGiving };

    uint64_t id = 0;
    BacklogOwners::Handle member = 0;
    SessionRef session;
    Phase phase = Phase::kReady;
    bool ordered = false;
    session::QueueCursor cursor;
    TimeMs blocks_since = kNever;  // since when the reconnected client has waited
    BacklogOwners::Pause pause;    // the latest pause
    std::shared_ptr<EndedSessions::Pace> pace = std::make_shared<EndedSessions::Pace>();
  };

  void PollGroups();
  void CheckGroup(const std::string& group);
  // Sets members whose reason to wait is over to kHolding, or to kIdle if they hold nothing.
  void Review(const std::string& group, const GroupSurvey& survey);
  bool HasTaker(const std::string& group, const Holder& holder, const GroupSurvey& survey) const;
  void Begin(const std::string& group, const GroupSurvey& survey);
  void Advance(const std::string& group, Move* move, const GroupSurvey& survey);
  // Returns null if the member has left the group.
  Holder* HolderOf(const Move& move);
  void Pause(const std::string& group, Move* move, bool pausing);
  // Returns true if publishers have had time to learn of the pause.
  bool IsKnown(const BacklogOwners::Pause& pause);
  void EndDepartures();
  void Read(const std::string& group, Move* move);
  void MovePage(const std::string& group, Move* move, session::QueuePage* page);
  void End(const std::string& group, State next);
  void Announce();
  void OnPage(const std::string& group, Move* move, CursorPage* page);

  BacklogOwners& owners_;
  const JobReclaimer& reclaimer_;
  publish::Deliverer& deliverer_;
  PausedGroups& paused_;
  routes::RouteReplica& routes_;
  EndedSessions& ended_;
  Alarm& alarm_;
  std::map<std::string, Move> moves_;  // by group
  PageBudget pages_{EndedSessions::kPageMessages, EndedSessions::kPageBytes, kReads};
  std::deque<std::string> queued_;  // groups whose move waits for one of the kReads
  std::set<std::string> ending_;    // groups whose move waits until its pause is known
  uint64_t last_id_ = 0;
  TimeMs poll_at_ = 0;
  std::string polled_up_to_;  // empty: no pass over the groups is under way
  size_t polled_ = 0;         // groups and holders visited in this pass
};

}  // namespace skein::shard::groups
