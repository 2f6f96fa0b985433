#include "broker/routing/filter_list.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/routing/random_topics.h"

namespace skein::routing {
namespace {

std::vector<uint32_t> NumbersOf(NumberUnion numbers) {
  std::vector<uint32_t> all;
  while (const std::optional<uint32_t> number = numbers.Pop())
    all.push_back(*number);
  return all;
}

TEST(FilterListTest, FindsEachEntryThatMatchesOnceAndInOrder) {
  RandomTopics random(1);
  std::vector<std::vector<std::string>> entries(200);
  FilterList list;
  for (uint32_t number = 0; number < entries.size(); ++number) {
    for (uint32_t left = random.Below(4); left > 0; --left)
      list.Add(entries[number].emplace_back(random.Filter()), number);
  }
  for (int round = 0; round < 1'000; ++round) {
    const std::string topic = random.Topic();
    std::vector<uint32_t> expected;
    for (uint32_t number = 0; number < entries.size(); ++number) {
      if (TopicMatchesAny(topic, entries[number])) expected.push_back(number);
    }
    ASSERT_EQ(NumbersOf(list.Match(topic)), expected) << topic;
  }
}

TEST(FilterListTest, AMisplacedWildcardMatchesNothing) {
  FilterList list;
  list.Add("a/#/b", 0);
  list.Add("a+", 1);
  for (const char* const topic : {"a/x/b", "a+"})
    EXPECT_EQ(list.Match(topic).bound(), 0U) << topic;
}

}  // namespace
}  // namespace skein::routing
