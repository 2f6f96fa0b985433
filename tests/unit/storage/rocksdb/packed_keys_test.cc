#include "storage/rocksdb/packed_keys.h"

#include <gtest/gtest.h>

#include <random>
#include <set>
#include <string>

namespace skein::storage {
namespace {

// Keys are prefixes of each other, have the lowest and the highest byte, and some exceed a block.
std::string RandomPackedKey(std::mt19937* random) {
  static constexpr std::string_view kBytes("\0ab\xff", 4);
  std::string key((*random)() % 20 == 0 ? 2 * PackedKeys::kBlockBytes : 0, 'a');
  for (auto left = 1 + ((*random)() % 6); left > 0; --left)
    key += kBytes[(*random)() % kBytes.size()];
  return (*random)() % 20 == 0 ? key.append(PackedKeys::kBlockBytes, 'b') : key;
}

TEST(PackedKeysTest, BehavesLikeASetWhileItGrowsAndEmpties) {
  std::mt19937 random(1);
  PackedKeys keys;
  std::set<std::string> expected;
  for (int step = 0; step < 20'000; ++step) {
    std::string key = RandomPackedKey(&random);
    const bool grows = step / 5'000 % 2 == 0;
    if (random() % 10 < (grows ? 8U : 1U)) {
      keys.Insert(key);
      expected.insert(key);
    } else {
      if (!grows && expected.lower_bound(key) != expected.end()) key = *expected.lower_bound(key);
      keys.Erase(key);
      expected.erase(key);
    }
    PackedKeys::Cursor cursor(keys, key);
    for (int seeks = 0; seeks < 3; ++seeks) {
      auto each = expected.lower_bound(key);
      for (int left = step % 500 == 0 ? 5'000 : 2; left > 0 && each != expected.end(); --left) {
        ASSERT_TRUE(cursor.valid());
        ASSERT_EQ(cursor.key(), *each++);
        cursor.Next();
      }
      ASSERT_EQ(cursor.valid(), each != expected.end());
      key = seeks == 0 && cursor.valid() ? *each + "b" : RandomPackedKey(&random);
      cursor.Seek(key);
    }
  }
}

}  // namespace
}  // namespace skein::storage
