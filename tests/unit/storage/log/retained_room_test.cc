#include <gtest/gtest.h>

#include <string>

#include "storage/memory/retained_store.h"
#include "tests/unit/storage/retained_tools.h"

namespace skein::storage {
namespace {

TEST(RetainedRoomTest, APeersMessagesFitInAnyOrder) {
  Limits limits;
  limits.max_retained_messages = 32;
  MemoryRetainedStore store(limits);
  const auto merge = [&](const char* user, int number) {
    const std::string topic = user + std::to_string(number);
    return store.Merge(MakeBy(user, topic, "1")->ReceivedAt(1), 0);
  };
  for (int number = 0; number < 3; ++number)
    EXPECT_EQ(merge("ann", number), MemoryRetainedStore::PutResult::kStored);
  for (int number = 0; number < 32; ++number)
    EXPECT_EQ(merge("hog", number), MemoryRetainedStore::PutResult::kStored);
  EXPECT_EQ(merge("hog", 32), MemoryRetainedStore::PutResult::kFull);
}

TEST(RetainedRoomTest, DerivedLimitsDoNotRefuseWhatALargerPeerHasAccepted) {
  MemoryRetainedStore store({.max_retained_messages = 0,
                             .max_retained_bytes = 0,
                             .derives_retained_messages = true,
                             .derives_retained_bytes = true});
  EXPECT_EQ(store.Put(Make("a", "1")), MemoryRetainedStore::PutResult::kFull);
  EXPECT_EQ(store.Merge(Make("a", "1")->ReceivedAt(1), 0), MemoryRetainedStore::PutResult::kStored);
}

TEST(RetainedRoomTest, ALongerNameDoesNotMakeAReplacementGrow) {
  Limits limits;
  limits.max_retained_bytes = Make("a", "1")->cost();
  MemoryRetainedStore store(limits);
  EXPECT_EQ(store.Put(Make("a", "1")), MemoryRetainedStore::PutResult::kStored);
  EXPECT_EQ(store.Put(MakeBy("a user with a long name", "a", "2")),
            MemoryRetainedStore::PutResult::kStored);
  EXPECT_EQ(store.Put(MakeBy("a user with a long name", "a", "22")),
            MemoryRetainedStore::PutResult::kFull);
}

}  // namespace
}  // namespace skein::storage
