#include "broker/shard/clients/client_history.h"

#include <algorithm>
#include <string>

namespace skein::shard::clients {
namespace {

// The refusal depends on the client's identity.
bool IsLoginRefusal(mqtt::ReasonCode code) {
  using mqtt::ReasonCode;
  return code == ReasonCode::kNotAuthorized || code == ReasonCode::kBadUserNameOrPassword ||
         code == ReasonCode::kBanned || code == ReasonCode::kClientIdentifierNotValid;
}

// The broker sends the client to another node, which is no problem of the client's.
bool IsRedirection(mqtt::ReasonCode code) {
  using mqtt::ReasonCode;
  return code == ReasonCode::kServerShuttingDown || code == ReasonCode::kUseAnotherServer ||
         code == ReasonCode::kServerMoved;
}

ProblemKind ProblemOfRefusal(mqtt::ReasonCode code, bool logged_in) {
  if (!logged_in) return ProblemKind::kLoginRefused;
  return code == mqtt::ReasonCode::kSessionTakenOver ? ProblemKind::kTakeover
                                                     : ProblemKind::kClosed;
}

}  // namespace

session::LastSeen ClientHistory::LastSeenOf(const Connection& connection,
                                            const session::Session& session) const {
  return {.connected_at = session.connected_at,
          .at = std::max(connection.last_activity, session.connected_at),
          .node = connections_.EdgeOf(connection),
          .address = connections_.peer(connection).name,
          .listener = std::string(connections_.ListenerName(connection))};
}

std::shared_ptr<const session::LastSeen> ClientHistory::Arrive(const Connection& connection,
                                                               session::Session* session) {
  session->last_seen = {};
  diagnostics_.departed.Erase(session->client_id());
  if (!session->recorded()) return nullptr;
  return std::make_shared<const session::LastSeen>(LastSeenOf(connection, *session));
}

void ClientHistory::Depart(const Connection& connection, EndReason why, std::string_view detail) {
  if (connection.http) return;
  session::Session& session = sessions_[connection.session];
  session::LastSeen seen = LastSeenOf(connection, session);
  seen.disconnected_at = env_.now;
  seen.reason = kEndReasonNames[static_cast<size_t>(why)];
  seen.detail = detail;
  if (connection.edge_lost) seen.MarkNodeLost(env_.now);
  session.last_seen = session::PackedLastSeen(seen);
}

// Callers by HTTP come and go with their requests, and would push the devices out of the history.
void ClientHistory::NoteConnected(const Connection& connection, const session::Session& session,
                                  bool present, bool clean_start) {
  if (connection.http) return;
  const char* const why = clean_start ? "new session: clean start" : "new session: none was stored";
  Add(EventKind::kConnected, connection, session.client_id(), session.user_name(),
      present ? "session present" : why);
}

void ClientHistory::NoteLeft(const Connection& connection, const session::Session& session,
                             bool orderly, std::string_view reason) {
  if (connection.http) return;
  const ClientEvent& event =
      Add(EventKind::kDisconnected, connection, session.client_id(), session.user_name(), reason);
  CountEnd(session, event, orderly);
}

void ClientHistory::CountEnd(const session::Session& session, const ClientEvent& event,
                             bool orderly) {
  constexpr TimeMs kShortMs = 300'000;
  if (session.of_connector() || env_.now - session.connected_at > kShortMs) return;
  Incident& incident =
      diagnostics_.incidents.Count(env_.now, ProblemKind::kReconnectLoop, session.client_id());
  incident.event = event;
  if (incident.ends.size() == Incident::kEnds) incident.ends.erase(incident.ends.begin());
  incident.ends.push_back({env_.now, orderly});
}

const ClientEvent& ClientHistory::Add(EventKind kind, const Connection& connection,
                                      std::string_view client_id, std::string_view user_name,
                                      std::string_view reason) {
  const ClientEvent& event =
      diagnostics_.events.Add(env_.now, kind, client_id, connections_.ListenerName(connection),
                              connections_.peer(connection).name, reason, user_name);
  if (!tracing_.on()) return event;
  const trace::Step step = kind == EventKind::kConnected      ? trace::Step::kConnected
                           : kind == EventKind::kDisconnected ? trace::Step::kDisconnected
                                                              : trace::Step::kRefused;
  std::string why(reason);
  if (kind == EventKind::kRefused && !user_name.empty()) why.append("; user ").append(user_name);
  tracing_.NoteClient(step, client_id, &connection, why);
  return event;
}

void ClientHistory::NoteRefusal(const Connection& connection, mqtt::ReasonCode reason,
                                const char* rule, std::string_view client_id,
                                std::string_view user_name) {
  const bool in = connection.session != kNoSession;
  if (in) {
    client_id = sessions_[connection.session].client_id();
    user_name = sessions_[connection.session].user_name();
  } else if (user_name.size() > kMaxClaimedUserBytes) {
    user_name = "(too long to show)";
  }
  std::string text(mqtt::ReasonCodeName(reason));
  if (rule[0] != '\0') text.append(": ").append(rule);
  const ClientEvent& event = Add(in ? EventKind::kDisconnected : EventKind::kRefused, connection,
                                 client_id, user_name, text);
  if (!client_id.empty() && !connection.internal && !(in && IsRedirection(reason))) {
    diagnostics_.incidents.Count(env_.now, ProblemOfRefusal(reason, in), client_id).event = event;
    if (in) CountEnd(sessions_[connection.session], event, /*orderly=*/false);
  }
  env_.stats.refusals[static_cast<uint8_t>(reason)].Add();
  const LogLevel level = connections_.draining ? LogLevel::kDebug : LogLevel::kInfo;
  if (!env_.ports.log->Enabled(level)) return;
  using Kind = ClientLog::Kind;
  const Kind kind = in ? Kind::kClosed : IsLoginRefusal(reason) ? Kind::kLogin : Kind::kStranger;
  const Peer peer = connections_.peer(connection);
  // A claimed name must not give a stranger a new share of the log.
  const ClientLog::Source source{peer.address, in ? user_name : "",
                                 kind == Kind::kStranger ? "" : client_id};
  if (!env_.client_log.Admits(kind, source, env_.now)) return;
  env_.Log(level, in ? "client.closed" : "client.refused",
           {{"client_id", client_id},
            {"peer", peer.name},
            {"listener", connections_.ListenerName(connection)},
            {"reason", mqtt::ReasonCodeName(reason)},
            {"rule", rule},
            {"user", user_name}});
}

}  // namespace skein::shard::clients
