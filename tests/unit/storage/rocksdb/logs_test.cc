// Logs that other nodes have, too: what is handed out, what a copy stores and cuts, what follows
// from it when it is complete, and what a crash leaves.
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "storage/rocksdb/verify.h"
#include "tests/unit/storage/rocksdb/store_node.h"

namespace skein::storage {
namespace {

using replication::FoundLog;
using replication::Kept;
using replication::LogFrame;
using replication::StatePart;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr uint64_t kSession = 1;  // in partition 1
// A payload of this size is still stored in its record, so it fills the parts of a snapshot.
constexpr size_t kInlineBytes = 16'000;

StoreOptions Shared() {
  StoreOptions options;
  options.shared = true;
  return options;
}

class LogsTest : public ::testing::Test {
 protected:
  LogsTest() {
    Begin(&owner_);
    Begin(&copy_);
  }

  static replication::Logs& Logs(StoreNode* node) { return *node->shard().logs(); }
  // As a shard does at its start. Returns what partition 1 has.
  static FoundLog Begin(StoreNode* node) {
    FoundLog found;
    for (session::PartitionId each = 0; each < StoreNode::kPartitions; ++each) {
      FoundLog one = Logs(node).Find(each);
      Logs(node).SetComplete(each, one.end.complete);
      if (each == 1) found = std::move(one);
    }
    return found;
  }
  static void Complete(StoreNode* node, uint64_t sequence, session::Lsn lsn) {
    Logs(node).SetComplete(1, sequence);
    Logs(node).SetDurable(lsn);
  }
  // One commit of the owner.
  LogFrame Write(uint64_t sequence, std::string_view payload) {
    if (sequence == 1) owner_.Connect(kSession);
    last_ = owner_.Enqueue(kSession, sequence, payload);
    EXPECT_TRUE(owner_.Settle(last_));
    std::vector<replication::Written> written;
    Logs(&owner_).TakeWritten(&written);
    EXPECT_THAT(written, SizeIs(1));
    EXPECT_EQ(written[0].last, last_);
    EXPECT_THAT(written[0].frames, SizeIs(1));
    return written[0].frames[0];
  }
  void Store(const LogFrame& frame) {
    ASSERT_TRUE(Logs(&copy_).Fits(frame));
    EXPECT_TRUE(copy_.Settle(Logs(&copy_).Append(frame)));
  }

