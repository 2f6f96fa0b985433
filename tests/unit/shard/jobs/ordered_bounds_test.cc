// An ordered queue's bounds apply to its workers, but take nothing from them that was safe.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::groups {
namespace {

NodeOptions Ordered(DeclaredQueue queue) {
  NodeOptions options;
  queue.name = "q";
  queue.from = "job";
  options.queues = {queue};
  options.shares.usual = ShareStrategy::kHashTopic;
  return options;
}

// The worker acknowledges nothing.
void HireAndPublish(Transcript* t, const std::string& terms, int jobs, int bytes) {
  t->PlayAndCount("w> connect id=w " + terms);
  t->PlayAndCount("w> subscribe 1 $share/q/job q1");
  t->PlayAndCount("wait 200");
  t->PlayAndCount("p> connect");
  for (int i = 0; i < jobs; ++i)
    t->PlayAndCount(absl::StrCat("p> publish 1 job bytes:", bytes, " q1"));
}

uint64_t WaitingWith(Transcript* t, std::string_view client_id) {
  const session::Session* const session = t->node().core().state().sessions.Find(client_id);
  return session == nullptr ? 0 : session->unsent_messages();
}

TEST(OrderedBoundsTest, RunningJobsTakeNoRoomFromWaitingOnes) {
  Transcript t(Ordered({.max_bytes = 10'000}));
  HireAndPublish(&t, "keep expiry=100 rm=3", 3 + 2, 3'000);
  EXPECT_EQ(WaitingWith(&t, "w"), 2U);
}

TEST(OrderedBoundsTest, ATransientWorkerKeepsItsMemoryLimitAndNoJobIsDropped) {
  NodeOptions options = Ordered({.max_bytes = 1'000'000, .when_full = QueueRule::WhenFull::kDrop});
  options.limits.max_session_memory = 20'000;
  Transcript t(options);
  HireAndPublish(&t, "rm=1", 10, 3'000);
  EXPECT_EQ(WaitingWith(&t, "w"), 5U);
  EXPECT_EQ(t.node().Dropped(DropReason::kQueueBytes), 0U);
}

TEST(OrderedBoundsTest, NoBacklogIsCutBeforeTheUpgradeIsFinalized) {
  for (const uint32_t version : {3U, 4U}) {
    NodeOptions options = Ordered({.max_messages = 2});
    options.cluster_version = version;
    Transcript t(options);
    HireAndPublish(&t, "keep expiry=100 rm=1", 1 + 5, 10);
    EXPECT_EQ(WaitingWith(&t, "w"), version == 3 ? 5U : 2U);
  }
}

TEST(OrderedBoundsTest, AWorkersOwnFullQueueRefusesNoJob) {
  NodeOptions options = Ordered({.max_messages = 100, .when_full = QueueRule::WhenFull::kRefuse});
  options.queue_rules = {{"", "w", 1, 0, QueueRule::Drop::kDefault, QueueRule::WhenFull::kRefuse}};
  Transcript t(options);
  HireAndPublish(&t, "keep expiry=100", 0, 0);
  t.Play(R"(
    w> subscribe 2 news q1
    w< suback 2 0x01
    w drops
    p> publish 1 news x q1
    p< puback 1
    idle> connect
    idle< connack
    idle> subscribe 1 $share/q/job q1
    idle< suback 1 0x01
  )");
  for (int i = 0; i < 20; ++i)
    t.Play("wait 100");
  t.Play(R"(
    p> publish 2 job x q1
    idle< publish job x q1 #1
    p< puback 2
  )");
}

}  // namespace
}  // namespace skein::shard::groups
