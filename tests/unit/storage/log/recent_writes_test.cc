#include "storage/log/recent_writes.h"

#include <gtest/gtest.h>

#include <string>

namespace skein::storage {
namespace {

constexpr TimeMs kRecentMs = shard::RetainedStore::kRecentMs;

std::string KeysOf(const RecentWrites& recent) {
  std::string keys;
  for (const RecentWrites::Write& write : recent.writes())
    keys += write.key.front();
  return keys;
}

TEST(RecentWritesTest, OldWritesAreForgottenOrNotTaken) {
  RecentWrites recent;
  recent.Add({.at = 1'000, .key = "a"});
  recent.Add({.at = 1'001, .key = "b"});
  recent.Add({.at = 1'001 + kRecentMs, .key = "c"});
  recent.Add({.at = 1'000, .key = "d"});
  EXPECT_EQ(KeysOf(recent), "bc");
}

TEST(RecentWritesTest, TheOldestWriteGivesWayAtTheBound) {
  RecentWrites recent;
  for (const char name : {'a', 'b', 'c'})
    recent.Add({.at = 1'000, .key = std::string(RecentWrites::kMostBytes / 3, name)});
  EXPECT_EQ(KeysOf(recent), "bc");
  EXPECT_EQ(recent.forgotten_until(), 1'000);
}

}  // namespace
}  // namespace skein::storage
