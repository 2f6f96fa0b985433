#include "broker/connectors/rule_graph.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/routing/topic.h"

namespace skein::connectors {
namespace {

bool Feeds(const Spec& writer, const Spec& reader) {
  return std::ranges::any_of(reader.from, [&writer](const std::string& from) {
    if (routing::ValidateTopicFilter(from, UINT16_MAX) != routing::FilterError::kOk) return false;
    const std::string_view read = routing::ParseFilter(from).topic_filter;
    return std::ranges::any_of(writer.publish_to,
                               [read](const std::string& to) { return ShareTopics(to, read); });
  });
}

}  // namespace

bool ShareTopics(std::string_view first, std::string_view second) {
  const auto is_wildcard = [](std::string_view filter) {
    return filter.starts_with('+') || filter.starts_with('#');
  };
  if ((first.starts_with('$') && is_wildcard(second)) ||
      (second.starts_with('$') && is_wildcard(first)))
    return false;
  routing::LevelIterator a(first);
  routing::LevelIterator b(second);
  for (; !a.done() && !b.done(); a.Next(), b.Next()) {
    if (a.level() == "#" || b.level() == "#") return true;
    if (a.level() != b.level() && a.level() != "+" && b.level() != "+") return false;
  }
  return (a.done() || a.level() == "#") && (b.done() || b.level() == "#");
}

RuleGraph::RuleGraph(const std::vector<Spec>& specs) {
  std::vector<const Spec*> rules;
  for (const Spec& spec : specs) {
    if (spec.type == Type::kRepublish) rules.push_back(&spec);
  }
  for (const Spec* const writer : rules) {
    names_.push_back(writer->name);
    std::vector<bool>& fed = feeds_.emplace_back();
    for (const Spec* const reader : rules)
      fed.push_back(reader != writer && Feeds(*writer, *reader));
  }
  reaches_ = feeds_;
  for (size_t via = 0; via < rules.size(); ++via) {
    for (std::vector<bool>& reached : reaches_) {
      for (size_t to = 0; reached[via] && to < rules.size(); ++to)
        reached[to] = reached[to] || reaches_[via][to];
    }
  }
}

Readers RuleGraph::ReadersOf(std::string_view rule) const {
  const auto writer = static_cast<size_t>(std::ranges::find(names_, rule) - names_.begin());
  Readers readers;
  for (size_t reader = 0; writer < names_.size() && reader < names_.size(); ++reader) {
    if (!feeds_[writer][reader]) continue;
    ++readers.all;
    if (reaches_[reader][writer]) ++readers.in_cycle;
  }
  return readers;
}

std::vector<std::vector<std::string>> RuleGraph::Cycles() const {
  std::vector<std::vector<std::string>> cycles;
  for (size_t first = 0; first < names_.size(); ++first) {
    std::vector<std::string> cycle;
    for (size_t other = 0; other < names_.size(); ++other) {
      if (reaches_[first][other] && reaches_[other][first]) cycle.push_back(names_[other]);
    }
    if (!cycle.empty() && cycle.front() == names_[first]) cycles.push_back(std::move(cycle));
  }
  return cycles;
}

// No chain without a cycle is longer than the number of rules, so that many rounds settle all.
RuleGraph::Source RuleGraph::LargestSource() const {
  constexpr uint64_t kCountless = 1'000'000'000;
  std::vector<uint64_t> results(names_.size(), 1);
  for (size_t round = 0; round < names_.size(); ++round) {
    for (size_t writer = 0; writer < names_.size(); ++writer) {
      uint64_t sum = 1;
      for (size_t reader = 0; reader < names_.size(); ++reader)
        sum += feeds_[writer][reader] && !reaches_[reader][writer] ? results[reader] : 0;
      results[writer] = std::min(sum, kCountless);
    }
  }
  if (results.empty()) return {};
  const auto largest = std::ranges::max_element(results);
  return {names_[static_cast<size_t>(largest - results.begin())], *largest};
}

std::string DescribeSource(const RuleGraph::Source& source) {
  return absl::StrCat("other rules can make ", source.results, " results of one message for '",
                      source.rule, "'; narrow their `from` or `publish_to`");
}

std::string DescribeCycle(const std::vector<std::string>& rules) {
  return absl::StrCat("the rules '", absl::StrJoin(rules, "', '"),
                      "' read each other's results, so one message can become many; narrow "
                      "`from`, or move `publish_to` outside it");
}

}  // namespace skein::connectors
