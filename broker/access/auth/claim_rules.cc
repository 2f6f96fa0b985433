#include "broker/access/auth/claim_rules.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "broker/access/auth/emqx_rule.h"
#include "broker/access/auth/rule_text.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"

namespace skein::auth {
namespace {

using nlohmann::json;

constexpr char kSource[] = "the client's credentials";
constexpr char kCommonName[] = "${cert_common_name}";

bool HasCommonName(std::string_view text) {
  return text.find(kCommonName) != text.npos;
}

// Puts a wildcard in place of each level with the common name.
std::string Widened(const std::string& filter) {
  std::vector<std::string> levels = absl::StrSplit(filter, '/');
  std::ranges::replace_if(levels, HasCommonName, "+");
  return absl::StrJoin(levels, "/");
}

// Gives the short form {"pub": [...], "sub": [...], "all": [...]} as a list of rules.
absl::StatusOr<json> AsList(const json& acl) {
  if (acl.is_array()) return acl;
  if (!acl.is_object()) return absl::InvalidArgumentError("acl: neither an object nor a list");
  json list = json::array();
  for (const auto& [action, topics] : acl.items()) {
    if (!ParseEmqxAction(action).has_value() || !topics.is_array())
      return absl::InvalidArgumentError("acl: pub, sub and all are lists of topics");
    for (const json& topic : topics)
      list.push_back({{"permission", "allow"}, {"action", action}, {"topic", topic}});
  }
  return list;
}

class ClaimReader {
 public:
  // number: of the rule in its list, from 1.
  absl::Status Read(const json& written, size_t number) {
    const bool grant = TextMember(written, "permission") == "allow";
    const auto described = [&](const std::string& flaw) {
      const std::string topic = TextMember(written, "topic");
      return absl::StrCat("rule ", number, topic.empty() ? "" : " for " + Quoted(topic), ": ",
                          flaw);
    };
    for (const std::string& flaw : AddAll(written)) {
      if (!grant) return absl::InvalidArgumentError(described(flaw));
      if (++flaws_ <= kMaxClaimFlaws) claim_.flaws.push_back(described(flaw));
    }
    return topics_ <= kMaxClaimRules ? absl::OkStatus()
                                     : absl::InvalidArgumentError("acl: more than 1,000 rules");
  }

  absl::StatusOr<RulesPtr> Finish(const json& acl) {
    // What is not named is denied: the node's own rules are not asked.
    Rule rest;
    rest.source = kSource;
    RETURN_IF_ERROR(rules_->Add(rest));
    if (flaws_ > kMaxClaimFlaws)
      claim_.flaws.push_back(absl::StrCat(flaws_ - kMaxClaimFlaws, " more grants have flaws"));
    claim_.text = JsonText(acl);
    rules_->set_claim(std::move(claim_));
    return RulesPtr(std::move(rules_));
  }

 private:
  // Returns the flaws of the rule and of its topics.
  std::vector<std::string> AddAll(const json& written) {
    absl::StatusOr<EmqxRule> read = ReadEmqxRule(written);
    if (!read.ok()) return {std::string(read.status().message())};
    if (!read->lost_condition.empty()) {
      return {absl::StrCat("it cannot depend on ", Quoted(read->lost_condition),
                           "; allowed: retain true in a denial, and retain false or shared in a "
                           "grant")};
    }
    std::vector<std::string> flaws;
    for (Rule& rule : read->rules) {
      if (++topics_ > kMaxClaimRules) break;
      if (std::string flaw = Add(std::move(rule)); !flaw.empty()) flaws.push_back(std::move(flaw));
    }
    return flaws;
  }

  // Returns the rule's flaw. A grant that can match only as it is written is added all the same.
  std::string Add(Rule rule) {
    const std::string written = rule.filters.front();
    if (HasCommonName(written)) {
      if (rule.allow) return "it needs a certificate whose common name is a plain topic level";
      if (!rule.literal) rule.filters = {Widened(written)};
    }
    if (written.starts_with("$share/"))
      return "write $share/GROUP/FILTER for subscribing, where GROUP is + or a name without % and "
             "*";
    rule.source = kSource;
    CompleteRule(&rule);
    if (const std::string flaw = FlawOfDenial(rule); !flaw.empty())
      return "the denial cannot match: " + flaw;
    if (const absl::Status added = rules_->Add(rule); !added.ok()) {
      const std::string error(added.message());  // it begins with the whole filter
      return "it is no topic filter: " +
             error.substr(std::min(error.rfind("': "), error.size() - 3) + 3);
    }
    if (!rule.allow) return {};
    const std::string flaw = WithoutBlanks(written) != written
                                 ? "begins or ends with a blank"
                                 : FlawOfRuleFilter(rule, rule.filters.front());
    return flaw.empty() ? flaw : "it is taken as it is written, but " + flaw;
  }

  std::shared_ptr<AccessRules> rules_ = std::make_shared<AccessRules>(false);
  Claim claim_;
  size_t topics_ = 0;
  size_t flaws_ = 0;
};

}  // namespace

absl::StatusOr<RulesPtr> RulesOfClaim(const json& acl) {
  ASSIGN_OR_RETURN(const json list, AsList(acl));
  ClaimReader reader;
  for (size_t i = 0; i < list.size(); ++i)
    RETURN_IF_ERROR(reader.Read(list[i], i + 1));
  return reader.Finish(acl);
}

absl::StatusOr<RulesPtr> RulesOfClaimText(std::string_view text) {
  const absl::StatusOr<json> acl = ReadJson(text);
  if (!acl.ok()) return acl.status();
  const absl::StatusOr<RulesPtr> rules = RulesOfClaim(*acl);
  return rules.ok() || !acl->is_array() ? rules : RulesOfClaim(json::array());
}

RulesPtr WithCommonName(RulesPtr rules, const std::string& common_name) {
  if (rules == nullptr || !HasCommonName(rules->claim().text)) return rules;
  // The name must not become syntax, neither of JSON nor of a rule.
  const bool plain = !common_name.empty() && WithoutBlanks(common_name) == common_name &&
                     common_name.find_first_of("/+#%$\"\\") == std::string::npos &&
                     !absl::StartsWith(common_name, "eq ") && FlawOfFilter(common_name).empty();
  if (!plain) return rules;
  return RulesOfClaimText(absl::StrReplaceAll(rules->claim().text, {{kCommonName, common_name}}))
      .value_or(rules);
}

}  // namespace skein::auth
