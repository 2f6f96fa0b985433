#include "broker/access/users/rights.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/principal.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/rules_file.h"
#include "broker/base/status.h"

namespace skein::users {
namespace {

using RuleList = std::vector<auth::Rule>;

enum class Extent : uint8_t { kNothing, kPart, kWhole };

bool HaveSameConditions(const auth::Rule& a, const auth::Rule& b) {
  const auto conditions = [](const auth::Rule& rule) {
    return std::tie(rule.users, rule.client_ids, rule.addresses, rule.groups, rule.literal,
                    rule.wildcards_only);
  };
  return conditions(a) == conditions(b);
}

bool IsConditional(const auth::Rule& rule) {
  return !HaveSameConditions(rule, auth::Rule());
}

// A rule with groups is only about subscriptions, even if it says `all`.
uint8_t ActionsInEffect(const auth::Rule& rule) {
  return rule.groups.empty() ? rule.actions : rule.actions & auth::kAnySubscribe;
}

std::vector<auth::Action> SingleActions(uint8_t actions) {
  std::vector<auth::Action> list;
  for (size_t bit = 0; bit < std::size(auth::kActionWords); ++bit) {
    if ((actions & (1u << bit)) != 0) list.push_back(static_cast<auth::Action>(1u << bit));
  }
  return list;
}

// The rule names exactly the group of a narrowed right.
bool IsRuleOf(const auth::Rule& rule, const Right& right) {
  return !right.group || rule.groups == RuleOfRight(right).groups;
}

// The rule can decide about a subscription that the right is for.
bool Concerns(const auth::Rule& rule, const Right& right) {
  if (!right.group) return true;
  if (right.group->empty()) return rule.groups.empty();
  if ((rule.actions & auth::kShare) == 0) return false;
  const auto covers = [](std::string_view pattern, std::string_view name) {
    return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1))
                                  : pattern == name;
  };
  return rule.groups.empty() || std::ranges::any_of(rule.groups, [&](const std::string& name) {
           return covers(name, *right.group) || covers(*right.group, name);
         });
}

std::string DescribeRight(const Right& right) {
  std::string text;
  for (size_t bit = 0; bit < std::size(auth::kActionWords); ++bit) {
    if ((right.actions & (1u << bit)) != 0)
      text.append(text.empty() ? "" : ", ").append(auth::kActionWords[bit]);
  }
  absl::StrAppend(&text, " on ", auth::Quoted(right.filter));
  if (right.group.value_or("").empty()) return text;
  return text + " in the group " + auth::Quoted(*right.group);
}

// What a list says about one action, to a client that meets only the conditions of the rule `like`.
class ActionJudge {
 public:
  ActionJudge(const RuleList& rules, auth::Action action, const auth::Rule& like = {},
              bool default_allow = false, auth::Grants grants = auth::Grants::kCovered)
      : compiled_(default_allow, grants) {
    client_.user_name = "%u";
    client_.client_id = "%c";
    // A grant for any group is no substitute for one that reaches declared queues.
    const bool about_jobs = action == auth::kShare && like.allow && like.DecidesJobs();
    for (const auth::Rule& rule : rules) {
      if ((ActionsInEffect(rule) & action) == 0 || (about_jobs && !rule.DecidesJobs())) continue;
      if (IsConditional(rule) && !HaveSameConditions(rule, like)) continue;
      auth::Rule plain;
      plain.allow = rule.allow;
      plain.filters = rule.filters;
      plain.literal = rule.literal;
      compiled_.Add(plain).IgnoreError();  // the node refuses a list with such a rule
    }
  }

  Extent Allows(const std::string& filter) const {
    const auth::Access access = compiled_.CheckFilter(client_, auth::kSubscribe, filter).access;
    if (access == auth::Access::kDeny) return Extent::kNothing;
    return access == auth::Access::kAllow ? Extent::kWhole : Extent::kPart;
  }

 private:
  auth::AccessRules compiled_;
  auth::Principal client_;
};

// The actions of the right for which no allowing rule covers its filter.
uint8_t MissingActions(const RuleList& rules, const Right& right) {
  uint8_t missing = 0;
  for (const auth::Action action : SingleActions(right.actions)) {
    if (ActionJudge(rules, action, RuleOfRight(right)).Allows(right.filter) == Extent::kNothing)
      missing |= action;
  }
  return missing;
}

