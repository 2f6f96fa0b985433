#include "broker/shard/clients/resumption.h"

#include <memory>
#include <string>

#include "broker/access/auth/principal.h"
#include "broker/base/cluster_version.h"
#include "broker/mqtt/client_codec.h"

namespace skein::shard::clients {
namespace {

// The CONNECT has no will, because the session keeps the will.
std::string ResumingConnect(const Connection& connection, const session::Session& session) {
  using mqtt::PropertyId;
  mqtt::Connect connect;
  connect.version = connection.version;
  connect.clean_start = false;
  connect.bridge = connection.bridge;
  connect.keep_alive = connection.keep_alive;
  connect.client_id = tenants::OwnClientId(session.tenant_name(), session.client_id());
  mqtt::Properties& properties = connect.properties;
  properties.session_expiry_interval = session.expiry_seconds;
  properties.receive_maximum = connection.receive_maximum;
  properties.maximum_packet_size = connection.maximum_packet_size;
  properties.topic_alias_maximum = connection.topic_alias_maximum_out;
  properties.request_problem_information = connection.problem_information ? 1 : 0;
  for (const PropertyId id : {PropertyId::kSessionExpiryInterval, PropertyId::kReceiveMaximum,
                              PropertyId::kMaximumPacketSize, PropertyId::kTopicAliasMaximum,
                              PropertyId::kRequestProblemInformation})
    properties.Mark(id);
  std::string bytes;
  mqtt::EncodeConnect(connect, &bytes);
  return bytes;
}

std::unique_ptr<auth::Decision> ResumingLogin(const Connection& connection,
                                              const LoginTerms::Term& term,
                                              const session::Session& session) {
  auto login = std::make_unique<auth::Decision>(auth::Decision::Allow());
  login->grant.client_id = session.client_id();
  login->grant.tenant = session.tenant_name();
  login->grant.expires_at = term.expires_at;
  login->grant.watched = term.watched;
  login->grant.asks_about_topics = session.asks_about_topics;
  if (const auth::Principal* const client = session.principal.get()) {
    login->grant.user_name = client->user_name;
    login->grant.superuser = client->superuser;
    login->grant.rules = client->own_rules;
    login->grant.proof = client->proof;
    login->grant.account = client->account;
  }
  if (connection.anonymous) login->grant.proof = auth::kAnonymousProof;
  login->resume_hops = Resumption::kHops;
  login->resume_will = session.will != nullptr;
  return login;
}

}  // namespace

// Messages in flight would have to be resent, which MQTT allows only after a reconnect
// [MQTT-4.4.0-1].
bool Resumption::IsQuiet(const Connection& connection, const session::Session& session) const {
  const session::Outbound* const outbound = session.outbound_if_any();
  return connection.state == Connection::State::kServing && !connection.refusing &&
         connection.out.empty() && !connection.output_held && !connection.write_armed &&
         connection.waiting_sends == 0 &&
         (connection.held == nullptr || connection.held->empty()) &&
         (outbound == nullptr || outbound->in_flight() == 0);
}

// The client's topic aliases and its authentication method are not transferred.
bool Resumption::MayFollow(const session::Session& session) const {
  const Connection& connection = connections_[session.connection];
  // The new owner would route the client's next messages past those in this shard's outbox.
  if (connection.traffic.messages_in > 0 && !outbox_.empty()) return false;
  return env_.options.keep_connections && session.expiry_seconds >= kLeastExpirySeconds &&
         !connection.internal && !dismissals_.IsDismissed(connection) &&
         connection.auth == nullptr &&
         (connection.aliases == nullptr || connection.aliases->inbound.empty());
}

bool Resumption::Suspend(session::Session& session) {
  Connection& connection = connections_[session.connection];
  if (!MayFollow(session) || !IsQuiet(connection, session)) return false;
  connections_.Move(connection, connection.edge ? connection.edge : cluster_.self(),
                    ResumingConnect(connection, session) + connection.partial,
                    ResumingLogin(connection, lifecycle_.logins().Of(connection), session));
  lifecycle_.Detach(connection, EndReason::kDraining, /*want_will=*/true);
  connection.session = kNoSession;
  session.rules_unknown = true;  // as after loading it, so Awaits() holds if the partition stays
  manager_.GoOffline(session, /*want_will=*/true, env_.now + kWillWaitsMs);
  return true;
}

bool Resumption::Awaits(const session::Session* session, const auth::Decision& login, TimeMs now) {
  if (session == nullptr || session->connected() || !session->rules_unknown) return false;
  const bool will_waits = session->will != nullptr && session->will_due > now;
  return session->expires_at > now && will_waits == login.resume_will;
}

}  // namespace skein::shard::clients
