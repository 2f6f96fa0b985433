// What operators can learn afterwards about a connection.
//
// Purpose: writes the beginning, the refusal and the end of a connection to the event log, to
// traces and to the log, and keeps when and where its client was last seen. It decides nothing.
// Owner: Lifecycle. Thread: confined to the shard. Limits: those of EventLog, IncidentLog,
// ClientLog and DepartedClients.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "broker/session/last_seen.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class ClientHistory : private Uses<Env, ConnectionTable, SessionTable, Tracing, Diagnostics> {
 public:
  // A longer user name in a refused CONNECT may be a token, and is not shown.
  static constexpr size_t kMaxClaimedUserBytes = 64;

  explicit ClientHistory(Uses uses) : Uses(uses) {}

  // The connection has attached to the session. Returns the LastSeen for the Connected record, or
  // null if none is recorded.
  std::shared_ptr<const session::LastSeen> Arrive(const Connection& connection,
                                                  session::Session* session);
  // The connection detaches from its session. Sets Session::last_seen.
  void Depart(const Connection& connection, EndReason why, std::string_view detail);

  void NoteConnected(const Connection& connection, const session::Session& session, bool present,
                     bool clean_start);
  // The client or the network has ended the connection. orderly: by DISCONNECT.
  void NoteLeft(const Connection& connection, const session::Session& session, bool orderly,
                std::string_view reason);
  // The server ends the connection. client_id, user_name: what its CONNECT said, as far as that is
  // known; not used if the connection has a session.
  void NoteRefusal(const Connection& connection, mqtt::ReasonCode reason, const char* rule,
                   std::string_view client_id = {}, std::string_view user_name = {});

 private:
  // Counts the end of a short connection towards a reconnect loop.
  void CountEnd(const session::Session& session, const ClientEvent& event, bool orderly);
  const ClientEvent& Add(EventKind kind, const Connection& connection, std::string_view client_id,
                         std::string_view user_name, std::string_view reason);
  session::LastSeen LastSeenOf(const Connection& connection, const session::Session& session) const;
};

}  // namespace skein::shard::clients
