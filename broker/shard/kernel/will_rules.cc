#include "broker/shard/kernel/will_rules.h"

namespace skein::shard::clients {

// A built-in user's will is judged by the rights that the user has when the will is due.
uint8_t NodeActionsOf(const Permissions& permissions, const Connection& connection,
                      const auth::Grant& grant, const mqtt::Message& will) {
  if (grant.superuser || grant.account) return 0;
  uint8_t actions = WillActions(will.retain());
  if (grant.rules == nullptr) return actions;
  const auth::PrincipalPtr client = permissions.MakePrincipal(connection, grant.client_id, grant);
  for (const auth::Action action : {auth::kPublish, auth::kRetain, auth::kWill}) {
    if (grant.rules->Find(*client, action, will.topic())) actions &= ~action;
  }
  return actions;
}

std::optional<std::string_view> FindNodeDenial(const Permissions& permissions,
                                               auth::Principal client, const mqtt::Message& will,
                                               const WillLogin& login) {
  client.listener = login.listener;
  client.own_rules = nullptr;
  client.answers = nullptr;
  if (client.address.empty()) client.address = auth::kAnyAddress;
  for (const auth::Action action : {auth::kPublish, auth::kRetain, auth::kWill}) {
    if ((login.node_actions & action) == 0) continue;
    const auth::AccessRules::Verdict verdict = permissions.RuleFor(client, action, will.topic());
    const bool by_default = verdict.source.empty();
    if (!verdict.allowed && !(by_default && login.asks_about_topics)) return verdict.source;
  }
  return std::nullopt;
}

}  // namespace skein::shard::clients
