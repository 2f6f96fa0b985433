// A copy that was offline: it catches up from the log, or gets a snapshot that replaces it only
// when it is whole. See three_nodes.h for the cast; the copy of a partition is with the next node.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/support/client_packets.h"
#include "tests/unit/shard/queue_scene.h"
#include "tests/unit/shard/three_nodes.h"

namespace skein::shard::partition {
namespace {

// The session "s" is on shard 2, of node 1; node 2 has its copy.
class CatchUp {
 public:
  explicit CatchUp(uint64_t max_catch_up_bytes = Limits().max_catch_up_bytes)
      : scene_(Options(max_catch_up_bytes)) {
    scene_.Away({"s", "t", 2});
    partition_ = clients::PartitionOf(scene_.IdOf("s"), kMaxPartitions);
    Publish(20);
    node().on_mail = [this](ShardId from, ShardId to, Mail* mail) {
      const bool lost = cuts_snapshots && parts > 0 && from == 2 && to == 4;
      if (!lost) Count(*mail);
      return !lost;
    };
  }

  Node& node() { return scene_.node(); }
  QueueScene& scene() { return scene_; }
  session::PartitionId partition() const { return partition_; }
  JournalStore& StoreOf(NodeNumber at) { return node().store(static_cast<ShardId>(2 * at)); }

  void Publish(int count) {
    EXPECT_EQ(scene_.Publish({"t", count, 0}).size(), static_cast<size_t>(count));
  }
  void Wait(int looks = 10) {
    for (int i = 0; i < looks; ++i)
      node().Advance(Copies::kLookMs);
  }
  // Its copy is dropped when it misses a frame: that of another session's CONNECT.
  void Kill(NodeNumber at) {
    node().Kill(at);
    Wait();
    testing_support::ConnectOptions options;
    options.version = mqtt::ProtocolVersion::k311;
    options.clean_start = false;
    for (int i = 0; i == 0 || clients::PartitionOf(options.client_id, kMaxPartitions) != partition_;
         ++i)
      options.client_id = "other" + std::to_string(i);
    const int link = node().Open(0);
    node().Feed(link, testing_support::EncodeConnect(options));
    Wait();
    node().Drop(link);
    Wait();
  }
  void Revive(NodeNumber at) {
    node().Revive(at);
    Wait(40);
  }
  // All that node 1 has afterwards has come from node 2.
  void ReplaceOwner() {
    Kill(1);
    node().LoseDisk(1);
    Revive(1);
  }

  int frames = 0;               // with records, of the partition
  int parts = 0;                // of its snapshots
  bool cuts_snapshots = false;  // from node 1 to node 2 nothing follows the first part

 private:
  static NodeOptions Options(uint64_t max_catch_up_bytes) {
    NodeOptions options = ThreeNodes();
    options.copies = 2;
    options.limits.max_catch_up_bytes = max_catch_up_bytes;
    return options;
  }
  void Count(const Mail& mail) {
    if (const auto* frame = std::get_if<CopiedFrame>(&mail))
      frames += frame->partition == partition_ && !frame->frame.bare ? 1 : 0;
    if (const auto* state = std::get_if<CopiedState>(&mail))
      parts += state->part.partition == partition_ ? 1 : 0;
  }

