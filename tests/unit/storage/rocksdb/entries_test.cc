// The broker's own entries on the disk: pages, crashes, and the frames that they are in.
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "storage/rocksdb/frame_builder.h"
#include "storage/rocksdb/inspect.h"
#include "storage/rocksdb/verify.h"
#include "tests/unit/storage/rocksdb/store_node.h"

namespace skein::storage {
namespace {

using session::EraseEntry;
using session::PutEntry;

TEST(EntriesTest, ThoseOfClientsFollowTheSessionsInPagesAndOutliveACrash) {
  StoreNode node;
  node.Connect(1);
  const std::string value(session::EntryRead::kPageBytes / 2, 'v');
  for (uint64_t number = 1; number <= 4; ++number)
    node.shard().Append({1, 0}, PutEntry{EntryKind::kOnline, EntryKeyOf(number), value});
  node.shard().Append({1, 0}, EraseEntry{EntryKind::kOnline, EntryKeyOf(2)});
  node.shard().Append({1, 0}, PutEntry{EntryKind::kUser, "ann", "of the catalog"});
  ASSERT_TRUE(node.Settle(node.shard().Append(
      {1, 0}, PutEntry{EntryKind::kWill, EntryKeyOf(5), "", StoreNode::Message("gone")})));
  ASSERT_TRUE(node.Crash().ok());
  const session::SessionPage first =
      node.ReadSessions({1, 0, 10, session::kNoLsn, session::EntryName()});
  EXPECT_EQ(first.sessions.size(), 1u);
  ASSERT_EQ(first.entries.entries.size(), 2u);
  EXPECT_EQ(first.entries.entries[1].name.key, EntryKeyOf(3));
  const session::SessionPage second =
      node.ReadSessions({1, first.next, 10, session::kNoLsn, first.entries.next});
  EXPECT_TRUE(second.sessions.empty());
  ASSERT_EQ(second.entries.entries.size(), 2u);
  EXPECT_EQ(second.entries.entries[1].message->payload(), "gone");
  EXPECT_FALSE(second.entries.next);
}

TEST(EntriesTest, ThoseOfTheNodeOutliveACrashAndAreVerified) {
  constexpr session::SessionKey kOwn{session::kNodeEntries, 0};
  StoreNode node;
  node.shard().Append(kOwn, PutEntry{EntryKind::kUser, "ann", "x", {}, 2, 1});
  ASSERT_TRUE(
      node.Settle(node.shard().Append(kOwn, PutEntry{EntryKind::kCatalogHead, "", "", {}, 2})));
  ASSERT_TRUE(node.Crash().ok());
  std::vector<uint64_t> created;
  (*StoreView::Open(node.directory()))->ForEachEntry(session::kNodeEntries, [&](const auto& entry) {
    created.push_back(entry.created);
  });
  EXPECT_THAT(created, testing::ElementsAre(0, 1));
  EXPECT_THAT(VerifyStore(node.directory()).problems, testing::IsEmpty());
  ASSERT_TRUE(
      node.Settle(node.shard().Append(kOwn, PutEntry{EntryKind::kUser, "bob", "x", {}, 3, 3})));
  EXPECT_THAT(VerifyStore(node.directory()).problems,
              testing::ElementsAre(testing::HasSubstr("impossible revision 3")));
}

TEST(EntriesTest, ABatchIsNotCutIntoTwoFrames) {
  FrameBuilder builder(1);
  const std::string value(FrameBuilder::kMaxFrameBytes, 'v');
  builder.Add({{0, 0}, Stage(PutEntry{EntryKind::kUser, "ann", value})});
  builder.Add({{0, 0}, Stage(PutEntry{EntryKind::kCatalogHead, "", ""})});
  EXPECT_EQ(builder.frames().size(), 1u);
  builder.Add({{0, 1}, session::Sent{1, 1}});
  EXPECT_EQ(builder.frames().size(), 2u);
}

}  // namespace
}  // namespace skein::storage