// Under any rule's conditions.
bool AllowsSomeOf(const RuleList& rules, const Right& right) {
  for (const auth::Rule& rule : rules) {
    if (!rule.allow || !Concerns(rule, right)) continue;
    for (const auth::Action action : SingleActions(right.actions & rule.actions)) {
      const auto allowed_by = [&](const RuleList& list) {
        const ActionJudge judge(list, action, rule, false, auth::Grants::kOverlapping);
        return judge.Allows(right.filter) != Extent::kNothing;
      };
      if (allowed_by({rule}) && allowed_by(rules)) return true;
    }
  }
  return false;
}

// Compares the two lists on the filters of one rule.
void AddLosses(const auth::Rule& rule, const RuleList& before, const RuleList& after,
               std::vector<std::string>* losses) {
  std::vector<Right> rights;
  for (const std::string& filter : rule.filters)
    rights.push_back({0, filter});
  if (rights.empty()) rights.push_back({0, "#"});
  for (const auth::Action action : SingleActions(ActionsInEffect(rule))) {
    // A denial also takes away what a later role allows. Receiving needs no rule.
    const bool default_allow = !rule.allow || action == auth::kReceive;
    const ActionJudge earlier(before, action, rule, default_allow);
    const ActionJudge later(after, action, rule, default_allow);
    for (Right& right : rights) {
      if (later.Allows(right.filter) < earlier.Allows(right.filter)) right.actions |= action;
    }
  }
  for (const Right& right : rights) {
    std::string text = absl::StrCat(DescribeRight(right), rule.allow ? "" : " (a new denial)",
                                    IsConditional(rule) ? " (under conditions)" : "");
    if (right.actions != 0 && std::ranges::count(*losses, text) == 0)
      losses->push_back(std::move(text));
  }
}

}  // namespace

auth::Rule RuleOfRight(const Right& right) {
  auth::Rule rule;
  rule.allow = true;
  rule.actions = right.actions;
  rule.filters = {right.filter};
  if (!right.group.value_or("").empty()) rule.groups = {*right.group};
  return rule;
}

absl::StatusOr<RuleList> WithRight(RuleList rules, const Right& right) {
  RETURN_IF_ERROR(auth::AccessRules(false).Add(RuleOfRight(right)));
  if (MissingActions(rules, right) == 0) return rules;
  rules.push_back(RuleOfRight(right));
  const uint8_t denied = MissingActions(rules, right);
  if (denied == 0) return rules;
  return absl::FailedPreconditionError("an earlier rule denies " +
                                       DescribeRight({denied, right.filter, right.group}));
}

absl::StatusOr<RuleList> WithoutRight(const RuleList& rules, const Right& right) {
  RETURN_IF_ERROR(auth::AccessRules(false).Add(RuleOfRight(right)));
  const ActionJudge revoked({RuleOfRight({auth::kPublish, right.filter})}, auth::kPublish);
  const auto covered = [&](const std::string& filter) {
    return revoked.Allows(filter) == Extent::kWhole;
  };
  // A leftover `share` would come back to life with the next right to subscribe.
  const uint8_t taken = right.group ? auth::kAnySubscribe : right.actions;
  RuleList rest;
  bool found = false;
  for (auth::Rule rule : rules) {
    if (!rule.allow || !IsRuleOf(rule, right) || (ActionsInEffect(rule) & right.actions) == 0 ||
        std::ranges::none_of(rule.filters, covered)) {
      rest.push_back(std::move(rule));
      continue;
    }
    found = true;
    auth::Rule reduced = rule;
    reduced.actions = ActionsInEffect(rule) & ~taken;
    std::erase_if(reduced.filters, [&](const std::string& filter) { return !covered(filter); });
    std::erase_if(rule.filters, covered);
    // A rule without filters would allow every topic.
    if (!rule.filters.empty()) rest.push_back(std::move(rule));
    if (reduced.actions != 0) rest.push_back(std::move(reduced));
  }
  if (AllowsSomeOf(rest, right))
    return absl::FailedPreconditionError("a wider rule would still allow " + DescribeRight(right));
  if (!found) return absl::NotFoundError("no rule names " + DescribeRight(right));
  return rest;
}

std::vector<std::string> LostRights(const RuleList& before, const RuleList& after) {
  std::vector<std::string> losses;
  for (const auth::Rule& rule : before) {
    if (rule.allow) AddLosses(rule, before, after, &losses);
  }
  for (const auth::Rule& rule : after) {
    if (!rule.allow) AddLosses(rule, before, after, &losses);
  }
  return losses;
}

}  // namespace skein::users
