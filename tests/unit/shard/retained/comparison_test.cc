// What travels when nodes compare their retained messages.
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "tests/unit/shard/harness.h"

namespace skein::shard::retained {
namespace {

class ComparisonTest : public testing::Test {
 protected:
  static constexpr NodeNumber kNodes = 4;
  static constexpr int kTopics = 600;

  ComparisonTest() : node_({.nodes = kNodes, .fixed = true, .table_slice = 16}) {
    node_.Advance(1'000);
    node_.on_mail = [this](ShardId, ShardId, Mail* mail) {
      sent_ += std::holds_alternative<RetainedChange>(*mail) ? 1 : 0;
      return true;
    };
  }

  // As bytes, '-' sorts before '/'; as levels, after it.
  static std::string TopicOf(int number) {
    return (number % 2 == 0 ? "t/" : "t-") + std::to_string(number);
  }

  // Writes to the stores of the nodes from `first` to `last`.
  void Write(int number, const std::string& payload, NodeNumber first, NodeNumber last) {
    const std::string topic = TopicOf(number);
    node_.Sneak(1);
    for (NodeNumber each = first; each <= last; ++each) {
      node_.retained(each).Merge(
          mqtt::Message::Make({.topic = topic, .payload = payload, .received_at = node_.now()}),
          node_.now());
    }
  }

  void ExpectAllEqual() {
    for (NodeNumber each = 0; each < kNodes; ++each) {
      EXPECT_FALSE(node_.LacksRetained(each));
      EXPECT_EQ(node_.retained(each).Digest(node_.now()).buckets,
                node_.retained(0).Digest(node_.now()).buckets);
    }
  }

  Node node_;
  int sent_ = 0;
};

TEST_F(ComparisonTest, TwoNewNodesGetEachMessageOnce) {
  for (const NodeNumber each : {2, 3})
    node_.Kill(each);
  for (int number = 0; number < kTopics; ++number)
    Write(number, number % 10 == 0 ? "" : "x", 0, 1);
  for (const NodeNumber each : {2, 3}) {
    node_.Boot(each);
    for (NodeNumber peer = 0; peer < each; ++peer)
      node_.Join(each, peer);
  }
  node_.Settle();
  for (const NodeNumber each : {2, 3})
    node_.FinishBoot(each);
  node_.Settle();
  ExpectAllEqual();
  EXPECT_EQ(sent_, 2 * kTopics);
}

TEST_F(ComparisonTest, ANodeThatReturnsGetsWhatItMissedAndGivesWhatOnlyItHas) {
  node_.Kill(3);
  int differences = 0;
  std::mt19937 random(1);
  for (int number = 0; number < kTopics; ++number) {
    if (random() % 4 > 0) Write(number, "old", 0, 3);
    const std::string payload = random() % 3 == 0 ? "" : "new";
    if (random() % 4 == 0) {
      Write(number, payload, 0, 2);
      differences += 1;
    } else if (random() % 4 == 0) {
      Write(number, payload, 3, 3);
      differences += 3;
    }
  }
  node_.Revive(3);
  ExpectAllEqual();
  // A peer cannot tell a newer message from an older one by its fingerprint, so it sends its own.
  EXPECT_LT(sent_, 2 * differences);
}

TEST_F(ComparisonTest, AnotherPeerSendsTheRestWhenTheFirstOneFails) {
  node_.Kill(3);
  for (int number = 0; number < kTopics; ++number)
    Write(number, "x", 0, 2);
  node_.Boot(3);
  for (const NodeNumber peer : {0, 1, 2})
    node_.Join(3, peer);
  node_.FinishBoot(3);
  while (sent_ < kTopics / 2)
    node_.Step();
  EXPECT_TRUE(node_.LacksRetained(3));
  node_.Part(0, 3);
  node_.Settle();
  ExpectAllEqual();
  EXPECT_EQ(sent_, kTopics);
}

TEST_F(ComparisonTest, ACatchUpIsAwaitedUntilItStalls) {
  node_.Kill(3);
  for (int number = 0; number < kTopics; ++number)
    Write(number, "x", 0, 2);
  node_.Boot(3);
  for (const NodeNumber peer : {0, 1, 2})
    node_.Join(3, peer);
  node_.FinishBoot(3);
  while (sent_ < kTopics / 2) {
    node_.Sneak(AntiEntropy::kLongestStallMs / 8);
    node_.Step();
  }
  EXPECT_TRUE(node_.LacksRetained(3));
  node_.mail_runs = false;
  node_.Advance(AntiEntropy::kLongestStallMs);
  EXPECT_FALSE(node_.LacksRetained(3));
}

// One topic changes so often that node 1 is always one message behind node 0.
class BusyTopicTest : public testing::Test {
 protected:
  static constexpr TimeMs kDigestMs = 10'000;

  BusyTopicTest() {
    node_.on_mail = [this](ShardId, ShardId, Mail* mail) {
      const auto* const question = std::get_if<RetainedQuestion>(mail);
      pages_ += question != nullptr && question->kind == RetainedQuestion::Kind::kPage ? 1 : 0;
      return true;
    };
  }

  void PassDigests(int digests) {
    for (; digests > 0; --digests) {
      for (NodeNumber each = 0; each < node_.nodes(); ++each) {
        const TimeMs written = node_.now() - (each == 1 ? 1 : 0);
        node_.retained(each).Merge(
            mqtt::Message::Make({.topic = "busy", .payload = "x", .received_at = written}),
            node_.now());
      }
      node_.Advance(kDigestMs);
    }
  }

  Node node_{{.nodes = 3, .fixed = true, .digest_interval_ms = kDigestMs}};
  int pages_ = 0;
};

TEST_F(BusyTopicTest, StartsNoRepair) {
  PassDigests(100);
  EXPECT_EQ(pages_, 0);
}

TEST_F(BusyTopicTest, DoesNotHideWhatAFailedNodeHasLeftWithOnePeer) {
  const auto bucket_of = [](const std::string& topic) {
    return routing::RetainedBucket(routing::EncodeRetainedKey(topic));
  };
  std::string topic = "t";
  for (int number = 0; bucket_of(topic) != bucket_of("busy"); ++number)
    topic = "t" + std::to_string(number);
  node_.retained(0).Merge(
      mqtt::Message::Make({.topic = topic, .payload = "last", .received_at = node_.now()}),
      node_.now());
  node_.Kill(2);
  PassDigests(2);
  EXPECT_EQ(node_.Retains(1, topic), "last");
  pages_ = 0;
  PassDigests(10);
  EXPECT_EQ(pages_, 0);
}

}  // namespace
}  // namespace skein::shard::retained
