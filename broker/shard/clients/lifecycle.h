// Connections of clients: how they begin, change hands and end.
//
// Purpose: CONNECT after its verdict, takeover, DISCONNECT in both directions, loss of the network,
// keep alive and credentials. One client id has one live connection: the older one is told 0x8E
// before the new one is accepted [MQTT-3.1.4-3]. Thread: confined to the shard. Nothing here runs
// while a message is being fanned out. Limits: Limits::max_sessions.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/mqtt/packets.h"
#include "broker/session/connect_rules.h"
#include "broker/shard/clients/claims.h"
#include "broker/shard/clients/client_events.h"
#include "broker/shard/clients/client_history.h"
#include "broker/shard/clients/held_wills.h"
#include "broker/shard/clients/presence.h"
#include "broker/shard/clients/session_manager.h"
#include "broker/shard/clients/wills.h"
#include "broker/shard/jobs/job_failures.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/dispatcher.h"
#include "broker/shard/publish/promises.h"
#include "broker/shard/route_sync/route_replica.h"
#include "broker/shard/topology/partition_of.h"

namespace skein::shard::clients {

class Lifecycle : private Uses<Env, Journal, ConnectionTable, SessionTable, TimerWheel, Quota,
                               Permissions, Tracing, Diagnostics> {
 public:
  // How long a closed connection may take to read our last bytes; milliseconds.
  static constexpr TimeMs kLingerMs = 2'000;
  // How long a DISCONNECT of the client may take that crosses SendAway().
  static constexpr TimeMs kCrossingMs = 500;
  // Between looks at credentials that run out: the wall clock may be set meanwhile.
  static constexpr TimeMs kCredentialsLookMs = 60'000;

  // Makes the subscriptions of `auto_subscribe`, and adds to what the CONNACK waits for.
  using AutoSubscribe = std::function<void(const Connection&, const auth::Grant&, Gate*)>;

  Lifecycle(Uses uses, Access* access, publish::Sender* sender, publish::Dispatcher* dispatcher,
            publish::Promises* promises, SessionManager* manager, Wills* wills,
            HeldWills* held_wills, routes::RouteReplica* routes, Claims* claims, Presence* presence,
            EdgePermits* permits, jobs::JobFailures* failures, AutoSubscribe auto_subscribe)
      : Uses(uses),
        access_(*access),
        sender_(*sender),
        promises_(*promises),
        manager_(*manager),
        wills_(*wills),
        held_wills_(*held_wills),
        routes_(*routes),
        claims_(*claims),
        presence_(*presence),
        permits_(*permits),
        failures_(*failures),
        auto_subscribe_(std::move(auto_subscribe)),
        events_(uses, dispatcher),
        history_(uses) {}

  // What CONNECT asks for is the client's to have, its will included; if not, it has been refused.
  // Here and below the grant has the client id.
  bool Allows(Connection& connection, const mqtt::Connect& connect,
              const session::ConnectGrant& terms, const auth::Grant& grant);
  // Finds or makes the session, answers CONNACK. False: it was refused before it had a session.
  bool Establish(Connection& connection, const mqtt::Connect& connect,
                 const auth::Decision& decision);
  // When the connection is looked at next: keep alive, or its credentials run out.
  void ScheduleTimer(Connection& connection);
  TimeMs CredentialsDue(const Connection& connection) const;
  LoginTerms& logins() const { return access_.logins(); }

  // Refuses a CONNECT with a CONNACK, then closes. client_id, user_name: if they are known. The
  // client is told the reason, or another one (`told`); the rule is for the log, for a stranger
  // could learn from it who exists, who is banned, and which server is down.
  void RefuseConnect(Connection& connection, mqtt::ReasonCode reason, const char* rule,
                     std::string_view client_id = {}, std::string_view user_name = {}) {
    RefuseConnect(connection, reason, rule, client_id, user_name, reason);
  }
  void RefuseConnect(Connection& connection, mqtt::ReasonCode reason, const char* rule,
                     std::string_view client_id, std::string_view user_name, mqtt::ReasonCode told);

  // Ends a connection by the server: DISCONNECT with the reason where the version has it, then the
  // will, then close.
  void Close(Connection& connection, const Termination& end);
  void Close(Connection& connection, EndCause cause) { Close(connection, Termination::Of(cause)); }
  void Close(Connection& connection, const mqtt::Error& error) {
    Close(connection, Termination::Of(error));
  }

  // Close() by plan. A connection with a will keeps its session until the client has closed, for
  // kCrossingMs at most: a DISCONNECT that crosses ours withdraws the will.
  void SendAway(Connection& connection, EndCause cause);

  // The client's DISCONNECT. expiry: the new Session Expiry Interval or nothing.
  void OnDisconnect(Connection& connection, const mqtt::Disconnect& packet);

  // The network connection is gone.
  void OnTransportClosed(Connection& connection, EndCause cause = EndCause::kLost);

  // Ends every connection, for shutdown.
  void CloseAll();

  // Ends the connection of a session that has gone to another node with its partition, if it has
  // one, and forgets the session.
  void Discard(session::Session& session);
  // Ends the session and its connection, to make room in the queues' quota.
  void Evict(session::Session& session);

  // The session is here because its client is, not because this shard owns the client id.
  bool IsAtEdge(const session::Session& session) const {
    return session.connected() && claims_.IdOf(connections_[session.connection]) != 0;
  }
  // The session that this shard has as the owner of the client id; null: there is none.
  session::Session* FindOwned(std::string_view client_id);
  // It does not hold its client id against other users, who end it by connecting.
  bool IsOfRemovedUser(const session::Session& session) const;
  // Null: the CONNECT has none, or one that is dropped.
  mqtt::MessagePtr AllowedWill(const Connection& connection, const mqtt::Connect& connect,
                               const auth::Grant& grant) const;
  WillLoginPtr LoginOfClaim(const Connection& connection, const auth::Grant& grant,
                            const mqtt::Message& will) const {
    return access_.LoginOf(connection, grant, will, /*delayed=*/false);
  }
  // Ends the session of FindOwned(), for a clean start. Returns the record that says so; 0: there
  // is none.
  session::Lsn EndOwned(const std::string& client_id);
  // Another connection has its client id.
  void TakeOver(Connection& connection);
  // The connection has left its session. detail: of `why`, for operators.
  void Detach(Connection& connection, EndReason why, bool want_will, std::string_view detail = {});

  // Closes a connection that has no session, once its output is written.
  void Linger(Connection& connection);

 private:
  std::optional<mqtt::Error> WhyNotNow(const Connection& connection, const mqtt::Connect& connect,
                                       const auth::Grant& grant);
  // Returns true if a connection with a will has a DISCONNECT 0x00 behind packets that wait. Call
  // it only as the connection ends, since it drops the input.
  bool HasWithdrawnWill(Connection& connection);
  void TellEnd(Connection& connection, const Termination& end);
  // Null: the client has been refused.
  session::Session* Create(Connection& connection, const auth::Grant& grant,
                           const session::ConnectGrant& terms);
  // Both have their terms from now on.
  void Attach(Connection& connection, session::Session* session, const mqtt::Connect& connect,
              const session::ConnectGrant& terms, const auth::Grant& grant, Gate* gate);
  session::Session* Resume(const std::string& client_id, bool clean_start, Gate* gate);
  void NoteBegin(const Connection& connection);

  Access& access_;
  publish::Sender& sender_;
  publish::Promises& promises_;
  SessionManager& manager_;
  Wills& wills_;
  HeldWills& held_wills_;
  routes::RouteReplica& routes_;
  Claims& claims_;
  Presence& presence_;
  EdgePermits& permits_;
  jobs::JobFailures& failures_;
  const AutoSubscribe auto_subscribe_;
  ClientEvents events_;
  ClientHistory history_;
};

// A session belongs to its user; that of an anonymous client to anybody.
inline bool MayTakeOver(std::string_view user_name, bool any_session, std::string_view holder) {
  return any_session || holder.empty() || holder == user_name;
}
inline constexpr const char* kAnotherUsersSession =
    "the client id has a session of another user (security.session_keeps_user)";

}  // namespace skein::shard::clients
