// Each way in which a message leaves a session, and its receipt. Faults at random are the
// simulator's (--receipts).
#include "broker/shard/receipts/receipts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "tests/unit/shard/transcript.h"

namespace skein::shard::receipts {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;
using State = Withdrawal::State;

// The device `d` subscribes to c/#, `p` sends it commands, and an offline session gets the
// receipts.
class ReceiptsTest : public testing::Test {
 protected:
  void Begin(NodeOptions options = {}, const std::string& device = "") {
    options.receipt_filters = {"c/+"};
    t_.emplace(options);
    Collect();
    Play("d> connect keep expiry=100 " + device + "\nd< connack");
    Play("d> subscribe 1 c/# q2\nd< suback 1 0x02\np> connect\np< connack");
  }
  void Play(const std::string& script) { t_->Play(script); }
  Node& node() { return t_->node(); }
  void Queue(const std::string& name, const std::string& rest = "m") {
    Play("p> publish 1 c/" + name + " " + rest + " q1\np< puback 1");
  }

  // The receipts since the last call, as "TOPIC OUTCOME [REASON] [sent]".
  std::vector<std::string> Collect() {
    namespace wire = testing_support;
    constexpr auto kVersion = mqtt::ProtocolVersion::k311;
    std::vector<std::string> lines;
    const int link = node().Open();
    std::string out =
        wire::EncodeConnect({.version = kVersion, .clean_start = false, .client_id = "auditor"}) +
        wire::EncodeSubscribe(kVersion, 1, {{"$events/receipts/#", Qos::kAtLeastOnce}});
    while (!out.empty()) {
      node().Feed(link, std::exchange(out, {}));
      node().Settle();
      const auto packets =
          wire::ReadServerPackets(std::exchange(node().link(link).output, {}), kVersion);
      for (const wire::ServerPacket& packet : packets.value()) {
        if (packet.type != mqtt::PacketType::kPublish) continue;
        out += wire::EncodeClientAck(mqtt::PacketType::kPuback, packet.packet_id);
        const auto json = nlohmann::json::parse(packet.payload);
        std::string& line =
            lines.emplace_back(json.value("topic", "") + " " + json.value("outcome", ""));
        if (!json["reason"].is_null()) line += " " + json.value("reason", "");
        if (json["sent"] == true) line += " sent";
      }
    }
    node().Drop(link);
    node().Settle();
    return lines;
  }

  std::string IdAt(size_t index) {
    bool busy = false;
    const auto peek = node().core().desk().PeekQueue("d", 10, &busy);
    node().Settle();
    const session::StoredDelivery& entry = peek->messages.at(index);
    return MessageId(node().session("d")->key, entry.sequence, *entry.message);
  }
  State Withdraw(const std::string& id) {
    const auto withdrawal = node().core().withdrawals().Begin("d", id);
    node().Settle();
    EXPECT_TRUE(node().core().withdrawals().IsDone(*withdrawal));
    return withdrawal->state;
  }
  // The user "dev" may do nothing from now on.
  void Revoke() {
    auto rules = std::make_shared<auth::AccessRules>(false);
    auth::Rule rule;
    rule.actions = auth::kAllActions;
    rule.filters = {"#", "$events/#"};
    rule.users = {"dev"};
    rule.allow = false;
    ASSERT_TRUE(rules->Add(rule).ok());
    rule.users = {};
    rule.allow = true;
    ASSERT_TRUE(rules->Add(rule).ok());
    node().SetRules(rules);
  }

