// At a bound that users share, the user who holds most gives way, and the others notice nothing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/support/client_packets.h"
#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::queues {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing_support::PropertyBlock;

constexpr uint64_t kSharedQuota = 400'000;  // about 380 messages
constexpr size_t kMegabyte = 1'000'000;
constexpr uint8_t kOverQuota = 0x97;

// With the user "good", who has a backlog of the first 20 messages.
class HeavyUserTest : public testing::Test {
 protected:
  void Start(NodeOptions options) {
    if (options.limits.max_total_queued_bytes == Limits().max_total_queued_bytes)
      options.limits.max_total_queued_bytes = kSharedQuota;
    options.limits.when_node_full = WhenFull::kDrop;
    scene_.emplace(options);
    scene().Away({"archive", "good", 0, "good"});
    ASSERT_EQ(scene().Publish({"good", 20}), Numbers(1, 20));
  }
  QueueScene& scene() { return *scene_; }
  Node& node() { return scene_->node(); }

  void ExpectBacklogIsWhole() {
    node().Advance(2 * QuotaEnforcer::kReviseMs);
    const std::vector<int> later = scene().Publish({"good", 1});
    ASSERT_EQ(later.size(), 1U);
    std::vector<int> all = Numbers(1, 20);
    all.push_back(later.front());
    EXPECT_EQ(scene().Drain("archive"), all);
    EXPECT_THAT(scene().warnings(), Not(Contains(HasSubstr("user=good"))));
  }

  // A durable member of the hog has a backlog in a group whose other member takes nothing.
  void LeaveBacklogToGroup(const std::string& name, int messages) {
    const std::string group = "$share/" + name + "/" + name;
    scene().Away({name, group, 0, "hog"});
    scene().Publish({name, messages});
    scene().Listen({name + "-slow", group, 0, "hog", false, 1});
    session::Lsn lsn = {};
    node().core().desk().EndSession(scene().IdOf(name), &lsn);
    node().Advance(100);
  }

  // The reason of its CONNACK, or of Closed() if it got none.
  int Login(const std::string& user, const std::string& client_id, size_t will_bytes = 0) {
    testing_support::ConnectOptions options;
    options.client_id = client_id;
    options.user_name = user;
    options.keep_alive = 0;
    if (will_bytes > 0) options.will = {"will", std::string(will_bytes, 'w')};
    link_ = node().Open();
    return Answer(testing_support::EncodeConnect(options)).value_or(Closed()).reason;
  }
  // Of the last client that logged in.
  int Subscribe(const std::string& filter, uint32_t identifier = 0) {
    PropertyBlock properties;
    if (identifier != 0) properties.Varint(mqtt::PropertyId::kSubscriptionIdentifier, identifier);
    return Answer(testing_support::EncodeSubscribe(mqtt::ProtocolVersion::k5, 1,
                                                   {{filter, Qos::kAtLeastOnce}},
                                                   properties.bytes()))
        .value()
        .reasons.front();
  }
  std::optional<testing_support::ServerPacket> Answer(const std::string& bytes) {
    node().Feed(link_, bytes);
    node().Settle();
    const std::string output = std::exchange(node().link(link_).output, {});
    std::string_view rest = output;
    return testing_support::TakeServerPacket(&rest, mqtt::ProtocolVersion::k5);
  }
  static testing_support::ServerPacket Closed() { return {.reason = 0xFF}; }

  void SetPressure(Pressure pressure) {
    for (ShardId shard = 0; shard < node().shards(); ++shard)
      node().core(shard).SetPressure(pressure);
    node().Settle();
  }

  std::optional<QueueScene> scene_;
  int link_ = -1;
};

TEST_F(HeavyUserTest, WhatIsNeverAcknowledgedCostsNobodyElseAMessage) {
  Start({.shards = 2});
  scene().Listen({"h0", "hog/0", 0, "hog", true, 256});
  scene().Listen({"h1", "hog/1", 1, "hog", true, 256});
  scene().Publish({"hog/0", 5, 0, {}, kMegabyte});
  ExpectBacklogIsWhole();
  EXPECT_TRUE(scene().Connected("h0")) << "the overdraft has room for it";

  for (const char* const topic : {"hog/0", "hog/1"})
    scene().Publish({topic, 40, 0, {}, kMegabyte});
  EXPECT_FALSE(scene().Connected("h0"));
  EXPECT_EQ(node().session(scene().IdOf("h0")), nullptr);
  EXPECT_LE(scene().Used(), kSharedQuota + (QueueBudgets::kLeastOverdraft / 2));
  EXPECT_THAT(scene().warnings(), Contains(AllOf(HasSubstr("queue.dropped client_id=h0"),
                                                 HasSubstr("limit=max_total_queued_bytes"))));
  EXPECT_EQ(scene().Drain("archive").size(), 0U);
  EXPECT_EQ(scene().Publish({"good", 20}).size(), 20U);
  EXPECT_EQ(scene().Drain("archive").size(), 20U);
}

