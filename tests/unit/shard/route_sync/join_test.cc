// A node starts beside a large route table: nobody waits for it, and it misses nothing.
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::routes {
namespace {

// Node 2 starts. Each node has one shard, unless a test says otherwise.
class JoinScene {
 public:
  static constexpr size_t kRoutes = 40;
  static constexpr size_t kSlice = 4;

  explicit JoinScene(ShardId shards = 1) : t_(OptionsOf(shards)) {
    Play("crash 2\ns> connect id=@s0 keep expiry=1000 at=0\ns< connack");
    for (size_t i = 0; i < kRoutes; ++i)
      Play(absl::StrCat("s> subscribe 1 old/", i, " q1\ns< suback 1 0x01"));
    node().mail_runs = false;
    node().Boot(2);
    node().Join(2, 0);
    node().Join(2, 1);
    node().Tell(2, NodeAdmitted{});
  }

  void Play(const std::string& script) { t_.Play(Script(script)); }
  bool IsAnswered(const std::string& line) { return t_.PlayAndCount(line)["s"] > 0; }
  Node& node() { return t_.node(); }
  ShardState& joiner() { return node().core(node().shards() - 1).state(); }

  // A turn of each shard, and the mail that it has caused, but none for the nodes from `deaf` on.
  void Round(NodeNumber deaf = 3) {
    node().Step();
    const auto end = static_cast<ShardId>(node().shards() / 3 * deaf);
    for (ShardId to = 0; to < end; ++to) {
      for (ShardId from = 0; from < node().shards(); ++from)
        node().DeliverMail(from, to);
    }
  }
  void RunWithoutJoiner() {
    for (int i = 0; i < 6; ++i)
      Round(2);
  }
  bool JoinerKnows(const std::string& topic) {
    routing::RouteTable::Matches matches;
    joiner().env.Routes()->Match(topic, &matches);
    return !matches.destinations.empty();
  }

 private:
  static NodeOptions OptionsOf(ShardId shards) {
    NodeOptions options = ThreeNodes();
    options.shards = shards;
    options.table_slice = kSlice;
    options.complete = [](ShardOptions* shard, Ports*) { shard->join_timeout_ms = 10'000; };
    return options;
  }

  Transcript t_;
};

TEST(JoinTest, NoClientWaitsForANodeThatHasOnlyBegunToRead) {
  JoinScene scene;
  scene.Round();
  scene.RunWithoutJoiner();
  scene.Play(
      "s> subscribe 2 new q1\ns> publish 3 r kept q1 retain\nt> connect id=@t0 at=0\nt< connack");
  scene.RunWithoutJoiner();
  scene.Play("step\ns< suback 2 0x01\ns< puback 3 0x10");
  EXPECT_FALSE(scene.node().Serves(2));
  scene.Play("release mail");
  ASSERT_TRUE(scene.node().Serves(2));
  EXPECT_EQ(scene.node().Retains(2, "r"), "kept");
  EXPECT_THAT(scene.node().CompareRoutes(), testing::IsEmpty());
}

TEST(JoinTest, ASubackAtAnyStepOfTheJoinHoldsOnceTheNodeServes) {
  int skipped = 0;
  bool served = false;
  for (int steps = 0; !served; ++steps) {
    SCOPED_TRACE(steps);
    JoinScene scene(/*shards=*/2);
    for (int i = 0; i < steps; ++i)
      scene.Round();
    served = scene.node().Serves(2);
    bool acknowledged = scene.IsAnswered("s> subscribe 2 new q1");
    scene.RunWithoutJoiner();
    acknowledged |= scene.IsAnswered("step");
    skipped += acknowledged ? 1 : 0;
    while (!scene.joiner().cluster.enlisted())
      scene.Round();
    EXPECT_TRUE(scene.JoinerKnows("new") || !acknowledged);
  }
  EXPECT_GT(skipped, 5);
}

TEST(JoinTest, OnlyOneSliceOfATableIsUnderWay) {
  JoinScene scene;
  scene.RunWithoutJoiner();
  scene.node().DeliverMail(0, 2);
  scene.node().Step(2);
  EXPECT_EQ(scene.joiner().env.Routes()->size(), JoinScene::kSlice);
}

TEST(JoinTest, RoutesMayChangeBetweenTheSlices) {
  JoinScene scene;
  for (size_t i = 0; i < JoinScene::kRoutes; i += 3) {
    scene.IsAnswered(absl::StrCat("s> unsubscribe 2 old/", i * 7 % JoinScene::kRoutes));
    scene.IsAnswered(absl::StrCat("s> subscribe 3 new/", i, " q1"));
    scene.Round();
  }
  scene.IsAnswered("release mail");
  EXPECT_THAT(scene.node().CompareRoutes(), testing::IsEmpty());
}

TEST(JoinTest, RoutesAreKeyed) {
  Transcript t(ThreeNodes());
  t.Play(Script("s> connect id=@s0 at=0\ns< connack\ns> subscribe 1 a q1\ns< suback 1 0x01"));
  EXPECT_GT(t.node().core(0).state().env.Routes()->keyed(), 0U);
}

// One session of node 0 has many filters. Node 2 answers the announcer only when the test says so.
class AnnouncementTest : public testing::Test {
 protected:
  static constexpr int kFilters = 6'000;

  AnnouncementTest() {
    std::string subscribe = "s> subscribe 1";
    for (int i = 0; i < kFilters; ++i)
      absl::StrAppend(&subscribe, " f/", i);
    t_.Play(Script("s> connect id=@s0 keep expiry=1000 at=0\ns< connack"));
    t_.PlayAndCount(subscribe);
    t_.Play("s drops");
  }
  ~AnnouncementTest() override { t_.node().on_mail = nullptr; }

  void HoldAnswersTo(ShardId announcer) {
    announcer_ = announcer;
    t_.node().on_mail = [this](ShardId from, ShardId to, Mail* mail) {
      if (from == announcer_ && to == 2 && std::holds_alternative<RouteChange>(*mail)) ++announced_;
      if (from != 2 || to != announcer_ || answers_) return true;
      if (const auto* known = std::get_if<RoutesKnown>(mail)) known_ = *known;
      return !std::holds_alternative<RoutesKnown>(*mail) &&
             !std::holds_alternative<RouteApplied>(*mail);
    };
  }
  void Answer(Mail mail) {
    answers_ = true;
    t_.node().Bring(2, announcer_, std::move(mail));
    answers_ = false;
  }
  void HandOver() {
    HoldAnswersTo(1);
    t_.node().Give(partition(), 1);
    t_.Play("wait 500");
  }
  session::PartitionId partition() { return t_.node().PartitionOf(IdOf(0, "s")); }
  bool IsServed() { return t_.node().core(announcer_).state().cluster.IsServedHere(partition()); }
  bool IsHalfway() const { return announced_ > 0 && announced_ < kFilters; }

  Transcript t_{{.nodes = 3, .copies = 3}};
  ShardId announcer_ = 0;
  int announced_ = 0;
  bool answers_ = false;
  RoutesKnown known_;
};

TEST_F(AnnouncementTest, APeerThatConfirmsNothingDoesNotKeepThePartitionOffline) {
  HandOver();
  EXPECT_TRUE(IsHalfway()) << announced_;
  t_.Play("wait 2000");
  EXPECT_EQ(announced_, kFilters);
  EXPECT_TRUE(IsServed());
}

TEST_F(AnnouncementTest, ASlowPeerSetsThePaceForAsLongAsItConfirms) {
  HandOver();
  for (uint64_t applied = 500; applied <= 2'000; applied += 500) {
    Answer(RouteApplied{applied});
    t_.Play("wait 1000");
  }
  EXPECT_TRUE(IsHalfway()) << announced_;
}

TEST_F(AnnouncementTest, AStalledPeerDoesNotEndThePaceForAnother) {
  HandOver();
  t_.node().on_mail = [hold = t_.node().on_mail](ShardId from, ShardId to, Mail* mail) {
    return hold(from, to, mail) && !(from == 0 && std::holds_alternative<RouteApplied>(*mail));
  };
  t_.Play("wait 2000");
  EXPECT_TRUE(IsHalfway()) << announced_;
}

TEST_F(AnnouncementTest, ALateDigestEndsTheAnnouncement) {
  HandOver();
  Answer(known_);
  t_.Play("wait 10");
  EXPECT_TRUE(IsHalfway()) << announced_;
  EXPECT_TRUE(IsServed());
  EXPECT_THAT(t_.node().CompareRoutes(), testing::IsEmpty());
}

TEST_F(AnnouncementTest, ANodeThatStartsWithPartitionsKeepsThePace) {
  t_.node().table_runs = false;  // no other node takes its partitions
  t_.Play("s> connect id=" + IdOf(0, "s") + " keep expiry=1000 at=0\ns< connack present");
  t_.Play("hold mail\ns drops\ncrash 0");  // it loads when its copies have the last record
  HoldAnswersTo(0);
  t_.Play("release mail\nrevive 0\nwait 500");
  EXPECT_TRUE(IsHalfway()) << announced_;
  t_.Play("wait 2000");
  EXPECT_TRUE(IsServed());
  EXPECT_THAT(t_.node().CompareRoutes(), testing::IsEmpty());
}

TEST(JoinTest, ANodeDoesNotTrustTheTableOfAPeerThatFailedWhileItSkippedTheNode) {
  JoinScene scene;
  int digests = 0;
  scene.node().on_mail = [&](ShardId from, ShardId to, Mail* mail) {
    digests += from == 2 && to == 1 && std::holds_alternative<RetainedDigestMail>(*mail) ? 1 : 0;
    return true;
  };
  while (!scene.node().Joined(2))
    scene.Round();
  ASSERT_EQ(digests, 2) << "the second one ends the comparison with the peer that survives";
  scene.Play(R"(
    s> subscribe 2 new q1
    s> publish 3 r kept q1 retain
    mail 0 1
    mail 1 0
    s< suback 2 0x01
    s< puback 3 0x10
    crash 0
    release mail
    s< closed
  )");
  ASSERT_TRUE(scene.node().Serves(2));
  ASSERT_FALSE(scene.JoinerKnows("new"));
  EXPECT_EQ(scene.node().Retains(2, "r"), "kept");
  scene.Play(R"(
    p> connect id=@p2 at=2
    p< connack
    p> publish 1 new m q1
    p< puback 1
    revive 0
    s> connect id=@s0 keep expiry=1000 at=0
    s< connack present
    s< publish new m q1 #20001
  )");
}

TEST(JoinTest, TheRoutesOfALostPeerGoInSlicesAndSpareThoseOfItsNextLink) {
  JoinScene scene;
  scene.Play("release mail\nu> connect id=@u1 at=1\nu< connack");
  for (size_t i = 0; i < JoinScene::kRoutes; ++i)
    scene.Play(absl::StrCat("u> subscribe 1 own/", i, "\nu< suback 1 0x00"));
  scene.node().Part(1, 2);
  EXPECT_GE(scene.joiner().env.Routes()->size(), 2 * JoinScene::kRoutes - JoinScene::kSlice);
  scene.Play("hold work\nu> unsubscribe 2 own/39\nu< unsuback 2 0x00");
  ASSERT_TRUE(scene.JoinerKnows("own/39"));
  scene.Play("join 1 2\nrelease work");
  EXPECT_THAT(scene.node().CompareRoutes(), testing::IsEmpty());
}

TEST(JoinTest, AStaleRouteThatIsNotRemovedYetHidesNoReceipt) {
  Transcript t({.nodes = 3, .receipt_filters = {"cmd"}});
  t.Play(R"(
    a> connect id=a at=0
    a< connack
    a> subscribe 1 $events/receipts/# q1
    a< suback 1 0x01
    p> connect id=p at=0
    p< connack
  )");
  for (const ShardId shard : {0, 1})
    t.node().core(shard).state().env.ports.routes->Set(
        "cmd", ClusterMap::ToRoute(session::PartitionId{1}), 1);
  EXPECT_EQ(t.PlayAndCount("p> publish 1 cmd go q1")["a"], 1);
}

}  // namespace
}  // namespace skein::shard::routes
