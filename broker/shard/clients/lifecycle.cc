#include "broker/shard/clients/lifecycle.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/access/auth/topic_answers.h"
#include "broker/mqtt/codec.h"
#include "broker/session/connect_rules.h"
#include "broker/shard/clients/last_input.h"
#include "broker/shard/publish/origins.h"

namespace skein::shard::clients {

using mqtt::PropertyId;
using mqtt::ReasonCode;
using session::Session;

namespace {

size_t VersionIndex(mqtt::ProtocolVersion version) {
  return static_cast<size_t>(version) - static_cast<size_t>(mqtt::ProtocolVersion::k31);
}

}  // namespace

void Lifecycle::TakeOver(Connection& connection) {
  env_.stats.takeovers.Add();
  Close(connection, EndCause::kTakenOver);
}

Session* Lifecycle::FindOwned(std::string_view client_id) {
  Session* const session = sessions_.Find(client_id);
  return session == nullptr || IsAtEdge(*session) ? nullptr : session;
}

session::Lsn Lifecycle::EndOwned(const std::string& client_id) {
  Gate gate;
  if (FindOwned(client_id) != nullptr) Resume(client_id, /*clean_start=*/true, &gate);
  return gate.lsn;
}

Session* Lifecycle::Resume(const std::string& client_id, bool clean_start, Gate* gate) {
  Session* session = sessions_.Find(client_id);
  if (session != nullptr && session->connected()) {
    TakeOver(connections_[session->connection]);
    session = sessions_.Find(client_id);
  }
  if (session != nullptr && (clean_start || session->expires_at <= env_.ExpiryNow())) {
    const bool recorded = session->recorded();
    manager_.End(*session, session->expires_at <= env_.ExpiryNow() ? SessionEndCause::kExpired
                                                                   : SessionEndCause::kCleanStart);
    if (recorded) gate->lsn = journal_.last();
    session = nullptr;
  } else if (session != nullptr && session->will_due <= env_.now) {
    wills_.Publish(session);  // its timer is about to fire: the client came too late
  }
  return session;
}

TimeMs Lifecycle::CredentialsDue(const Connection& connection) const {
  const TimeMs expires_at = logins().Of(connection).expires_at;
  if (expires_at == kNever) return kNever;
  const TimeMs left = expires_at - env_.WallNow();
  return env_.now + std::clamp<TimeMs>(left, 0, kCredentialsLookMs);
}

void Lifecycle::ScheduleTimer(Connection& connection) {
  TimeMs next = CredentialsDue(connection);
  if (connection.keep_alive > 0)
    next = std::min(next, env_.now + connection.keep_alive * TimeMs{1500});
  next = std::min(next, connection.part_due());
  if (next == kNever) {
    wheel_.Cancel(&connection.timer);
  } else {
    wheel_.Schedule(&connection.timer, next);
  }
}

bool Lifecycle::Allows(Connection& connection, const mqtt::Connect& connect,
                       const session::ConnectGrant& terms, const auth::Grant& grant) {
  if (mqtt::IsError(terms.reason)) {
    if (connect.will.has_value()) wills_.IsBeyondBound(connect.will->topic);
    RefuseConnect(connection, terms.reason, terms.rule,
                  tenants::WholeClientId(grant.tenant, connect.client_id), grant.user_name);
    return false;
  }
  if (const auto error = env_.tenants.JudgeConnect(connect, grant)) {
    RefuseConnect(connection, error->code, error->rule, grant.client_id, grant.user_name);
    return false;
  }
  if (session::IsConnectorId(tenants::OwnClientId(grant.tenant, grant.client_id)) !=
      connection.internal) {
    RefuseConnect(connection, ReasonCode::kClientIdentifierNotValid,
                  "client ids below $connector/ are the broker's own", grant.client_id,
                  grant.user_name);
    return false;
  }
  if (session::IsQueueId(grant.client_id) ||
      grant.client_id.starts_with(session::kStreamIdPrefix)) {
    RefuseConnect(connection, ReasonCode::kClientIdentifierNotValid,
                  "client ids below $queue/ and $stream/ are the broker's own", grant.client_id,
                  grant.user_name);
    return false;
  }
  if (!connection.internal &&
      !quota_.MemoryAdmits(tenants::HolderOf(grant.client_id, grant.user_name))) {
    env_.stats.Hit(LimitHit::kMaxClientMemory);
    RefuseConnect(connection, ReasonCode::kQuotaExceeded,
                  "limits.max_client_memory: this user's clients give way", grant.client_id,
                  grant.user_name);
    return false;
  }
  if (!connect.will.has_value()) return true;
  if (connection.v5() && wills_.FailsCheck(connection, connect, grant)) {
    RefuseConnect(connection, ReasonCode::kPayloadFormatInvalid, "the will fails a check",
                  grant.client_id, grant.user_name);
    return false;
  }
  const auth::PrincipalPtr client = permissions_.MakePrincipal(connection, grant.client_id, grant);
  const mqtt::MessagePtr will = WillOf(env_, connection, connect, grant.tenant);
  if (access_.JudgeWill(client.get(), will->topic(), will->retain()) != Access::WillFate::kRefused)
    return true;
  access_.NoteRefusedWill(*client, will->topic(), will->retain(), connection);
  RefuseConnect(connection, ReasonCode::kNotAuthorized, "the access rules forbid the will",
                grant.client_id, grant.user_name);
  return false;
}

mqtt::MessagePtr Lifecycle::AllowedWill(const Connection& connection, const mqtt::Connect& connect,
                                        const auth::Grant& grant) const {
  if (!connect.will.has_value()) return {};
  const auth::PrincipalPtr client = permissions_.MakePrincipal(connection, grant.client_id, grant);
  const mqtt::MessagePtr will = WillOf(env_, connection, connect, grant.tenant);
  const auto fate = access_.JudgeWill(client.get(), will->topic(), will->retain());
  if (fate != Access::WillFate::kKept) return {};
  return publish::WithOrigin(env_, will, grant.client_id, grant.user_name);
}

bool Lifecycle::IsOfRemovedUser(const Session& session) const {
  const auth::Principal* const client = session.principal.get();
  if (client != nullptr && client->account) return access_.IsOfDeletedUser(session);
  return client != nullptr && !client->user_name.empty() &&
         env_.ports.authenticator->IsRemoved(client->user_name,
                                             auth::IsOfStoredCredential(client->proof));
}

Session* Lifecycle::Create(Connection& connection, const auth::Grant& grant,
                           const session::ConnectGrant& terms) {
  const std::string& client_id = grant.client_id;
  const bool no_disk = terms.expiry_seconds > 0 && journal_.disk_full();
  if (no_disk || !quota_.MayAddOne(Resource::kSessions, sessions_.size(), env_.limits.max_sessions,
                                   tenants::HolderOf(client_id, grant.user_name))) {
    env_.stats.Hit(no_disk ? LimitHit::kReserveBytes : LimitHit::kMaxSessions);
    RefuseConnect(connection, ReasonCode::kQuotaExceeded,
                  no_disk ? "the disk is nearly full" : "limits.max_sessions reached", client_id,
                  grant.user_name);
    return nullptr;
  }
  const session::PartitionId partition = PartitionOf(client_id, env_.options.partitions);
  Session& session = sessions_.Create(client_id, partition);
  session.key.partition = partition;
  if (!session.of_connector()) env_.stats.sessions.Add(1);
  return &session;
}

void Lifecycle::Attach(Connection& connection, Session* session, const mqtt::Connect& connect,
                       const session::ConnectGrant& terms, const auth::Grant& grant, Gate* gate) {
  wheel_.Cancel(&session->timer());
  session->expires_at = kNever;
  session->will_due = kNever;
  session->connected_at = env_.now;
  session->expiry_seconds = terms.expiry_seconds;
  session->version = static_cast<uint8_t>(connect.version);
  if (session->durable() && !session->recorded()) session->key.number = journal_.NewKeyNumber();
  session->connection = connection.slot;
  session->principal = permissions_.MakePrincipal(connection, grant.client_id, grant);
  env_.tenants.Bind(session, grant.tenant);
  session->rules_unknown = false;
  session->demoted = false;
  session->asks_about_topics = connection.asks_about_topics = grant.asks_about_topics;
  manager_.CountForUser(session);
  manager_.OnAttached(*session);
  session->access_epoch = permissions_.epoch();
  if (session->will != nullptr) wills_.logins().OnWillEnd(*session->will);
  if (!connection.resumes) session->will.reset();
  const mqtt::MessagePtr given = WillOf(env_, connection, connect, grant.tenant);
  if (given && access_.MayPublishWill(*session, given->topic(), given->retain())) {
    const uint32_t delay_seconds = connect.will->properties.will_delay_interval;
    session->will = std::make_unique<session::Will>(session::Will{
        publish::WithOrigin(env_, given, grant.client_id, grant.user_name), delay_seconds,
        grant.rules != nullptr || grant.asks_about_topics || (grant.account && grant.superuser)});
    if (claims_.IdOf(connection) == 0)  // a claim has its own
      session->will->login =
          access_.LoginOf(connection, grant, *given, delay_seconds > 0 && session->durable());
  }
  std::optional<session::WillRecord> will;
  if (const session::Will* const kept = session->will.get()) {
    will = {kept->message, kept->delay_seconds, kept->trusted, kept->login};
    if (kept->delay_seconds > 0 && session->durable())
      wills_.logins().OnConnected(connection, grant, session);
  }
  journal_.Record(*session,
                  session::Connected{grant.client_id, terms.expiry_seconds, session->version,
                                     std::move(will), std::string(session->user_name()),
                                     grant.account.id, history_.Arrive(connection, session)},
                  gate);
  journal_.RecordPacketId(*session, gate);
  if (claims_.IdOf(connection) == 0) wills_.Persist(*session);

  connection.session = session->slot();
  connection.state = Connection::State::kConnecting;
  connection.prefix_bytes = static_cast<uint8_t>(env_.tenants.PrefixOf(*session).size());
  connection.mounts_response = env_.options.listeners[connection.listener].mounts_response_topic;
  if (session->tenant != 0) ++env_.tenants[session->tenant].tenant->connections;
  connection.bridge = connect.bridge;
  if (connection.internal) connection.fixed_topic_bytes = session::FixedTopicBytesOf(connect);
  connection.keep_alive = terms.keep_alive;
  NoteBegin(connection);
  connection.receive_maximum = terms.receive_maximum;
  connection.maximum_packet_size = terms.maximum_packet_size;
  connection.topic_alias_maximum_out = terms.topic_alias_maximum;
  connection.problem_information = terms.problem_information;
  logins().Begin(connection, grant);
  connection.anonymous = grant.proof == auth::kAnonymousProof;
  if (connection.auth != nullptr && connection.auth->method.empty()) connection.auth.reset();
  ScheduleTimer(connection);
}

// The login may have waited for its claim or its partition.
std::optional<mqtt::Error> Lifecycle::WhyNotNow(const Connection& connection,
                                                const mqtt::Connect& connect,
                                                const auth::Grant& grant) {
  if (const auto found = access_.CheckLogin(connection, grant.client_id, grant.user_name,
                                            grant.proof, grant.watched.get()))
    return mqtt::Error{ReasonCode::kNotAuthorized, found->text};
  if (const auto found = access_.CheckAccount(grant)) return mqtt::Error{found->code, found->text};
  if (auto error = env_.tenants.JudgeConnect(connect, grant)) return error;
  if (grant.tenant.empty() || connection.resumes) return std::nullopt;
  return env_.tenants.JudgeRoom(grant, sessions_.Find(grant.client_id));
}

bool Lifecycle::Establish(Connection& connection, const mqtt::Connect& connect,
                          const auth::Decision& decision) {
  const session::ConnectGrant terms = session::JudgeConnect(connect, env_.limits);
  const auth::Grant& grant = decision.grant;
  const std::string& client_id = grant.client_id;
  if (const auto error = WhyNotNow(connection, connect, grant)) {
    RefuseConnect(connection, error->code, error->rule, client_id, grant.user_name);
    return false;
  }
  const Session* const known = sessions_.Find(client_id);
  const bool foreign =
      known != nullptr && known->expires_at > env_.ExpiryNow() &&
      !MayTakeOver(grant.user_name, grant.any_session && !grant.owns_client_id, known->user_name());
  if (foreign && !grant.owns_client_id && !IsOfRemovedUser(*known)) {
    RefuseConnect(connection, ReasonCode::kClientIdentifierNotValid, kAnotherUsersSession,
                  client_id, grant.user_name);
    return false;
  }
  Gate gate;
  const bool orphan = foreign || (known != nullptr && access_.IsOfDeletedUser(*known));
  Session* session = Resume(client_id, connect.clean_start || orphan, &gate);
  const bool present = session != nullptr;
  if (!present) session = Create(connection, grant, terms);
  if (session == nullptr) return false;
  // A will without a delay waits only for a suspended connection, which this one takes over.
  if (!connection.resumes && session->will != nullptr && session->will->delay_seconds == 0)
    wills_.Publish(session);
  held_wills_.Drop(session->key.partition, client_id, grant.user_name);
  Attach(connection, session, connect, terms, grant, &gate);
  access_.RenewRights(*session);
  if (present || session->principal != nullptr) access_.Judge(*session);
  mqtt::Connack packet = session::MakeConnack(
      connect, terms, env_.limits, present,
      terms.assign_client_id ? tenants::OwnClientId(grant.tenant, client_id) : std::string_view());
  if (connect.properties.Has(PropertyId::kAuthenticationMethod)) {
    packet.properties.authentication_method = connect.properties.authentication_method;
    packet.properties.Mark(PropertyId::kAuthenticationMethod);
    if (!decision.data.empty()) {
      packet.properties.authentication_data = decision.data;
      packet.properties.Mark(PropertyId::kAuthenticationData);
    }
  }
  std::string bytes;
  mqtt::EncodeConnack(packet, connect.version, &bytes);
  if (bytes.size() > connection.maximum_packet_size) {
    Close(connection, EndCause::kConnackTooLarge);
    return true;
  }
  connection.connected_at = env_.now;
  history_.NoteConnected(connection, *session, present, connect.clean_start);
  env_.Log(LogLevel::kDebug, "client.connected",
           {{"client_id", session->client_id()}, {"session_present", present ? 1 : 0}});
  auto_subscribe_(connection, grant, &gate);
  if (claims_.IdOf(connection) == 0)
    presence_.Connected({session->key.partition, client_id}, session->user_name(),
                        OriginOf(*this, connection), present);
  routes_.OnPresence(*session);
  connection.resumes ? promises_.BeginServing(connection)
                     : promises_.ReplyConnack(connection, gate, bytes);
  return true;
}

void Lifecycle::NoteBegin(const Connection& connection) {
  ListenerStats& listener = env_.stats.listeners[connection.listener];
  listener.authentications.Add(AuthResult::kSuccess);
  listener.connected[VersionIndex(connection.version)].Add(1);
  events_.Connected(connection);
}

void Lifecycle::Detach(Connection& connection, EndReason why, bool want_will,
                       std::string_view detail) {
  if (connection.session == kNoSession) return;
  history_.Depart(connection, why, detail);
  // A connection that follows its session keeps its will.
  const bool ends = want_will && connection.state != Connection::State::kMoved;
  wills_.logins().OnDisconnected(connection, /*drained=*/ends && why == EndReason::kDraining);
  logins().End(connection);
  env_.stats.disconnects.Add(why);
  env_.stats.listeners[connection.listener].connected[VersionIndex(connection.version)].Add(-1);
  events_.Disconnected(connection, why);
  Session& session = sessions_[connection.session];
  if (session.tenant != 0) --env_.tenants[session.tenant].tenant->connections;
  if (session.asks_about_topics)
    session.principal->answers->OnDisconnect(permissions_.StandingQuestionsOf(session));
  failures_.OnConnectionEnd(connection, &session, why, detail);
  if (connection.edge) permits_.Recall(session.client_id());
  if (claims_.IdOf(connection) == 0) {
    if (ends) held_wills_.HoldIfPlanned(&session, why);
    return presence_.Disconnected({session.key.partition, session.client_id()}, why);
  }
  if (!want_will && session.will != nullptr) {
    session.will.reset();
    connection.linger_until = session::kMaxLsn;  // until the id's owner has forgotten it
  }
  claims_.End(
      session.key.partition, claims_.IdOf(connection), wills_.TakeAllowed(&session),
      connection.held == nullptr ? std::vector<PublicationId>() : connection.held->Publications(),
      why);
}

void Lifecycle::RefuseConnect(Connection& connection, ReasonCode reason, const char* rule,
                              std::string_view client_id, std::string_view user_name,
                              ReasonCode told) {
  // Its client expects no CONNACK.
  if (connection.resumes)
    return Close(connection, Termination::Of(EndCause::kResumptionRefused, rule));
  history_.NoteRefusal(connection, reason, rule, client_id, user_name);
  mqtt::Connack packet;
  packet.reason = told;
  // Whoever speaks another version may not know properties.
  if (connection.v5() && told != ReasonCode::kUnsupportedProtocolVersion) {
    packet.properties.reason_string = mqtt::ReasonCodeName(told);
    packet.properties.Mark(PropertyId::kReasonString);
  }
  std::string bytes;
  mqtt::EncodeConnack(packet, connection.version, &bytes);
  if (bytes.size() > connection.maximum_packet_size) {  // [MQTT-3.2.2-19]
    packet.properties = mqtt::Properties();
    bytes.clear();
    mqtt::EncodeConnack(packet, connection.version, &bytes);
  }
  sender_.SendBytes(connection, bytes);
  Linger(connection);
}

void Lifecycle::Linger(Connection& connection) {
  connection.state = Connection::State::kLingering;
  connection.partial = {};
  connection.held.reset();
  connection.aliases.reset();
  connection.auth.reset();
  connection.session = kNoSession;
  connection.read_paused = false;
  wheel_.Schedule(&connection.timer, env_.now + kLingerMs);
  connections_.MarkDirty(connection);
}

void Lifecycle::TellEnd(Connection& connection, const Termination& end) {
  history_.NoteRefusal(connection, end.code, end.text);
  if (connection.v5() && (connection.state == Connection::State::kServing || connection.resumes)) {
    mqtt::Disconnect packet;
    packet.reason = end.code;
    if (connection.problem_information) {
      packet.properties.reason_string = end.ReasonString();
      packet.properties.Mark(PropertyId::kReasonString);
    }
    std::string bytes;
    mqtt::EncodeDisconnect(packet, &bytes);
    if (bytes.size() <= connection.maximum_packet_size) sender_.SendBytes(connection, bytes);
  }
}

void Lifecycle::SendAway(Connection& connection, EndCause cause) {
  if (!connection.open()) return;
  if (connection.state != Connection::State::kServing ||
      sessions_[connection.session].will == nullptr)
    return Close(connection, cause);
  TellEnd(connection, Termination::Of(cause));
  connection.state = Connection::State::kSentAway;
  wheel_.Schedule(&connection.timer, env_.now + kCrossingMs);
  connections_.MarkDirty(connection);
}

bool Lifecycle::HasWithdrawnWill(Connection& connection) {
  if (!connection.read_paused || connection.session == kNoSession ||
      sessions_[connection.session].will == nullptr)
    return false;
  connections_.ReadLastInput(connection);
  return HasNormalDisconnect(std::exchange(connection.partial, {}), connection.version);
}

void Lifecycle::Close(Connection& connection, const Termination& end) {
  if (!connection.heard()) return;
  if (connection.open()) TellEnd(connection, end);
  const SessionSlot slot = connection.session;
  const bool want_will = end.will == Termination::Will::kDue && !HasWithdrawnWill(connection);
  const bool returns =
      connection.state == Connection::State::kSentAway && end.cause == EndCause::kTakenOver;
  Detach(connection, returns ? EndReason::kDraining : end.label, want_will, end.text);
  Linger(connection);
  if (slot != kNoSession) manager_.GoOffline(sessions_[slot], want_will);
}

void Lifecycle::OnDisconnect(Connection& connection, const mqtt::Disconnect& packet) {
  Session& session = sessions_[connection.session];
  if (packet.properties.Has(PropertyId::kSessionExpiryInterval)) {
    const uint32_t wanted = packet.properties.session_expiry_interval;
    if (mqtt::IsError(session::JudgeDisconnectExpiry(session.expiry_seconds, wanted))) {
      return Close(connection, EndCause::kExpiryRaised);
    }
    session.expiry_seconds = std::min(wanted, env_.limits.max_session_expiry);
  }
  const Termination end =
      Termination::Of(packet.reason == ReasonCode::kSuccess ? EndCause::kDisconnect
                                                            : EndCause::kDisconnectWithWill);
  const bool want_will = end.will == Termination::Will::kDue;
  history_.NoteLeft(connection, session, /*orderly=*/true, end.text);
  env_.Log(LogLevel::kDebug, "client.disconnected", {{"client_id", session.client_id()}});
  Detach(connection, end.label, want_will, want_will ? mqtt::ReasonCodeName(packet.reason) : "");
  Linger(connection);
  const bool recorded = session.recorded() || wills_.persisted().IsPersisted(session);
  manager_.GoOffline(session, want_will);
  // The end of the connection is all that tells the client that its DISCONNECT was heard: after it,
  // no crash may bring the will back.
  if (!recorded) return;
  connection.linger_until = journal_.last();
  connections_.closing.push_back({connection.slot, connection.generation});
}

void Lifecycle::OnTransportClosed(Connection& connection, EndCause cause) {
  const Termination end = Termination::Of(cause);
  const SessionSlot slot = connection.heard() ? connection.session : kNoSession;
  const EndReason why =
      connection.state == Connection::State::kSentAway ? EndReason::kDraining : end.label;
  const bool want_will = slot != kNoSession && !HasWithdrawnWill(connection);
  if (slot != kNoSession) Detach(connection, why, want_will);
  connection.state = Connection::State::kDead;
  connection.session = kNoSession;
  if (slot == kNoSession) return;
  history_.NoteLeft(connection, sessions_[slot], /*orderly=*/false, end.text);
  env_.Log(LogLevel::kDebug, "client.lost", {{"client_id", sessions_[slot].client_id()}});
  manager_.GoOffline(sessions_[slot], want_will);
}

void Lifecycle::CloseAll() {
  connections_.draining = true;
  for (ConnectionSlot slot = 0; slot < connections_.slots(); ++slot) {
    Connection& connection = connections_[slot];
    if (!connection.heard()) continue;
    if (connection.session == kNoSession && !connection.resumes) {
      Linger(connection);
    } else {
      Close(connection, EndCause::kNodeStops);
    }
  }
}

void Lifecycle::Evict(Session& session) {
  const SessionRef ref{session.slot(), session.token()};
  if (session.connected()) {
    Close(connections_[session.connection], EndCause::kEvicted);
  }
  if (Session* const offline = sessions_.Find(ref))
    manager_.End(*offline, SessionEndCause::kEvicted);
}

void Lifecycle::Discard(Session& session) {
  if (session.connected()) {
    session.will.reset();
    const bool durable = session.durable();
    Close(connections_[session.connection], EndCause::kSessionMoved);
    if (!durable) return;  // it has ended with its connection, and is freed
  }
  manager_.Forget(session);
}

}  // namespace skein::shard::clients
