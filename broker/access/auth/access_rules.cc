#include "broker/access/auth/access_rules.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/principal.h"
#include "broker/access/auth/rule_bytes.h"
#include "broker/access/auth/rule_index.h"
#include "broker/access/auth/rule_pattern.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/base/address_range.h"
#include "broker/base/status.h"

namespace skein::auth {
namespace {

bool MatchesId(const std::string& pattern, std::string_view id) {
  if (!pattern.ends_with('*')) return pattern == id;
  return id.starts_with(std::string_view(pattern).substr(0, pattern.size() - 1));
}

// Whether the rule speaks of this client.
bool Names(const CompiledRule& compiled, const Principal& client) {
  const Rule& rule = compiled.rule;
  if (rule.anonymous_only && !client.own_user_name().empty()) return false;
  if (rule.skips_built_in_users && client.account) return false;
  if (!rule.users.empty() &&
      std::none_of(rule.users.begin(), rule.users.end(), [&](const std::string& user) {
        if (rule.syntax != Rule::Syntax::kOurs) return user == client.own_user_name();
        return !client.own_user_name().empty() && MatchesId(user, client.own_user_name());
      }))
    return false;
  // mosquitto grants no pattern to a client with a wildcard in either of its names.
  if (rule.syntax == Rule::Syntax::kAclPattern && rule.allow &&
      (client.own_user_name().find_first_of("+#") != std::string::npos ||
       client.own_client_id().find_first_of("+#") != std::string::npos))
    return false;
  if (!rule.client_ids.empty() &&
      std::none_of(rule.client_ids.begin(), rule.client_ids.end(),
                   [&](const std::string& id) { return MatchesId(id, client.own_client_id()); }))
    return false;
  if (compiled.blocks.empty()) return true;
  const std::optional<IpBytes> address = ParseIp(client.address);
  // Where the address is not known an allowing rule does not help, and a denying one holds.
  if (!address) return rule.allow == (client.address == kAnyAddress);
  return AnyContains(compiled.blocks, *address);
}

// group: empty for anything but a shared subscription.
bool AppliesToGroup(const Rule& rule, std::string_view group) {
  const auto matches = [group](const std::string& name) { return MatchesId(name, group); };
  return rule.groups.empty() || (!group.empty() && std::ranges::any_of(rule.groups, matches));
}

absl::Status CheckGroups(const Rule& rule) {
  if (!rule.groups.empty() && rule.actions != kAllActions && (rule.actions & ~kAnySubscribe) != 0)
    return absl::InvalidArgumentError("'groups' is for the actions subscribe and share");
  for (const std::string& group : rule.groups) {
    if (IsOneLevel(group)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "group '", group, "': allowed: the NAME of $share/NAME/FILTER or $queue/NAME, or *"));
  }
  return absl::OkStatus();
}

bool HasWildcard(std::string_view filter) {
  return filter.find_first_of("+#") != std::string_view::npos;
}

// Whether any of the rule's filters passes `test`; or, of a literal rule, is the text `filter`. A
// literal filter without wildcards is a topic name, and so passes both ways.
template <typename Test>
bool AnyFilter(const CompiledRule& compiled, const Principal& client, std::string_view filter,
               Test test) {
  const Rule& rule = compiled.rule;
  if (rule.wildcards_only && !HasWildcard(filter)) return false;
  if (!rule.literal && compiled.filters.empty()) return true;
  return std::find(rule.filters.begin(), rule.filters.end(), filter) != rule.filters.end() ||
         std::any_of(compiled.filters.begin(), compiled.filters.end(),
                     [&](const Levels& levels) { return test(Pattern(levels, client, rule)); });
}

bool IsPlainText(const Levels& levels) {
  return std::all_of(levels.begin(), levels.end(),
                     [](const Level& level) { return level.kind == Level::Kind::kText; });
}

}  // namespace

struct AccessRules::Impl {
  std::vector<CompiledRule> rules;
  RuleIndex index;
  absl::flat_hash_map<std::string, std::shared_ptr<const AccessRules>> by_listener;
  std::vector<std::shared_ptr<const AccessRules>> rest;
  uint64_t bytes = 0;  // of `rules`

  // Null: its listener has no rules of its own.
  const AccessRules* RulesOf(const Principal& client) const {
    if (by_listener.empty()) return nullptr;
    const auto found = by_listener.find(client.listener);
    return found == by_listener.end() ? nullptr : found->second.get();
  }

