// A RouteTable with keyed routes behaves like one that keeps all texts, in far less memory.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "broker/routing/route_table.h"
#include "tests/support/rounds.h"
#include "tests/unit/routing/random_topics.h"

namespace skein::routing {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

void SetKeyed(RouteTable* table, std::string_view name, Destination to, uint32_t weight = 1,
              size_t texts_per_shape = 0) {
  RouteTable::Update update(name, to, weight);
  update.texts_per_shape = texts_per_shape;
  table->Set(update);
}

std::string PackedName(const KeyName& name) {
  std::string packed;
  name.Pack(&packed);
  return packed;
}

std::multiset<Destination> DestinationsOf(const RouteTable& table, std::string_view topic) {
  RouteTable::Matches matches;
  table.Match(topic, &matches);
  return {matches.destinations.begin(), matches.destinations.end()};
}

auto MatchingRoutes(const RouteTable& table, std::string_view topic) {
  std::multiset<std::tuple<std::string, Destination, uint32_t>> routes;
  table.ForEachMatch(topic, [&](std::string_view filter, auto shares) {
    for (const RouteTable::Share& share : shares)
      routes.emplace(filter, share.destination, share.weight);
  });
  return routes;
}

bool AnyDestination(Destination /*to*/) {
  return true;
}

void WalkAll(const RouteTable& table, RouteTable::Visit visit) {
  RouteTable::Cursor cursor;
  ASSERT_TRUE(table.Walk(&cursor, UINT32_MAX, AnyDestination, visit));
}

TEST(FilterKeyTest, IsTheSameOnEveryNode) {
  EXPECT_EQ(FilterKey::CheckOf("abc"), 0xBA7816BF8F01CFEAU);  // FIPS 180-2
  EXPECT_EQ(FilterShape::Of("a/b"), FilterShape(0));
  EXPECT_EQ(FilterShape::Of("a/+/c/#"), FilterShape(0x283));
}

TEST(FilterKeyTest, AShapeYieldsAFilterExactlyIfTheFilterMatches) {
  RandomTopics random(1);
  std::string buffer;
  for (int step = 0; step < test::Steps(100'000); ++step) {
    const std::string filter = random.Filter();
    const std::string topic = random.Topic();
    const FilterShape shape = FilterShape::Of(filter).value();
    ASSERT_TRUE(shape.valid());
    ASSERT_EQ(shape.FilterFor(topic, &buffer) == filter, TopicMatchesFilter(topic, filter))
        << filter << " and " << topic;
  }
}

TEST(KeyedRoutesTest, AgreeWithRoutesThatKeepTheirText) {
  constexpr Destination kDestinations = 60;
  for (uint64_t seed = 1; seed <= test::Rounds(4); ++seed) {
    RandomTopics random(seed);
    RouteTable texts;
    RouteTable keyed;
    for (int step = 0; step < test::Steps(4'000); ++step) {
      const std::string filter = random.Below(8) == 0 ? random.SharedFilter() : random.Filter();
      const Destination to = random.Below(seed % 2 == 0 ? 3 : kDestinations);
      const uint32_t weight = random.Below(4);
      const std::optional<FilterKey> key = FilterKey::Of(filter);
      const bool by_key = key.has_value() && random.Below(4) == 0;
      texts.Set(filter, to, weight);
      SetKeyed(&keyed, by_key ? PackedName({*key, RouteHash(filter, weight)}) : filter, to, weight,
               3);
      const std::string topic = random.Topic();
      ASSERT_EQ(DestinationsOf(keyed, topic), DestinationsOf(texts, topic));
      ASSERT_EQ(MatchingRoutes(keyed, topic), MatchingRoutes(texts, topic));
      ASSERT_EQ(keyed.DigestOf(to), texts.DigestOf(to));
      ASSERT_EQ(keyed.CountOf(to), texts.CountOf(to));
      ASSERT_EQ(keyed.marked(), texts.marked());
    }
    ASSERT_GT(keyed.keyed(), 0U);
    RouteTable peer;
    WalkAll(keyed, [&](auto name, Destination to, uint32_t weight) { peer.Set(name, to, weight); });
    for (Destination to = 0; to < kDestinations; ++to)
      EXPECT_EQ(peer.DigestOf(to), texts.DigestOf(to));
    WalkAll(texts, [&](auto name, Destination to, uint32_t) { peer.Set(name, to, 0); });
    WalkAll(keyed, [&](auto name, Destination to, uint32_t) { texts.Set(name, to, 0); });
    EXPECT_EQ(peer.size() + texts.size(), 0U);
  }
}

TEST(KeyedRoutesTest, TakeAtMost32BytesWhateverTheTextAndGiveThemBack) {
  constexpr uint32_t kRoutes = 10'000;
  const auto filter = [](uint32_t i) { return absl::StrCat(std::string(200, 'x'), i, "/+/cmd/#"); };
  RouteTable table;
  for (uint32_t i = 0; i < kRoutes; ++i)
    SetKeyed(&table, filter(i), i % 256);
  EXPECT_LE(table.bytes(), 32 * kRoutes);
  for (uint32_t i = 0; i < kRoutes; ++i)
    SetKeyed(&table, filter(i), i % 256, 0);
  EXPECT_LT(table.bytes(), 100U);
}

TEST(KeyedRoutesTest, AFilterWithTheSameFastHashRemovesAndMarksNothing) {
  FilterKey forged = FilterKey::Of("victim/cmd").value();
  ++forged.check;
  RouteTable table;
  SetKeyed(&table, "victim/cmd", 1);
  table.Set(PackedName({forged}), 1, 5);
  EXPECT_THAT(MatchingRoutes(table, "victim/cmd"), ElementsAre(std::tuple("victim/cmd", 1, 1)));
  table.Set(PackedName({forged}), 1, 0);
  EXPECT_THAT(DestinationsOf(table, "victim/cmd"), ElementsAre(1));
}

TEST(KeyedRoutesTest, TooManyShapesAndTooDeepFiltersKeepTheirText) {
  RouteTable table;
  std::string levels;
  for (Destination depth = 0; depth < 2 * FilterShape::kMaxLevels; ++depth, levels += "a/") {
    SetKeyed(&table, levels + "+", depth);
    SetKeyed(&table, levels + "b/#", depth);
    EXPECT_THAT(DestinationsOf(table, levels + "x"), ElementsAre(depth));
    EXPECT_THAT(DestinationsOf(table, levels + "b/x"), ElementsAre(depth));
  }
  EXPECT_EQ(table.keyed(), RouteTable::kMaxShapes);
}

TEST(KeyedRoutesTest, AWalkMissesNoRouteThatGetsItsTextMeanwhile) {
  RouteTable table;
  std::set<Destination> missed;
  for (Destination to = 0; to < RouteTable::kMaxRoutesPerHash; ++to) {
    SetKeyed(&table, "all", to);
    missed.insert(to);
  }
  const auto visit = [&](std::string_view, Destination to, uint32_t) { missed.erase(to); };
  RouteTable::Cursor cursor;
  ASSERT_FALSE(table.Walk(&cursor, 4, AnyDestination, visit));
  SetKeyed(&table, "all", 100);
  EXPECT_EQ(table.keyed(), 0U);
  ASSERT_TRUE(table.Walk(&cursor, 100, AnyDestination, visit));
  EXPECT_THAT(missed, IsEmpty());
}

}  // namespace
}  // namespace skein::routing
