// Large payloads on the disk: stored once, kept while anything names them, and then deleted.
#include <rocksdb/db.h>

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "broker/shard/replication/payloads.h"
#include "gmock/gmock.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/verify.h"
#include "tests/unit/storage/rocksdb/store_node.h"

namespace skein::storage {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string Image(char filling) {
  std::string image(50'000, filling);
  return image;
}

// After a checkpoint, which a clean stop makes.
uint64_t PayloadsAfterCheckpoint(StoreNode* node) {
  const TempFolder folder;
  EXPECT_TRUE(node->Restart().ok());
  EXPECT_TRUE(node->Backup(folder / "backup").ok());
  const VerifyReport report = VerifyStore(folder / "backup");
  EXPECT_THAT(report.problems, ::testing::IsEmpty());
  return report.large_payloads;
}

class PayloadsTest : public ::testing::Test {
 protected:
  // Sessions 1 to 6, in all partitions, have the image.
  void EnqueueForAll() {
    session::Lsn last = {};
    for (uint64_t number = 1; number <= 6; ++number) {
      node_.Connect(number, "client" + std::to_string(number));
      last = node_.Enqueue(number, 1, Image('a'));
    }
    ASSERT_TRUE(node_.Settle(last));
  }
  void Record(uint64_t number, const session::RecordBody& body) {
    ASSERT_TRUE(node_.Settle(node_.shard().Append(StoreNode::Key(number), body)));
  }
  void Overwrite(Family family, std::string_view key, const std::string& value) {
    Database& database = *node_.store().database();
    ASSERT_TRUE(database.db()->Put({}, database.family(family), AsSlice(key), value).ok());
  }
  std::vector<std::string> Problems() {
    node_.store().Stop();
    return VerifyStore(node_.directory().string()).problems;
  }

  StoreNode node_;
};

TEST_F(PayloadsTest, OneIsKeptOverCrashesUntilTheLastQueueLetsGoInAnyWay) {
  EnqueueForAll();
  ASSERT_TRUE(node_.Crash().ok());
  EXPECT_EQ(PayloadsAfterCheckpoint(&node_), 1U);
  EXPECT_THAT(node_.Sessions().at(6).payloads, ::testing::SizeIs(1));
  Record(1, session::Completed{1, 0});
  Record(2, session::Ended{});
  Record(3, session::DroppedOldest{2, 1, 0});
  ASSERT_TRUE(node_.Crash().ok());
  Record(4, session::Completed{1, 0});
  Record(5, session::Completed{1, 0});
  Record(6, session::Sent{1, 1});
  Record(6, session::DroppedOldest{2, 0, 0});  // what was sent stays
  EXPECT_EQ(PayloadsAfterCheckpoint(&node_), 1U);
  ASSERT_TRUE(node_.Crash().ok());
  EXPECT_THAT(node_.Payloads(6), ElementsAre(Image('a')));
  Record(6, session::Completed{1, 0});
  ASSERT_TRUE(node_.Crash().ok());
  EXPECT_EQ(PayloadsAfterCheckpoint(&node_), 0U);
  // The same bytes come again.
  ASSERT_TRUE(node_.Settle(node_.Enqueue(1, 2, Image('a'))));
  ASSERT_TRUE(node_.Crash().ok());
  EXPECT_THAT(node_.Payloads(1), ElementsAre(Image('a')));
}

TEST_F(PayloadsTest, ACheckpointAmidTheReplayDeletesNoneThatALaterLogNames) {
  for (uint64_t number = 1; number <= 3; ++number) {
    node_.Connect(number);
    ASSERT_TRUE(node_.Settle(node_.Enqueue(number, 1, Image(static_cast<char>('a' + number)))));
  }
  node_.options().checkpoint_bytes = 1;
  ASSERT_TRUE(node_.Crash().ok());
  EXPECT_THAT(node_.Payloads(3), ElementsAre(Image('d')));
}

TEST_F(PayloadsTest, VerifyFindsOtherBytes) {
  EnqueueForAll();
  Overwrite(Family::kBodies, BodyKey(kNoPartition, 1).view(), Image('b'));
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("is damaged")));
}

TEST_F(PayloadsTest, VerifyFindsWhatWouldNeverBeFreed) {
  EnqueueForAll();
  EXPECT_EQ(PayloadsAfterCheckpoint(&node_), 1U);
  Database& database = *node_.store().database();
  std::string use;
  const Key key = PayloadUseKey(StoreNode::Key(1), 1);
  ASSERT_TRUE(database.db()->Get({}, database.family(Family::kState), AsSlice(key), &use).ok());
  Overwrite(Family::kState, PayloadUseKey(StoreNode::Key(1), 9).view(), use);
  Overwrite(Family::kBodies, BodyKey(kNoPartition, 7).view(), Image('b'));
  EXPECT_THAT(Problems(),
              ElementsAre(HasSubstr("still holds a large payload"), HasSubstr("are never freed")));
}

