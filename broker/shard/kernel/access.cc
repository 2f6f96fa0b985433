#include "broker/shard/kernel/access.h"

#include <algorithm>

#include "broker/access/auth/topic_answers.h"
#include "broker/routing/topic.h"
#include "broker/shard/kernel/will_rules.h"

namespace skein::shard::clients {

using auth::AccessRules;
using auth::Principal;
using session::Session;

namespace {

constexpr char kUserRemoved[] = "the user has been removed";

// Such a login is judged by its entry, not by its name: a new user may not have reached this node.
bool IsOfFileEntry(const WillLoginPtr& login) {
  return login != nullptr && auth::IsOfStoredCredential(login->credential.proof);
}

Termination EndOfOutdated(uint64_t proof, bool among_tenants) {
  if (auth::IsOfStoredCredential(proof)) return Termination::Of(EndCause::kPasswordChanged);
  if (proof == auth::kAnonymousProof) return Termination::Of(EndCause::kAnonymousRefused);
  const bool ignored = among_tenants && auth::HasTenantIgnored(proof);
  return Termination::Of(ignored ? EndCause::kTenantIgnored : EndCause::kAuthenticatorRemoved);
}

}  // namespace

void Access::SetRules(std::shared_ptr<const AccessRules> rules) {
  permissions_.SetRules(std::move(rules));
  pass_wanted_ = true;
}

bool Access::Recheck() {
  if (recheck_next_ == 0) {
    if (!pass_wanted_) return false;
    pass_wanted_ = false;
  }
  const size_t end = std::min<size_t>(sessions_.slots(), recheck_next_ + kRecheckSlice);
  for (; recheck_next_ < end; ++recheck_next_) {
    if (Session* session = sessions_.At(recheck_next_)) {
      if (RenewRights(*session, /*may_defer=*/true) ||
          session->access_epoch != permissions_.epoch())
        Judge(*session);
      CheckClient(*session);
      if (session->will == nullptr) continue;
      session->recorded() ? DropRevokedWill(*session) : ReviewTransientWill(*session);
    }
  }
  if (end == sessions_.slots()) recheck_next_ = 0;
  return recheck_next_ != 0 || pass_wanted_;
}

auth::Standing Access::StandingOf(const Session& session) const {
  const Principal* const client = session.principal.get();
  if (client == nullptr || !client->account) return {};
  return env_.ports.authenticator->StandingOf(client->user_name, client->client_id,
                                              client->account);
}

// A customer could otherwise connect its devices first, and then give each of them many rules.
bool Access::LacksMemoryFor(const Session& session, const auth::Rights& rights) const {
  constexpr uint64_t kSmallRulesBytes = 4'096;
  if (session.tenant == 0 || rights.rules == nullptr || quota_.MemoryAdmits(session.holder()))
    return false;
  const auto& held = session.principal->own_rules;
  return rights.rules->OwnBytes() > kSmallRulesBytes + (held == nullptr ? 0 : held->OwnBytes());
}

bool Access::RenewRights(Session& session, bool may_defer) {
  if (session.rules_unknown) return false;  // its client brings them
  const auth::Standing standing = StandingOf(session);
  Connection* const connection = session.connected() ? &connections_[session.connection] : nullptr;
  if (standing.revoked() && connection != nullptr)
    Reject(*connection, Termination::Of(EndCause::kUserRevoked, standing.why));
  if (standing.state != auth::Standing::State::kChanged) return false;
  if (may_defer && LacksMemoryFor(session, standing.rights)) {
    session.rules_unknown = true;
    if (connection == nullptr) return true;
    env_.stats.Hit(LimitHit::kMaxClientMemory);
    Reject(*connection, Termination::Of(EndCause::kRulesTooLarge));
    return true;
  }
  auto client = std::make_shared<Principal>(*session.principal);
  // A tenant's token can make superusers, and must not exempt them from acl_url.
  const bool superuser =
      standing.rights.superuser && (client->answers == nullptr || client->prefix_bytes == 0);
  const bool differ = client->superuser != superuser || client->own_rules != standing.rights.rules;
  const bool demoted = client->superuser && !superuser;
  client->superuser = superuser;
  client->own_rules = standing.rights.rules;
  client->account = standing.account;
  session.principal = std::move(client);
  if (differ && connection != nullptr) connection->allowed_publish.reset();
  if (demoted && session.asks_about_topics) Demote(session);
  return differ;
}

void Access::Demote(Session& session) {
  auth::TopicAnswers& answers = *session.principal->answers;
  answers.KeepOnly({});  // they are from before its promotion
  answers.Outdate();
  session.demoted = !session.subscriptions.empty();
  if (session.connected()) connections_[session.connection].output_held = session.demoted;
  unanswered_.insert(session.slot());
}

std::optional<Termination> Access::CheckAccount(const auth::Grant& grant) const {
  if (!grant.account) return std::nullopt;
  const auth::Standing standing =
      env_.ports.authenticator->StandingOf(grant.user_name, grant.client_id, grant.account);
  if (standing.revoked()) return Termination::Of(EndCause::kUserRevoked, standing.why);
  if (standing.sure) return std::nullopt;
  return Termination::Of(EndCause::kUsersUnsure);
}

void Access::CheckClient(const Session& session) {
  if (!session.connected()) return;
  const Connection& connection = connections_[session.connection];
  const Principal& client = Of(session);
  const uint64_t proof = connection.anonymous ? auth::kAnonymousProof : client.proof;
  if (const auto end = CheckLogin(connection, session.client_id(), client.user_name, proof,
                                  logins_.Of(connection).watched.get()))
    Reject(connection, *end);
  if (const char* const why = env_.tenants.WhyVoid(client, connection.connected_at))
    Reject(connection, Termination::Of(EndCause::kTenantRevoked, why));
}

std::optional<Termination> Access::CheckLogin(const Connection& connection,
                                              std::string_view client_id,
                                              std::string_view user_name, uint64_t proof,
                                              const auth::WatchedLogin* watched) const {
  if (watched != nullptr && watched->revoked) return Termination::Of(EndCause::kLoginRevoked);
  if (env_.IsOutdated(connection.listener, user_name, proof))
    return EndOfOutdated(proof, env_.tenants.used());
  if (!connection.internal && env_.ports.authenticator->IsReserved(client_id, user_name))
    return Termination::Of(EndCause::kClientIdReserved);
  if (env_.ports.bans != nullptr && env_.ports.bans->Anybody() &&
      env_.ports.bans->Find(client_id, user_name, connections_.peer(connection).address) != nullptr)
    return Termination::Of(EndCause::kBanned);
  return std::nullopt;
}

void Access::Judge(Session& session) {
  session.access_epoch = permissions_.epoch();
  if (session.connected() && connections_[session.connection].edge) {
    Connection& relayed = connections_[session.connection];
    relayed.rights_changed = relayed.traffic.messages_in > 0;
    connections_.MarkDirty(relayed);
  }
  const bool unknown = session.rules_unknown || session.demoted;
  if (unknown || permissions_.IsFree(session.principal.get())) {
    session.check_each = unknown;
    return;
  }
  const Principal& client = Of(session);
  // What waits for the session was matched when other rules held.
  bool check = session.has_queued() || session.held_bytes() > 0 ||
               (session.outbound_if_any() != nullptr && session.outbound_if_any()->has_qos0());
  for (const auto& [filter, handle] : session.subscriptions) {
    const std::string_view text = subscriptions_.text(filter);
    const auto [access, source] = permissions_.RuleForFilter(client, text);
    if (access == auth::Access::kAllow) continue;
    check = true;
    if (access != auth::Access::kDeny) continue;
    env_.stats.access_refused.Add();
    Audit(ClientLog::Kind::kWithheld, "access.subscription_lost", client, nullptr, "subscribe",
          text, source);
    diagnostics_.NoteDenial(nullptr, {ProblemKind::kSubscribeDenied, client.client_id,
                                      client.user_name, text, source, DeniedAction::kSubscribe});
  }
  session.check_each = check;
}

const Principal& Access::Of(const Session& session) const {
  if (session.principal != nullptr) return *session.principal;
  unknown_ = permissions_.PrincipalOf(session);
  return unknown_;
}

bool Access::CheckPublish(const Principal& client, uint8_t actions, std::string_view topic,
                          const Connection* connection) {
  for (const auth::Action action : {auth::kPublish, auth::kRetain, auth::kWill}) {
    if ((actions & action) == 0) continue;
    const AccessRules::Verdict verdict = permissions_.RuleFor(client, action, topic);
    if (verdict.allowed) continue;
    const DeniedAction denied = (actions & auth::kWill) != 0 ? DeniedAction::kWill
                                : action == auth::kRetain    ? DeniedAction::kRetain
                                                             : DeniedAction::kPublish;
    env_.stats.publish_allowed[0].Add();
    Deny(client, connection, denied, topic, verdict.source);
    return false;
  }
  env_.stats.publish_allowed[1].Add();
  return true;
}

bool Access::MayPublish(Connection& connection, Session& session, std::string_view topic,
                        bool retain) {
  diagnostics_.NotePrefix(session, topic);
  if (permissions_.IsFree(session.principal.get()) && auth::ClientMayPublishTo(topic)) return true;
  if (connection.internal && auth::IsDeadLetterTopic(topic)) return true;
  // Most clients publish to one topic: its last answer is kept until the rules change.
  AllowedPublish* const last = connection.allowed_publish.get();
  if (last != nullptr && last->epoch == permissions_.epoch() && last->retain == retain &&
      last->topic == topic) {
    env_.stats.publish_allowed[1].Add();
    return true;
  }
  const uint8_t actions = auth::kPublish | (retain ? auth::kRetain : 0);
  if (!CheckPublish(Of(session), actions, topic, &connection)) return false;
  if (last == nullptr) connection.allowed_publish = std::make_unique<AllowedPublish>();
  connection.allowed_publish->epoch = permissions_.epoch();
  connection.allowed_publish->retain = retain;
  connection.allowed_publish->topic.assign(topic);
  return true;
}

Access::WillFate Access::JudgeWill(const Principal* client, std::string_view topic,
                                   bool retain) const {
  if (!auth::ClientMayPublishTo(topic)) return WillFate::kDropped;
  if (permissions_.IsFree(client)) return WillFate::kKept;
  if (!env_.tenants.Contains(*client, topic)) return WillFate::kDropped;
  if (permissions_.RuleForPublish(*client, topic, retain).allowed &&
      permissions_.RuleFor(*client, auth::kWill, topic).allowed)
    return WillFate::kKept;
  const bool foreign = client->account || client->own_rules != nullptr ||
                       client->answers != nullptr || permissions_.rules()->AreForeignFor(*client);
  return foreign ? WillFate::kDropped : WillFate::kRefused;
}

void Access::NoteRefusedWill(const Principal& client, std::string_view topic, bool retain,
                             const Connection& connection) {
  CheckPublish(client, WillActions(retain), topic, &connection);
}

bool Access::MayPublishWill(const Session& session, std::string_view topic, bool retain) {
  diagnostics_.NotePrefix(session, topic);
  if (permissions_.IsFree(session.principal.get()) && auth::ClientMayPublishTo(topic)) return true;
  const Connection* const connection =
      session.connected() ? &connections_[session.connection] : nullptr;
  return CheckPublish(Of(session), WillActions(retain), topic, connection);
}

WillLoginPtr Access::LoginOf(const Connection& connection, const auth::Grant& grant,
                             const mqtt::Message& will, bool delayed) const {
  WillLogin login{.credential = {grant.credential.authenticator, grant.credential.proof}};
  if (delayed || env_.options.hold_wills_ms > 0) login.credential = grant.credential;
  if (const net::Transport* const transport = connections_.TransportOf(connection)) {
    login.anchor = transport->anchor();
    if (transport->certificate() != nullptr)
      login.revocation_ids = transport->certificate()->revocation_ids;
  }
  if (login.credential.authenticator == 0 && login.anchor == 0 && login.revocation_ids.empty() &&
      permissions_.rules() == nullptr)
    return nullptr;
  login.node_actions = NodeActionsOf(permissions_, connection, grant, will);
  login.asks_about_topics = grant.asks_about_topics && !grant.superuser;
  if (login.asks_about_topics) login.address = connections_.peer(connection).address;
  login.listener = env_.options.listeners[connection.listener].name;
  return std::make_shared<const WillLogin>(std::move(login));
}

const char* Access::WhyRevoked(std::string_view own_name, const WillLoginPtr& login) const {
  if (login == nullptr) return nullptr;
  const auth::Revocation revocation = env_.ports.authenticator->RevocationOf(own_name, *login);
  if (revocation == auth::Revocation::kNone || revocation == auth::Revocation::kUnknown)
    return nullptr;
  if (revocation == auth::Revocation::kTls) return "the certificate or the key has been revoked";
  return EndOfOutdated(login->credential.proof, env_.tenants.used()).text;
}

const char* Access::WhyRevoked(const Session& session, const WillLoginPtr& login) const {
  auth::Authenticator& logins = *env_.ports.authenticator;
  if (logins.IsReserved(session.client_id(), session.user_name())) return auth::kClientIdReserved;
  if (session.user_name().empty()) return nullptr;
  const Principal& client = *session.principal;
  if (client.proof != 0 && !logins.StillHolds(client.listener, client.user_name, client.proof))
    return EndOfOutdated(client.proof, env_.tenants.used()).text;
  if (auth::IsOfStoredCredential(client.proof)) return nullptr;
  if (!client.account) {
    if (IsOfFileEntry(login) || (login != nullptr && login->anchor != 0)) return nullptr;
    return logins.IsRemoved(client.user_name, false) ? kUserRemoved : nullptr;
  }
  const auth::Standing standing = StandingOf(session);
  return standing.revoked() ? standing.why : nullptr;
}

const char* Access::WhyVoid(const Session& session, const session::Will& will) const {
  if (const char* const why = WhyRevoked(session, will.login)) return why;
  // A connected client is judged by the node that has its socket.
  if (will.login != nullptr && !session.connected()) {
    if (const char* const why = WhyRevoked(Of(session).own_user_name(), will.login)) return why;
  }
  const TimeMs given_at = will.message->received_at();
  const Principal* const client = session.principal.get();
  if (session.tenant != 0) {
    if (const char* const why = env_.tenants.WhyVoid(*client, given_at)) return why;
  }
  const bool loaded = client != nullptr && client->account && client->account.revision == 0;
  return loaded && given_at < StandingOf(session).rights.passwords_since ? auth::kOtherPassword
                                                                         : nullptr;
}

bool Access::RefuseWill(const Principal& client, const mqtt::Message& will, const char* why) {
  Deny(client, nullptr, DeniedAction::kWill, will.topic(), why);
  return false;
}

void Access::DropRevokedWill(Session& session) {
  if (const char* const why = WhyVoid(session, *session.will)) DropWillFor(session, why);
}

void Access::DropWillFor(Session& session, const char* why) {
  RefuseWill(Of(session), *session.will->message, why);
  DropWill(session);
}

bool Access::MayPublishDueWill(Session& session, const session::Will& will) {
  const mqtt::Message& message = *will.message;
  if (const char* const why = WhyVoid(session, will)) return RefuseWill(Of(session), message, why);
  // The rights of a built-in user can change while its will waits.
  const bool built_in = session.principal != nullptr && session.principal->account;
  if (built_in && session.rules_unknown) {
    const auth::Standing standing = StandingOf(session);
    if (standing.state == auth::Standing::State::kChanged) {
      Principal client = *session.principal;
      // A recheck may have asked about a loaded will in vain. A denial would have dropped it.
      if (client.account.revision == 0) client.answers = nullptr;
      return MayPublishWillWith(std::move(client), standing.rights, message);
    }
  }
  if (will.trusted && session.rules_unknown)
    return MayPublishByNodeRules(Of(session), message, will.login);
  if (RenewRights(session)) Judge(session);
  return MayPublishWill(session, message.topic(), message.retain());
}

void Access::DropWillIfDenied(Session& session) {
  const mqtt::Message& will = *session.will->message;
  if (!MayPublishWill(session, will.topic(), will.retain())) DropWill(session);
}

// If this node fails, the owner of the client id knows too little of the client to apply the rules.
void Access::ReviewTransientWill(Session& session) {
  if (!cluster_.clustered() || (session.will->trusted && !session.asks_about_topics)) return;
  const mqtt::Message& will = *session.will->message;
  const Principal& client = Of(session);
  if (JudgeWill(&client, will.topic(), will.retain()) != WillFate::kKept &&
      permissions_.RuleFor(client, auth::kWill, will.topic()).source != kNotAsked)
    DropWillIfDenied(session);
}

void Access::DropWill(Session& session) {
  session.will.reset();
  session.will_due = kNever;
  journal_.Record(session, session::WillDone{}, nullptr);
  if (!session.recorded()) dropped_wills_.push_back({session.slot(), session.token()});
}

bool Access::MayPublishWillOf(const std::string& client_id, const std::string& user_name,
                              const mqtt::Message& will, const WillLoginPtr& login) {
  Principal client{client_id, user_name};
  env_.tenants.Confine(&client);
  if (const char* const why = WhyRevoked(client.own_user_name(), login))
    return RefuseWill(client, will, why);
  if (const char* const why = env_.tenants.WhyVoid(client, will.received_at()))
    return RefuseWill(client, will, why);
  if (!MayPublishByNodeRules(client, will, login)) return false;
  if (user_name.empty()) return true;
  auth::Authenticator& logins = *env_.ports.authenticator;
  const std::optional<auth::Rights> rights = logins.RightsOf(user_name);
  if (!rights && IsOfFileEntry(login)) return true;
  if (!rights) return !logins.IsRemoved(user_name, false) || RefuseWill(client, will, kUserRemoved);
  if (rights->disabled) return RefuseWill(client, will, auth::kUserDisabled);
  if (will.received_at() < rights->passwords_since)
    return RefuseWill(client, will, auth::kOtherPassword);
  // Another kind of login may have the name of a built-in user, see NodeActionsOf().
  if (login == nullptr || login->node_actions == 0) client.account.id = rights->account_id;
  return MayPublishWillWith(client, *rights, will);
}

bool Access::MayPublishByNodeRules(const Principal& client, const mqtt::Message& will,
                                   const WillLoginPtr& login) {
  if (login == nullptr) return true;
  const std::optional<std::string_view> rule = FindNodeDenial(permissions_, client, will, *login);
  if (!rule) return true;
  env_.stats.publish_allowed[0].Add();
  Deny(client, nullptr, DeniedAction::kWill, will.topic(), *rule);
  return false;
}

// Where the client's address is not known, it was one that the rules allowed at CONNECT.
bool Access::MayPublishWillWith(Principal client, const auth::Rights& rights,
                                const mqtt::Message& will) {
  // The web server has allowed it at CONNECT, in place of the node's rules. Its answer is lost.
  if (rights.asks_about_topics && rights.rules == nullptr && client.answers == nullptr) return true;
  client.superuser = rights.superuser;
  client.own_rules = rights.rules;
  if (client.address.empty()) client.address = auth::kAnyAddress;
  return MayPublishWillAs(client, will);
}

bool Access::MayPublishWillAs(const Principal& client, const mqtt::Message& will) {
  return CheckPublish(client, WillActions(will.retain()), will.topic(), nullptr);
}

bool Access::MaySubscribe(Session& session, std::string_view filter) {
  diagnostics_.NotePrefix(session, filter);
  if (session.of_connector() && auth::IsDeadLetterTopic(filter)) return true;
  if (permissions_.IsFree(session.principal.get()) &&
      auth::ClientMayRead(routing::ParseFilter(filter).topic_filter))
    return true;
  const Principal& client = Of(session);
  const auto [access, source] = permissions_.RuleForFilter(client, filter);
  if (access == auth::Access::kDeny) {
    const Connection* connection =
        session.connected() ? &connections_[session.connection] : nullptr;
    env_.stats.subscribe_allowed[0].Add();
    Deny(client, connection, DeniedAction::kSubscribe, filter, source);
    return false;
  }
  session.check_each |= access == auth::Access::kCheckEach;
  env_.stats.subscribe_allowed[1].Add();
  return true;
}

bool Access::MayReadHistory(const Session& session, std::string_view filter) {
  const Principal& client = Of(session);
  const auto [allowed, source] = permissions_.RuleForHistory(client, filter);
  if (!allowed)
    Deny(client, &connections_[session.connection], DeniedAction::kSubscribe, filter, source);
  return allowed;
}

[[gnu::noinline]] bool Access::CheckDelivery(const Session& session, std::string_view topic,
                                             std::string_view group) const {
  if (session.asks_about_topics && session.connected() &&
      session.principal->answers->AreFiltersDue(env_.now))
    unanswered_.insert(session.slot());
  return permissions_.MayDeliver(session, topic, group);
}

void Access::NoteWithheld(const Session& session, const session::Delivery& delivery) {
  const std::string_view topic = delivery.message->topic();
  Audit(ClientLog::Kind::kWithheld, "access.withheld", Of(session), nullptr,
        delivery.share ? "share" : "subscribe", topic,
        permissions_.RuleForDelivery(session, topic, delivery.share.text()).source);
}

void Access::Deny(const Principal& client, const Connection* connection, DeniedAction action,
                  std::string_view topic, std::string_view source) {
  env_.stats.access_refused.Add();
  Audit(ClientLog::Kind::kDenied, "access.refused", client, connection,
        kDeniedActionNames[static_cast<size_t>(action)], topic, source);
  const ProblemKind kind = action == DeniedAction::kSubscribe ? ProblemKind::kSubscribeDenied
                                                              : ProblemKind::kPublishDenied;
  diagnostics_.NoteDenial(connection,
                          {kind, client.client_id, client.user_name, topic, source, action});
}

void Access::Audit(ClientLog::Kind kind, std::string_view event, const Principal& client,
                   const Connection* connection, std::string_view action, std::string_view topic,
                   std::string_view source) {
  if (!env_.ports.log->Enabled(LogLevel::kInfo) ||
      !env_.client_log.Admits(kind, {client.address, client.user_name, client.client_id}, env_.now))
    return;
  std::string peer = client.address;
  if (connection != nullptr) peer = connections_.peer(*connection).name;
  env_.Log(LogLevel::kInfo, event,
           {{"client_id", client.client_id},
            {"user_name", client.user_name},
            {"peer", peer},
            {"listener", client.listener},
            {"action", action},
            {"topic", topic},
            {"rule", source.empty() ? std::string_view("default") : source}});
}

}  // namespace skein::shard::clients
