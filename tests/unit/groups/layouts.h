// Runs a test of shared groups on one shard, on several shards, and on several nodes.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/shard/crew.h"

namespace skein::shard::groups {

inline ::testing::AssertionResult KeysInOrder(const std::vector<int>& jobs) {
  std::map<int, int> last;
  for (const int job : jobs) {
    const int before = std::exchange(last[job % Crew::kKeys], job);
    if (before >= job) return ::testing::AssertionFailure() << job << " came after " << before;
  }
  return ::testing::AssertionSuccess();
}

struct Layout {
  const char* name;
  NodeNumber nodes;
  ShardId shards;
};

class LayoutTest : public ::testing::TestWithParam<Layout> {
 protected:
  static NodeOptions Options(ShareStrategy strategy = ShareStrategy::kRoundRobin) {
    NodeOptions options;
    options.nodes = GetParam().nodes;
    options.shards = GetParam().shards;
    options.shares.usual = strategy;
    return options;
  }
  static constexpr std::array kOrdered = {ShareStrategy::kHashTopic, ShareStrategy::kHashClient,
                                          ShareStrategy::kSticky};
};

inline constexpr std::array kLayouts = {Layout{"OneShard", 1, 1}, Layout{"ThreeShards", 1, 3},
                                        Layout{"ThreeNodes", 3, 2},
                                        Layout{"ShardsWithoutPartitions", 3, 3}};

inline std::string NameOfLayout(const ::testing::TestParamInfo<Layout>& each) {
  return each.param.name;
}

}  // namespace skein::shard::groups
