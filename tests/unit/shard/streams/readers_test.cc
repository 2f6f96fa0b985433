// What a client gets that reads a stream, and who may.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/access/auth/access_rules.h"
#include "broker/access/tenants/deletions.h"
#include "broker/access/tenants/registry.h"
#include "broker/base/time_text.h"
#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/streams/stream_scene.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::streams {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

std::shared_ptr<const auth::AccessRules> Granting(
    const std::vector<std::pair<uint8_t, std::string>>& rights, bool literal = false) {
  auto rules = std::make_shared<auth::AccessRules>(false);
  for (const auto& [actions, filter] : rights) {
    auth::Rule rule;
    rule.allow = true;
    rule.actions = actions;
    rule.filters = {filter};
    rule.literal = literal;
    rule.source = "acl.yaml:1";
    EXPECT_TRUE(rules->Add(rule).ok());
  }
  return rules;
}

std::string ReasonOfSuback(const StreamClient& client) {
  const auto* const reason = client.suback()->Find(mqtt::PropertyId::kReasonString);
  return reason == nullptr ? "" : reason->text;
}

NodeOptions WithStreamOnThreeNodes() {
  NodeOptions options = WithStream();
  options.nodes = 3;
  options.copies = 2;
  return options;
}

TEST(StreamOffsetTest, HasSeveralForms) {
  constexpr TimeMs kNow = 1'800'000'000'000;
  const std::vector<std::pair<const char*, std::optional<TimeMs>>> cases = {
      {"earliest", 0},
      {"latest", kNever},
      {"90s", kNow - 90'000},
      {"1h30m", kNow - 5'400'000},
      {"2d", kNow - 172'800'000},
      {"1w", kNow - 604'800'000},
      {"1d12h", kNow - 129'600'000},
      {"99999999h", 0},
      {"2027-01-15T09:00:00+01:00", kNow},
      {"1800000000000000", kNow},
      {"1800000000", std::nullopt},  // seconds would read everything
      {"2027-01-15", std::nullopt},
      {"-2h", std::nullopt},
      {"2 h", kNow - 7'200'000},
      {"1e3", std::nullopt},
      {"yesterday", std::nullopt},
      {"", std::nullopt}};
  for (const auto& [text, time] : cases)
    EXPECT_EQ(session::ParseOffset(text, kNow), time) << text;
}

TEST(StreamReadersTest, AnyVersionGetsThePastAndThenThePresent) {
  Transcript t(WithStream());
  t.Play(R"(
    p> connect v311
    p< connack
    p> publish - t/a one + publish - t/b other + publish - t/a two retain
    r> connect v311
    r< connack
    r> subscribe 1 $share/$since:1h/t/a
    r< suback 1 0x00
    r< publish t/a one
    r< publish t/a two
    p> publish - t/a three
    r< publish t/a three
    r> unsubscribe 2 $share/$since:1h/t/a
    r< unsuback 2
    p> publish - t/a four
  )");
}

TEST(StreamReadersTest, AStreamIsNoSubscriber) {
  NodeOptions options = WithStream();
  options.shards = 2;
  options.receipt_filters = {"t/+"};
  StreamScene scene(options);
  StreamClient auditor(&scene.node(), {.id = "auditor"});
  scene.Connect(&auditor);
  scene.Subscribe(&auditor, "$events/receipts/+/no_subscriber");
  for (const ShardId shard : {ShardId{0}, ShardId{1}})
    EXPECT_THAT(scene.Publish({"t/a", 1, shard}), IsEmpty()) << "PUBACK 0x10";
  EXPECT_EQ(scene.Dropped(DropReason::kNoSubscriber), 2U);
  EXPECT_EQ(scene.ReadAll(&auditor).size(), 2U);
  EXPECT_EQ(scene.Past("t/+"), Numbers(1, 2));
}

TEST(StreamReadersTest, AnOffsetSelectsByTimeAndEachReaderGetsEverything) {
  StreamScene scene(WithStream());
  scene.Publish({"t/a", 1'500, 0, {}, 8});
  scene.node().Advance(60'000);
  const std::string then = TimeText(scene.node().now());
  scene.Publish({"t/b", 600, 0, {}, 8});
  scene.node().Advance(60'000);
  scene.Publish({"t/a", 2, 0, {}, 8});
  EXPECT_EQ(scene.Past("t/+"), Numbers(1, 2'102));
  EXPECT_EQ(scene.Past("t/+", then), Numbers(1'501, 2'102));
  EXPECT_EQ(scene.Past("t/a", "90s"), Numbers(2'101, 2'102));
  EXPECT_EQ(scene.Past("$stream/past/t/b"), Numbers(1'501, 2'100));
  EXPECT_THAT(scene.Past("t/+", "latest"), IsEmpty());
}

TEST(StreamReadersTest, AWrongWishGetsItsCauseAndChangesNothing) {
  StreamScene scene(WithStream());
  StreamClient reader(&scene.node(), {.id = "r", .durable = true});
  scene.Connect(&reader);
  EXPECT_EQ(scene.Subscribe(&reader, "t/a"), 2);
  const std::vector<std::array<std::string, 3>> cases = {
      {"t/a", "yesterday", "the offset is not valid"},
      {"$share/$since:/t/a", "", "the offset is not valid"},
      {"u/#", "1h", "no stream keeps"},
      {"$share/g/t/a", "1h", "shared group"},
      {"$stream/other/t/a", "", "no stream of this name"}};
  for (const auto& [filter, offset, cause] : cases) {
    EXPECT_EQ(scene.Subscribe(&reader, filter, offset), 0x8F) << filter;
    EXPECT_THAT(ReasonOfSuback(reader), HasSubstr(cause));
  }
  scene.Publish({"t/a", 1});
  EXPECT_THAT(scene.ReadNumbers(&reader), ElementsAre(1));
  EXPECT_THAT(scene.node().session("r")->readers(), IsEmpty());
}

TEST(StreamReadersTest, WithoutAStreamAnOffsetIsRefused) {
  StreamScene scene(NodeOptions{});
  StreamClient reader(&scene.node(), {.id = "r"});
  scene.Connect(&reader);
  EXPECT_EQ(scene.Subscribe(&reader, "t/a", "1h"), 0x8F);
  EXPECT_EQ(scene.Subscribe(&reader, "$stream/past", "1h"), 0x8F);
  EXPECT_EQ(scene.Subscribe(&reader, "$share/$since:earliest/t/a"), 0x8F);
  EXPECT_THAT(ReasonOfSuback(reader), HasSubstr("no stream is declared"));
  EXPECT_EQ(scene.Subscribe(&reader, "$stream/past"), 2) << "an ordinary topic";
}

TEST(StreamReadersTest, AMisspeltSinceIsRefused) {
  for (const NodeOptions& options : {WithStream(), NodeOptions{}}) {
    StreamScene scene(options);
    StreamClient reader(&scene.node(), {.id = "r"});
    scene.Connect(&reader);
    for (const char* const filter :
         {"$share/$since=1h/t/+", "$share/$since/1h/t/+", "$share/$Since:1h/t/+",
          "$share/$snice:1h/t/+", "$share/since:1h/t/+", "$since:1h/t/+", "$shared/$since:1h/t/+",
          "$share/g/$since:1h/t/+"}) {
      EXPECT_EQ(scene.Subscribe(&reader, filter), 0x8F) << filter;
      EXPECT_THAT(ReasonOfSuback(reader), HasSubstr("$share/$since:OFFSET/FILTER")) << filter;
    }
    for (const char* const filter :
         {"$share/$queue/t/+", "$share/sincere/t/+", "$share/g/$SYS/#", "t/$since", "$SYS/#"})
      EXPECT_EQ(scene.Subscribe(&reader, filter), 2) << filter;
  }
}

TEST(StreamReadersTest, AReaderWhoseStreamGoesIsDisconnectedOnceAndKeepsItsPosition) {
  StreamScene scene(WithStream());
  StreamClient reader(&scene.node(), {.id = "r", .durable = true});
  scene.Publish({"t/a", 3});
  scene.Connect(&reader);
  scene.Subscribe(&reader, "t/a", "earliest");
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(1, 3));
  scene.node().Redefine([](Definitions* all) { all->streams.clear(); });
  scene.ReadAll(&reader);
  ASSERT_FALSE(reader.open());

  scene.Connect(&reader);
  EXPECT_EQ(scene.Subscribe(&reader, "t/a", "earliest"), 0x8F);
  scene.node().Redefine([](Definitions* all) { all->streams = {{"other", {"u"}, 0, 1'000'000}}; });
  scene.node().Redefine([](Definitions* all) { all->streams = WithStream().streams; });
  scene.Pass(1'000);
  scene.Publish({"t/a", 2});
  scene.Pass(1'000);
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(4, 5));
}

TEST(StreamReadersTest, AReaderStaysConnectedIfItsStreamHasASuccessorOrMayStillBeInTheCatalog) {
  StreamScene scene(WithStream());
  StreamClient reader(&scene.node(), {.id = "r"});
  scene.Connect(&reader);
  scene.Subscribe(&reader, "t/a", "earliest");
  scene.node().Redefine([](Definitions* all) { all->streams[0].name = "renamed"; });
  scene.Pass(1'000);
  scene.node().Redefine([](Definitions* all) {
    all->streams.clear();
    all->has_all_queues = false;
  });
  scene.ReadAll(&reader);
  EXPECT_TRUE(reader.open());
  scene.node().Redefine([](Definitions* all) { all->has_all_queues = true; });
  scene.ReadAll(&reader);
  EXPECT_FALSE(reader.open());
}

TEST(StreamReadersTest, TheSameOffsetKeepsADurableReadersPositionOverACrash) {
  StreamScene scene(WithStream());
  StreamClient reader(&scene.node(), {.id = "r", .durable = true});
  scene.Publish({"t/a", 30});
  scene.Connect(&reader);
  scene.Subscribe(&reader, "t/a", "earliest");
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(1, 30));
  reader.Drop();
  scene.Publish({"t/a", 30});
  EXPECT_FALSE(scene.node().session("r")->has_queued());
  scene.node().Crash();
  scene.Connect(&reader);
  scene.Subscribe(&reader, "t/a", "earliest");
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(31, 60));
  scene.Subscribe(&reader, "t/a", "1h");
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(1, 60));
}

TEST(StreamReadersTest, AReaderFollowsARenamedStreamAndIsToldSo) {
  StreamScene scene(WithStream());
  StreamClient reader(&scene.node(), {.id = "r", .durable = true});
  scene.Publish({"t/a", 3});
  scene.Connect(&reader);
  scene.Subscribe(&reader, "t/a", "earliest");
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(1, 3));
  reader.Drop();
  scene.node().Redefine([](Definitions* all) { all->streams[0].name = "renamed"; });
  scene.Pass(1'000);
  scene.Publish({"t/a", 2});
  scene.Connect(&reader);
  scene.Pass(1'000);
  const std::vector<StreamClient::Message> got = scene.ReadAll(&reader);
  ASSERT_EQ(got.size(), 2U);
  EXPECT_EQ(got[0].missed, "unknown");
}

TEST(StreamReadersTest, AnExpiredMessageIsSkipped) {
  StreamScene scene(WithStream());
  scene.Publish({"t/a", 1, 0, 5});
  scene.Publish({"t/a", 1, 0, 500});
  scene.node().Advance(6'000);
  EXPECT_THAT(scene.Past("t/a"), ElementsAre(2));
}

TEST(StreamReadersTest, NeitherPublisherNorReaderHearsOfAMessageThatACopyLacks) {
  StreamScene scene(WithStreamOnThreeNodes());
  const auto owner = static_cast<ShardId>(scene.node().OwnerOf(scene.stream().key.partition));
  StreamClient reader(&scene.node(), {.id = "r"});
  scene.Connect(&reader, owner);
  scene.Subscribe(&reader, "t/a", "latest");
  HeldMail held(&scene.node());
  held.HoldFor<CopyAnswer>(owner);
  reader.Send(testing_support::EncodePublish(
      {.topic = "t/a", .payload = "1", .qos = Qos::kAtLeastOnce, .packet_id = 1}));
  EXPECT_THAT(scene.ReadNumbers(&reader), IsEmpty());
  EXPECT_THAT(reader.TakePubacks(), IsEmpty());
  held.Deliver();
  EXPECT_THAT(scene.ReadNumbers(&reader), ElementsAre(1));
  EXPECT_EQ(reader.TakePubacks().size(), 1U);
}

TEST(StreamReadersTest, AReaderFollowsItsStreamToAnotherNode) {
  StreamScene scene(WithStreamOnThreeNodes());
  const session::PartitionId partition = scene.stream().key.partition;
  const auto other = static_cast<NodeNumber>((scene.node().OwnerOf(partition) + 2) % 3);
  StreamClient reader(&scene.node(), {.id = "r"});
  scene.Publish({"t/a", 600, other, {}, 8});
  scene.Connect(&reader, other);
  scene.Subscribe(&reader, "t/a", "earliest");
  scene.node().Give(partition, other);
  scene.Pass(1'000);
  scene.Publish({"t/a", 5, other});
  EXPECT_EQ(scene.node().OwnerOf(partition), other);
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(1, 605));
}

// Clients with many readers, on a node whose holders may have one MiB of pages.
class ManyReadersTest : public testing::Test {
 protected:
  static constexpr size_t kMostLent = 1 << 20;
  static constexpr size_t kLarge = 200'000;

  void Start(NodeOptions options = WithStream()) {
    options.limits.max_client_memory = 64 * kMostLent;
    scene_.emplace(options);
  }
  StreamClient& Join(const std::string& user, uint16_t window = 10, ShardId at = 0) {
    clients_.push_back(
        {&scene_->node(), {"r" + std::to_string(clients_.size()), false, window, user}});
    scene_->Connect(&clients_.back(), at);
    return clients_.back();
  }
  // Does not run the node.
  static void AddReaders(StreamClient* client, size_t count, const std::string& filter) {
    for (size_t i = 1; i <= count; ++i)
      client->Subscribe("$share/$since:" + std::to_string(i) + "h/" + filter);
  }
  uint64_t BytesOfPages() {
    Tally memory;
    scene_->node().core().streams().readers().Weigh(&memory);
    return memory.total();
  }

  std::optional<StreamScene> scene_;
  std::deque<StreamClient> clients_;
};

TEST_F(ManyReadersTest, AUserWithAThousandReadersLeavesPlacesForOthers) {
  Start();
  for (size_t i = 0; i < kMaxReaders; i += Readers::kMaxOfSession)
    AddReaders(&Join("screen"), Readers::kMaxOfSession, "t/none");
  StreamClient& last = Join("screen");
  EXPECT_EQ(scene_->Subscribe(&last, "t/a", "1h"), 0x97);
  EXPECT_THAT(ReasonOfSuback(last), HasSubstr("1,000 readers"));
  StreamClient& backend = Join("backend");
  AddReaders(&backend, 50, "t/a");
  scene_->Publish({"t/a"});
  EXPECT_EQ(scene_->ReadAll(&backend).size(), 50U);
  clients_.front().Drop();
  scene_->Pass(200);
  EXPECT_EQ(scene_->Subscribe(&last, "t/a", "1h"), 1);
}

TEST_F(ManyReadersTest, AStalledClientKeepsNoPageAndMissesNothing) {
  Start();
  StreamClient& stalled = Join("user", /*window=*/1);
  for (int i = 1; i <= 30; ++i)
    scene_->Publish({"t/" + std::to_string(i), 1, 0, {}, kLarge});
  for (int i = 1; i <= 30; ++i)
    stalled.Subscribe("t/" + std::to_string(i), "earliest");
  scene_->node().Settle();
  EXPECT_THAT(BytesOfPages(), testing::AllOf(testing::Gt(0U), testing::Le(kMostLent + kLarge)));
  scene_->Pass(2 * Readers::kHoldMs);
  EXPECT_EQ(BytesOfPages(), 0U);
  StreamClient& sibling = Join("user");
  scene_->Subscribe(&sibling, "t/+", "earliest");
  EXPECT_EQ(scene_->ReadNumbers(&sibling), Numbers(1, 30));
  EXPECT_THAT(scene_->ReadNumbers(&stalled), testing::UnorderedElementsAreArray(Numbers(1, 30)));
}

TEST_F(ManyReadersTest, TheReadersOfAVerySlowClientTakeTurnsAndKeepTheirOrder) {
  Start();
  scene_->Publish({"t/a", 20});
  scene_->Publish({"t/b", 20});
  StreamClient& slow = Join("user", /*window=*/1);
  slow.Subscribe("t/a", "earliest");
  slow.Subscribe("t/b", "earliest");
  std::map<std::string, std::vector<int>> got;
  for (int i = 0; i < 20; ++i) {
    scene_->Pass(2 * Readers::kHoldMs);
    slow.Read();
  }
  for (const StreamClient::Message& message : slow.TakeMessages())
    got[message.topic].push_back(std::stoi(message.payload));
  EXPECT_EQ(got["t/a"], Numbers(1, 11));  // it had the first message before either was stalled
  EXPECT_EQ(got["t/b"], Numbers(21, 29));
}

TEST_F(ManyReadersTest, WhileMemoryIsHalfUsedOnlyAUserWhoDoesNotAcknowledgeIsPaced) {
  Start();
  constexpr size_t kMessages = 200;
  scene_->Publish({"t/a", kMessages, 0, {}, kLarge});
  scene_->node().core().state().quota.memory_half_used = true;
  for (int i = 0; i < 5; ++i)
    Join("silent", 40).Subscribe("t/a", "earliest");
  StreamClient& prompt = Join("prompt");
  prompt.Subscribe("t/a", "earliest");
  size_t got = 0;
  for (int tick = 0; tick < 6; ++tick) {
    got += scene_->ReadAll(&prompt).size();
    scene_->Pass(Streams::kTickMs);
  }
  EXPECT_EQ(got, kMessages);
  uint64_t in_flight = 0;
  for (int i = 0; i < 5; ++i)
    in_flight += scene_->node().session(clients_[i].options().id)->held_bytes();
  EXPECT_THAT(in_flight, testing::AllOf(testing::Gt(8 * kMostLent), testing::Lt(16 * kMostLent)));
}

TEST_F(ManyReadersTest, UsersTakeTurnsHoweverManyReadersTheyHave) {
  Start();
  constexpr size_t kMessages = 1'500;
  scene_->Publish({"t/a", kMessages, 0, {}, 8});
  StreamClient& busy = Join("busy", 1'000);
  StreamClient& other = Join("other", 1'000);
  AddReaders(&busy, 100, "t/a");
  AddReaders(&other, 1, "t/a");
  size_t of_other = 0;
  for (int step = 0; step < 100'000 && of_other < kMessages; ++step) {
    scene_->node().Step();
    busy.Read();
    other.Read();
    of_other += other.TakeMessages().size();
  }
  EXPECT_EQ(of_other, kMessages);
  EXPECT_LT(busy.TakeMessages().size(), 10 * kMessages);
}

TEST_F(ManyReadersTest, ALinkCarriesOnlyAUsersShareOfPagesAtATime) {
  Start(WithStreamOnThreeNodes());
  const auto other =
      static_cast<ShardId>((scene_->node().OwnerOf(scene_->stream().key.partition) + 1) % 3);
  StreamClient& reader = Join("user", 10, other);
  AddReaders(&reader, 30, "t/a");
  scene_->ReadAll(&reader);
  HeldMail held(&scene_->node());
  held.HoldFor<StreamPage>(other);
  scene_->Publish({"t/a", 1, 0, {}, kLarge});
  EXPECT_LE(held.size(), (kMostLent / kLarge) + 1);
  held.Deliver();
  EXPECT_EQ(scene_->ReadAll(&reader).size(), 30U);
}

TEST(StreamRightsTest, AllDoesNotIncludeHistory) {
  StreamScene scene(WithStream());
  StreamClient reader(&scene.node(), {.id = "r"});
  scene.Connect(&reader);
  scene.node().SetRules(Granting({{auth::kAllActions, "#"}}));
  EXPECT_EQ(scene.Subscribe(&reader, "t/a", "1h"), 0x87);
  EXPECT_THAT(ReasonOfSuback(reader), HasSubstr("`history`"));
  scene.node().SetRules(Granting({{auth::kHistory, "#"}}));
  EXPECT_EQ(scene.Subscribe(&reader, "t/a", "1h"), 0x87);
  scene.node().SetRules(Granting({{auth::kSubscribe | auth::kHistory, "#"}}));
  EXPECT_EQ(scene.Subscribe(&reader, "t/a", "1h"), 1);
}

TEST(StreamRightsTest, EachMessageIsJudgedByTodaysRules) {
  StreamScene scene(WithStream());
  StreamClient reader(&scene.node(), {.id = "r", .durable = true});
  scene.Connect(&reader);
  scene.Subscribe(&reader, "t/+", "earliest");
  reader.Drop();
  scene.Publish({"t/sold", 2});
  scene.Publish({"t/own", 2});
  scene.node().SetRules(Granting({{auth::kAllActions, "#"}, {auth::kHistory, "t/own"}}));
  scene.Connect(&reader);
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(3, 4));
}

TEST(StreamRightsTest, ALiteralRuleGrantsTheMessagesOfItsFilter) {
  StreamScene scene(WithStream());
  scene.Publish({"t/a", 2});
  scene.node().SetRules(Granting({{auth::kSubscribe | auth::kHistory, "t/+"}}, /*literal=*/true));
  EXPECT_EQ(scene.Past("t/+"), Numbers(1, 2));
}

TEST(StreamRightsTest, NobodyReadsWhatADeletedTenantHasSent) {
  skein::catalog::Catalog catalog;
  tenants::Registry registry(&catalog);
  NodeOptions options = WithStream();
  options.streams[0].from = {"tenants/#"};
  options.complete = [&](ShardOptions* /*shard*/, Ports* ports) { ports->tenants = &registry; };
  StreamScene scene(options);
  scene.Publish({"tenants/acme/a"});
  scene.Publish({"tenants/zeta/a"});
  scene.node().Advance(10);
  skein::catalog::Batch batch;
  tenants::AddDeletion("acme", scene.node().now(), {}, &batch);
  catalog.Replace(PlanBatch(batch, {}, catalog.validators(), 1).after);
  scene.node().Advance(10);
  scene.Publish({"tenants/acme/a"});
  EXPECT_EQ(scene.Past("tenants/#"), Numbers(2, 3));
}

}  // namespace
}  // namespace skein::shard::streams
