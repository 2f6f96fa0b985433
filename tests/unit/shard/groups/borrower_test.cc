// Transient workers on a shard that serves no partition. The tests of groups also have such a
// layout.
#include <gmock/gmock.h>

#include <string>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

// Node 0 has the even partitions, all on its first shard. The worker is on its second shard.
class BorrowerTest : public testing::Test {
 protected:
  static constexpr uint32_t kPartitions = 8;
  static constexpr ShardId kLender = 0;
  static constexpr ShardId kBorrower = 1;

  BorrowerTest() {
    crew_.AllAway({"durable"});
    worker().durable = false;
    EXPECT_EQ(worker().shard, kBorrower);
  }
  Crew::Worker& worker() { return crew_["transient"]; }
  void Give(session::PartitionId partition, NodeNumber to) {
    crew_.node().Give(partition, to);
    crew_.RunUntil([&] { return crew_.node().OwnerOf(partition) == to; });
  }
  void ExpectEachJobOnce(int jobs) {
    crew_.Connect("durable");
    crew_.Finish(jobs);
    EXPECT_EQ(crew_.Sorted(), Numbers(1, jobs));
    EXPECT_EQ(crew_.Queued(), 0U);
  }

  Crew crew_{{.shards = 2, .nodes = 2, .copies = 2, .partitions = kPartitions}};
};

TEST_F(BorrowerTest, ThePubackWaitsForTheLender) {
  worker().appetite = 0;
  crew_.Join("transient");
  HeldMail held(&crew_.node());
  held.HoldFor<LoanRequest>(kLender);
  crew_.Publish(4);
  crew_.Run(100);
  EXPECT_EQ(worker().packet_ids.size(), 4U);
  EXPECT_THAT(crew_.acknowledged(), testing::IsEmpty());
  crew_.node().disk_runs = false;
  held.Deliver();
  crew_.Run(100);
  EXPECT_THAT(crew_.acknowledged(), testing::IsEmpty());
  crew_.node().disk_runs = true;
  crew_.Serve();
  EXPECT_EQ(crew_.acknowledged().size(), 4U);
  crew_.node().Crash();
  ExpectEachJobOnce(4);
}

TEST_F(BorrowerTest, AWorkerStaysWhenItsShardLosesItsLastPartitionAndWhenALoanIsRecalled) {
  Give(1, 0);
  worker().job_ms = 20;
  crew_.Join("transient");
  crew_.Publish(200);
  for (const session::PartitionId partition : {1, 0, 2, 4}) {
    Give(partition, 1);
    const size_t before = worker().done.size();
    crew_.Run(100);
    EXPECT_GT(worker().done.size(), before) << partition;
  }
  crew_.node().Crash();
  ExpectEachJobOnce(200);
}

TEST_F(BorrowerTest, AWorkerIsSentAwayWithTheLastPartitionOfItsNode) {
  worker().appetite = 0;
  crew_.Join("transient");
  crew_.Publish(50);
  for (session::PartitionId partition = 0; partition < kPartitions; partition += 2) {
    EXPECT_TRUE(crew_.Connected(worker()));
    Give(partition, 1);
  }
  EXPECT_FALSE(crew_.Connected(worker()));
  ExpectEachJobOnce(50);
}

TEST_F(BorrowerTest, TwoShardsThatBorrowFromEachOtherDoNotWaitForEachOther) {
  for (const char* const name : {"on shard 2", "on shard 3", "second"})
    crew_[name].durable = false;
  ASSERT_EQ(crew_["second"].shard, kLender);
  for (const session::PartitionId partition : {2, 4, 6})
    Give(partition, 1);
  crew_.Join("transient");
  crew_.Join("second");
  crew_.Publish(8);
  Give(1, 0);
  HeldMail held(&crew_.node());
  held.HoldFor<LoanAnswer>(kBorrower);
  crew_.node().Give(0, 1);
  crew_.RunUntil([&] { return held.size() > 0; });
  held.Hold(
      [](ShardId, ShardId, const Mail& mail) { return std::holds_alternative<LoanRequest>(mail); });
  crew_.Publish(8);
  held.Deliver();
  crew_.Run(100);
  EXPECT_EQ(crew_.acknowledged().size(), 16U);
}

TEST_F(BorrowerTest, AWorkerLeavesMoreThanAPageOfJobs) {
  worker().appetite = 0;
  crew_.Join("transient");
  crew_.Publish(1'100);
  crew_.Leave("transient");
  ExpectEachJobOnce(1'100);
}

TEST_F(BorrowerTest, TheLenderGoesOnWithReturnedJobsIfTheHandoverIsCalledOff) {
  worker().appetite = 0;
  crew_.Join("transient");
  crew_.Publish(50);
  HeldMail held(&crew_.node());
  held.Hold(
      [](ShardId, ShardId, const Mail& mail) { return std::holds_alternative<GroupOffer>(mail); });
  crew_.Leave("transient");
  held.Lose();
  held.HoldFor<LoanAnswer>(kBorrower);
  crew_.node().Give(0, 1);
  crew_.RunUntil([&] { return held.size() > 0; });
  crew_.node().Want(0, {0, 1});
  crew_.Run(100);
  held.Deliver();
  ExpectEachJobOnce(50);
  EXPECT_EQ(crew_.node().OwnerOf(0), 0);
}

}  // namespace
}  // namespace skein::shard::groups
