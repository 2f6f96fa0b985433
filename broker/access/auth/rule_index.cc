#include "broker/access/auth/rule_index.h"

#include <algorithm>

#include "broker/base/absl_view.h"

namespace skein::auth {
namespace {

// So many rules are judged about as fast as an index of topics answers.
constexpr size_t kFewRules = 16;
constexpr uint64_t kTopicIndexBytes = 12 << 10;
constexpr uint64_t kIndexedFilterBytes = 250;

bool NamesClients(const Rule& rule) {
  return !rule.users.empty() || !rule.client_ids.empty();
}

// The wildcard of a denial also reaches topics that begin with '$'. So the index sees no such sign.
std::string_view WithoutDollars(std::string_view text) {
  return text.substr(std::min(text.find_first_not_of('$'), text.size()));
}

// Returns a plain filter that matches all that `levels` match for any client.
std::string WidestFilterOf(const Levels& levels, const Rule& rule) {
  const bool names_span_levels = rule.syntax != Rule::Syntax::kOurs && !rule.allow;
  std::string filter;
  for (const Level& level : levels) {
    if (&level != &levels.front()) filter += '/';
    if (level.kind == Level::Kind::kText) {
      filter += level.text;
    } else if (level.kind == Level::Kind::kHash ||
               (level.kind != Level::Kind::kPlus && names_span_levels)) {
      filter += '#';
      break;
    } else {
      filter += '+';
    }
  }
  return std::string(WithoutDollars(filter));
}

std::vector<std::string> WidestFiltersOf(const CompiledRule& compiled) {
  // A literal filter is also compared with the subscription's text, whatever the topic is.
  if (compiled.filters.empty() || compiled.rule.literal) return {"#"};
  std::vector<std::string> filters;
  filters.reserve(compiled.filters.size());
  for (const Levels& levels : compiled.filters)
    filters.push_back(WidestFilterOf(levels, compiled.rule));
  return filters;
}

}  // namespace

size_t RuleIndex::Names::Add(std::string_view pattern, uint32_t number) {
  const bool is_prefix = pattern.ends_with('*');
  if (is_prefix) {
    pattern.remove_suffix(1);
    const auto place = std::ranges::lower_bound(prefix_sizes, pattern.size());
    if (place == prefix_sizes.end() || *place != pattern.size())
      prefix_sizes.insert(place, pattern.size());
  }
  Numbers& numbers = (is_prefix ? by_prefix : exact)[AsAbsl(pattern)];
  routing::AppendNumber(number, &numbers);
  return numbers.size();
}

void RuleIndex::Names::Find(std::string_view name, routing::NumberUnion* found) const {
  if (!exact.empty()) {
    if (const auto each = exact.find(AsAbsl(name)); each != exact.end()) found->Add(each->second);
  }
  for (const size_t size : prefix_sizes) {
    if (size > name.size()) break;
    const auto each = by_prefix.find(AsAbsl(name.substr(0, size)));
    if (each != by_prefix.end()) found->Add(each->second);
  }
}

void RuleIndex::AddLast(std::span<const CompiledRule> rules) {
  const Rule& rule = rules.back().rule;
  const auto number = static_cast<uint32_t>(rules.size() - 1);
  if (NamesClients(rule)) {
    if (!rule.allow) named_denials_.push_back(number);
    if (AddByName(rule, number) > kFewRules || named_by_topic_ != nullptr)
      AddByTopic(rules, &named_by_topic_);
    return;
  }
  unnamed_.push_back(number);
  if (!rule.allow) unnamed_denials_.push_back(number);
  if (unnamed_.size() > kFewRules) AddByTopic(rules, &unnamed_by_topic_);
}

// A rule that has both lists needs a match in both, so one of them will do.
size_t RuleIndex::AddByName(const Rule& rule, uint32_t number) {
  const auto are_exact = [](const std::vector<std::string>& names) {
    return !names.empty() &&
           std::ranges::none_of(names, [](const std::string& name) { return name.ends_with('*'); });
  };
  const bool by_user =
      are_exact(rule.users) || (!rule.users.empty() && !are_exact(rule.client_ids));
  size_t most = 0;
  for (const std::string& name : by_user ? rule.users : rule.client_ids)
    most = std::max(most, (by_user ? users_ : client_ids_).Add(name, number));
  return most;
}

void RuleIndex::AddByTopic(std::span<const CompiledRule> rules,
                           std::unique_ptr<routing::FilterList>* index) {
  auto number = static_cast<uint32_t>(rules.size() - 1);
  if (*index == nullptr) {
    *index = std::make_unique<routing::FilterList>();
    bytes_ += kTopicIndexBytes;
    number = 0;
  }
  for (; number < rules.size(); ++number) {
    if (NamesClients(rules[number].rule) != NamesClients(rules.back().rule)) continue;
    for (const std::string& filter : WidestFiltersOf(rules[number])) {
      (*index)->Add(filter, number);
      bytes_ += kIndexedFilterBytes + (2 * filter.size());
    }
  }
}

routing::NumberUnion RuleIndex::NamedFor(const Principal& client) const {
  routing::NumberUnion found;
  users_.Find(client.own_user_name(), &found);
  client_ids_.Find(client.own_client_id(), &found);
  return found;
}

void RuleIndex::NarrowNamed(std::string_view topic, std::span<const uint32_t> more,
                            routing::NumberUnion* found) const {
  if (named_by_topic_ == nullptr || found->bound() <= kFewRules) return;
  routing::NumberUnion by_topic = named_by_topic_->Match(WithoutDollars(topic));
  by_topic.Add(more);
  if (by_topic.bound() < found->bound()) *found = by_topic;
}

void RuleIndex::FindUnnamed(std::string_view topic, routing::NumberUnion* found) const {
  if (unnamed_by_topic_ == nullptr) return found->Add(unnamed_);
  found->Add(unnamed_by_topic_->Match(WithoutDollars(topic)));
}

routing::NumberUnion RuleIndex::ForTopic(const Principal& client, std::string_view topic) const {
  routing::NumberUnion found = NamedFor(client);
  NarrowNamed(topic, {}, &found);
  FindUnnamed(topic, &found);
  return found;
}

// A rule covers a filter only if it matches that filter as a topic.
routing::NumberUnion RuleIndex::ForFilter(const Principal& client, std::string_view filter,
                                          Grants grants) const {
  if (filter.find_first_of("+#") == std::string_view::npos) return ForTopic(client, filter);
  routing::NumberUnion found = NamedFor(client);
  if (grants == Grants::kCovered) NarrowNamed(filter, named_denials_, &found);
  FindUnnamed(filter, &found);
  found.Add(grants == Grants::kCovered ? unnamed_denials_ : unnamed_);
  return found;
}

}  // namespace skein::auth
