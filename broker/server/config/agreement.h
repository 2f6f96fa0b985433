// The settings that must be the same on all nodes, and which nodes differ in them.
//
// Purpose: nodes exchange digests, and no values. Secrets and the paths of files are not part of a
// digest, nor is the order of a list. Thread: pure. Limits: a digest for each key, connector and
// check.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace skein::config {

struct Config;

// By key, and by "connectors[NAME]" and "checks[NAME]".
using Digests = std::map<std::string, std::string>;
Digests DigestsOf(const Config& config);
inline bool IsWholeKey(const std::string& name) {
  return !name.ends_with(']');
}

struct Difference {
  std::string key;
  std::vector<std::vector<std::string>> nodes;  // in groups that agree; the largest is first
};

std::vector<Difference> FindDifferences(const std::map<std::string, Digests>& by_node);

}  // namespace skein::config
