// NodeRoutes: what one shard changes all see, and nobody sees half of a change.
#include "broker/shard/topology/node_routes.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <thread>
#include <vector>

#include "tests/support/rounds.h"

namespace skein::shard {
namespace {

size_t Matches(const NodeRoutes& routes, uint32_t reader, std::string_view topic) {
  routing::RouteTable::Matches matches;
  routes.Read(reader)->Match(topic, &matches);
  return matches.destinations.size();
}

TEST(NodeRoutesTest, AllReadersSeeAChange) {
  for (const uint32_t readers : {1, 2, 3}) {
    NodeRoutes routes(readers);
    routes.Set("a/+", 1, 1);
    routes.Set("a/#", 2, 1);
    for (uint32_t reader = 0; reader < readers; ++reader)
      EXPECT_EQ(Matches(routes, reader, "a/b"), 2u);
    routes.Withdraw({{"a/+", 1}, {"a/#", 2}, {"unknown", 3}});
    for (uint32_t reader = 0; reader < readers; ++reader)
      EXPECT_EQ(Matches(routes, reader, "a/b"), 0u);
    routes.Set("a/b", 4, 1);
    EXPECT_EQ(Matches(routes, 0, "a/b"), 1u) << "both copies know it";
  }
}

TEST(NodeRoutesTest, WhoSpokeOfADestinationBeforeIsNotHeardAnyMore) {
  NodeRoutes routes(2);
  routes.Set("old", 7, 1, 3);
  routes.Set("new", 7, 1, 4);
  routes.Set("late", 7, 1, 3);
  routes.Withdraw({{"new", 7, 3}});
  EXPECT_EQ(Matches(routes, 0, "late"), 0u);
  EXPECT_EQ(Matches(routes, 0, "new"), 1u);
  EXPECT_EQ(Matches(routes, 0, "old"), 1u);
  routes.Withdraw({{"new", 7, 4}});
  EXPECT_EQ(Matches(routes, 0, "new"), 0u);
}

TEST(NodeRoutesTest, AViewStaysWhatItIs) {
  NodeRoutes routes(2);
  routes.Set("t", 1, 1);
  std::thread writer;
  {
    const NodeRoutes::View view = routes.Read(0);
    const NodeRoutes::View within = routes.Read(0);
    writer = std::thread([&routes] { routes.Set("t", 2, 1); });
    while (Matches(routes, 1, "t") == 1)  // who comes now sees the new one
      std::this_thread::yield();
    EXPECT_EQ(view->size(), 1u);
    EXPECT_EQ(within->size(), 1u);
  }
  writer.join();
  EXPECT_EQ(Matches(routes, 0, "t"), 2u);
}

// Each of them moves its own destination from one filter to another all the time: everybody is
// always somewhere.
TEST(NodeRoutesTest, ReadersAndWritersInAllThreads) {
  constexpr uint32_t kThreads = 4;
  const uint64_t changes = 5 * test::Rounds(2'000);
  NodeRoutes routes(kThreads);
  for (uint32_t each = 0; each < kThreads; ++each)
    routes.Set("t/0", each, 1);
  std::vector<std::thread> threads;
  std::vector<uint64_t> wrong(kThreads);
  for (uint32_t self = 0; self < kThreads; ++self) {
    threads.emplace_back([&, self] {
      routing::RouteTable::Matches matches;
      for (uint64_t i = 1; i <= changes; ++i) {
        routes.Set("t/" + std::to_string(i % 3), self, 1);
        routes.Set("t/" + std::to_string((i - 1) % 3), self, 0);
        const NodeRoutes::View view = routes.Read(self);
        view->Match("t/" + std::to_string(i % 3), &matches);
        const auto& found = matches.destinations;
        if (std::find(found.begin(), found.end(), self) == found.end()) ++wrong[self];
        if (view->size() < kThreads || view->size() > 2 * kThreads) ++wrong[self];
      }
    });
  }
  for (std::thread& thread : threads)
    thread.join();
  EXPECT_EQ(wrong, std::vector<uint64_t>(kThreads));
  EXPECT_EQ(routes.Read(0)->size(), kThreads);
}

}  // namespace
}  // namespace skein::shard