  StoreNode owner_{Shared()};
  StoreNode copy_{Shared()};
  session::Lsn last_ = {};
};

TEST_F(LogsTest, AFrameIsReadWhenItIsComplete) {
  Write(1, "a");
  EXPECT_THAT(owner_.Sessions(), IsEmpty());
  Complete(&owner_, 1, last_);
  EXPECT_THAT(owner_.Payloads(kSession, last_), ElementsAre("a"));
  EXPECT_THAT(owner_.Sessions(), SizeIs(1));
}

TEST_F(LogsTest, ACopyHasTheSameState) {
  const std::vector<LogFrame> frames = {Write(1, "a"), Write(2, "b")};
  for (const LogFrame& frame : frames)
    Store(frame);
  EXPECT_THAT(copy_.Sessions(), IsEmpty());
  Complete(&copy_, 2, session::kNoLsn);
  EXPECT_THAT(copy_.Sessions(), SizeIs(1));
  EXPECT_THAT(copy_.Payloads(kSession), ElementsAre("a", "b"));
}

TEST_F(LogsTest, ADamagedFrameDoesNotFit) {
  LogFrame frame = Write(1, "a");
  auto bytes = std::make_shared<std::string>(*frame.bytes);
  bytes->back() ^= 1;
  frame.bytes = bytes;
  EXPECT_FALSE(Logs(&copy_).Fits(frame));
}

TEST_F(LogsTest, ACrashLeavesWhatIsNotCompleteBehindTheState) {
  const LogFrame one = Write(1, "a");
  Store(one);
  Complete(&owner_, 1, last_);
  const LogFrame two = Write(2, "b");  // says that one is complete
  Store(two);
  for (StoreNode* const node : {&owner_, &copy_}) {
    ASSERT_TRUE(node->Crash().ok());
    const FoundLog found = Begin(node);
    EXPECT_EQ(found.end.complete, 1u);
    EXPECT_EQ(found.end.complete_chain, one.chain);
    EXPECT_THAT(found.end.tail, ElementsAre(two.chain));
    ASSERT_THAT(found.tail, SizeIs(1));
    EXPECT_EQ(*found.tail[0].bytes, *two.bytes);
    EXPECT_THAT(node->Payloads(kSession), ElementsAre("a"));
    Complete(node, 2, session::kNoLsn);
    EXPECT_THAT(node->Sessions(), SizeIs(1));  // asks for what is complete by now
    EXPECT_THAT(node->Payloads(kSession), ElementsAre("a", "b"));
  }
}

TEST_F(LogsTest, WhatWasNotCompleteIsCut) {
  const LogFrame one = Write(1, "a");
  Store(one);
  Complete(&owner_, 1, last_);
  Store(Write(2, "lost"));
  Store(Write(3, "lost, too"));
  // Another owner goes on behind the first.
  StoreNode other{Shared()};
  Begin(&other);
  ASSERT_TRUE(other.Settle(Logs(&other).Append(one)));
  Complete(&other, 1, session::kNoLsn);
  session::Enqueued record;
  record.sequence = 2;
  record.message = StoreNode::Message("kept");
  ASSERT_TRUE(other.Settle(other.shard().Append(StoreNode::Key(kSession), record)));
  std::vector<replication::Written> written;
  Logs(&other).TakeWritten(&written);
  ASSERT_THAT(written, SizeIs(1));
  Store(written[0].frames[0]);
  ASSERT_TRUE(copy_.Crash().ok());
  EXPECT_THAT(Begin(&copy_).tail, SizeIs(1));
  Complete(&copy_, 2, session::kNoLsn);
  EXPECT_THAT(copy_.Sessions(), SizeIs(1));
  EXPECT_THAT(copy_.Payloads(kSession), ElementsAre("a", "kept"));
}

TEST_F(LogsTest, WhatIsKeptOutlivesTheProcess) {
  const Kept kept{7, 2, true, true, {{1, 99}, {3, 5}}};
  ASSERT_TRUE(owner_.Settle(Logs(&owner_).Keep(1, kept)));
  ASSERT_TRUE(owner_.Crash().ok());
  EXPECT_EQ(Begin(&owner_).kept, kept);
}

TEST_F(LogsTest, FramesThatAreKeptOutliveCheckpoints) {
  StoreOptions options = Shared();
  options.checkpoint_bytes = 1;
  StoreNode node(options);
  Begin(&node);
  node.Connect(kSession);
  const auto write = [&](uint64_t sequence) {
    const session::Lsn lsn = node.Enqueue(kSession, sequence, "a");
    ASSERT_TRUE(node.Settle(lsn));
    Complete(&node, sequence, lsn);
    EXPECT_THAT(node.Payloads(kSession, lsn), SizeIs(sequence));
  };
  const auto read = [&](uint64_t bytes) {
    Logs(&node).ReadFrames({1, 0, 0, 5, bytes});
    std::vector<replication::StoredFrames> answers;
    while (answers.empty())
      Logs(&node).TakeFrames(&answers);
    return answers.front();
  };
  Logs(&node).KeepFrames(1, true);
  for (uint64_t sequence = 1; sequence <= 8; ++sequence)
    write(sequence);
  EXPECT_THAT(read(1), SizeIs(1));
  const replication::StoredFrames frames = read(UINT64_MAX);
  EXPECT_THAT(frames, SizeIs(5));
  for (const LogFrame& frame : frames)
    Store(frame);
  Logs(&node).KeepFrames(1, false);
  for (uint64_t sequence = 9; sequence <= 12; ++sequence)
    write(sequence);
  EXPECT_THAT(read(UINT64_MAX), IsEmpty());
}

TEST_F(LogsTest, TheStateIsCopiedInPartsAndTheLogGoesOnBehindIt) {
  // What was there before goes.
  copy_.Connect(5, "old");
  ASSERT_TRUE(copy_.Settle(copy_.Enqueue(5, 1, "old")));
  Complete(&copy_, 1, copy_.shard().durable());
  EXPECT_THAT(copy_.Sessions(), SizeIs(1));
  constexpr uint64_t kMessages = 50;
  const std::string large(kInlineBytes, 'x');
  for (uint64_t i = 1; i <= kMessages; ++i)
    Write(i, large + std::to_string(i));
  Complete(&owner_, kMessages, last_);
  std::string from;
  size_t parts = 0;
  StatePart part;
  do {
    Logs(&owner_).ReadState({1, last_, from});
    std::vector<StatePart> read;
    while (read.empty())
      Logs(&owner_).TakeState(&read);
    ASSERT_THAT(read, SizeIs(1));
    part = read[0];
    from = part.next;
    ASSERT_TRUE(copy_.Settle(Logs(&copy_).WriteState(part)));
    ++parts;
  } while (!from.empty());
  EXPECT_GT(parts, 2u);
  EXPECT_EQ(part.sequence, kMessages);
  Logs(&copy_).SetComplete(1, kMessages);
  Store(Write(kMessages + 1, "behind"));
  ASSERT_TRUE(copy_.Crash().ok());
  EXPECT_THAT(Begin(&copy_).tail, SizeIs(1));  // the frame says that the others are complete
  Complete(&copy_, kMessages + 1, session::kNoLsn);
  EXPECT_THAT(copy_.Sessions(), SizeIs(1));
  const std::vector<std::string> payloads = copy_.Payloads(kSession);
  ASSERT_EQ(payloads.size(), kMessages + 1);
  EXPECT_EQ(payloads[kMessages - 1], large + std::to_string(kMessages));
  EXPECT_EQ(payloads[kMessages], "behind");
}

// The copy has "old"; the owner has other messages, in a snapshot that takes several batches.
class StagedSnapshotTest : public LogsTest {
 protected:
  StagedSnapshotTest() {
    copy_.Connect(kOld, "old");
    EXPECT_TRUE(copy_.Settle(copy_.Enqueue(kOld, 1, "old")));
    Complete(&copy_, 1, copy_.shard().durable());
    for (uint64_t i = 1; i <= kMessages; ++i)
      Write(i, std::string(kInlineBytes, 'x'));
    Complete(&owner_, kMessages, last_);
    do {
      Logs(&owner_).ReadState({1, last_, parts_.empty() ? "" : parts_.back().next});
      for (const size_t before = parts_.size(); parts_.size() == before;)
        Logs(&owner_).TakeState(&parts_);
      parts_.back().staged = true;
    } while (!parts_.back().next.empty());
  }
  void Stage(size_t count) {
    for (size_t i = 0; i < count; ++i)
      ASSERT_TRUE(copy_.Settle(Logs(&copy_).WriteState(parts_[i])));
  }
  void ExpectTheSnapshot(size_t messages) {
    const auto sessions = copy_.Sessions();
    ASSERT_THAT(sessions, SizeIs(1));
    EXPECT_EQ(sessions.begin()->first, kSession);
    EXPECT_EQ(sessions.begin()->second.queued_messages, messages);
    EXPECT_THAT(VerifyStore(copy_.directory()).problems, IsEmpty());
  }

