// SUBSCRIBE and UNSUBSCRIBE.
//
// Purpose: judges each filter, changes the session's subscriptions, tells the other shards, and
// answers when all of them know. Thread: confined to the shard. Limits: those of subscriptions, see
// Limits.
#pragma once

#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include <algorithm>
#include <string>
#include "broker/mqtt/codec.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/jobs/group_backlogs.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/publish/promises.h"
#include "broker/shard/retained/retained.h"
#include "broker/shard/route_sync/route_replica.h"
#include "broker/shard/streams/readers.h"
#include "broker/shard/streams/wish.h"

namespace skein::shard::clients {

// Filters of one packet. Those that a session cannot have are refused one by one, but a client that
// sends twice as many does not mean it.
inline size_t MostFilters(const Limits& limits) {
  return size_t{2} * std::max(limits.max_subscriptions_per_session, 1'000u);
}

class SubscribeHandler : private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable,
                                      SubscriptionTable, Quota, Permissions, Tracing, Diagnostics> {
 public:
  SubscribeHandler(Uses uses, Access* access, routes::RouteReplica* routes,
                   jobs::EndedSessions* ended, jobs::GroupBacklogs* backlogs,
                   groups::Workers* workers, const groups::JobCopies* copies,
                   publish::Promises* promises, Lifecycle* lifecycle, retained::Retained* retained,
                   streams::Readers* readers)
      : Uses(uses),
        access_(*access),
        routes_(*routes),
        ended_(*ended),
        backlogs_(*backlogs),
        workers_(*workers),
        copies_(*copies),
        promises_(*promises),
        lifecycle_(*lifecycle),
        retained_(*retained),
        readers_(*readers) {}

  void OnSubscribe(Connection& connection, const mqtt::Frame& frame);
  void OnUnsubscribe(Connection& connection, const mqtt::Frame& frame);
  // At CONNECT. Subscribes to the filters of `auto_subscribe` that the session lacks, and lets its
  // readers of streams go on.
  void AutoSubscribe(const Connection& connection, const auth::Grant& grant, Gate* connack);
  // Returns the filter with its group (groups::GroupMeantBy()) and its tenant's prefix, or nothing
  // if it stands for itself.
  std::optional<std::string> FilterMeantBy(const session::Session& session,
                                           std::string_view filter) const;

 private:
  void BeginSharing(session::Session& session, Gate* gate);
  // Notes for operators that the filter is invalid or meets a limit. Returns `reason`.
  mqtt::ReasonCode Deny(const session::Session& session, std::string_view filter,
                        mqtt::ReasonCode reason, std::string_view why);
  // Of a SUBSCRIBE: what was granted.
  struct Granted {
    std::string_view filter;
    retained::RetainedReplay::Plan replay;
  };

  // The bound that the filter is beyond by itself, if any. The tenant's prefix does not count.
  std::optional<LimitHit> TooLarge(std::string_view prefix, std::string_view filter) const;
  // The bound that it is beyond with all that the session or the node has.
  std::optional<LimitHit> TooMany(const session::Session& session, std::string_view filter) const;
  mqtt::ReasonCode Subscribe(session::Session& session, const mqtt::SubscribeEntry& entry,
                             uint32_t identifier, Gate* gate, std::vector<Granted>* granted);
  // Returns why the session may not have the filter. filter: with its tenant's prefix.
  std::optional<mqtt::ReasonCode> CheckFilter(session::Session& session, std::string_view filter);
  void NoteWaitingCaller(const Connection& caller, const mqtt::Subscribe& packet);
  // See CallerTransport::EndRead().
  mqtt::ReasonCode ReadRetained(session::Session& caller, std::string_view topic);
  // Sets the wish's flaw if it refuses for a reason that the client may know.
  mqtt::ReasonCode AddReader(session::Session& session, const mqtt::SubscribeEntry& entry,
                             uint32_t identifier, Gate* gate, streams::Wish* wish);
  mqtt::ReasonCode Unsubscribe(session::Session& session, std::string_view filter, Gate* gate);
  void Record(session::Session& session, std::string_view filter,
              const routing::SubscriptionOptions& options, Gate* gate);
  // The session has joined a shared group, or changed its QoS there.
  void OnJoined(const session::Session& session, const mqtt::SubscribeEntry& entry, bool existed);
  // Returns what the client is told if its filter misses a declared queue, and logs it; empty: it
  // misses none. typed: as the client sent it. filter: see FilterMeantBy().
  std::string RefuseMissedQueue(const session::Session& session, std::string_view typed,
                                std::string_view filter);
  void WarnOfAlias(const session::Session& session, std::string_view typed, std::string_view group);
  void TraceSubscribe(const session::Session& session, const mqtt::SubscribeEntry& entry,
                      mqtt::ReasonCode reason);
  void Refuse(Connection& connection, const mqtt::Error& error) {
    lifecycle_.Close(connection, error);
  }

  Access& access_;
  routes::RouteReplica& routes_;
  jobs::EndedSessions& ended_;
  jobs::GroupBacklogs& backlogs_;
  groups::Workers& workers_;
  const groups::JobCopies& copies_;
  publish::Promises& promises_;
  Lifecycle& lifecycle_;
  retained::Retained& retained_;
  streams::Readers& readers_;
  std::map<std::string, TimeMs> next_alias_warning_;  // by queue; empty: all other groups
};

}  // namespace skein::shard::clients
