// Which rules may read the results of which others.
//
// Purpose: finds cycles, and tells each rule how many readers its results have (docs/adr/0050).
// Only `publish_to` and `from` count, not the SQL. A rule ignores its own results, so it is no
// cycle by itself. Thread: a value. Limits: cubic in the rules.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connectors/spec.h"

namespace skein::connectors {

// Returns true if some topic matches both filters.
bool ShareTopics(std::string_view first, std::string_view second);

class RuleGraph {
 public:
  explicit RuleGraph(const std::vector<Spec>& specs);

  Readers ReadersOf(std::string_view rule) const;
  // Returns the names of the rules of each cycle, in the order of the specs.
  std::vector<std::vector<std::string>> Cycles() const;

  // The rule from which the most chains of rules begin, apart from cycles. If each rule makes one
  // row, a message for that rule can cause so many results.
  struct Source {
    std::string rule;
    uint64_t results = 0;
  };
  Source LargestSource() const;

 private:
  using Matrix = std::vector<std::vector<bool>>;  // by the writer, then by the reader

  std::vector<std::string> names_;
  Matrix feeds_;
  Matrix reaches_;  // also through other rules
};

// Names the rules, and the remedy.
std::string DescribeCycle(const std::vector<std::string>& rules);

inline constexpr uint64_t kManyResults = 1'000;  // files get a warning, and the API refuses more
std::string DescribeSource(const RuleGraph::Source& source);

}  // namespace skein::connectors
