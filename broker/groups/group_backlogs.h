// Moves what waits for offline members of a shared group to connected ones.
//
// Purpose: makes a group a work queue (docs/adr/0024). When a group has a connected member, its
// messages leave an offline member's queue a page at a time, for EndedSessions to give away. A QoS
// 2 message that was sent stays [MQTT-4.8.2-4]. A move ends when its member returns or no other is
// connected; but in a group that keeps its order it is completed. Thread: confined to the shard.
// Limits: one move a group, kReads pages read at a time. Members elsewhere are looked for every
// kLookMs, less often with thousands of groups. A queue gets QueueTrimmer::kMostHoles gaps at most;
// the group's messages behind those stay with their member.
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
#include "broker/groups/paused_groups.h"
#include "broker/publish/deliverer.h"
#include "broker/queues/stored_queues.h"
#include "broker/routes/route_replica.h"
#include "broker/shard/services.h"

namespace skein::shard::groups {

class GroupBacklogs : private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable,
                                   SubscriptionTable, Quota, Permissions> {
 public:
  static constexpr size_t kReads = 16;
  static constexpr TimeMs kLookMs = 50;
  static constexpr size_t kGroupsATurn = 1'000;
  // A group that keeps its order is paused for its backlog's last kLastMessages: for kLeastPauseMs
  // at least, so that publishers learn of it; for kMostPauseMs at most, and then not for as long.
  static constexpr uint64_t kLastMessages = 4'096;
  static constexpr TimeMs kLeastPauseMs = 20;
  static constexpr TimeMs kMostPauseMs = PausedGroups::kMostMs;

  GroupBacklogs(Uses uses, BacklogOwners* owners, queues::StoredQueues* stored,
                publish::Deliverer* deliverer, PausedGroups* paused, routes::RouteReplica* routes,
                EndedSessions* ended, Alarm* alarm)
      : Uses(uses),
        owners_(*owners),
        stored_(*stored),
        deliverer_(*deliverer),
        paused_(*paused),
        routes_(*routes),
        ended_(*ended),
        alarm_(*alarm) {}

  void Run();

 private:
  using Holder = BacklogOwners::Holder;
  using State = BacklogOwners::State;

  // Of one member's messages.
  struct Move {
    enum class Phase : uint8_t { kReady, kQueued, kReading, kGiving };

    uint64_t id = 0;
    BacklogOwners::Handle member = 0;
    SessionRef session;
    Phase phase = Phase::kReady;
    bool ordered = false;
    uint32_t unloads = 0;          // StoredQueue::unloads when the page was asked for
    uint64_t last = 0;             // Holder::last then
    bool in_run = false;           // the waiting message before the next has left
    TimeMs blocks_since = kNever;  // its client is back, and waits for the end
    BacklogOwners::Pause pause;    // the last one
    std::shared_ptr<EndedSessions::Pace> pace = std::make_shared<EndedSessions::Pace>();
  };

  void LookAround();
  void Look(const std::string& group);
  // Makes holders of the members whose reason to wait is over.
  void Review(const std::string& group, const GroupSurvey& survey);
  void Begin(const std::string& group, const GroupSurvey& survey);
  void GoOn(const std::string& group, Move* move, const GroupSurvey& survey);
  // Null: the member has left the group.
  Holder* HolderOf(const Move& move);
  void Pause(const std::string& group, Move* move, bool pausing);
  // Publishers have had the time to learn of it.
  bool IsKnown(const BacklogOwners::Pause& pause);
  void EndDepartures();
  void Read(const std::string& group, Move* move);
  void TakePage(const std::string& group, Move* move, session::QueuePage* page);
  void End(const std::string& group, State next);
  void Announce();
  void OnPage(const std::string& group, uint64_t move_id, session::QueuePage* page);

  BacklogOwners& owners_;
  queues::StoredQueues& stored_;
  publish::Deliverer& deliverer_;
  PausedGroups& paused_;
  routes::RouteReplica& routes_;
  EndedSessions& ended_;
  Alarm& alarm_;
  std::map<std::string, Move> moves_;  // by group
  size_t reads_ = 0;                   // pages that are on their way
  std::deque<std::string> queued_;     // groups whose move waits for one of the kReads
  std::set<std::string> ending_;       // groups whose move waits until its pause is known
  uint64_t last_id_ = 0;
  TimeMs look_at_ = 0;
  std::string looked_up_to_;  // empty: no round through the groups is under way
  size_t looked_at_ = 0;      // groups and holders in that round
};

}  // namespace skein::shard::groups
