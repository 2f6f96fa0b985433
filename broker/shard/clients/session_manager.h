// Sessions without a connection: how they go offline, end, and come back from the store.
//
// Purpose: one place for what happens to a session when its client has gone: the will, the expiry,
// the queue that stays in the store, the subscriptions and their routes. Thread: confined to the
// shard. Nothing here runs while a message is being fanned out. Limits: Limits::max_sessions is
// asked by who creates one.
#pragma once

#include <vector>

#include "broker/shard/clients/presence.h"
#include "broker/shard/clients/wills.h"
#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/stored_queues.h"
#include "broker/shard/retained/retained.h"
#include "broker/shard/route_sync/route_replica.h"
#include "broker/shard/streams/streams.h"

namespace skein::shard::clients {

class SessionManager final : public Module,
                             private Uses<Env, ClusterMap, Journal, SessionTable, SubscriptionTable,
                                          TimerWheel, Quota, Tracing, Diagnostics> {
 public:
  // Between looks at a session whose partition is not served here now.
  static constexpr TimeMs kPauseMs = 50;

  SessionManager(Uses uses, queues::StoredQueues* stored, queues::DeliveryEnds* ends,
                 jobs::EndedSessions* ended, groups::BacklogOwners* owners,
                 routes::RouteReplica* routes, Wills* wills, Presence* presence,
                 retained::Retained* retained, streams::Streams* streams)
      : Uses(uses),
        stored_(*stored),
        ends_(*ends),
        ended_(*ended),
        owners_(*owners),
        routes_(*routes),
        wills_(*wills),
        presence_(*presence),
        retained_(*retained),
        streams_(*streams) {}

  // The session has a new connection, whose CONNACK may have to wait.
  void OnAttached(const session::Session& session) { retained_.OnAttached(session); }
  // The connection is over. A transient session ends with it.
  // Its will is due no sooner than `will_waits_until`.
  void GoOffline(session::Session& session, bool want_will, TimeMs will_waits_until = 0);
  // Without a connection: what it had is gone, its will is published.
  void End(session::Session& session, SessionEndCause cause);
  // The session has gone to another node with its partition, or its partition is lost: nothing of
  // it is left here, and nobody hears of it.
  void Forget(session::Session& session);

  // A session's timer fired: its will is due, or the session is over.
  void OnTimer(session::Session& session);
  // An offline session's will and expiry are looked at in time.
  void StartTimer(session::Session& session);

  // Brings back what the store holds; the image loses its `last_seen`.
  session::Session& Restore(session::SessionImage& image);
  // What was restored may act: those whose connection died with their process are seen off.
  void BeginRestored();
  void CheckEverything() const override;
  void OnRecovered() override { BeginRestored(); }
  void OnRedefined(const Definitions& before) override;

  // Makes `filter` the only subscription of an offline session, also in the store.
  void ReplaceSubscriptions(session::Session& session, std::string_view filter,
                            const routing::SubscriptionOptions& options);

  // Moves a worker into the groups that its queues have now. Its jobs stay with it.
  void FollowQueues(session::Session& session);
  // See undeclared.h. The second one ends the subscriptions, so the partition must be served.
  void WarnIfUndeclared(const session::Session& session) const;
  void StopIfUndeclared(session::Session& session);

  // What a durable session has on the disk counts for its user, whose rule it gets.
  void CountForUser(session::Session* session);
  // Other rules, for all sessions. False: they are the same.
  bool SetQueueRules(const QueueRules& rules);

 private:
  void FindRule(session::Session* session) const;
  void AddSubscription(session::Session& session, std::string_view filter,
                       const routing::SubscriptionOptions& options);
  void RestoreSubscription(session::Session& session, const std::string& filter,
                           routing::SubscriptionOptions options);
  // The session has left the group, and may have jobs of it up to the sequence `last`.
  void RestoreLeft(session::Session& session, const std::string& filter,
                   const routing::SubscriptionOptions& options, uint64_t last);
  void EraseSubscription(session::Session& session, routing::FilterId filter);
  void MoveSubscription(session::Session& session, const std::string& filter,
                        const DeclaredQueue& queue);
  bool StillCollects(const session::Session& session) const;
  void Unsubscribe(session::Session& session, const session::Session::Subscriptions& filters);
  void DropSubscriptions(session::Session& session);
  TimeMs ExpiryOf(const session::Session& session, TimeMs offline_since) const;
  void Free(session::Session& session);

  queues::StoredQueues& stored_;
  queues::DeliveryEnds& ends_;
  jobs::EndedSessions& ended_;
  groups::BacklogOwners& owners_;
  routes::RouteReplica& routes_;
  Wills& wills_;
  Presence& presence_;
  retained::Retained& retained_;
  streams::Streams& streams_;
  struct Restored {
    SessionRef session;
    bool was_connected = false;
  };
  std::vector<Restored> restored_;  // since BeginRestored()
};

}  // namespace skein::shard::clients
