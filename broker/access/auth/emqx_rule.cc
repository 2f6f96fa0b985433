#include "broker/access/auth/emqx_rule.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "broker/base/json_reader.h"
#include "broker/base/typed_text.h"

namespace skein::auth {
namespace {

bool NamesEveryQos(const nlohmann::json& levels) {
  constexpr std::array kLevels = {0, 1, 2};
  return levels.is_array() && std::ranges::all_of(kLevels, [&](int level) {
           return std::find(levels.begin(), levels.end(), level) != levels.end();
         });
}

// Our rules can allow only messages that are not retained, and can deny only retained ones.
void ReadRetainCondition(const nlohmann::json& retain, EmqxRule* read) {
  if (retain == "all") return;
  Rule& rule = read->rule;
  const nlohmann::json word = retain.is_boolean() ? nlohmann::json(retain.dump()) : retain;
  const bool yes = word == "true" || retain == 1;
  const bool no = word == "false" || retain == 0;
  if (rule.allow && no) {
    rule.actions &= ~kRetain;
  } else if (!rule.allow && yes) {
    rule.actions &= kRetain | kAnySubscribe;
  } else if ((yes || no) && (rule.actions & kAnyPublish) == 0) {
    read->idle_condition = "retain";
  } else {
    read->lost_condition = "retain";
  }
}

}  // namespace

std::optional<uint8_t> ParseEmqxAction(std::string_view word) {
  if (word == "publish" || word == "pub") return kAnyPublish;
  if (word == "subscribe" || word == "sub") return kAnySubscribe;
  if (word == "all") return kAllActions;
  return std::nullopt;
}

Rule RuleOfEmqxTopic(bool allow, uint8_t actions, std::string_view topic) {
  constexpr std::string_view kMark = "eq ";
  Rule rule;
  rule.allow = allow;
  rule.actions = actions;
  rule.literal = topic.starts_with(kMark) || (!allow && WithoutBlanks(topic).starts_with(kMark));
  if (rule.literal) topic.remove_prefix(topic.find(kMark) + kMark.size());
  rule.filters.emplace_back(topic);
  return rule;
}

absl::StatusOr<EmqxRule> ReadEmqxRule(const nlohmann::json& written) {
  const std::string permission = TextMember(written, "permission");
  const std::string topic = TextMember(written, "topic");
  const std::optional<uint8_t> actions = ParseEmqxAction(TextMember(written, "action"));
  if ((permission != "allow" && permission != "deny") || topic.empty() || !actions.has_value()) {
    return absl::InvalidArgumentError(
        "a rule has a topic, permission allow or deny, and action publish, subscribe or all");
  }
  EmqxRule read{RuleOfEmqxTopic(permission == "allow", *actions, topic)};
  for (const auto& [name, value] : written.items()) {
    if (name == "retain") {
      ReadRetainCondition(value, &read);
    } else if (name == "shared" && read.rule.allow && value.is_boolean()) {
      if (!value.get<bool>()) read.rule.actions &= ~kShare;
    } else if (name == "qos" && NamesEveryQos(value)) {
      read.idle_condition = name;
    } else if (name != "permission" && name != "action" && name != "topic") {
      read.lost_condition = name.empty() ? "a field without a name" : name;
    }
  }
  if (!read.lost_condition.empty()) read.rule.actions = *actions;
  return read;
}

}  // namespace skein::auth