  QueueScene scene_;
  session::PartitionId partition_ = 0;
};

TEST(CatchUpTest, ACopyGetsOnlyTheFramesThatItHasMissed) {
  CatchUp test;
  test.Kill(2);
  test.Publish(10);
  ASSERT_FALSE(test.node().HasCopy(test.partition(), 2));
  test.Revive(2);
  EXPECT_TRUE(test.node().HasCopy(test.partition(), 2));
  EXPECT_EQ(test.parts, 0);
  EXPECT_GE(test.frames, 10);
  EXPECT_LE(test.frames, 15);
  test.ReplaceOwner();
  EXPECT_EQ(test.scene().Drain("s"), Numbers(1, 30));
}

TEST(CatchUpTest, SoDoesAnOwnerFromTheNodeThatTookOver) {
  CatchUp test;
  test.Kill(1);
  test.Publish(10);
  test.Revive(1);
  EXPECT_EQ(test.node().OwnerOf(test.partition()), 1);
  EXPECT_EQ(test.parts, 0);
  EXPECT_EQ(test.scene().Drain("s"), Numbers(1, 30));
  EXPECT_TRUE(test.StoreOf(1).set_aside().empty());
}

TEST(CatchUpTest, TheTailIsFreedWhenAllAreInSync) {
  CatchUp test;
  const LocalCopy& copy = test.node().core(2).copies().table()[test.partition()];
  test.Kill(2);
  test.Publish(10);
  EXPECT_GE(copy.frames.size(), 10u);
  test.Revive(2);
  EXPECT_TRUE(copy.frames.empty());
}

TEST(CatchUpTest, BeyondTheBoundTheCopyGetsASnapshot) {
  CatchUp test(/*max_catch_up_bytes=*/2'000);
  test.Kill(2);
  test.Publish(30);
  EXPECT_TRUE(test.node().core(2).copies().table()[test.partition()].frames.empty());
  test.Revive(2);
  EXPECT_TRUE(test.node().HasCopy(test.partition(), 2));
  EXPECT_GT(test.parts, 0);
  EXPECT_TRUE(test.StoreOf(2).set_aside().empty());
  test.ReplaceOwner();
  EXPECT_EQ(test.scene().Drain("s"), Numbers(1, 50));
}

// Node 2 returns with an empty disk, over a link that carries 400 kB a step from shard 2.
class GrowingQueueTest : public testing::Test {
 protected:
  static constexpr TimeMs kStepMs = 500;
  static constexpr size_t kPayloadBytes = 100'000;

  GrowingQueueTest() {
    for (const char* id : {"a", "b", "c", "d", "e", "f"}) {
      test_.scene().Away({id, "quiet", 2});
      quiet_.push_back(test_.node().PartitionOf(test_.scene().IdOf(id)));
    }
    test_.Kill(2);
    Grow(30);
    test_.node().LoseDisk(2);
    test_.node().on_mail = [this](ShardId from, ShardId to, Mail* /*mail*/) {
      test_.node().mail_runs &= !(from == 2 && to == 4 && Sender().needs_snapshot);
      return true;
    };
    test_.node().Revive(2);
    test_.node().mail_runs = false;
  }

  const LocalCopy& Copy() { return test_.node().core(2).copies().table()[test_.partition()]; }
  const Follower& Sender() { return Copy().followers.front(); }
  void Grow(int messages) {
    for (; messages > 0; --messages) {
      std::string payload = std::to_string(++last_);
      payload.resize(kPayloadBytes, ' ');
      test_.node().core(2).desk().Publish(
          mqtt::Message::Make({.topic = "t", .payload = payload, .qos = Qos::kAtLeastOnce}));
      test_.node().Settle();
    }
  }
  void Step(int messages) {
    Node& node = test_.node();
    Grow(messages);
    credit_ = std::min<int64_t>(credit_, 0) + (4 * int64_t{kPayloadBytes});
    for (int round = 0; round < 10; ++round) {
      for (ShardId from = 0; from < node.shards(); ++from) {
        for (ShardId to = 0; to < node.shards(); ++to)
          from == 2 && to == 4 ? node.DeliverBytes(from, to, &credit_) : node.DeliverMail(from, to);
      }
      node.Advance(kStepMs / 10);
    }
  }
  bool IsCopied() { return test_.node().HasCopy(test_.partition(), 2); }

  CatchUp test_{/*max_catch_up_bytes=*/2'000};
  std::vector<session::PartitionId> quiet_;
  int last_ = 20;
  int64_t credit_ = 0;
};

TEST_F(GrowingQueueTest, IsCopiedWhileItsFramesWaitOnTheDisk) {
  int steps = 0;
  for (; !IsCopied() && steps < 200; ++steps) {
    Step(3);
    ASSERT_LE(Copy().frames.size(), 30u) << "the frames are in memory";
  }
  ASSERT_TRUE(IsCopied());
  EXPECT_GT(steps, 20);
  test_.node().on_mail = nullptr;
  test_.node().mail_runs = true;
  test_.Wait();
  test_.ReplaceOwner();
  EXPECT_EQ(test_.scene().Drain("s"), Numbers(1, last_));
}

// Each answer takes a sync on a slow disk, in which time 3 MB more are queued.
TEST_F(GrowingQueueTest, OnAFastLinkSlowAnswersDoNotLimitTheCopy) {
  Node& node = test_.node();
  for (int steps = 0; !IsCopied() && steps < 60; ++steps) {
    Grow(30);
    node.Advance(kStepMs / 5);
    for (int round = 0; round < (Sender().gets_snapshot ? 1 : 10); ++round) {
      for (ShardId from = 0; from < node.shards(); ++from) {
        for (ShardId to = 0; to < node.shards(); ++to)
          node.DeliverMail(from, to);
        node.Settle();
      }
    }
  }
  EXPECT_TRUE(IsCopied());
}

TEST_F(GrowingQueueTest, FasterThanTheLinkItIsGivenUpAloudAndTheOthersAreCopied) {
  for (int steps = 0; steps < 110; ++steps)
    Step(5);
  EXPECT_FALSE(IsCopied());
  EXPECT_THAT(test_.scene().warnings(),
              testing::Contains(testing::ContainsRegex("copy.given_up .* faster than the link")));
  for (const session::PartitionId partition : quiet_)
    EXPECT_TRUE(test_.node().HasCopy(partition, 2)) << partition;
}

TEST(CatchUpTest, HalfOfASnapshotLeavesTheOldCopy) {
  CatchUp test(/*max_catch_up_bytes=*/2'000);
  test.Kill(2);
  test.Publish(30);
  test.cuts_snapshots = true;
  test.Revive(2);
  ASSERT_GT(test.parts, 0);
  test.Kill(1);
  test.node().Take(test.partition(), 2);  // as `cluster recover --lose-newer`
  test.cuts_snapshots = false;
  test.Revive(1);
  EXPECT_EQ(test.scene().Drain("s"), Numbers(1, 20));
}

// The owner has gone on from an older copy, with fewer frames than were lost or with more.
class SetAsideTest : public testing::TestWithParam<int> {};

TEST_P(SetAsideTest, ACopyWithFramesThatTheOwnerLacksIsSetAside) {
  CatchUp test;
  test.Kill(2);
  test.Publish(10);
  test.Kill(1);
  test.Revive(2);
  test.node().Take(test.partition(), 2);
  test.Wait();
  test.Publish(GetParam());
  test.Revive(1);
  EXPECT_TRUE(test.node().HasCopy(test.partition(), 1));
  EXPECT_TRUE(test.StoreOf(1).set_aside().Has(test.partition()));
  EXPECT_TRUE(test.StoreOf(2).set_aside().empty());
  const std::vector<std::string>& warnings = test.scene().warnings();
  EXPECT_TRUE(std::any_of(warnings.begin(), warnings.end(), [](const std::string& line) {
    return line.starts_with("copy.diverged");
  }));
}
INSTANTIATE_TEST_SUITE_P(Frames, SetAsideTest, testing::Values(1, 25));

}  // namespace
}  // namespace skein::shard::partition
