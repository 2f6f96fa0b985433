#include "broker/shard/jobs/queue_walker.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::jobs {
namespace {

// The walker is reached through the parts that use it.
class QueueWalkTest : public testing::Test {
 protected:
  using State = receipts::Withdrawal::State;

  QueueWalkTest() { scene_.Away({"c", "in"}); }

  Core& core() { return scene_.node().core(); }
  std::shared_ptr<inspect::OperatorDesk::Peek> Peek(size_t limit, uint64_t after) {
    bool busy = false;
    auto peek = core().desk().PeekQueue(scene_.IdOf("c"), limit, &busy, after);
    scene_.node().Settle();
    return peek;
  }
  // Each message's number is its sequence.
  std::string IdOf(uint64_t number) {
    return receipts::MessageId(scene_.session("c").key, number,
                               *Peek(1, number - 1)->messages.at(0).message);
  }
  auto BeginWithdrawal(const std::string& id) {
    return core().withdrawals().Begin(scene_.IdOf("c"), id);
  }

  QueueScene scene_{NodeOptions()};
};

TEST_F(QueueWalkTest, APeekSaysWhereTheNextOneGoesOn) {
  scene_.Publish({.topic = "in", .count = 25, .payload_bytes = 10});
  BeginWithdrawal(IdOf(11));
  scene_.node().Settle();
  std::vector<int> seen;
  std::shared_ptr<inspect::OperatorDesk::Peek> peek;
  for (uint64_t after = 0; peek == nullptr || !peek->end; after = peek->read_to) {
    peek = Peek(10, after);
    for (const session::StoredDelivery& each : peek->messages)
      seen.push_back(static_cast<int>(each.sequence));
  }
  std::vector<int> expected = Numbers(1, 25);
  std::erase(expected, 11);
  EXPECT_EQ(seen, expected);
}

TEST_F(QueueWalkTest, AWalkEndsAtItsLastSequence) {
  scene_.Publish({.topic = "in", .count = 3, .payload_bytes = 10});
  const std::string id = IdOf(2);
  for (const State expected : {State::kWithdrawn, State::kNotQueued}) {
    const auto withdrawal = BeginWithdrawal(id);
    scene_.node().Settle();
    EXPECT_EQ(withdrawal->state, expected);
  }
  EXPECT_EQ(scene_.Drain("c"), (std::vector{1, 3}));
}

TEST_F(QueueWalkTest, AWalkWithoutAFreeReadPauses) {
  scene_.Publish({.topic = "in", .count = 1, .payload_bytes = 10});
  const std::string id = IdOf(1);
  for (size_t i = 0; i < receipts::Withdrawals::kReads; ++i)
    EXPECT_EQ(BeginWithdrawal(id)->state, State::kReading);
  EXPECT_EQ(BeginWithdrawal(id)->state, State::kBusy);
  scene_.node().Settle();
  EXPECT_EQ(scene_.session("c").waiting_messages(), 0U) << "a walk goes on without its asker";
}

TEST_F(QueueWalkTest, TheEndOfItsSessionInterruptsAWalk) {
  scene_.Publish({.topic = "in", .count = 1, .payload_bytes = 10});
  const auto withdrawal = BeginWithdrawal(IdOf(1));
  session::Lsn lsn = {};
  core().desk().EndSession(scene_.IdOf("c"), &lsn);
  scene_.node().Settle();
  EXPECT_EQ(withdrawal->state, State::kBusy);
}

}  // namespace
}  // namespace skein::shard::jobs
