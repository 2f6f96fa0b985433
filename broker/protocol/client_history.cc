#include "broker/protocol/client_history.h"

#include <algorithm>
#include <string>

#include "broker/shard/tracing.h"

namespace skein::shard {
namespace {

// The client has been judged by who it is.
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

session::LastSeen ClientHistory::Sight(const Connection& connection,
                                       const session::Session& session) const {
  return {.connected_at = session.connected_at,
          .at = std::max(connection.last_activity, session.connected_at),
          .node = state_.EdgeOf(connection),
          .address = state_.ports.peer(connection).name,
          .listener = std::string(state_.ListenerName(connection))};
}

std::shared_ptr<const session::LastSeen> ClientHistory::Arrive(const Connection& connection,
                                                               session::Session* session) {
  session->last_seen = {};
  state_.departed.Erase(session->client_id());
  if (!session->recorded() || state_.ClusterVersion() < kLastSeenVersion) return nullptr;
  return std::make_shared<const session::LastSeen>(Sight(connection, *session));
}

void ClientHistory::Depart(const Connection& connection, EndReason why, std::string_view detail) {
  session::Session& session = state_.sessions[connection.session];
  session::LastSeen seen = Sight(connection, session);
  seen.disconnected_at = state_.now;
  seen.reason = kEndReasonNames[static_cast<size_t>(why)];
  seen.detail = detail;
  if (connection.edge_lost) seen.MarkNodeLost(state_.now);
  session.last_seen = session::PackedLastSeen(seen);
}

void ClientHistory::NoteConnected(const Connection& connection, const session::Session& session,
                                  std::string_view reason) {
  Add(EventKind::kConnected, connection, session.client_id(), session.user_name(), reason);
}

void ClientHistory::NoteLeft(const Connection& connection, const session::Session& session,
                             bool orderly, std::string_view reason) {
  const ClientEvent& event =
      Add(EventKind::kDisconnected, connection, session.client_id(), session.user_name(), reason);
  CountEnd(session, event, orderly);
}

void ClientHistory::CountEnd(const session::Session& session, const ClientEvent& event,
                             bool orderly) {
  constexpr TimeMs kShortMs = 300'000;
  if (session.of_connector() || state_.now - session.connected_at > kShortMs) return;
  Incident& incident =
      state_.incidents.Count(state_.now, ProblemKind::kReconnectLoop, session.client_id());
  incident.event = event;
  if (incident.ends.size() == Incident::kEnds) incident.ends.erase(incident.ends.begin());
  incident.ends.push_back({state_.now, orderly});
}

const ClientEvent& ClientHistory::Add(EventKind kind, const Connection& connection,
                                      std::string_view client_id, std::string_view user_name,
                                      std::string_view reason) {
  const ClientEvent& event =
      state_.events.Add(state_.now, kind, client_id, state_.ListenerName(connection),
                        state_.ports.peer(connection).name, reason, user_name);
  if (!state_.tracer.on()) return event;
  const trace::Step step = kind == EventKind::kConnected      ? trace::Step::kConnected
                           : kind == EventKind::kDisconnected ? trace::Step::kDisconnected
                                                              : trace::Step::kRefused;
  std::string why(reason);
  if (kind == EventKind::kRefused && !user_name.empty()) why.append("; user ").append(user_name);
  TraceClient(state_, step, client_id, &connection, why);
  return event;
}

void ClientHistory::NoteRefusal(const Connection& connection, mqtt::ReasonCode reason,
                                const char* rule, std::string_view client_id,
                                std::string_view user_name) {
  const bool in = connection.session != kNoSession;
  if (in) {
    client_id = state_.sessions[connection.session].client_id();
    user_name = state_.sessions[connection.session].user_name();
  } else if (user_name.size() > kMaxClaimedUserBytes) {
    user_name = "(too long to show)";
  }
  std::string text(mqtt::ReasonCodeName(reason));
  if (rule[0] != '\0') text.append(": ").append(rule);
  const ClientEvent& event = Add(in ? EventKind::kDisconnected : EventKind::kRefused, connection,
                                 client_id, user_name, text);
  if (!client_id.empty() && !connection.internal && !(in && IsRedirection(reason))) {
    state_.incidents.Count(state_.now, ProblemOfRefusal(reason, in), client_id).event = event;
    if (in) CountEnd(state_.sessions[connection.session], event, /*orderly=*/false);
  }
  state_.stats.refusals[static_cast<uint8_t>(reason)].Add();
  const LogLevel level = state_.draining ? LogLevel::kDebug : LogLevel::kInfo;
  if (!state_.ports.log->Enabled(level)) return;
  using Kind = ClientLog::Kind;
  const Kind kind = in ? Kind::kClosed : IsLoginRefusal(reason) ? Kind::kLogin : Kind::kStranger;
  const Peer peer = state_.ports.peer(connection);
  // A claimed name must not give a stranger a new share of the log.
  const ClientLog::Source source{peer.address, in ? user_name : "",
                                 kind == Kind::kStranger ? "" : client_id};
  if (!state_.client_log.Admits(kind, source, state_.now)) return;
  state_.ports.log->Log(level, in ? "client.closed" : "client.refused",
                        {{"client_id", client_id},
                         {"peer", peer.name},
                         {"listener", state_.ListenerName(connection)},
                         {"reason", mqtt::ReasonCodeName(reason)},
                         {"rule", rule},
                         {"user", user_name}});
}

}  // namespace skein::shard
