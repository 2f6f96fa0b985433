#include "broker/shard/kernel/permissions.h"

#include "broker/access/auth/topic_rules.h"
#include "broker/routing/topic.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/kernel/mount.h"

namespace skein::shard {

using auth::AccessRules;
using auth::Principal;
using session::Session;

constexpr std::string_view kBrokersTopic = "the topic is the broker's own";
constexpr std::string_view kOutsideTenant =
    "a tenant's client has only its tenant's topics, and none that begin with $";

AccessRules::Verdict Permissions::RuleFor(const Principal& client, auth::Action action,
                                          std::string_view topic, std::string_view filter,
                                          std::string_view share_name) const {
  const bool reads = action == auth::kSubscribe || action == auth::kShare;
  if (!(reads ? auth::ClientMayRead(topic) : auth::ClientMayPublishTo(topic)))
    return {false, kBrokersTopic};
  if (!env_.tenants.Contains(client, topic)) return {false, kOutsideTenant};
  if (client.superuser) return {true, "superuser"};
  if (client.prefix_bytes != 0) share_name = tenants::OwnGroupName(share_name);
  if (client.own_rules != nullptr) {
    if (const auto verdict = client.own_rules->Find(client, action, topic, filter, share_name))
      return *verdict;
  }
  if (rules_ == nullptr) return {true, {}};
  return rules_->Check(client, action, topic, filter, share_name);
}

// A message does not say which non-shared subscription it matched, so any matching one may allow
// it. If none matches, as after UNSUBSCRIBE, the topic alone decides.
AccessRules::Verdict Permissions::RuleForSubscriber(const Session& session, const Principal& client,
                                                    std::string_view topic) const {
  const auto by_filter = [](const auto& rules) {
    return rules != nullptr && rules->summary().literal_wildcards;
  };
  if (!by_filter(rules_) && !by_filter(client.own_rules))
    return RuleFor(client, auth::kSubscribe, topic);
  std::optional<AccessRules::Verdict> verdict;
  for (const auto& [id, handle] : session.subscriptions) {
    const routing::ParsedFilter filter = routing::ParseFilter(subscriptions_.text(id));
    if (filter.shared() || !routing::TopicMatchesFilter(topic, filter.topic_filter)) continue;
    verdict = RuleFor(client, auth::kSubscribe, topic, filter.topic_filter);
    if (verdict->allowed) break;
  }
  return verdict ? *verdict : RuleFor(client, auth::kSubscribe, topic);
}

AccessRules::Verdict Permissions::RuleForReceiver(const Session& session, const Principal& client,
                                                  std::string_view topic,
                                                  std::string_view group) const {
  if (client.own_rules != nullptr && client.own_rules->summary().denies_receive &&
      !client.superuser) {
    const auto receive = client.own_rules->Find(client, auth::kReceive, topic);
    if (receive.has_value() && !receive->allowed) return *receive;
  }
  if (group.empty()) return RuleForSubscriber(session, client, topic);
  const auto [share_name, filter, wildcard] = routing::ParseFilter(group);
  const AccessRules::Verdict subscribe =
      RuleFor(client, auth::kSubscribe, topic, filter, share_name);
  return subscribe.allowed ? RuleFor(client, auth::kShare, topic, filter, share_name) : subscribe;
}

std::shared_ptr<const AccessRules> Permissions::Share(
    std::shared_ptr<const AccessRules> rules) const {
  if (rules == nullptr || rules->claim().text.empty()) return rules;
  const std::string& text = rules->claim().text;
  std::weak_ptr<const AccessRules>& slot = shared_.Touch(std::hash<std::string>()(text));
  if (auto known = slot.lock(); known != nullptr && known->claim().text == text) return known;
  slot = rules;
  return rules;
}

auth::PrincipalPtr Permissions::MakePrincipal(const Connection& connection,
                                              std::string_view client_id,
                                              const auth::Grant& grant) const {
  const bool watched = grant.proof != 0 && grant.proof != auth::kAnonymousProof;
  const bool plain =
      grant.user_name.empty() && !grant.superuser && grant.rules == nullptr && !watched;
  if (plain && grant.tenant.empty() && rules_ == nullptr) return nullptr;
  auth::Principal client;
  client.client_id = client_id;
  client.user_name = grant.user_name;
  client.address = connections_.peer(connection).address;
  client.listener = env_.options.listeners[connection.listener].name;
  client.superuser = grant.superuser;
  client.expires_at = grant.expires_at;
  client.own_rules = Share(grant.rules);
  client.proof = grant.proof;
  client.account = grant.account;
  if (!grant.tenant.empty()) env_.tenants.Confine(&client);
  return std::make_shared<const auth::Principal>(std::move(client));
}

Principal Permissions::PrincipalOf(const Session& session) const {
  if (session.principal != nullptr) return *session.principal;
  Principal client;
  client.client_id = session.client_id();
  if (!session.connected()) return client;
  const Connection& connection = connections_[session.connection];
  client.address = connections_.peer(connection).address;
  client.listener = env_.options.listeners[connection.listener].name;
  return client;
}

AccessRules::Verdict Permissions::RuleForDelivery(const Session& session, std::string_view topic,
                                                  std::string_view group) const {
  if (session.of_queue()) return {true, "declared queue"};
  if (session.principal != nullptr)
    return RuleForReceiver(session, *session.principal, topic, group);
  return RuleForReceiver(session, PrincipalOf(session), topic, group);
}

bool Permissions::MayDeliver(const Session& session, std::string_view topic,
                             std::string_view group) const {
  if (session.tenant != 0 && !tenants::IsInside(env_.tenants.PrefixOf(session), topic))
    return false;
  if (session.access_epoch == epoch_ && !session.check_each) return true;
  if (IsFree(session.principal.get())) return true;
  // The check is repeated when the message leaves the queue, with the rules and the address of the
  // reconnected client.
  if (!session.connected() && (session.rules_unknown || session.principal == nullptr)) return true;
  return RuleForDelivery(session, topic, group).allowed;
}

AccessRules::Verdict Permissions::RuleForPublish(const Principal& client, std::string_view topic,
                                                 bool retain) const {
  const AccessRules::Verdict publish = RuleFor(client, auth::kPublish, topic);
  if (!publish.allowed || !retain) return publish;
  return RuleFor(client, auth::kRetain, topic);
}

AccessRules::FilterVerdict Permissions::RuleForFilter(const Principal& client,
                                                      std::string_view filter) const {
  const routing::ParsedFilter split = routing::ParseFilter(filter);
  if (!auth::ClientMayRead(split.topic_filter)) return {auth::Access::kDeny, kBrokersTopic};
  if (!env_.tenants.Contains(client, split.topic_filter))
    return {auth::Access::kDeny, kOutsideTenant};
  if (client.superuser) return {auth::Access::kAllow, "superuser"};
  const std::string_view group =
      client.prefix_bytes == 0 ? split.share_name : tenants::OwnGroupName(split.share_name);
  AccessRules::FilterVerdict worst{auth::Access::kAllow, {}};
  for (const auth::Action action : {auth::kSubscribe, auth::kShare}) {
    if (action == auth::kShare && !split.shared()) continue;
    AccessRules::FilterVerdict verdict{auth::Access::kAllow, {}};
    if (client.own_rules != nullptr) {
      verdict = client.own_rules->CheckFilter(client, action, split.topic_filter, group);
      // If own_rules do not cover the filter, the node's decide. own_rules may still deny a part.
      if (verdict.access == auth::Access::kDeny && verdict.source.empty() && rules_ != nullptr) {
        verdict = rules_->CheckFilter(client, action, split.topic_filter, group);
        if (verdict.access == auth::Access::kAllow) verdict.access = auth::Access::kCheckEach;
      }
    } else if (rules_ != nullptr) {
      verdict = rules_->CheckFilter(client, action, split.topic_filter, group);
    }
    if (verdict.access == auth::Access::kDeny) return verdict;
    if (worst.access == auth::Access::kAllow) worst = verdict;
  }
  if (client.own_rules != nullptr && client.own_rules->summary().denies_receive)
    worst.access = auth::Access::kCheckEach;
  return worst;
}

}  // namespace skein::shard
