// Finds the access rules that may apply to a client and a topic.
//
// Purpose: a decision should not visit the rules about other clients and other topics. Invariant:
// the candidates include every rule that applies. They may include others, so the caller judges
// each. For AccessRules only. Thread: any, once it is built. Limits: a short list gets no index
// of topics, since tokens bring a list for each client.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/access/auth/rule_pattern.h"
#include "broker/base/address_range.h"
#include "broker/routing/filter_list.h"

namespace skein::auth {

struct CompiledRule {
  Rule rule;  // its filters only if they are literal
  std::vector<Levels> filters;
  std::vector<AddressRange> blocks;
};

class RuleIndex {
 public:
  // Adds the last of the rules. All others have been added.
  void AddLast(std::span<const CompiledRule> rules);

  // These return positions among the rules.
  routing::NumberUnion ForTopic(const Principal& client, std::string_view topic) const;
  // The rules that may cover the filter, and those that count if they only overlap it.
  routing::NumberUnion ForFilter(const Principal& client, std::string_view filter,
                                 Grants grants) const;

  // An estimate of the memory that CompiledBytesOf() leaves out.
  uint64_t bytes() const { return bytes_; }

 private:
  using Numbers = std::vector<uint32_t>;

  // Rules by the user names or the client ids that they name.
  struct Names {
    // Returns how many rules have this pattern now.
    size_t Add(std::string_view pattern, uint32_t number);
    void Find(std::string_view name, routing::NumberUnion* found) const;

    absl::flat_hash_map<std::string, Numbers> exact;
    absl::flat_hash_map<std::string, Numbers> by_prefix;
    std::vector<size_t> prefix_sizes;  // ascending
  };

  // Returns how many rules one of its names has at most.
  size_t AddByName(const Rule& rule, uint32_t number);
  // Adds the last rule. An index that is null is made first, of all rules of the last one's sort.
  void AddByTopic(std::span<const CompiledRule> rules, std::unique_ptr<routing::FilterList>* index);
  routing::NumberUnion NamedFor(const Principal& client) const;
  // Replaces NamedFor() by the named rules that match the topic and `more`, if those are fewer.
  void NarrowNamed(std::string_view topic, std::span<const uint32_t> more,
                   routing::NumberUnion* found) const;
  void FindUnnamed(std::string_view topic, routing::NumberUnion* found) const;

  Names users_;
  Names client_ids_;
  std::unique_ptr<routing::FilterList> named_by_topic_;  // null: each name has few rules
  Numbers named_denials_;
  Numbers unnamed_;
  Numbers unnamed_denials_;
  std::unique_ptr<routing::FilterList> unnamed_by_topic_;  // null: they are few
  uint64_t bytes_ = 0;
};

}  // namespace skein::auth