  std::optional<Transcript> t_;
};

TEST_F(ReceiptsTest, EachAnswerOfTheDeviceGivesOneOutcome) {
  Begin();
  for (const char* publish : {"1 c/1 m q1", "2 c/2 m q1", "3 c/3 m q2", "4 c/4 m q2"})
    t_->PlayAndCount(std::string("p> publish ") + publish);
  EXPECT_THAT(Collect(), IsEmpty());
  Play(R"(
    d> puback 1 + puback 1 + puback 2 0x80 + pubrec 3 + pubrec 3 + pubrec 4 0x80
    d< pubrel 3
    d< pubrel 3
    d> disconnect expiry=0
    d< closed
  )");
  EXPECT_THAT(Collect(), ElementsAre("c/1 acknowledged sent", "c/2 dropped rejected sent",
                                     "c/3 acknowledged sent", "c/4 dropped rejected sent"));
}

TEST_F(ReceiptsTest, OtherTopicsQos0AndTransientSessionsGetNone) {
  Begin();
  Play("d drops");
  Queue("other/topic");
  Play("p> publish - c/1 m\nd> connect\nd< connack\nd> subscribe 1 c/# q1\nd< suback 1 0x01");
  Play("p> publish 1 c/2 m q1\np< puback 1\nd< publish c/2 m q1 #1\nd> puback 1");
  EXPECT_THAT(Collect(), IsEmpty());
}

TEST_F(ReceiptsTest, AMessageLeavesWhenTheDiskKnowsThatItWasSent) {
  Begin({}, "rm=1");
  t_->PlayAndCount("p> publish 1 c/1 m q1 + publish 2 c/2 m q1");
  Play("hold disk\nd> puback 1");
  node().Crash();
  t_->PlayAndCount("release disk");
  Play("d> connect\nd< connack");
  EXPECT_THAT(Collect(), ElementsAre("c/1 session_ended sent", "c/2 session_ended"));
}

TEST_F(ReceiptsTest, ExpiryAndSizeEndAMessageWhereverItIs) {
  Begin({}, "rm=1 max=200");
  Queue("arrives", "bytes:300");
  t_->PlayAndCount("p> publish 1 c/sent bytes:150 q1");
  Queue("loaded", "m expiry=1");
  Play("wait 21000\nd drops");
  Queue("waits", "bytes:150");
  Queue("stored", "m expiry=1");
  Play("wait 21000");
  EXPECT_THAT(Collect(),
              ElementsAre("c/arrives dropped too_large", "c/loaded expired", "c/stored expired"));
  Play("d> connect keep expiry=100 max=100\nd< connack present");
  EXPECT_THAT(Collect(), ElementsAre("c/sent dropped too_large sent", "c/waits dropped too_large"));
}

TEST_F(ReceiptsTest, AFullQueueDropsItsOldestOrTheNewMessage) {
  QueueRule rule{.client_id = "d", .max_queued_messages = 1, .queue_drop = QueueDrop::kOldest};
  Begin({.queue_rules = {rule}}, "rm=1");
  t_->PlayAndCount("p> publish 1 c/sent m q1");
  Queue("loaded");
  Queue("stored");
  Play("d drops");
  Queue("stays");
  rule.queue_drop = QueueDrop::kNewest;
  node().SetQueueRules({rule});
  Queue("new");
  Play("wait 101000");
  EXPECT_THAT(Collect(), ElementsAre("c/loaded dropped queue_full", "c/stored dropped queue_full",
                                     "c/new dropped queue_full", "c/sent session_ended sent",
                                     "c/stays session_ended"));
}

TEST_F(ReceiptsTest, EachMessageThatGivesWayAtTheQuotaHasAReceipt) {
  for (const auto drop : {QueueDrop::kOldest, QueueDrop::kNewest}) {
    NodeOptions options{.queue_rules = {{.queue_drop = drop}}};
    options.limits.max_total_queued_bytes = 400'000;
    Begin(options);
    Play("d drops");
    for (int i = 0; i < 100; ++i) {
      Queue("1", "bytes:10000");
      Play("wait 100");
    }
    const auto receipts = Collect();
    EXPECT_GE(receipts.size(), 60U);
    EXPECT_EQ(receipts.size() + node().session("d")->waiting_messages(), 100U);
    EXPECT_THAT(receipts, Each(testing::StartsWith("c/1 dropped")));
  }
}

TEST_F(ReceiptsTest, AQueueThatWaitsForItsCutStaysNearTheQuota) {
  NodeOptions options{.queue_rules = {{.queue_drop = QueueDrop::kOldest}}};
  options.limits.max_total_queued_bytes = 1'000'000;
  options.limits.max_user_queued_percent = 10;
  Begin(options, "user=dev");
  Play("d drops\nhold disk");
  for (int i = 1; i <= 30; ++i)
    Play("p> publish " + std::to_string(i) + " c/1 bytes:10000 q1");
  EXPECT_GT(node().session("d")->held_bytes(), 100'000U);
  EXPECT_LT(node().session("d")->held_bytes(), 140'000U);
  t_->PlayAndCount("release disk");
  EXPECT_EQ(node().session("d")->waiting_messages(), 9U);
  EXPECT_EQ(Collect().size(), 21U);
}

TEST_F(ReceiptsTest, TheAccessRulesDropWhatWasMeantForTheDevice) {
  Begin({}, "user=dev rm=2");
  Play("d> subscribe 2 c/own q1\nd< suback 2 0x01");
  t_->PlayAndCount("p> publish 1 c/1 m q1 + publish 2 c/2 m q2 + publish 3 c/3 m q1");
  Play("d drops");
  Revoke();
  Play("d> connect keep expiry=100 user=dev\nd< connack present\nd< pubrel 2");
  Queue("own");
  Queue("foreign");
  EXPECT_THAT(Collect(), ElementsAre("c/1 dropped not_allowed sent", "c/2 dropped not_allowed sent",
                                     "c/3 dropped not_allowed", "c/own dropped not_allowed"));
}

TEST_F(ReceiptsTest, ACrashAtAnyStepOfASessionsEndLosesNoReceipt) {
  for (int steps = 1; steps < 8; ++steps) {
    Begin();
    Play("d drops\n");
    Queue("1");
    Queue("2");
    Play("hold disk");
    session::Lsn lsn = {};
    node().core().desk().EndSession("d", &lsn);
    for (int step = 0; step < steps; ++step)
      Play("step\ndisk");
    node().Crash();
    t_->PlayAndCount("release disk");
    const auto receipts = Collect();
    EXPECT_THAT(std::set(receipts.begin(), receipts.end()),
                ElementsAre("c/1 session_ended", "c/2 session_ended"))
        << steps;
  }
}

TEST_F(ReceiptsTest, AMessageOfAGroupThatMovesHasNotEnded) {
  Begin();
  Play("d> subscribe 2 $share/g/c/1 q1\nd< suback 2 0x01\nd drops");
  Queue("1");
  t_->PlayAndCount("w> connect");
  EXPECT_EQ(
      t_->PlayAndCount("w> subscribe 1 $share/g/c/1 q1")["w"] + t_->PlayAndCount("d> connect")["w"],
      2);
  EXPECT_THAT(Collect(), ElementsAre("c/1 session_ended")) << "the copy of its own subscription";
}

TEST_F(ReceiptsTest, AJobInABorrowedPartitionGetsOne) {
  Begin({.shards = 2, .nodes = 2, .queues = {{"q", "c/+"}}});
  Play("d> unsubscribe 2 c/#\nd< unsuback 2 0x00");
  std::string id = "w";
  while (node().PartitionOf(id) % 2 == 0)
    id += "w";  // node 0 has no partition on its second shard
  t_->PlayAndCount("w> connect id=" + id);
  for (const char* line : {"w> subscribe 1 $queue/q q2", "wait 200", "p> publish 1 c/1 m q1",
                           "p> publish 2 c/2 m q2", "w> puback 1"})
    t_->PlayAndCount(line);
  node().Crash();
  EXPECT_THAT(Collect(), ElementsAre("c/1 acknowledged sent", "c/2 session_ended sent"));
}

// The declared queue `q` gets the commands instead of the device.
class JobReceiptsTest : public ReceiptsTest {
 protected:
  JobReceiptsTest() {
    NodeOptions options;
    options.queues = {
        {.name = "q", .from = "c/+", .max_messages = 3, .when_full = WhenFull::kDrop}};
    Begin(options);
    Play("d> unsubscribe 2 c/#\nd< unsuback 2 0x00");
  }
  void Join(const std::string& worker, const std::string& session) {
    t_->PlayAndCount(worker + "> connect " + session);
    t_->PlayAndCount(worker + "> subscribe 1 $queue/q q2");
    t_->PlayAndCount("wait 200");
  }
};

TEST_F(JobReceiptsTest, AJobEndsOnceWithTheWorkerThatAnswers) {
  Queue("1");
  Queue("2");
  Join("durable", "keep expiry=100");
  Play("durable> puback 1\ndurable drops");
  Join("quitter", "");
  Play("quitter drops");
  EXPECT_THAT(Collect(), ElementsAre("c/1 acknowledged sent"));
  Join("transient", "");
  Play("transient> puback 1 0x80");
  node().Crash();
  EXPECT_THAT(Collect(), ElementsAre("c/2 dropped rejected sent"));
}

TEST_F(JobReceiptsTest, AQos2JobOfATransientWorkerEndsWithItsAnswerOrItsSession) {
  Join("w", "");
  for (const char* line :
       {"p> publish 1 c/1 m q2", "p> publish 2 c/2 m q2", "w> pubrec 1", "w drops"})
    t_->PlayAndCount(line);
  EXPECT_THAT(Collect(), ElementsAre("c/1 acknowledged sent", "c/2 session_ended sent"));
  Join("v", "");
  t_->PlayAndCount("p> publish 3 c/3 m q2");
  node().Crash();
  EXPECT_THAT(Collect(), ElementsAre("c/3 session_ended sent"));
  EXPECT_EQ(node().session("$queue/q")->waiting_messages(), 0U);
}

TEST_F(JobReceiptsTest, JobsExpireOverflowAndArePurged) {
  Queue("late", "m expiry=1");
  Play("wait 30000");
  EXPECT_THAT(Collect(), ElementsAre("c/late expired sent"));
  for (const char* name : {"1", "2", "3", "4"})
    Queue(name);
  EXPECT_THAT(Collect(), ElementsAre("c/4 dropped queue_full sent"));
  Join("w", "rm=1");
  session::Lsn lsn = {};
  node().core().desk().EndSession("$queue/q", &lsn);
  t_->PlayAndCount("w drops");
  Play("wait 2000");
  node().core().desk().EndSession("$queue/q", &lsn);
  Play("wait 2000");
  EXPECT_THAT(Collect(), UnorderedElementsAre("c/1 session_ended sent", "c/2 session_ended sent",
                                              "c/3 session_ended sent"));
}

TEST_F(JobReceiptsTest, APurgeGoesOnAfterACrash) {
  Queue("1");
  Play("hold disk");
  session::Lsn lsn = {};
  node().core().desk().EndSession("$queue/q", &lsn);
  Play("step\ndisk");
  node().Crash();
  t_->PlayAndCount("release disk");
  node().Advance(2'000);
  EXPECT_THAT(Collect(), ElementsAre("c/1 session_ended sent"));
  EXPECT_EQ(node().session("$queue/q")->waiting_messages(), 0U);
}

TEST_F(ReceiptsTest, NoSubscriberIsReportedAlsoIfTheSubscriptionEndsOnTheWay) {
  Begin({.shards = 2});
  std::string sender = "s";
  while (node().PartitionOf(sender) % 2 == node().PartitionOf("d") % 2)
    sender += "s";
  Play("s> connect id=" + sender + "\ns< connack\nhold mail\ns> publish 1 c/1 m q1");
  Play("d> unsubscribe 2 c/#\nd< unsuback 2 0x00\nrelease mail\ns< puback 1");
  Play("s> publish 2 c/2 m q1\ns< puback 2 0x10\ns> publish 3 c/3 m q1 retain\ns< puback 3 0x10");
  EXPECT_THAT(Collect(), ElementsAre("c/1 no_subscriber", "c/2 no_subscriber"));
}

class ReceiptsBesideAConnectorTest : public ReceiptsTest,
                                     public testing::WithParamInterface<NodeOptions> {
 protected:
  // The connector shares the device's partition, so that both stand behind one route.
  void AddArchive() {
    namespace wire = testing_support;
    constexpr auto kVersion = mqtt::ProtocolVersion::k311;
    std::string id = "$connector/archive";
    while (node().PartitionOf(id) != node().PartitionOf("d"))
      id += "s";
    const ShardId owner = node().nodes() > 1 ? node().OwnerOf(node().PartitionOf(id)) : 0;
    const int link = node().Open(owner, /*internal=*/true);
    node().Feed(link,
                wire::EncodeConnect({.version = kVersion, .clean_start = false, .client_id = id}) +
                    wire::EncodeSubscribe(kVersion, 1, {{"c/#", Qos::kAtLeastOnce}}));
    node().Settle();
    node().Drop(link);
    node().Settle();
    archive_ = id;
  }
  void ExpectTrueRoutes() {
    if (node().shards() > 1) {
      EXPECT_THAT(node().CompareRoutes(), IsEmpty());
    }
  }

  std::string archive_;
};
INSTANTIATE_TEST_SUITE_P(Layouts, ReceiptsBesideAConnectorTest,
                         testing::Values(NodeOptions{}, NodeOptions{.shards = 2},
                                         NodeOptions{.nodes = 3}));

TEST_P(ReceiptsBesideAConnectorTest, OnlyAClientCountsAsASubscriber) {
  Begin(GetParam());
  AddArchive();
  ExpectTrueRoutes();
  Play("p> publish 1 c/1 m q1\np< puback 1\nd< publish c/1 m q1 #1\nd> puback 1");
  Play("d> unsubscribe 2 c/#\nd< unsuback 2 0x00");
  ExpectTrueRoutes();
  Queue("2");
  Play("d> subscribe 3 c/# q1\nd< suback 3 0x01\nd drops");
  ExpectTrueRoutes();
  Queue("3");
  EXPECT_THAT(Collect(), ElementsAre("c/1 acknowledged sent", "c/2 no_subscriber"));
  EXPECT_EQ(node().session(archive_)->waiting_messages(), 3U);
}

TEST_P(ReceiptsBesideAConnectorTest, AnExpiredSessionIsNoSubscriberAlsoAfterARestart) {
  Begin(GetParam());
  AddArchive();
  Play("d drops\np drops");
  node().Advance(101'000);
  node().Crash();
  node().Advance(1'000);
  ExpectTrueRoutes();
  Play("p> connect\np< connack");
  Queue("1");
  EXPECT_THAT(Collect(), ElementsAre("c/1 no_subscriber"));
}

TEST_F(ReceiptsTest, AMessageThatExpiresInTheOutboxHasAReceiptAndIsNotSent) {
  Begin({.nodes = 2, .fixed = true});
  const NodeNumber owner = node().OwnerOf(node().PartitionOf("d"));
  Play("d drops");
  t_->PlayAndCount("d> connect keep expiry=100 at=" + std::to_string(owner));
  t_->PlayAndCount("s> connect at=" + std::to_string(1 - owner));
  for (const char* line : {"part 0 1", "s> publish 1 c/1 m q1 expiry=1", "wait 30000", "join 0 1"})
    EXPECT_EQ(t_->PlayAndCount(line)["d"], 0);
  EXPECT_EQ(node().stats(1 - owner).outbox_stored.value(), 1U);
  EXPECT_THAT(Collect(), ElementsAre("c/1 expired"));
}

TEST_F(ReceiptsTest, ARefusedReceiptIsPublishedAgain) {
  Begin();
  t_->PlayAndCount("p> publish 1 c/1 m q1 + publish 2 c/2 m q1");
  node().SetFull(true);
  Play("d> puback 1 + puback 2\nwait 1000");
  EXPECT_GT(node().stats().receipts_pending_bytes.value(), 0);
  node().SetFull(false);
  Play("wait 1000");
  EXPECT_THAT(Collect(), UnorderedElementsAre("c/1 acknowledged sent", "c/2 acknowledged sent"));
  EXPECT_EQ(node().stats().receipts_pending_bytes.value(), 0);
}

TEST_F(ReceiptsTest, RefusedReceiptsAreBoundedAndTheirLossIsCounted) {
  NodeOptions options{
      .queue_rules = {
          {.client_id = "auditor", .max_queued_messages = 1, .when_full = WhenFull::kRefuse}}};
  options.limits.max_topic_bytes = UINT16_MAX;
  Begin(options, "max=100");
  const std::string name(60'000, 'x');
  for (uint64_t i = 0; i < (PendingReceipts::kMaxBytes / name.size()) + 10; ++i)
    Queue(name);
  EXPECT_GT(node().stats().receipts_lost.value(), 0U);
  EXPECT_LT(node().stats().receipts_pending_bytes.value(), PendingReceipts::kMaxBytes + 61'000);
}

TEST_F(ReceiptsTest, OnlyAMessageThatWaitsCanBeWithdrawn) {
  Begin({}, "rm=1");
  t_->PlayAndCount("p> publish 1 c/sent m q1");
  for (const char* name : {"first", "loaded", "stored", "no/receipt", "last"})
    Queue(name);
  EXPECT_EQ(Withdraw(IdAt(0)), State::kSent);
  EXPECT_EQ(Withdraw(IdAt(2)), State::kWithdrawn);
  Play("d drops");
  EXPECT_EQ(Withdraw(IdAt(0)), State::kNeedsForce);
  const std::string stored = IdAt(2);
  EXPECT_EQ(Withdraw("0123456789abcdef-4"), State::kNotQueued) << "that of an earlier session";
  EXPECT_EQ(Withdraw(stored), State::kWithdrawn);
  EXPECT_EQ(Withdraw(stored), State::kNotQueued);
  EXPECT_EQ(Withdraw(IdAt(2)), State::kWithdrawn);
  Play(R"(
    d> connect keep expiry=100
    d< connack present
    d< publish c/sent m q1 #1 dup
    d< publish c/first m q1 #2
    d< publish c/last m q1 #3
  )");
  EXPECT_THAT(Collect(), ElementsAre("c/loaded withdrawn", "c/stored withdrawn"));
}

TEST_F(ReceiptsTest, OfTwoWithdrawalsAtOnceOneSucceeds) {
  Begin();
  Play("d drops");
  Queue("1");
  Queue("2");
  const std::string id = IdAt(1);
  const auto first = node().core().withdrawals().Begin("d", id);
  EXPECT_EQ(Withdraw(id), State::kNotQueued);
  EXPECT_EQ(first->state, State::kWithdrawn);
  EXPECT_THAT(Collect(), ElementsAre("c/2 withdrawn"));
}

}  // namespace
}  // namespace skein::shard::receipts