TEST_F(PayloadsTest, VerifyFindsOneThatIsMissing) {
  EnqueueForAll();
  Database& database = *node_.store().database();
  const std::string key = PayloadKey(LargePayload(Image('a')).id().digest_view());
  ASSERT_TRUE(database.db()->Delete({}, database.family(Family::kState), key).ok());
  EXPECT_THAT(Problems(), ::testing::Contains(HasSubstr("is missing, 6 messages refer to it")));
}

// An owner and a follower of partition 1.
class CopiedPayloadsTest : public ::testing::Test {
 protected:
  CopiedPayloadsTest() {
    Begin(&owner_);
    Begin(&copy_);
    owner_.Connect(1);
    EXPECT_TRUE(owner_.Settle(owner_.Enqueue(1, 1, Image('a'))));
    std::vector<replication::Written> written;
    owner_.shard().logs()->TakeWritten(&written);
    frame_ = written.at(0).frames.at(0);
    frame_.payloads = nullptr;  // as it comes off a link
  }

  static void Begin(StoreNode* node) {
    for (session::PartitionId each = 0; each < StoreNode::kPartitions; ++each)
      node->shard().logs()->SetComplete(each, node->shard().logs()->Find(each).end.complete);
  }
  static replication::Payloads& PayloadsOf(StoreNode* node) {
    return *node->shard().logs()->payloads();
  }
  void Fetch(const replication::PayloadHolds& holds) {
    ASSERT_EQ(holds.size(), 1U);
    EXPECT_FALSE(holds[0]->stored);
    PayloadsOf(&owner_).Read({holds[0]->id, 7, nullptr});
    std::vector<replication::PayloadRead> read;
    for (; read.empty(); std::this_thread::yield())
      PayloadsOf(&owner_).TakeRead(&read);
    ASSERT_NE(read[0].payload, nullptr);
    ASSERT_TRUE(copy_.Settle(PayloadsOf(&copy_).Store(read[0].payload)));
    EXPECT_TRUE(holds[0]->stored);
  }

  StoreNode owner_{{.shared = true}};
  StoreNode copy_{{.shared = true}};
  replication::LogFrame frame_;
};

TEST_F(CopiedPayloadsTest, AFrameThatIsNotCompleteHoldsItsPayloadOverACrash) {
  EXPECT_LT(frame_.bytes->size(), 1'000U);
  replication::PayloadHolds holds = PayloadsOf(&copy_).Hold(frame_);
  Fetch(holds);
  ASSERT_TRUE(copy_.Settle(copy_.shard().logs()->Append(frame_)));
  ASSERT_TRUE(copy_.Crash().ok());
  Begin(&copy_);
  EXPECT_EQ(PayloadsAfterCheckpoint(&copy_), 1U);
  Begin(&copy_);
  copy_.shard().logs()->SetComplete(1, 1);
  EXPECT_THAT(copy_.Sessions(), ::testing::SizeIs(1));
  EXPECT_THAT(copy_.Payloads(1), ElementsAre(Image('a')));
  // The partition moves on.
  ASSERT_TRUE(copy_.Settle(copy_.shard().logs()->WriteState({1, /*first=*/true})));
  EXPECT_EQ(PayloadsAfterCheckpoint(&copy_), 0U);
}

TEST_F(CopiedPayloadsTest, OneWhoseFrameNeverCameIsDeletedAfterACrash) {
  Fetch(PayloadsOf(&copy_).Hold(frame_));
  ASSERT_TRUE(copy_.Crash().ok());
  EXPECT_EQ(PayloadsAfterCheckpoint(&copy_), 0U);
}

TEST_F(CopiedPayloadsTest, ASnapshotNamesItAndCanFetchItAfterTheQueueHasLetGo) {
  replication::Logs& logs = *owner_.shard().logs();
  logs.SetComplete(1, 1);
  std::shared_ptr<const void> lent = PayloadsOf(&owner_).HoldAll(1);
  logs.ReadState({1, session::kNoLsn, {}});
  std::vector<replication::StatePart> parts;
  for (; parts.empty(); std::this_thread::yield())
    logs.TakeState(&parts);
  EXPECT_LT(parts[0].bytes.size(), 1'000U);
  ASSERT_TRUE(owner_.Settle(owner_.shard().Append(StoreNode::Key(1), session::Completed{1, 0})));
  logs.SetComplete(1, 2);
  EXPECT_EQ(PayloadsAfterCheckpoint(&owner_), 1U);
  const replication::PayloadHolds holds = PayloadsOf(&copy_).Hold(parts[0]);
  Fetch(holds);
  ASSERT_TRUE(copy_.Settle(copy_.shard().logs()->WriteState(parts[0])));
  ASSERT_TRUE(copy_.Crash().ok());
  EXPECT_EQ(PayloadsAfterCheckpoint(&copy_), 1U);
  EXPECT_THAT(copy_.Payloads(1), ElementsAre(Image('a')));
  lent = nullptr;
  EXPECT_EQ(PayloadsAfterCheckpoint(&owner_), 0U);
}

}  // namespace
}  // namespace skein::storage
