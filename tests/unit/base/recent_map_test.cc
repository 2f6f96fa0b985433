#include "broker/base/recent_map.h"

#include <gtest/gtest.h>

#include <string>

namespace skein {
namespace {

TEST(RecentMapTest, KeepsToItsBytes) {
  RecentMap<int, int> map(100);
  map.SetMostBytes(25'000);
  for (const int key : {1, 2, 2, 2})
    map.Touch(key, 10'000);
  EXPECT_EQ(map.size(), 2u);
  map.Touch(3, 10'000);
  EXPECT_EQ(map.Find(1), nullptr);
  map.Erase(2);
  map.EraseIf([](int key) { return key == 3; });
  map.Touch(4, 10'000);
  map.Touch(5, 10'000);
  EXPECT_EQ(map.size(), 2u) << "erased entries have returned their bytes";
  map.Touch(6, 90'000) = 7;
  EXPECT_EQ(map.size(), 1u);
  EXPECT_EQ(*map.Find(6), 7) << "the newest always stays";
}

TEST(RecentMapTest, ForgetsWhatWasTouchedLongestAgo) {
  RecentMap<std::string, int> map(2);
  map.Touch("a") = 1;
  map.Touch("b") = 2;
  EXPECT_EQ(map.Touch("a"), 1) << "the newest now";
  map.Touch("c") = 3;
  EXPECT_EQ(map.Find("b"), nullptr);
  ASSERT_NE(map.Find("a"), nullptr);
  map.Touch("d");
  EXPECT_EQ(map.Find("a"), nullptr) << "looking does not make it newer";
  map.Erase("c");
  map.Erase("c");
  EXPECT_EQ(map.size(), 1u);
  map.Touch("e");
  map.SetMaximum(1);
  EXPECT_EQ(map.Find("d"), nullptr);
  EXPECT_NE(map.Find("e"), nullptr);
  map.Clear();
  EXPECT_EQ(map.size(), 0u);
}

}  // namespace
}  // namespace skein
