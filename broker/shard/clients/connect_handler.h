// From the first packet to the verdict.
//
// Purpose: CONNECT: is it well formed, may it come in; and
// MQTT 5 enhanced authentication, also while connected (re-authentication). Thread: confined to the
// shard; an authenticator that answers later does so through ports.auth_answer. Limits: one
// conversation a connection; Limits::connect_timeout_ms for all of it.
#pragma once

#include <string_view>

#include "broker/mqtt/codec.h"
#include "broker/shard/clients/admission.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/sender.h"

namespace skein::shard::clients {

class ConnectHandler : private Uses<Env, ConnectionTable, SessionTable, Quota, Permissions> {
 public:
  ConnectHandler(Uses uses, Access* access, publish::Sender* sender, Lifecycle* lifecycle,
                 Admission* admission)
      : Uses(uses),
        access_(*access),
        sender_(*sender),
        lifecycle_(*lifecycle),
        admission_(*admission) {}

  // The first packet of a connection. `bytes` begins with it and holds all that has been read: if
  // the client id belongs to another shard, they go there, and the connection is kMoved on return.
  void OnFirstPacket(Connection& connection, const mqtt::Frame& frame, std::string_view bytes);

  // A packet while the conversation goes on.
  void OnPacketWhileAuthenticating(Connection& connection, const mqtt::Frame& frame);

  // AUTH on a connection that is served: re-authentication [MQTT-4.12.1-1].
  void OnAuth(Connection& connection, const mqtt::Frame& frame);

  void OnDecision(Connection& connection, const auth::Decision& decision);

 private:
  bool RefuseEarly(Connection& connection, const mqtt::Connect& connect);
  // The tenant that a refused client seems to have: its listener's, its row's or its user name's.
  std::string_view ClaimedTenant(const Connection& connection, std::string_view user_name,
                                 const auth::Grant& grant) const;
  void Refuse(Connection& connection, const mqtt::Connect& connect, const auth::Decision& denial);
  // Logs the grants of the client's credentials that cannot be used.
  void WarnOfFlaws(const Connection& connection, std::string_view client_id,
                   const auth::Grant& grant);
  void RefuseMalformed(Connection& connection, const mqtt::Connect& connect,
                       const mqtt::Error& error);
  auth::ConnectRequest MakeRequest(const Connection& connection, const Peer& peer) const;
  // The login of a built-in user that another node has checked gets its rights on this one.
  void Confirm(Connection& connection, const mqtt::Connect& connect, auth::Decision login,
               std::string_view packet, std::string_view bytes);
  void Ask(Connection& connection, const mqtt::Connect& connect, std::string_view packet,
           std::string_view bytes);
  void SendAuth(Connection& connection, mqtt::ReasonCode reason, std::string_view method,
                std::string_view data);
  auth::Authenticator::Done Callback(const Connection& connection) const;
  // The verdict on a CONNECT; `bytes` begins with it.
  void NoteDenied(const Connection& connection, mqtt::ReasonCode reason);
  void DecideConnect(Connection& connection, const mqtt::Connect& connect,
                     const auth::Decision& decision, std::string_view bytes);
  void DecideKept(Connection& connection, const auth::Decision& decision);
  void DecideAgain(Connection& connection, const auth::Decision& decision);

  Access& access_;
  publish::Sender& sender_;
  Lifecycle& lifecycle_;
  Admission& admission_;
};

}  // namespace skein::shard::clients
