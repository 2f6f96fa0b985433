// How the node's access rules judge a will that has outlived its login's own rules.
//
// Purpose: a token's rules and a web server's answers are not stored. So a WillLogin names what
// they have left to the node's rules (docs/adr/0077). Thread: confined to the shard.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/base/will_login.h"
#include "broker/shard/kernel/permissions.h"

namespace skein::shard::clients {

// Returns the auth::Actions that a will needs.
inline uint8_t WillActions(bool retain) {
  return auth::kPublish | auth::kWill | (retain ? auth::kRetain : 0);
}

// Returns WillLogin::node_actions.
uint8_t NodeActionsOf(const Permissions& permissions, const Connection& connection,
                      const auth::Grant& grant, const mqtt::Message& will);

// Returns the rule that denies the will now; an empty text for the rules' default.
std::optional<std::string_view> FindNodeDenial(const Permissions& permissions,
                                               auth::Principal client, const mqtt::Message& will,
                                               const WillLogin& login);

}  // namespace skein::shard::clients
