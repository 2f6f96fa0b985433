#include "broker/shard/clients/connect_handler.h"

#include <string>
#include <utility>

#include "broker/mqtt/utf8.h"

namespace skein::shard::clients {

using auth::Decision;
using mqtt::PacketType;
using mqtt::PropertyId;
using mqtt::ProtocolVersion;
using mqtt::ReasonCode;

namespace {

AuthResult ResultOf(ReasonCode reason) {
  switch (reason) {
    case ReasonCode::kBadUserNameOrPassword:
    case ReasonCode::kClientIdentifierNotValid:
      return AuthResult::kBadCredentials;
    case ReasonCode::kNotAuthorized:
      return AuthResult::kNotAuthorized;
    case ReasonCode::kBanned:
      return AuthResult::kBanned;
    case ReasonCode::kBadAuthenticationMethod:
      return AuthResult::kBadMethod;
    default:
      return AuthResult::kError;
  }
}

// Who is asked last and passes on has not let anybody in.
bool Denied(const Decision& decision) {
  return decision.kind == Decision::Kind::kDeny || decision.kind == Decision::Kind::kIgnore;
}

// A banned client is told what it would be told if nobody knew its credentials.
ReasonCode ToldTo(const mqtt::Connect& connect, ReasonCode reason) {
  if (reason != ReasonCode::kBanned) return reason;
  const bool nameless = connect.user_name.has_value() ? connect.user_name->empty()
                                                      : connect.password.value_or("").empty();
  return nameless ? ReasonCode::kNotAuthorized : ReasonCode::kBadUserNameOrPassword;
}

}  // namespace

void ConnectHandler::OnFirstPacket(Connection& connection, const mqtt::Frame& frame,
                                   std::string_view bytes) {
  if (frame.type != PacketType::kConnect) {
    return lifecycle_.Close(connection, EndCause::kNoConnect);
  }
  mqtt::Connect connect;
  const auto error = mqtt::DecodeConnect(frame, &connect);
  connection.version = connect.version;
  if (error.has_value() && bytes.starts_with("\x16\x03")) {  // a record of a TLS handshake
    return lifecycle_.Close(connection, EndCause::kTlsOnPlainPort);
  }
  if (error.has_value()) return RefuseMalformed(connection, connect, *error);
  if (connect.properties.Has(PropertyId::kMaximumPacketSize)) {
    connection.maximum_packet_size = connect.properties.maximum_packet_size;
  }
  if (RefuseEarly(connection, connect)) return;
  if (connection.auth != nullptr) {  // another shard or node has authenticated it
    connection.auth->method = connect.properties.authentication_method;
    const std::unique_ptr<Decision> login = std::move(connection.auth->login);
    if (login->grant.account)
      return Confirm(connection, connect, std::move(*login), bytes.substr(0, frame.size), bytes);
    return admission_.Admit(connection, connect, std::move(*login), bytes);
  }
  if (admission_.MoveToShard(connection, connect.client_id, bytes)) return;
  Ask(connection, connect, bytes.substr(0, frame.size), bytes);
}

// Names that are too long concern no authenticator and no other node; neither does a new client
// while memory is short.
bool ConnectHandler::RefuseEarly(Connection& connection, const mqtt::Connect& connect) {
  const bool long_id = connect.client_id.size() > env_.limits.max_client_id_bytes;
  const bool long_name =
      connect.user_name.value_or(std::string_view()).size() > env_.limits.max_user_name_bytes;
  if (long_id || long_name) {
    env_.stats.Hit(long_id ? LimitHit::kMaxClientIdBytes : LimitHit::kMaxUserNameBytes);
    const session::ConnectGrant grant = session::JudgeConnect(connect, env_.limits);
    Refuse(connection, connect, Decision::Deny(grant.reason, grant.rule));
    return true;
  }
  if (!quota_.MemoryAdmitsNobody() || connection.internal) return false;
  env_.stats.Hit(LimitHit::kMaxClientMemory);
  Refuse(connection, connect,
         Decision::Deny(ReasonCode::kQuotaExceeded, "limits.max_client_memory"));
  return true;
}

std::string_view ConnectHandler::ClaimedTenant(const Connection& connection,
                                               std::string_view user_name,
                                               const auth::Grant& grant) const {
  const std::string& of_listener = env_.options.listeners[connection.listener].tenant;
  if (!of_listener.empty()) return of_listener;
  if (!grant.tenant.empty()) return grant.tenant;
  return env_.tenants.IdLike(user_name) == user_name ? "" : tenants::TenantOfUser(user_name);
}

// The names get their tenant first. Without it they are those of another client.
void ConnectHandler::Refuse(Connection& connection, const mqtt::Connect& connect,
                            const Decision& denial) {
  const std::string_view claimed = connect.user_name.value_or("");
  const std::string_view tenant = ClaimedTenant(connection, claimed, denial.grant);
  std::string why = denial.why;
  if (why == auth::kUnknownUser && claimed.size() <= ClientHistory::kMaxClaimedUserBytes)
    why.append(" '").append(claimed).append("'");
  if (!denial.detail.empty()) why.append(": ").append(denial.detail);
  // A tenant reads the refusals of its client ids, and must not learn of other users that way.
  const bool forged = tenant.empty() && !tenants::TenantOfId(connect.client_id).empty();
  lifecycle_.RefuseConnect(connection, denial.reason, why.c_str(),
                           forged ? "" : tenants::WholeClientId(tenant, connect.client_id),
                           tenants::WholeUserName(tenant, tenants::OwnUserName(tenant, claimed)),
                           ToldTo(connect, denial.reason));
}

void ConnectHandler::WarnOfFlaws(const Connection& connection, std::string_view client_id,
                                 const auth::Grant& grant) {
  if (grant.rules == nullptr || !env_.ports.log->Enabled(LogLevel::kWarn)) return;
  for (const std::string& flaw : grant.rules->claim().flaws) {
    const Peer peer = connections_.peer(connection);
    if (!env_.client_log.Admits(ClientLog::Kind::kDenied,
                                {peer.address, grant.user_name, client_id}, env_.now))
      return;
    env_.Log(LogLevel::kWarn, "access.grant_unusable",
             {{"client_id", client_id}, {"user_name", grant.user_name}, {"cause", flaw}});
  }
}

// An error answer goes only to a client whose version is known and that can understand it.
void ConnectHandler::RefuseMalformed(Connection& connection, const mqtt::Connect& connect,
                                     const mqtt::Error& error) {
  const bool unsupported = error.code == ReasonCode::kUnsupportedProtocolVersion;
  if (unsupported || connect.version == ProtocolVersion::k5) {
    return lifecycle_.RefuseConnect(connection, error.code, error.rule);
  }
  lifecycle_.Close(connection, error);  // 3.x: closed without an answer [MQTT-3.1.4-1]
}

auth::ConnectRequest ConnectHandler::MakeRequest(const Connection& connection,
                                                 const Peer& peer) const {
  const ListenerInfo& listener = env_.options.listeners[connection.listener];
  auth::ConnectRequest request;
  request.listener = listener.name;
  request.listener_allows_anonymous = listener.allow_anonymous;
  request.version = connection.version;
  request.http = connection.http;
  request.address = peer.address;
  request.certificate = peer.certificate;
  request.psk_identity = peer.psk_identity;
  request.among_tenants = env_.tenants.used();
  return request;
}

// bytes: all that has been read, from the packet on.
void ConnectHandler::Ask(Connection& connection, const mqtt::Connect& connect,
                         std::string_view packet, std::string_view bytes) {
  const Peer peer = connections_.peer(connection);
  auth::ConnectRequest request = MakeRequest(connection, peer);
  request.client_id = connect.client_id;
  request.user_name = connect.user_name;
  request.password = connect.password;
  request.method = connect.properties.authentication_method;
  request.data = connect.properties.authentication_data;
  const auth::Waiter::Token waits = auth::Waiter::NewToken();
  request.waiter = auth::Waiter(waits);
  std::unique_ptr<auth::Exchange> exchange;
  const Decision decision =
      env_.ports.authenticator->Begin(request, Callback(connection), &exchange);
  const bool allowed = decision.kind == Decision::Kind::kAllow;
  if (Denied(decision) || (allowed && request.method.empty()))
    return DecideConnect(connection, connect, decision, bytes);
  if (connection.auth == nullptr) connection.auth = std::make_unique<AuthState>();
  connection.auth->method = std::string(request.method);
  if (allowed) return DecideConnect(connection, connect, decision, bytes);
  connection.state = Connection::State::kAuthenticating;
  connection.auth->waits = waits;
  connection.auth->exchange = std::move(exchange);
  connection.auth->packet = std::string(packet);
  connection.auth->pending = decision.kind == Decision::Kind::kPending;
  if (!connection.auth->pending) {
    SendAuth(connection, ReasonCode::kContinueAuthentication, connection.auth->method,
             decision.data);
  }
}

void ConnectHandler::Confirm(Connection& connection, const mqtt::Connect& connect, Decision login,
                             std::string_view packet, std::string_view bytes) {
  const Decision decision =
      env_.ports.authenticator->Confirm(std::move(login), Callback(connection));
  if (decision.kind != Decision::Kind::kPending)
    return DecideConnect(connection, connect, decision, bytes);
  connection.state = Connection::State::kAuthenticating;
  connection.auth->packet = std::string(packet);
  connection.auth->pending = true;
}

auth::Authenticator::Done ConnectHandler::Callback(const Connection& connection) const {
  return [answer = env_.ports.auth_answer, slot = connection.slot,
          generation = connection.generation](Decision decision) {
    answer(slot, generation, std::move(decision));
  };
}

void ConnectHandler::SendAuth(Connection& connection, ReasonCode reason, std::string_view method,
                              std::string_view data) {
  mqtt::Auth packet;
  packet.reason = reason;
  packet.properties.authentication_method = method;
  packet.properties.Mark(PropertyId::kAuthenticationMethod);
  if (!data.empty()) {
    packet.properties.authentication_data = data;
    packet.properties.Mark(PropertyId::kAuthenticationData);
  }
  std::string bytes;
  mqtt::EncodeAuth(packet, &bytes);
  if (bytes.size() <= connection.maximum_packet_size) return sender_.SendBytes(connection, bytes);
  const Termination end = Termination::Of(EndCause::kAuthTooLarge);
  if (connection.session != kNoSession) return lifecycle_.Close(connection, end);
  lifecycle_.RefuseConnect(connection, end.code, end.text);
}

void ConnectHandler::OnPacketWhileAuthenticating(Connection& connection, const mqtt::Frame& frame) {
  if (frame.type == PacketType::kDisconnect) return lifecycle_.Close(connection, EndCause::kGaveUp);
  mqtt::Auth packet;
  if (frame.type != PacketType::kAuth) {
    return lifecycle_.Close(connection, EndCause::kPacketBeforeConnack);
  }
  if (const auto error = mqtt::DecodeAuth(frame, &packet)) {
    return lifecycle_.RefuseConnect(connection, error->code, error->rule);
  }
  AuthState& state = *connection.auth;
  if (state.pending || state.exchange == nullptr ||
      packet.reason != ReasonCode::kContinueAuthentication ||
      packet.properties.authentication_method != state.method) {
    return lifecycle_.RefuseConnect(connection, ReasonCode::kProtocolError,
                                    "[MQTT-4.12.0-3] AUTH does not continue the conversation");
  }
  OnDecision(connection,
             state.exchange->Step(packet.properties.authentication_data, Callback(connection)));
}

void ConnectHandler::OnAuth(Connection& connection, const mqtt::Frame& frame) {
  mqtt::Auth packet;
  if (const auto error = mqtt::DecodeAuth(frame, &packet))
    return lifecycle_.Close(connection, *error);
  AuthState* state = connection.auth.get();
  if (state == nullptr || packet.properties.authentication_method != state->method) {
    return lifecycle_.Close(connection, EndCause::kOtherAuthMethod);
  }
  if (packet.reason == ReasonCode::kContinueAuthentication && state->reauthenticating &&
      state->exchange != nullptr && !state->pending) {
    return OnDecision(connection, state->exchange->Step(packet.properties.authentication_data,
                                                        Callback(connection)));
  }
  if (packet.reason != ReasonCode::kReAuthenticate || state->reauthenticating) {
    return lifecycle_.Close(connection, EndCause::kAuthOutOfTurn);
  }
  state->reauthenticating = true;
  const session::Session& session = sessions_[connection.session];
  const Peer peer = connections_.peer(connection);
  auth::ConnectRequest request = MakeRequest(connection, peer);
  request.client_id = tenants::OwnClientId(session.tenant_name(), session.client_id());
  if (!session.user_name().empty()) request.user_name = session.principal->own_user_name();
  request.method = state->method;
  request.data = packet.properties.authentication_data;
  request.again = true;
  OnDecision(connection,
             env_.ports.authenticator->Begin(request, Callback(connection), &state->exchange));
}

void ConnectHandler::OnDecision(Connection& connection, const Decision& decision) {
  if (connection.auth == nullptr) return;
  // A reload may have changed the users while this one was asked about.
  if (env_.IsOutdated(connection.listener, decision.grant.user_name, decision.grant.proof)) {
    return OnDecision(connection,
                      Decision::Deny(ReasonCode::kNotAuthorized,
                                     "the user has just been removed or has another password"));
  }
  AuthState& state = *connection.auth;
  state.pending = decision.kind == Decision::Kind::kPending;
  if (state.pending) return;
  if (decision.kind == Decision::Kind::kContinue) {
    return SendAuth(connection, ReasonCode::kContinueAuthentication, state.method, decision.data);
  }
  return state.reauthenticating ? DecideAgain(connection, decision)
                                : DecideKept(connection, decision);
}

void ConnectHandler::DecideKept(Connection& connection, const Decision& decision) {
  const KeptConnect kept(connection);
  connection.auth->exchange.reset();
  DecideConnect(connection, kept.packet, decision, kept.bytes);
}

void ConnectHandler::NoteDenied(const Connection& connection, ReasonCode reason) {
  env_.stats.listeners[connection.listener].authentications.Add(ResultOf(reason));
}

void ConnectHandler::DecideConnect(Connection& connection, const mqtt::Connect& connect,
                                   const Decision& decision, std::string_view bytes) {
  if (Denied(decision)) {
    NoteDenied(connection, decision.reason);
    return Refuse(connection, connect, decision);
  }
  const std::string claimed_id = tenants::WholeClientId(decision.grant.tenant, connect.client_id);
  const std::string_view id = tenants::OwnClientId(decision.grant.tenant, decision.grant.client_id);
  if (id.size() > env_.limits.max_client_id_bytes || !mqtt::IsUtf8(id)) {
    return lifecycle_.RefuseConnect(
        connection, ReasonCode::kClientIdentifierNotValid,
        "the credentials' client id is no text, or longer than limits.max_client_id_bytes",
        claimed_id, decision.grant.user_name);
  }
  if (!id.empty() && !connect.client_id.empty() && id != connect.client_id) {
    NoteDenied(connection, ReasonCode::kClientIdentifierNotValid);
    return lifecycle_.RefuseConnect(connection, ReasonCode::kClientIdentifierNotValid,
                                    "the credentials are for another client id", claimed_id,
                                    decision.grant.user_name);
  }
  WarnOfFlaws(connection, claimed_id, decision.grant);
  admission_.Admit(connection, connect, decision, bytes);
}

void ConnectHandler::DecideAgain(Connection& connection, const Decision& decision) {
  AuthState& state = *connection.auth;
  if (Denied(decision)) {
    NoteDenied(connection, decision.reason);
    const bool undecided = decision.reason == ReasonCode::kServerBusy ||
                           decision.reason == ReasonCode::kServerUnavailable;
    Termination end = Termination::Of(undecided ? EndCause::kReauthenticationUndecided
                                                : EndCause::kReauthenticationFailed);
    end.code = decision.reason;
    return lifecycle_.Close(connection, end);
  }
  session::Session& session = sessions_[connection.session];
  if (decision.grant.user_name != session.user_name() ||
      decision.grant.tenant != session.tenant_name()) {
    NoteDenied(connection, ReasonCode::kNotAuthorized);
    return lifecycle_.Close(connection, EndCause::kOtherUser);
  }
  if (decision.grant.asks_about_topics != session.asks_about_topics) {
    return lifecycle_.Close(connection, EndCause::kOtherAuthority);
  }
  auth::Grant grant = decision.grant;
  if (session.asks_about_topics) grant.answers = session.principal->answers;
  session.principal = permissions_.MakePrincipal(connection, session.client_id(), grant);
  access_.logins().SetExpiry(connection, decision.grant.expires_at);
  lifecycle_.ScheduleTimer(connection);
  connection.allowed_publish.reset();
  access_.Judge(session);
  state.reauthenticating = false;
  state.exchange.reset();
  SendAuth(connection, ReasonCode::kSuccess, state.method, decision.data);
}

}  // namespace skein::shard::clients