  static constexpr uint64_t kOld = 5;
  static constexpr uint64_t kMessages = 350;
  std::vector<StatePart> parts_;
};

TEST_F(StagedSnapshotTest, ACrashBeforeTheLastPartLeavesTheOldCopy) {
  Stage(parts_.size() - 1);
  ASSERT_TRUE(copy_.Crash().ok());
  Begin(&copy_);
  Complete(&copy_, 1, session::kNoLsn);
  EXPECT_THAT(copy_.Sessions(), SizeIs(1));
  EXPECT_THAT(copy_.Payloads(kOld), ElementsAre("old"));
  Stage(parts_.size());
  ExpectTheSnapshot(kMessages);
}

TEST_F(StagedSnapshotTest, ACrashBehindTheLastPartLeavesTheSnapshot) {
  Stage(parts_.size());
  ASSERT_TRUE(copy_.Restart().ok());  // does not wait for the installation
  EXPECT_EQ(Begin(&copy_).end.complete, kMessages);
  ExpectTheSnapshot(kMessages);
}

TEST_F(StagedSnapshotTest, FramesAndReadsWaitUntilItIsInstalled) {
  const LogFrame behind = Write(kMessages + 1, "behind");
  Stage(2);  // and its sender begins again
  Stage(parts_.size());
  Logs(&copy_).SetComplete(1, kMessages + 1);
  Store(behind);
  ExpectTheSnapshot(kMessages + 1);
  EXPECT_FALSE(Logs(&copy_).IsInstalling(1));
}

TEST_F(StagedSnapshotTest, WhatIsSetAsideIsADataDirectory) {
  parts_.back().set_aside = true;
  Stage(parts_.size());
  ExpectTheSnapshot(kMessages);
  size_t folders = 0;
  for (const auto& entry : std::filesystem::directory_iterator(copy_.directory())) {
    if (!entry.path().filename().string().starts_with("set-aside-")) continue;
    ++folders;
    const VerifyReport report = VerifyStore(entry.path());
    EXPECT_THAT(report.problems, IsEmpty());
    EXPECT_EQ(report.frames, 1u) << "that of the old copy";
  }
  EXPECT_EQ(folders, 1u);
}

// Shards that ask at the same moment share a snapshot, which the first to finish must not end.
TEST_F(LogsTest, AllPartsAreOfOneMomentWhateverOtherShardsRead) {
  StoreOptions options = Shared();
  options.shards = 2;
  StoreNode node(options);
  replication::Logs& other = *node.shard(1).logs();
  const auto take = [](replication::Logs& logs) {
    std::vector<StatePart> read;
    while (read.empty())
      logs.TakeState(&read);
    return read[0];
  };
  constexpr uint64_t kInPartition0 = 4;
  node.Connect(kInPartition0);
  uint64_t sequence = 0;
  session::Lsn last = {};
  while (sequence < 50)
    ASSERT_TRUE(node.Settle(
        last = node.Enqueue(kInPartition0, ++sequence, std::string(kInlineBytes, 'x'))));
  for (int round = 0; round < 20; ++round) {
    Logs(&node).ReadState({0, last, {}});
    other.ReadState({1, session::kNoLsn, {}});
    StatePart part = take(Logs(&node));
    take(other);
    ASSERT_TRUE(node.Settle(last = node.Enqueue(kInPartition0, ++sequence, "later")));
    while (!part.next.empty()) {
      Logs(&node).ReadState({0, session::kNoLsn, part.next});
      part = take(Logs(&node));
    }
    ASSERT_EQ(part.sequence, sequence - 1);
  }
}

// A node that has left its cluster.
TEST_F(LogsTest, ANodeAloneTakesAllForComplete) {
  Write(1, "a");
  owner_.options().shared = false;
  ASSERT_TRUE(owner_.Crash().ok());
  EXPECT_THAT(owner_.Payloads(kSession), ElementsAre("a"));
}

}  // namespace
}  // namespace skein::storage
