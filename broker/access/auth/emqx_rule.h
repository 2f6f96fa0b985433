// One access rule in EMQX's form: {"permission": "allow", "action": "publish", "topic": "a/#"}.
//
// Purpose: the only reader of this form, for tokens, web servers, databases and imports. The action
// is publish, subscribe or all. A topic after "eq " is compared as text. `retain` limits only
// publishing. With "shared": false a grant has no shared subscriptions. Thread: pure. Errors:
// INVALID_ARGUMENT if the permission, the action or the topic is missing or unknown.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "broker/access/auth/access_rules.h"

namespace skein::auth {

struct EmqxRule {
  Rule rule;  // has one filter, as it was written; see CompleteRule()
  // A field that limits the rule in a way that `rule` cannot express. Empty: `rule` is exact.
  std::string lost_condition = {};
  // Such a field that limits nothing in this rule, like a list of all three QoS levels.
  std::string idle_condition = {};
};

absl::StatusOr<EmqxRule> ReadEmqxRule(const nlohmann::json& written);

// These two read the parts of a rule, for the short form {"pub": ["a/#"]}.
std::optional<uint8_t> ParseEmqxAction(std::string_view word);
Rule RuleOfEmqxTopic(bool allow, uint8_t actions, std::string_view topic);

}  // namespace skein::auth