  // Calls visit(rule) for each rule among candidates(index) that speaks of the client and the
  // action, in their order, until it returns true. Returns whether it has.
  template <typename Candidates, typename Visit>
  bool Each(const Principal& client, Action action, std::string_view group, Candidates candidates,
            Visit visit) const {
    routing::NumberUnion numbers = candidates(index);
    while (const std::optional<uint32_t> number = numbers.Pop()) {
      const CompiledRule& compiled = rules[*number];
      if ((compiled.rule.actions & action) == 0 || !Names(compiled, client)) continue;
      if (AppliesToGroup(compiled.rule, group) && visit(compiled)) return true;
    }
    for (const auto& part : rest) {
      if (part->impl_->Each(client, action, group, candidates, visit)) return true;
    }
    return false;
  }
};

AccessRules::AccessRules(bool default_allow, Grants grants)
    : impl_(std::make_unique<Impl>()), default_allow_(default_allow), grants_(grants) {}

AccessRules::~AccessRules() = default;

absl::Status AccessRules::Add(const Rule& rule) {
  if (rule.wildcards_only && (rule.allow || (rule.actions & ~(kSubscribe | kShare)) != 0))
    return absl::InvalidArgumentError("'wildcards_only' is for a denial of subscribe or share");
  if (absl::Status groups = CheckGroups(rule); !groups.ok()) return groups;
  CompiledRule compiled;
  compiled.rule = rule;
  if (rule.DecidesJobs()) compiled.rule.actions |= kTakeJobs;
  for (const std::string& filter : rule.filters) {
    ASSIGN_OR_RETURN(Levels levels, ParseFilter(filter, rule.syntax));
    if (!rule.literal || IsPlainText(levels)) compiled.filters.push_back(std::move(levels));
  }
  for (const std::string& address : rule.addresses) {
    const std::optional<AddressRange> block = AddressRange::Parse(address);
    if (!block) {
      return absl::InvalidArgumentError(absl::StrCat(
          "'", address, "' is no address; allowed: 192.0.2.7, 192.0.2.0/24, 2001:db8::/32"));
    }
    compiled.blocks.push_back(*block);
  }
  if (!rule.literal) compiled.rule.filters.clear();
  impl_->bytes += CompiledBytesOf(rule);
  impl_->rules.push_back(std::move(compiled));
  impl_->index.AddLast(impl_->rules);
  Summarize(rule);
  return absl::OkStatus();
}

void AccessRules::Append(std::shared_ptr<const AccessRules> rest) {
  summary_.literal_wildcards |= rest->summary().literal_wildcards;
  summary_.denies_receive |= rest->summary().denies_receive;
  if (summary_.trusts_client_id.empty())
    summary_.trusts_client_id = rest->summary().trusts_client_id;
  impl_->rest.push_back(std::move(rest));
}

void AccessRules::SetRulesOf(const std::string& listener,
                             std::shared_ptr<const AccessRules> rules) {
  summary_.literal_wildcards |= rules->summary().literal_wildcards;
  impl_->by_listener[listener] = std::move(rules);
}

bool AccessRules::AreForeignFor(const Principal& client) const {
  const AccessRules* const own = impl_->RulesOf(client);
  return own == nullptr ? foreign_ : own->foreign_;
}

void AccessRules::Summarize(const Rule& rule) {
  summary_.denies_receive |= !rule.allow && (rule.actions & kReceive) != 0;
  summary_.literal_wildcards |= rule.wildcards_only;
  const bool anonymous_topic = rule.anonymous_only && rule.syntax == Rule::Syntax::kAclTopic;
  if (rule.allow && anonymous_topic && summary_.anonymous_topic.empty())
    summary_.anonymous_topic = rule.source;
  for (const std::string& filter : rule.filters) {
    summary_.literal_wildcards |= rule.literal && HasWildcard(filter);
    summary_.names_events |= IsEventTopic(filter);
    const bool by_id = filter.find("%c") != filter.npos && filter.find("%u") == filter.npos;
    if (rule.allow && by_id && summary_.trusts_client_id.empty())
      summary_.trusts_client_id = rule.source;
  }
}

std::string_view AccessRules::AsSeen(const Principal& client, std::string_view topic) const {
  return whole_topics_ ? topic : topic.substr(std::min<size_t>(client.prefix_bytes, topic.size()));
}

