#include "broker/access/auth/claim_rules.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/emqx_rule.h"
#include "broker/access/auth/rule_text.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"

namespace skein::auth {
namespace {

using nlohmann::json;

constexpr char kSource[] = "the client's credentials";

absl::Status NotUnderstood(const char* what) {
  return absl::InvalidArgumentError(what);
}

absl::Status AddClaimedRule(Rule rule, AccessRules* rules) {
  if (rules->size() >= kMaxClaimRules) return NotUnderstood("acl: too many rules");
  rule.source = kSource;
  const std::string written = WithOurPlaceholders(rule.filters.front());
  CompleteRule(&rule);
  // The filter must also be valid as it was written, see claim_rules.h.
  if (std::ranges::count(rule.filters, written) == 0) rule.filters.push_back(written);
  if (const std::string flaw = FlawOfDenial(rule); !flaw.empty())
    return absl::InvalidArgumentError("acl: a denial cannot match: " + flaw);
  return rules->Add(rule);
}

// {"pub": [...], "sub": [...], "all": [...]}
absl::Status ReadLists(const json& acl, AccessRules* rules) {
  for (const auto& [name, topics] : acl.items()) {
    const std::optional<uint8_t> actions = ParseEmqxAction(name);
    if (!actions.has_value() || !topics.is_array())
      return NotUnderstood("acl: pub, sub and all are lists of topics");
    for (const json& topic : topics) {
      if (!topic.is_string()) return NotUnderstood("acl: a topic is a text");
      RETURN_IF_ERROR(
          AddClaimedRule(RuleOfEmqxTopic(true, *actions, topic.get<std::string>()), rules));
    }
  }
  return absl::OkStatus();
}

absl::Status ReadRule(const json& written, AccessRules* rules) {
  ASSIGN_OR_RETURN(EmqxRule read, ReadEmqxRule(written));
  const std::string& condition =
      read.lost_condition.empty() ? read.idle_condition : read.lost_condition;
  if (condition.empty()) return AddClaimedRule(std::move(read.rule), rules);
  return absl::InvalidArgumentError(
      absl::StrCat("acl: the rule for ", Quoted(read.rule.filters.front()), " cannot depend on ",
                   Quoted(condition),
                   "; allowed: retain true in a denial, and retain false or shared in a grant"));
}

}  // namespace

absl::StatusOr<RulesPtr> RulesOfClaim(const json& acl) {
  auto rules = std::make_shared<AccessRules>(false);
  if (acl.is_object()) {
    if (absl::Status read = ReadLists(acl, rules.get()); !read.ok()) return read;
  } else if (acl.is_array()) {
    for (const json& rule : acl) {
      if (!rule.is_object()) return NotUnderstood("acl: a rule is an object");
      if (absl::Status read = ReadRule(rule, rules.get()); !read.ok()) return read;
    }
  } else {
    return NotUnderstood("acl: neither an object nor a list");
  }
  // What is not named is denied: the node's own rules are not asked.
  Rule rest;
  rest.source = kSource;
  if (absl::Status added = rules->Add(rest); !added.ok()) return added;
  rules->set_claim(JsonText(acl));
  return RulesPtr(std::move(rules));
}

absl::StatusOr<RulesPtr> RulesOfClaimText(std::string_view text) {
  const absl::StatusOr<json> acl = ReadJson(text);
  if (!acl.ok()) return acl.status();
  const absl::StatusOr<RulesPtr> rules = RulesOfClaim(*acl);
  return rules.ok() || !acl->is_array() ? rules : RulesOfClaim(json::array());
}

}  // namespace skein::auth
