// RouteTable: destinations once each, weighted turns, digests, random comparison.
#include "broker/routing/route_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/routing/topic.h"
#include "tests/support/rounds.h"
#include "tests/unit/routing/random_topics.h"

namespace skein::routing {
namespace {

std::vector<Destination> Plain(RouteTable* table, std::string_view topic) {
  RouteTable::Matches matches;
  table->Match(topic, &matches);
  std::vector<Destination> result(matches.destinations.begin(), matches.destinations.end());
  std::sort(result.begin(), result.end());
  return result;
}

TEST(RouteTableTest, YieldsEachDestinationOnce) {
  RouteTable table;
  table.Set("a/b", 1, 1);
  table.Set("a/+", 1, 3);
  table.Set("#", 1, 1);
  table.Set("a/#", 2, 1);
  table.Set("b", 3, 1);
  EXPECT_EQ(Plain(&table, "a/b"), (std::vector<Destination>{1, 2}));
  EXPECT_EQ(Plain(&table, "b"), (std::vector<Destination>{1, 3}));
  EXPECT_EQ(table.size(), 5u);
  table.Set("#", 1, 0);
  EXPECT_EQ(Plain(&table, "b"), (std::vector<Destination>{3}));
  table.Set("unknown", 1, 0);
  EXPECT_EQ(table.size(), 4u);
}

TEST(RouteTableTest, ASharedGroupNamesItsDestinationsAndTheirWeight) {
  RouteTable table;
  table.Set("$share/g/t", 1, 1);
  table.Set("$share/g/t", 2, 3);
  table.Set("$share/h/t", 2, 1);
  RouteTable::Matches matches;
  table.Match("t", &matches);
  EXPECT_TRUE(matches.destinations.empty());
  ASSERT_EQ(matches.shared.size(), 2u);
  const RouteTable::SharedRoute& route = *table.FindShared("$share/g/t");
  EXPECT_EQ(route.text, "$share/g/t");
  ASSERT_EQ(route.shares.size(), 2u);
  EXPECT_EQ(route.shares[1].destination, 2u);
  EXPECT_EQ(route.shares[1].weight, 3u);
  EXPECT_NE(route.number, table.FindShared("$share/h/t")->number);
  table.Set("$share/g/t", 2, 0);
  table.Set("$share/g/t", 1, 0);
  table.Match("t", &matches);
  EXPECT_EQ(matches.shared.size(), 1u);
  EXPECT_EQ(table.size(), 1u);
}

TEST(RouteTableTest, PlainAndSharedAreIndependent) {
  RouteTable table;
  table.Set("t", 1, 1);
  table.Set("$share/g/t", 2, 1);
  RouteTable::Matches matches;
  table.Match("t", &matches);
  EXPECT_EQ(matches.destinations.size(), 1u);
  EXPECT_EQ(matches.shared.size(), 1u);
  table.Set("t", 1, 0);
  table.Match("t", &matches);
  EXPECT_EQ(matches.destinations.size(), 0u);
  EXPECT_EQ(matches.shared.size(), 1u);
}

TEST(RouteTableTest, DigestForgetsOrderAndSeesEveryDifference) {
  RouteTable one, two;
  one.Set("a", 1, 1);
  one.Set("$share/g/b/#", 1, 5);
  two.Set("c", 7, 9);
  two.Set("$share/g/b/#", 7, 4);
  two.Set("a", 7, 1);
  two.Set("a", 8, 1);
  EXPECT_NE(one.DigestOf(1), two.DigestOf(7));
  two.Set("c", 7, 0);
  EXPECT_NE(one.DigestOf(1), two.DigestOf(7)) << "other weights";
  two.Set("$share/g/b/#", 7, 5);
  EXPECT_EQ(one.DigestOf(1), two.DigestOf(7));
  EXPECT_NE(one.DigestOf(1), two.DigestOf(8));
  two.Set("a", 7, 2);
  EXPECT_NE(one.DigestOf(1), two.DigestOf(7));
  one.Set("a", 1, 0);
  one.Set("$share/g/b/#", 1, 0);
  EXPECT_EQ(one.DigestOf(1), 0u);
  EXPECT_EQ(one.size(), 0u);
}

TEST(RouteTableTest, DigestIsTheSameEverywhere) {
  RouteTable table;
  table.Set("a/b", 1, 2);
  EXPECT_EQ(table.DigestOf(1), 0x71391BACDF1322B2u);
}

TEST(RouteTableTest, AgreesWithTheReference) {
  for (uint64_t seed = 1; seed <= test::Rounds(4); ++seed) {
    RandomTopics random(seed);
    RouteTable table;
    std::map<std::pair<std::string, Destination>, uint32_t> naive;
    for (int step = 0; step < test::Steps(3'000); ++step) {
      const std::string filter = random.Below(3) == 0 ? random.SharedFilter() : random.Filter();
      const Destination destination = random.Below(5);
      const uint32_t weight = random.Below(3);
      table.Set(filter, destination, weight);
      naive.erase({filter, destination});
      if (weight > 0) naive[{filter, destination}] = weight;
      const std::string topic = random.Topic();
      std::set<Destination> plain;
      std::map<std::string, uint32_t> shared;
      for (const auto& [key, value] : naive) {
        const ParsedFilter parsed = ParseFilter(key.first);
        if (!TopicMatchesFilter(topic, parsed.topic_filter)) continue;
        if (parsed.shared()) {
          shared[key.first] += value;
        } else {
          plain.insert(key.second);
        }
      }
      RouteTable::Matches matches;
      table.Match(topic, &matches);
      ASSERT_EQ(Plain(&table, topic), std::vector<Destination>(plain.begin(), plain.end()));
      std::map<std::string, uint32_t> got;
      for (const RouteTable::SharedRoute* route : matches.shared) {
        for (const RouteTable::Share& share : route->shares) {
          got[std::string(route->text)] += share.weight;
        }
      }
      ASSERT_EQ(got, shared) << "seed " << seed << " topic " << topic;
      ASSERT_EQ(table.size(), naive.size());
    }
    RouteTable rebuilt;
    for (const auto& [key, value] : naive)
      rebuilt.Set(key.first, key.second, value);
    for (Destination d = 0; d < 5; ++d) {
      EXPECT_EQ(rebuilt.DigestOf(d), table.DigestOf(d));
      for (const auto& [key, value] : naive) {
        if (key.second == d) table.Set(key.first, d, 0);
      }
      EXPECT_EQ(table.DigestOf(d), 0u);
    }
  }
}

}  // namespace
}  // namespace skein::routing