TEST_F(HeavyUserTest, NorDoesItOnceItsClientsAreOffline) {
  Start({});
  for (int i = 0; i < 8; ++i) {
    const std::string id = "h" + std::to_string(i);
    scene().Listen({id, id, 0, "hog", true, 256});
    scene().Publish({id, 10, 0, {}, kMegabyte});
    scene().Leave(id);
    node().Advance(1);
    ASSERT_LE(scene().Used(), kSharedQuota + (QueueBudgets::kLeastOverdraft / 2));
  }
  ExpectBacklogIsWhole();
}

TEST_F(HeavyUserTest, WhatIsSentAtOnceMeetsTheUsersBound) {
  NodeOptions options;
  options.limits.max_user_queued_percent = 25;
  Start(options);
  scene().Listen({"h", "hog", 0, "hog", true, 256});
  scene().Publish({"hog", 250, 0, {}, 10'000});
  EXPECT_LT(scene().session("h").held_bytes(), kSharedQuota / 2);
  ExpectBacklogIsWhole();
}

TEST_F(HeavyUserTest, WhatATransientMemberLeavesToItsGroupTakesNoQuota) {
  Start({});
  scene().Listen({"leaves", "$share/g/hog", 0, "hog", false, 1});
  scene().Publish({"hog", 100, 0, {}, 10'000});
  scene().Listen({"stalls", "$share/g/hog", 0, "hog", false, 1});
  node().SetQueueRules({{.user_name = "hog", .max_queued_messages = 1}});
  scene().Leave("leaves");
  ExpectBacklogIsWhole();
}

TEST_F(HeavyUserTest, TheBacklogsOfEndedMembersCountAndGiveWay) {
  Start({});
  LeaveBacklogToGroup("first", 200);
  EXPECT_GT(scene().Used(), 200'000U);
  for (int i = 0; i < 6; ++i)
    LeaveBacklogToGroup("g" + std::to_string(i), 200);
  uint64_t left = 0;
  for (const jobs::EndedSessions::Charged& queue : node().core().ended_sessions().charged())
    left += queue.bytes;
  EXPECT_GT(left, kSharedQuota / 2);
  EXPECT_LE(scene().Used(), kSharedQuota);
  EXPECT_THAT(scene().warnings(),
              Contains(AllOf(HasSubstr("queue.dropped client_id=first"), HasSubstr("user=hog"))));
  ExpectBacklogIsWhole();
}

TEST_F(HeavyUserTest, TheBacklogOfAnEndedMemberCountsUntilItIsTaken) {
  Start({});
  const uint64_t before = scene().Used();
  LeaveBacklogToGroup("g", 200);
  EXPECT_EQ(scene().Drain("g-slow", 10).size(), 10U);
  EXPECT_GT(scene().Used(), before + 100'000);
  for (int rounds = 0; rounds < 200 && scene().Used() > before; ++rounds) {
    node().Advance(jobs::EndedSessions::kMostRestMs);
    scene().Drain("g-slow");
  }
  EXPECT_EQ(scene().Used(), before);
  EXPECT_THAT(scene().warnings(), IsEmpty());
}

TEST_F(HeavyUserTest, AQueueThatGaveWayGrowsAgainWhenAnotherUserHoldsMore) {
  Start({});
  scene().Away({"long", "long", 0, "first"});
  scene().Publish({"long", 400});
  scene().Listen({"h", "hog", 0, "hog", true, 256});
  scene().Publish({"hog", 2, 0, {}, kMegabyte});
  node().Advance(QuotaEnforcer::kReviseMs);
  const uint64_t dropped = scene().Dropped(DropReason::kLargestQueue);
  scene().Publish({"long", 50});
  EXPECT_EQ(scene().Dropped(DropReason::kLargestQueue), dropped);
}

TEST_F(HeavyUserTest, IdentifiersAndTheGroupsNameCount) {
  Start({});
  const uint64_t before = scene().Used();
  scene().Away({"member", "$share/" + std::string(3'000, 'g') + "/shared", 0, "hog"});
  scene().Publish({"shared", 1, 0, {}, 10});
  EXPECT_GT(scene().Used() - before, 3'000U);
  const uint64_t used = scene().Used();
  node().Crash();
  EXPECT_EQ(scene().Used(), used);

  ASSERT_EQ(Login("hog", "many"), 0);
  for (uint32_t i = 0; i < 256; ++i) {
    std::string filter = "t";
    for (int bit = 0; bit < 8; ++bit)
      filter += (i >> bit & 1) != 0 ? "/+" : "/a";
    ASSERT_EQ(Subscribe(filter, i + 1), 1);
  }
  scene().Publish({"t/a/a/a/a/a/a/a/a", 1, 0, {}, 10});
  EXPECT_GT(node().session("many")->held_bytes(), 4U * 256);
}

TEST_F(HeavyUserTest, PropertiesAreBoundedAndCountOnce) {
  NodeOptions options;
  options.limits.max_total_queued_bytes = 100 * kMegabyte;
  options.limits.max_waiting_bytes = kMegabyte;
  options.limits.max_property_bytes = 128'000;
  Start(options);
  for (int i = 0; i < 100; ++i)
    scene().Away({"h" + std::to_string(i), "hog", 0, "hog"});
  const auto with_properties = [](int count) {
    PropertyBlock block;
    for (int i = 0; i < count; ++i)
      block.User("k", std::string(50'000, 'v'));
    return testing_support::EncodePublish(
        {.topic = "hog", .qos = Qos::kAtLeastOnce, .packet_id = 1, .properties = block.bytes()});
  };
  ASSERT_EQ(Login("hog", "source"), 0);
  EXPECT_EQ(Answer(with_properties(2)).value_or(Closed()).type, mqtt::PacketType::kPuback);
  EXPECT_LT(node().core(0).state().quota.budgets.all().counted(), 2 * kMegabyte);
  EXPECT_EQ(Answer(with_properties(3)).value_or(Closed()).reason, 0x95);
}

TEST_F(HeavyUserTest, ShortOfMemoryOnlyTheUserWhoHoldsMostIsRefused) {
  NodeOptions options{.shards = 2};
  options.limits.max_client_memory = 4 * kMegabyte;
  Start(options);
  for (int i = 0; i < 20; ++i)
    ASSERT_EQ(Login("hog", "h" + std::to_string(i), 60'000), 0);
  SetPressure(Pressure::kNoClients);
  EXPECT_EQ(Subscribe("more"), kOverQuota);
  EXPECT_EQ(Login("hog", "another"), kOverQuota);
  EXPECT_EQ(Login("good", "device"), 0);
  EXPECT_EQ(Subscribe("more"), 1);
  SetPressure(Pressure::kNoBacklogs);
  EXPECT_EQ(Login("good", "late"), Closed().reason) << "the reserve is used up";
  SetPressure(Pressure::kNone);
  EXPECT_EQ(Login("hog", "another"), 0);
}

TEST_F(HeavyUserTest, TheRulesOfALoginCountToItsUserOnce) {
  const auto rules_of = [](int count) {
    auto rules = std::make_shared<auth::AccessRules>(false);
    for (int i = 0; i < count; ++i)
      EXPECT_TRUE(rules->Add({.allow = true, .filters = {"a/b/" + std::to_string(i)}}).ok());
    return rules;
  };
  for (const bool shared : {false, true}) {
    NodeOptions options;
    options.limits.max_client_memory = 4 * kMegabyte;
    Start(options);
    for (int i = 0; i < 20; ++i) {
      if (i == 0 || !shared) node().authenticator().token_rules = rules_of(100);
      ASSERT_EQ(Login("token", "t" + std::to_string(i)), 0);
    }
    ASSERT_EQ(Login("other", "will", 60'000), 0);
    ASSERT_EQ(Login("other", "another will", 60'000), 0);
    SetPressure(Pressure::kNoClients);
    EXPECT_EQ(Login("token", "more"), shared ? 0 : kOverQuota);
    EXPECT_EQ(Login("other", "more of the other"), shared ? kOverQuota : 0);
  }
}

TEST_F(HeavyUserTest, ShortOfMemoryOnlyItsBacklogsEnd) {
  NodeOptions options;
  options.limits.max_client_memory = 4 * kMegabyte;
  Start(options);
  scene().Listen({"slow", "slow", 0, "good", false});
  scene().Publish({"slow", 300});
  for (int i = 0; i < 10; ++i)
    scene().Listen({"h" + std::to_string(i), "hog", 0, "hog", false});
  scene().Publish({"hog", 150});
  SetPressure(Pressure::kNoBacklogs);
  node().core().EndBacklogs(100'000);
  node().Settle();
  EXPECT_FALSE(scene().Connected("h0"));
  EXPECT_EQ(scene().Drain("slow"), Numbers(21, 320));
}

TEST_F(HeavyUserTest, OthersHaveAReserveOfSessionsAndSubscriptions) {
  NodeOptions options;
  options.limits.max_sessions = 32;
  options.limits.max_subscriptions = 32;
  Start(options);
  for (int i = 0; i < 30; ++i)
    ASSERT_EQ(Login("hog", "h" + std::to_string(i)), 0);
  for (int i = 0; i < 31; ++i)
    ASSERT_EQ(Subscribe("f" + std::to_string(i)), 1);
  EXPECT_EQ(Subscribe("more"), kOverQuota);
  EXPECT_EQ(Login("hog", "another"), kOverQuota);
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(Login("device" + std::to_string(i), "d" + std::to_string(i)), 0);
    EXPECT_EQ(Subscribe("t"), 1);
  }
  EXPECT_EQ(Subscribe("more"), kOverQuota);
  EXPECT_EQ(Login("good", "late"), kOverQuota);
}

TEST_F(HeavyUserTest, AUserWhoHoldsMuchButLessHasTheReserveToo) {
  NodeOptions options;
  options.limits.max_sessions = 160;
  Start(options);
  for (int i = 0; i < 158; ++i)
    ASSERT_EQ(Login(i < 58 ? "good" : "hog", "c" + std::to_string(i)), 0);
  node().Advance(UserScale::kEveryMs);
  EXPECT_EQ(Login("hog", "another"), kOverQuota);
  EXPECT_EQ(Login("good", "device"), 0);
}

// Node 1 owns all client ids, and hears of no connection's end.
TEST(WaitingWillsTest, AUserWhoFillsTheirMemoryKeepsOnlyItsOwnClientsOut) {
  Node node({.nodes = 2, .partitions = 2});
  HeldMail unanswered(&node);
  unanswered.HoldFor<ClientRelease>(1);
  int number = 0;
  const auto come_and_go = [&](const std::string& user) {
    testing_support::ConnectOptions options{.user_name = user};
    while (options.client_id.empty() || node.PartitionOf(options.client_id) != 1)
      options.client_id = "c" + std::to_string(++number);
    options.will = {.topic = "state", .payload = std::string(60'000, 'x')};
    const int link = node.Open(0);
    node.Feed(link, testing_support::EncodeConnect(options));
    node.Settle();
    const bool served = !node.link(link).closed();
    node.Drop(link);
    node.Settle();
    return served;
  };
  uint64_t bytes = 0;
  while (bytes <= clients::Claims::kMostUnansweredBytes && come_and_go("hog"))
    bytes += 60'000;
  EXPECT_NEAR(static_cast<double>(bytes) / clients::Claims::kMostUnansweredBytes, 0.98, 0.02);
  EXPECT_TRUE(come_and_go("good"));
  EXPECT_FALSE(come_and_go("hog"));
}

TEST(TallyTest, AHeavyUserIsFoundAmongAMillionLightOnes) {
  Tally tally;
  const UserKey hog = KeyOfUser("hog");
  for (UserKey user = 0; user < 1'000'000; ++user) {
    tally.Add(user, 1);
    if (user % 7 == 0) tally.Add(hog, 1);
  }
  EXPECT_LE(tally.users().size(), Tally::kMostUsers);
  HeavyUsers heavy;
  heavy.Set(tally, 1'000'000, 1);
  EXPECT_FALSE(heavy.Spares("hog", 1));
  EXPECT_TRUE(heavy.Spares("device", 1));
}

}  // namespace
}  // namespace skein::shard::queues
