// Jobs that are under way while their ordered queue moves enter it in order (docs/adr/0069).
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

// Each of four nodes has one shard. The parameter is the QoS of the jobs.
class OrderedArrivalTest : public ::testing::TestWithParam<Qos> {
 protected:
  OrderedArrivalTest() {
    for (int key = 0; key < Crew::kKeys; ++key)
      crew_["publisher" + std::to_string(key)].shard = publisher();
    Publish(4);
  }
  Crew& crew() { return crew_; }
  Node& node() { return crew_.node(); }
  // The first, second and third owner of the queue.
  NodeNumber owner(int turn) const { return static_cast<NodeNumber>((first_owner_ + turn) % 4); }
  NodeNumber publisher() const { return owner(3); }
  void MoveQueueTo(NodeNumber heir) { node().Give(node().PartitionOf("$queue/g"), heir); }
  void Publish(int jobs) { crew_.Publish(jobs, GetParam()); }
  void ExpectInOrder(int jobs) {
    crew_.Join("a");
    crew_.Finish(static_cast<size_t>(jobs));
    EXPECT_EQ(crew_.Sorted(), Numbers(1, jobs));
    EXPECT_TRUE(KeysInOrder(crew_.done()));
  }

 private:
  static NodeOptions FourNodes() {
    NodeOptions options{.nodes = 4, .copies = 4, .partitions = 12};
    options.shares.usual = ShareStrategy::kHashTopic;
    return Declaring(options);
  }

  Crew crew_{FourNodes()};
  const NodeNumber first_owner_ = node().OwnerOf(node().PartitionOf("$queue/g"));
};
INSTANTIATE_TEST_SUITE_P(Jobs, OrderedArrivalTest,
                         ::testing::Values(Qos::kAtLeastOnce, Qos::kExactlyOnce));

TEST_P(OrderedArrivalTest, LaterJobsWaitForThoseThatHaveGoneToTheOldOwner) {
  HeldMail late(&node());
  late.HoldFor<ForwardedPublish>(owner(0));
  Publish(8);
  MoveQueueTo(owner(1));
  Publish(8);
  late.Deliver();
  ExpectInOrder(20);
}

TEST_P(OrderedArrivalTest, TheOldOwnerKeepsNoJobWhileItCannotReachTheNewOne) {
  HeldMail late(&node());
  late.Hold([this](ShardId from, ShardId to, const Mail& mail) {
    return from == publisher() && to == owner(0) && std::holds_alternative<ForwardedPublish>(mail);
  });
  Publish(8);
  auto jobs = late.Take();
  late.Hold([this](ShardId from, ShardId to, const Mail& mail) {
    return from == owner(1) && to == owner(0) && std::holds_alternative<RowChange>(mail);
  });
  MoveQueueTo(owner(1));
  Publish(8);
  for (HeldMail::Letter& job : jobs)
    node().Bring(job.from, job.to, std::move(job.mail));
  crew().Run(Limits().hold_ms + 1'000);
  late.Deliver();
  ExpectInOrder(20);
}

TEST_P(OrderedArrivalTest, TheyDoNotPassEachOtherIfTheQueueMovesAgain) {
  HeldMail late(&node());
  late.HoldFor<ForwardedPublish>(owner(0));
  Publish(8);
  MoveQueueTo(owner(1));
  auto jobs = late.Take();
  late.Hold([this](ShardId from, ShardId to, const Mail& mail) {
    return (from == owner(0) || from == publisher()) && to == owner(1) &&
           std::holds_alternative<ForwardedPublish>(mail);
  });
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (i == jobs.size() / 2) MoveQueueTo(owner(2));
    node().Bring(jobs[i].from, jobs[i].to, std::move(jobs[i].mail));
    node().Settle();
  }
  node().on_mail = nullptr;
  if (late.size() > 0) late.Deliver();  // only an old owner that passes jobs on has sent any
  ExpectInOrder(12);
}

// A worker's shard demands a restart for as long as a replaced owner still sends it offers.
TEST_P(OrderedArrivalTest, DemandedRestartsArePaced) {
  int restarts = 0;
  node().on_mail = [&](ShardId from, ShardId, Mail* mail) {
    auto* const report = std::get_if<LaneReport>(mail);
    if (report != nullptr && from == owner(1) && restarts < 1'000) {
      report->restart = true;
      ++restarts;
    }
    return true;
  };
  crew()["b"].shard = owner(1);
  crew().Join("b");
  crew().Run(500);
  EXPECT_GT(restarts, 1);
  EXPECT_LE(restarts, 20);
  node().on_mail = nullptr;
  ExpectInOrder(4);
}

}  // namespace
}  // namespace skein::shard::groups
