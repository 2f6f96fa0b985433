// The index of a stream finds what a scan finds, and goes with its messages.
#include "storage/rocksdb/topic_index.h"

#include <algorithm>
#include <string>
#include <vector>

#include "broker/routing/topic.h"
#include "gmock/gmock.h"
#include "storage/rocksdb/keys.h"
#include "tests/unit/storage/rocksdb/state_node.h"

namespace skein::storage {
namespace {

class TopicIndexTest : public ::testing::Test {
 protected:
  // The messages lie on both sides of a segment's end.
  static constexpr uint64_t kFirst = kSegment - 1'500;
  static constexpr uint64_t kEnd = kSegment + 1'500;

  static std::string TopicAt(uint64_t sequence) {
    if (sequence % 100 == 0) return "rare";
    return sequence % 100 < 3 ? "rare/" + std::to_string(sequence % 100) + "/x"
                              : "many/" + std::to_string(sequence % 7);
  }
  void SetUp() override {
    node_.Connect(1, "$stream/past")->set_of_stream(true);
    for (uint64_t sequence = kFirst; sequence < kEnd; ++sequence) {
      v1::Message* const message = node_.Enqueue(1, sequence)->mutable_message();
      message->set_topic(TopicAt(sequence));
      message->set_payload("x");
    }
    node_.Commit();
  }
  // In pages of 40, with the messages that do not match.
  std::vector<uint64_t> Read(const std::string& filter, bool backwards, uint64_t from = 1,
                             uint64_t below = kEnd) {
    std::vector<uint64_t> all;
    for (bool end = false; !end;) {
      const auto page = node_.Read(1, from, 40, UINT64_MAX, {below, filter, backwards});
      for (const session::StoredDelivery& entry : page.entries)
        all.push_back(entry.sequence);
      (backwards ? below : from) = page.next;
      end = page.end;
    }
    return all;
  }
  void DropBelow(uint64_t below, uint64_t messages) {
    v1::DroppedOldest* const dropped = node_.Add(1)->mutable_dropped_oldest();
    dropped->set_below(below);
    dropped->set_messages(messages);
    dropped->set_cost(messages);
    node_.Commit();
  }
  size_t IndexKeys() {
    node_.SweepAll();
    node_.Checkpoint();
    const Key prefix = StateKey(node_.partition(), StateKind::kTopicIndex, 1);
    return node_.Family(Family::kState, prefix.view()).size();
  }

  StateNode node_;
};

TEST_F(TopicIndexTest, FindsEachMatchInBothDirections) {
  for (const std::string filter :
       {"rare", "rare/#", "rare/+/x", "many/3", "many/+", "+/1/x", "no"}) {
    const auto differs = [&](uint64_t at) {
      return !routing::TopicMatchesFilter(TopicAt(at), filter);
    };
    std::vector<uint64_t> wanted;
    for (uint64_t sequence = kFirst + 70; sequence < kEnd - 70; ++sequence) {
      if (!differs(sequence)) wanted.push_back(sequence);
    }
    for (const bool backwards : {false, true}) {
      std::vector<uint64_t> got = Read(filter, backwards, kFirst + 70, kEnd - 70);
      // Only a filter that begins with a wildcard has to read other messages here.
      if (filter[0] == '+' || filter == "many/+") std::erase_if(got, differs);
      if (backwards) std::ranges::reverse(got);
      EXPECT_EQ(got, wanted) << filter << (backwards ? " backwards" : "");
    }
  }
}

TEST_F(TopicIndexTest, FollowsFromTheLogAfterACrashAlsoForASharedBody) {
  node_.Connect(2, "client");
  const uint64_t body = node_.AddBody("shared");
  node_.Enqueue(1, kEnd)->set_body(body);
  node_.Enqueue(2, 1)->set_body(body);
  node_.Commit();
  node_.Crash();
  EXPECT_THAT(Read("t", false, 1, kEnd + 1), ::testing::ElementsAre(kEnd));
  EXPECT_EQ(Read("rare", false).size(), 30U);
}

TEST_F(TopicIndexTest, AnErasedMessageLeavesTheIndexAndItsBodyAlsoIfTheLogIsReplayed) {
  const uint64_t body = node_.AddBody("shared");
  node_.Enqueue(1, kEnd)->set_body(body);
  node_.Commit();
  EXPECT_EQ(IndexKeys(), 3'001U);
  v1::Erased* const erased = node_.Add(1)->mutable_erased();
  erased->set_sequence(kEnd);
  erased->set_topic("t");
  erased->set_body(node_.Read(1, kEnd).entries.at(0).body);
  node_.Commit();
  node_.Flush();  // the entry is ahead of the row
  node_.Crash();
  EXPECT_THAT(Read("#", false, kEnd - 1, kEnd + 1), ::testing::ElementsAre(kEnd - 1));
  EXPECT_EQ(IndexKeys(), 3'000U);
  EXPECT_THAT(node_.Family(Family::kBodies), ::testing::IsEmpty());
}

TEST_F(TopicIndexTest, RetentionDeletesWholeSegmentsAndTheEndAllOthers) {
  DropBelow(kFirst + 1'000, 1'000);
  EXPECT_EQ(IndexKeys(), 3'000U);
  EXPECT_EQ(Read("rare", false).size(), 20U);
  DropBelow(kFirst + 2'000, 1'000);
  EXPECT_EQ(IndexKeys(), 1'500U);
  EXPECT_EQ(Read("rare", true).size(), 10U);
  node_.Add(1)->mutable_ended();
  node_.Commit();
  EXPECT_EQ(IndexKeys(), 0U);
}

}  // namespace
}  // namespace skein::storage
