// Messages with a due time, from PUBLISH to their subscribers. Faults at random are the
// simulator's.
#include "broker/shard/schedule/schedule.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/unit/shard/transcript.h"

namespace skein::shard::schedule {
namespace {

// The durable session `d` subscribes to t/#, and `p` publishes.
class ScheduleTest : public testing::Test {
 protected:
  void Begin(const NodeOptions& options = {}) {
    t_.emplace(options);
    Play("d> connect keep expiry=100000\nd< connack\nd> subscribe 1 t/# q2\nd< suback 1 0x02");
    Play("p> connect user=ann\np< connack");
  }
  void Play(const std::string& script) { t_->Play(script); }
  Node& node() { return t_->node(); }
  int64_t Waiting() {
    int64_t all = 0;
    for (ShardId shard = 0; shard < node().shards(); ++shard)
      all += node().stats(shard).scheduled_messages.value();
    return all;
  }
  inspect::PendingReport Scan(inspect::PendingQuery query) {
    const auto report = std::make_shared<inspect::PendingReport>();
    query.patience_ms = 1'000;
    while (node().core().scheduled_scans().Step(query, report) != inspect::Question::Left::kNothing)
      node().Settle();
    return *report;
  }
  // Returns how many messages of 1,000 bytes the client could schedule.
  int Fill(const std::string& client) {
    const int64_t before = Waiting();
    for (int64_t last = -1; std::exchange(last, Waiting()) != last;)
      Offer(client);
    return static_cast<int>(Waiting() - before);
  }
  void Offer(const std::string& client) {
    const int64_t before = Waiting();
    t_->PlayAndCount(client + "> publish 1 $delayed/5/u bytes:1000 q1");
    EXPECT_LE(Waiting(), before + 1);
  }

