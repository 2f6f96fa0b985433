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

// A worker that acknowledges nothing. Its window holds 10 jobs.
inline void JoinHung(Crew* crew, const std::string& name, bool durable = true) {
  (*crew)[name].appetite = 0;
  (*crew)[name].durable = durable;
  crew->Join(name);
}

inline NodeOptions Declaring(NodeOptions options, const DeclaredQueue& queue = {"g", "jobs/#"}) {
  options.queues = {queue};
  return options;
}

inline uint64_t WaitingIn(Crew* crew, const std::string& client_id = "$queue/g") {
  const session::Session* const queue = crew->node().session(client_id);
  return queue == nullptr ? 0 : queue->waiting_messages();
}

inline Core& OwnerOfQueue(Crew* crew) {
  ShardId shard = 0;
  while (crew->node().core(shard).state().sessions.Find("$queue/g") == nullptr)
    ++shard;
  return crew->node().core(shard);
}

inline void PurgeQueue(Crew* crew, const std::string& client_id = "$queue/g") {
  session::Lsn lsn = {};
  OwnerOfQueue(crew).desk().EndSession(client_id, &lsn);
  crew->Run(10);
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