std::optional<AccessRules::Verdict> AccessRules::Find(const Principal& client, Action action,
                                                      std::string_view topic,
                                                      std::string_view filter,
                                                      std::string_view group) const {
  topic = AsSeen(client, topic);
  filter = AsSeen(client, filter);
  std::optional<Verdict> verdict;
  const auto candidates = [&](const RuleIndex& index) { return index.ForTopic(client, topic); };
  impl_->Each(client, action, group, candidates, [&](const CompiledRule& compiled) {
    if (!AnyFilter(compiled, client, filter.empty() ? topic : filter,
                   [&](const Pattern& pattern) { return pattern.Matches(topic); }))
      return false;
    verdict = Verdict{compiled.rule.allow, compiled.rule.source};
    return true;
  });
  return verdict;
}

bool AccessRules::DefaultFor(Action action, std::string_view topic) const {
  return default_allow_ && action != kTakeJobs && !IsSysTopic(topic) && !IsEventTopic(topic);
}

AccessRules::Verdict AccessRules::Check(const Principal& client, Action action,
                                        std::string_view topic, std::string_view filter,
                                        std::string_view group) const {
  if (const AccessRules* own = impl_->RulesOf(client))
    return own->Check(client, action, topic, filter, group);
  // A restored session has no listener until its client is back; one of them allowed its will.
  if (client.listener.empty()) {
    for (const auto& [listener, rules] : impl_->by_listener) {
      if (const Verdict verdict = rules->Check(client, action, topic, filter, group);
          verdict.allowed)
        return verdict;
    }
  }
  if (action == kSubscribe && summary_.denies_receive) {
    const std::optional<Verdict> receive = Find(client, kReceive, topic);
    if (receive.has_value() && !receive->allowed) return *receive;
  }
  return Find(client, action, topic, filter, group)
      .value_or(Verdict{DefaultFor(action, topic), {}});
}

AccessRules::FilterVerdict AccessRules::CheckFilter(const Principal& client, Action action,
                                                    std::string_view filter, std::string_view group,
                                                    bool granted) const {
  if (const AccessRules* own = impl_->RulesOf(client))
    return own->CheckFilter(client, action, filter, group, granted);
  filter = AsSeen(client, filter);
  FilterVerdict verdict{granted || DefaultFor(action, filter) ? Access::kAllow : Access::kDeny, {}};
  bool partly_denied = summary_.denies_receive;
  bool partly_allowed = false;
  const auto candidates = [&](const RuleIndex& index) {
    return index.ForFilter(client, filter, grants_);
  };
  impl_->Each(client, action, group, candidates, [&](const CompiledRule& compiled) {
    const Rule& rule = compiled.rule;
    if (AnyFilter(compiled, client, filter,
                  [&](const Pattern& pattern) { return pattern.Covers(filter); })) {
      verdict = {rule.allow ? Access::kAllow : Access::kDeny, rule.source};
      return true;
    }
    if (rule.allow && grants_ == Grants::kCovered) return false;
    bool& partly = rule.allow ? partly_allowed : partly_denied;
    partly = partly || AnyFilter(compiled, client, filter,
                                 [&](const Pattern& pattern) { return pattern.Overlaps(filter); });
    return false;
  });
  if (partly_denied && verdict.access == Access::kAllow) verdict.access = Access::kCheckEach;
  if (partly_allowed && verdict.access == Access::kDeny) verdict.access = Access::kCheckEach;
  return verdict;
}

std::vector<std::string_view> AccessRules::GrantsShortOfQueue(std::string_view name,
                                                              std::string_view from) const {
  const Principal anybody;
  const auto admits = [&](const Pattern& pattern) {
    return grants_ == Grants::kCovered ? pattern.Covers(from) : pattern.Overlaps(from);
  };
  std::vector<std::string_view> sources;
  for (const CompiledRule& compiled : impl_->rules) {
    const Rule& rule = compiled.rule;
    if (!rule.allow || (rule.actions & kShare) == 0) continue;
    if (!rule.groups.empty() && AppliesToGroup(rule, name)) return {};
    if (!rule.DecidesJobs() && AnyFilter(compiled, anybody, from, admits))
      sources.push_back(rule.source);
  }
  if (default_allow_) sources.emplace_back();
  return sources;
}

uint64_t AccessRules::OwnBytes() const {
  uint64_t bytes =
      sizeof(AccessRules) + sizeof(Impl) + impl_->bytes + impl_->index.bytes() + claim_.text.size();
  for (const auto& part : impl_->rest)
    bytes += part.use_count() == 1 ? part->OwnBytes() : 0;
  return bytes;
}

size_t AccessRules::size() const {
  return impl_->rules.size();
}

}  // namespace skein::auth