  std::optional<Transcript> t_;
};

TEST_F(ScheduleTest, AMessageIsAcknowledgedFromTheDiskAndComesWhenItIsDue) {
  Begin();
  Play(R"(
    hold disk
    p> publish 1 $delayed/5/t/a m q1
    disk
    p< puback 1
    release disk
    wait 5000
    wait 20
    d< publish t/a m q1 #1
  )");
  EXPECT_EQ(Waiting(), 0);
  EXPECT_EQ(node().core().state().quota.budgets.Of("ann")->used, 0U);
}

TEST_F(ScheduleTest, MessagesOfOneTimeKeepTheirOrderAndTheirKind) {
  Begin();
  Play(R"(
    p> publish 1 $delayed/9/t/a late q1
    p< puback 1
    p> publish - $delayed/5/t/a 1
    p> publish 2 $delayed/5/t/a 2 q2
    p< pubrec 2
    p> publish 3 $delayed/5/t/a 3 q1 retain expiry=2
    p< puback 3
  )");
  EXPECT_FALSE(node().Retains(0, "t/a"));
  Play(R"(
    wait 5020
    d< publish t/a 1
    d< publish t/a 2 q2 #1
    d< publish t/a 3 q1 #2 expiry=2
  )");
  EXPECT_EQ(node().Retains(0, "t/a"), "3");
}

TEST_F(ScheduleTest, AnIdReplacesTheWaitingMessageOfItsTopicAlsoAfterACrash) {
  Begin();
  Play(R"(
    p> publish 1 $delayed/5/t/a old q1 correlation=x
    p< puback 1
    p> publish 2 $delayed/5/t/b other q1 correlation=x
    p< puback 2
    crash
    p> connect
    p< connack
    p> publish 1 $delayed/9/t/a new q1 correlation=x
    p< puback 1
    d> connect keep expiry=100000
    d< connack present
    wait 5020
    d< publish t/b other q1 #20001
    wait 4000
    d< publish t/a new q1 #20002
  )");
  EXPECT_EQ(Waiting(), 0);
}

TEST_F(ScheduleTest, ExpiryCountsFromTheDueTime) {
  Begin();
  Play(R"(
    p> publish 1 $delayed/5/t/a stale q1 expiry=10
    p< puback 1
    p> publish 2 $delayed/5/t/a fresh q1 expiry=60
    p< puback 2
    sneak 25500
    wait 1
    d< publish t/a fresh q1 #1 expiry=40
  )");
  EXPECT_EQ(node().Dropped(DropReason::kExpired), 1U);
}

TEST_F(ScheduleTest, AWrongTimeIsRefusedAndNothingIsStored) {
  Begin();
  Play(R"(
    p> publish 1 $delayed/soon/t/a m q1
    p< puback 1 0x83
    p> publish 2 $delayed/5/$SYS/a m q2
    p< pubrec 2 0x83
    p> publish 3 $skeinmq/scheduled/1/1/1/t/a m q1
    p< puback 3 0x87
    o> connect v311
    o< connack
    o> publish 1 $delayed/5 m q1
    o< closed
  )");
  EXPECT_EQ(Waiting(), 0);
}

TEST_F(ScheduleTest, BeforeItsClusterVersionThePrefixIsAnOrdinaryLevel) {
  Begin({.cluster_version = kOldestClusterVersion});
  Play("p> publish 1 $delayed/5/t/a m q1\np< puback 1 0x10");
  EXPECT_EQ(Waiting(), 0);
}

TEST_F(ScheduleTest, AFullQueueHoldsBackItsTopicInOrderAndNoOther) {
  Begin({.partitions = 1,
         .queue_rules = {
             {.client_id = "f", .max_queued_messages = 1, .when_full = WhenFull::kRefuse}}});
  Play(R"(
    f> connect keep expiry=100000
    f< connack
    f> subscribe 1 full q1
    f< suback 1 0x01
    f drops
    p> publish 1 full 0 q1
    p< puback 1
    p> publish 2 $delayed/1/full 1 q1
    p< puback 2
    p> publish 3 $delayed/2/full 2 q1
    p< puback 3
    p> publish 4 $delayed/2/t/a free q1
    p< puback 4
    wait 1020
    wait 1000
    d< publish t/a free q1 #1
    f> connect keep expiry=100000
    f< connack present
    f< publish full 0 q1 #1
    wait 1100
    f< publish full 1 q1 #2
    f< publish full 2 q1 #3
  )");
  EXPECT_EQ(Waiting(), 0);
}

TEST_F(ScheduleTest, OneUserTakesAQuarterOfTheQuotaAndLeavesRoomForTheNext) {
  NodeOptions options;
  options.limits.max_total_queued_bytes = 100'000;
  Begin(options);
  Play("q> connect user=bob\nq< connack");
  EXPECT_NEAR(Fill("p"), 22, 1);
  EXPECT_NEAR(Fill("q"), 11, 1);
  EXPECT_EQ(node().Dropped(DropReason::kScheduleFull), 2U);
}

TEST_F(ScheduleTest, ARefusedQos2MessageThatComesAgainNeedsRoomLikeAnyOther) {
  NodeOptions options;
  options.limits.max_total_queued_bytes = 100'000;
  Begin(options);
  Play(R"(
    o> connect v311 keep
    o< connack
    o> publish 1 $delayed/5/u bytes:60000 q2
    o< closed
    o> connect v311 keep
    o< connack present
    o> publish 1 $delayed/5/u bytes:60000 q2 dup
    o< closed
  )");
  EXPECT_EQ(Waiting(), 0);
}

TEST_F(ScheduleTest, ACrashBeforeItsRemovalDoesNotRepeatAQos2Message) {
  Begin();
  Play("d drops\np> publish 1 $delayed/1/t/a m q2\np< pubrec 1\nhold disk\nwait 1020");
  node().MakeDurable(0);
  Play("crash\nrelease disk\nwait 20");
  EXPECT_EQ(Waiting(), 0);
  EXPECT_EQ(node().session("d")->stored.messages, 1U);
}

TEST_F(ScheduleTest, AScanListsInPagesAndWithdrawsByIdOrFilter) {
  Begin();
  for (const char* const rest : {"t/a m correlation=x", "t/a m correlation=y", "t/a m", "t/b m"})
    Play(std::string("p> publish 1 $delayed/5/") + rest + " q1\np< puback 1");
  size_t rows = 0;
  for (std::optional<inspect::PendingPlace> from(std::in_place); from;) {
    const inspect::PendingReport page = Scan({.filter = "t/#", .rows = 1, .from = *from});
    rows += page.scheduled_rows.size();
    from = page.next;
  }
  EXPECT_EQ(rows, 4U);
  EXPECT_EQ(Scan({.id = "x", .withdraws = true}).withdrawn, 1U);
  EXPECT_EQ(Scan({.filter = "t/a", .withdraws = true}).withdrawn, 2U);
  Play(
      "crash\nd> connect keep expiry=100000\nd< connack present\nwait 5020\nd< publish t/b m q1 "
      "#20001");
}

TEST_F(ScheduleTest, MessagesSpreadOverTheShardsOfAllNodes) {
  Begin({.shards = 2, .nodes = 3, .copies = 2});
  for (int i = 0; i < 60; ++i)
    Play("p> publish 1 $delayed/5/u/" + std::to_string(i) + " m q1\np< puback 1");
  for (ShardId shard = 0; shard < node().shards(); ++shard)
    EXPECT_GT(node().stats(shard).scheduled_messages.value(), 0) << int{shard};
  Play("wait 5020");
  EXPECT_EQ(Waiting(), 0);
}

}  // namespace
}  // namespace skein::shard::schedule
