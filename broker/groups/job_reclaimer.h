// Takes a group's jobs back from members that lag or have unsubscribed.
//
// Purpose: no job waits for one member while another has room (docs/adr/0045). The jobs go to
// EndedSessions, which offers them to the group. A member keeps what it was sent while it is
// connected. A lagging member of an ordered group keeps all its jobs. The store remembers a group
// that a session has left (SubscriptionOptions::left) until its jobs are gone. Thread: confined to
// the shard. Limits: a page for each member and group every kPollMs, less often with hundreds of
// them; kReads pages are read at a time. A session has at most kMostLeft groups that it has left;
// it keeps the jobs of further ones.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "broker/groups/backlog_owners.h"
#include "broker/groups/ended_sessions.h"
#include "broker/groups/paused_groups.h"
#include "broker/routes/route_replica.h"
#include "broker/shard/services.h"

namespace skein::shard::groups {

class JobReclaimer : private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable,
                                  SubscriptionTable, Tracing> {
 public:
  static constexpr TimeMs kPollMs = 20;
  static constexpr TimeMs kLagMs = 100;  // a member lags when it has had no room for so long
  // In an ordered group, the jobs behind a leaving member's window wait so long for its DISCONNECT.
  static constexpr TimeMs kLeavingMs = 1'000;
  // A slow worker that had to give jobs back prefetches none for so long, or they would circle.
  static constexpr TimeMs kSlowMs = 30'000;
  static constexpr size_t kReads = 16;
  static constexpr int kMostLeft = 256;

  JobReclaimer(Uses uses, const Workers* workers, BacklogOwners* owners, EndedSessions* ended,
               PausedGroups* paused, routes::RouteReplica* routes, publish::Deliverer* deliverer,
               Alarm* alarm)
      : Uses(uses),
        workers_(*workers),
        owners_(*owners),
        ended_(*ended),
        paused_(*paused),
        routes_(*routes),
        deliverer_(*deliverer),
        alarm_(*alarm) {}

  // Returns true if this class will take the jobs. The caller then records that the session has
  // left.
  bool OnUnsubscribing(const session::Session& session, routing::FilterId group);
  // The session has left the group, and may have jobs of it up to the sequence `last`.
  void OnLeft(const session::Session& session, std::string_view group, uint64_t last);
  // The session's new record replaces the one that says it has left.
  void OnSubscribed(const session::Session& session, std::string_view group);
  bool HasLeftJobs(std::string_view group) const;

  void Run();

 private:
  // The jobs of one group with one member.
  struct Stock {
    enum class Phase : uint8_t { kResting, kReading, kGiving };
    Phase phase = Phase::kResting;
    bool declared = false;
    TimeMs left_at = kNever;
    JobRange range;
    session::QueueCursor cursor;
    // The client's cursor when its memory last had no waiting job; 0: it may have some.
    uint64_t searched_at = 0;
    TimeMs connected_at = 0;  // of the connection during which `range` was searched; 0: offline

    bool left() const { return left_at != kNever; }
  };
  struct Watched {
    SessionRef session;
    TimeMs busy_since = 0;
    std::map<std::string, Stock, std::less<>> stocks;  // by group
  };

  Watched& Watch(const session::Session& session);
  void OnWaiting(BacklogOwners::Handle member);
  void Poll();
  void Review(session::Session* session, Watched* watched);
  void SetLagging(session::Session* session, bool lagging);
  static bool MayHoldJobs(const session::Session& session, std::string_view group,
                          const Stock& stock);
  bool IsWanted(const session::Session& session, const std::string& group, const Stock& stock);
  void Reclaim(session::Session* session, const std::string& group, Stock* stock);
  void OnPage(const SessionRef& ref, const std::string& group, Stock* stock, CursorPage* page);
  // Counts and traces the jobs. Returns what to call when other members have them.
  template <class Jobs>
  std::function<void()> BeginGiving(const session::Session& session, const std::string& group,
                                    Stock* stock, const Jobs& jobs);
  Stock* Find(uint64_t token, std::string_view group);

  const Workers& workers_;
  BacklogOwners& owners_;
  EndedSessions& ended_;
  PausedGroups& paused_;
  routes::RouteReplica& routes_;
  publish::Deliverer& deliverer_;
  Alarm& alarm_;
  std::map<uint64_t, Watched> watched_;  // by the session's token
  PageBudget pages_{EndedSessions::kPageMessages, EndedSessions::kPageBytes, kReads};
  TimeMs poll_at_ = 0;
};

}  // namespace skein::shard::groups
