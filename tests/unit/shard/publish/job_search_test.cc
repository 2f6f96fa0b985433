// A QoS 2 job that is passed on or sent again between nodes reaches exactly one member of its
// group.
#include <gtest/gtest.h>

#include <string>

#include "broker/base/hash.h"
#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

// The publisher "p" is on node 0, the member "a" on node 1, and the offline member "b" on node 2.
class Scene {
 public:
  explicit Scene(const NodeOptions& options = {.nodes = 3, .copies = 3}) : transcript_(options) {
    Play(R"(
      p> connect id=@p0 keep expiry=1000 at=0
      p< connack
      b> connect id=@b2 keep expiry=1000 at=2
      b< connack
      b> subscribe 1 $share/g/t q2
      b< suback 1 0x02
      b drops
    )");
  }

  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  HeldMail& held() { return held_; }
  session::PartitionId PartitionOfA() { return node().PartitionOf(IdOf(1, "a")); }

  void JoinA(const std::string& session = "keep expiry=1000") {
    Play("a> connect id=@a1 at=1 " + session + R"(
      a< connack
      a> subscribe 1 $share/g/t q2
      a< suback 1 0x02
    )");
  }
  void ConnectB() { Play("b> connect id=@b2 keep expiry=1000 at=2\n b< connack present"); }

  // "a" does a job, and the publisher's node does not hear of it.
  void DoUnconfirmedJob() {
    held_.HoldFor<PublishDone>(0);
    Play(R"(
      p> publish 1 t job q2
      a< publish t job q2 #1
      a> pubrec 1
      a< pubrel 1
      a> pubcomp 1
      wait 200
    )");
    held_.Lose();
    ConnectB();
  }
  void RestartPublisher() {
    Play(R"(
      crash 0
      p< closed
      revive 0
      wait 1000
      p> connect id=@p0 keep expiry=1000 at=0
      p< connack present
    )");
  }
  void LoseJobWithPublishersNode() {
    held_.HoldFor<ForwardedPublish>(1);
    Play("p> publish 1 t job q2");
    held_.Lose();
    RestartPublisher();
  }
  void SetArbiter(NodeNumber arbiter) {
    node().Give(StableHash("$share/g/t") % ShardOptions().partitions, arbiter);
  }

 private:
  Transcript transcript_;
  HeldMail held_{&transcript_.node()};
};

TEST(JobSearchTest, FindsTheJobOfAMemberThatHasLeft) {
  Scene scene;
  scene.JoinA();
  scene.DoUnconfirmedJob();
  scene.Play("a> unsubscribe 2 $share/g/t\n a< unsuback 2 0x00");
  scene.Play("part 0 1\n join 0 1\n p< pubrec 1\n wait 1000");
}

TEST(JobSearchTest, FindsTheJobOfATransientMemberWhoseNodeHasFailed) {
  Scene scene({.nodes = 3});
  scene.JoinA("");
  scene.DoUnconfirmedJob();
  scene.Play("crash 1\n a< closed\n revive 1\n p< pubrec 1\n wait 1000");
}

TEST(JobSearchTest, WithoutACoordinatorOnlyTheUnconfirmedJobWaitsForTheNode) {
  Scene scene({.nodes = 3, .fixed = true});
  scene.JoinA();
  scene.DoUnconfirmedJob();
  scene.Play(R"(
    crash 1
    a< closed
    p< pubrec 1
    p> publish 2 t next q2
    b< publish t next q2 #1
    p< pubrec 2
    revive 1
    wait 1000
  )");
}

TEST(JobSearchTest, WithoutACoordinatorAJobOfABacklogWaitsForTheNodeThatMayHaveIt) {
  Scene scene({.nodes = 3, .fixed = true});
  scene.Play("p> publish 1 t job q2\n p< pubrec 1\n wait 1000");
  scene.held().HoldFor<GroupAnswer>(2);
  scene.JoinA();
  scene.Play("wait 200\n a< publish t job q2 #1\n crash 1\n a< closed");
  scene.node().on_mail = nullptr;
  scene.ConnectB();
  scene.Play("wait 16000\n wait 16000\n revive 1\n wait 1000");
}

TEST(JobSearchTest, FollowsAPartitionThatMovesToAShardThatWasAsked) {
  Scene scene({.nodes = 3});
  scene.JoinA();
  scene.DoUnconfirmedJob();
  scene.Play("a> unsubscribe 2 $share/g/t\n a< unsuback 2 0x00\n a drops");
  scene.RestartPublisher();
  scene.held().HoldFor<ForwardedPublish>(1);
  scene.Play("p> publish 1 t job q2 dup");
  const session::PartitionId partition = scene.PartitionOfA();
  scene.node().Give(partition, 0);
  scene.Play("wait 1000");
  ASSERT_EQ(scene.node().OwnerOf(partition), 0);
  scene.held().Deliver();
  scene.Play("wait 1000\n p< pubrec 1");
}

TEST(JobSearchTest, AFirstCopyThatComesAfterTheSearchIsNotGivenAgain) {
  Scene scene({.nodes = 3});
  scene.JoinA();
  scene.held().HoldFor<ForwardedPublish>(1);
  scene.Play("p> publish 1 t job q2\n a drops");
  scene.node().on_mail = nullptr;
  scene.ConnectB();
  scene.RestartPublisher();
  scene.Play("p> publish 1 t job q2 dup\n b< publish t job q2 #1\n p< pubrec 1");
  scene.held().Deliver();
  scene.Play("wait 1000");
}

TEST(JobSearchTest, AJobThatHasOnlyWaitedForItsPartitionIsNotSought) {
  Scene scene({.nodes = 3});
  scene.Play("crash 2\n p> publish 1 t job q2");
  scene.node().on_mail = [](ShardId /*from*/, ShardId /*to*/, Mail* mail) {
    const auto* const publish = std::get_if<ForwardedPublish>(mail);
    EXPECT_TRUE(publish == nullptr || !publish->dedup.repeated) << "later jobs would overtake it";
    return true;
  };
  scene.Play("revive 2\n p< pubrec 1");
}

TEST(JobSearchTest, AFailoverGivesNoJobToASecondMember) {
  Scene scene;
  scene.JoinA();
  scene.DoUnconfirmedJob();
  scene.Play(R"(
    hold table
    crash 1
    a< closed
    wait 100
    release table
    wait 1000
    p< pubrec 1
  )");
  EXPECT_NE(scene.node().OwnerOf(scene.PartitionOfA()), 1);
}

// Node 1 has loaded the member "c", and does not know yet that "a" is a member too.
TEST(JobSearchTest, ANodeThatStillLoadsAMemberGivesItsJobToNoOther) {
  Scene scene({.nodes = 3, .copies = 3});
  Node& node = scene.node();
  scene.JoinA();
  scene.DoUnconfirmedJob();
  scene.Play(R"(
    b> unsubscribe 2 $share/g/t
    b< unsuback 2 0x00
    c> connect id=@c1 keep expiry=1000 at=1
    c< connack
    c> subscribe 1 $share/g/t q2
    c< suback 1 0x02
    a drops
  )");
  bool repeated = false;
  scene.held().Hold([&](ShardId /*from*/, ShardId to, const Mail& mail) {
    repeated |= to == 1 && std::holds_alternative<ForwardedPublish>(mail);
    const auto* const answer = std::get_if<CopyAnswer>(&mail);
    return answer != nullptr && answer->partition == scene.PartitionOfA();
  });
  node.Die(1);
  node.Boot(1);
  scene.Play("join 1 2\n c< closed\n join 0 1\n p< pubrec 1\n wait 100");
  ASSERT_TRUE(repeated);
  ASSERT_EQ(node.session(IdOf(1, "a")), nullptr);
  scene.held().Deliver();
  node.Settle();
  node.FinishBoot(1);
  scene.Play(R"(
    wait 1000
    c> connect id=@c1 keep expiry=1000 at=1
    c< connack present
    wait 1000
  )");
}

TEST(JobSearchTest, ASearchThatFindsNothingEndsOnTheArbiter) {
  for (NodeNumber arbiter = 0; arbiter < 3; ++arbiter) {
    Scene scene({.nodes = 3});
    scene.SetArbiter(arbiter);
    scene.JoinA();
    scene.LoseJobWithPublishersNode();
    int last = -1;
    scene.node().on_mail = [&last](ShardId /*from*/, ShardId to, Mail* mail) {
      const auto* const job = std::get_if<ForwardedPublish>(mail);
      if (job != nullptr && job->dedup.repeated) last = to;
      return true;
    };
    scene.Play("p> publish 1 t job q2 dup\n a< publish t job q2 #1\n p< pubrec 1");
    EXPECT_EQ(last, arbiter);
  }
}

// A link ends behind the first search, so node 1 starts a second. Neither finds the job.
TEST(JobSearchTest, TwoSearchesForOneJobGiveItToOneMember) {
  Scene scene({.nodes = 3});
  scene.SetArbiter(0);
  scene.JoinA();
  scene.LoseJobWithPublishersNode();
  scene.ConnectB();
  scene.held().Hold([](ShardId /*from*/, ShardId /*to*/, const Mail& mail) {
    const auto* const job = std::get_if<ForwardedPublish>(&mail);
    return job != nullptr && !job->dedup.repeated;
  });
  scene.Play("p> publish 1 t job q2 dup\n part 1 2\n join 1 2");
  ASSERT_EQ(scene.held().size(), 2U);
  scene.held().Deliver();
  scene.Play("wait 1000\n b< publish t job q2 #1\n p< pubrec 1");
}

// The partition of "b" is leaving, so the job follows outdated routes to the nodes of two members
// that have gone. The last of them has not heard of the hand-over, and takes "b" for tried.
TEST(JobSearchTest, AJobThatIsPassedOnDuringAHandoverIsNotLost) {
  Scene scene;
  scene.held().HoldFor<ForwardedPublish>(2);
  scene.Play("p> publish 1 t job q2");
  scene.JoinA("");
  scene.Play(R"(
    c> connect id=@c0 at=0
    c< connack
    c> subscribe 1 $share/g/t q2
    c< suback 1 0x02
    wait 1000
    hold mail
    hold table
    a drops
    c drops
    give @b2 1
  )");
  scene.held().Deliver();
  std::string path;
  scene.node().on_mail = [&path](ShardId /*from*/, ShardId to, Mail* mail) {
    if (std::holds_alternative<ForwardedPublish>(*mail)) path += std::to_string(to);
    return true;
  };
  scene.Play("mail 2 1\n mail 1 0");
  ASSERT_EQ(path, "10");
  scene.Play(R"(
    release mail
    release table
    p< pubrec 1
    b> connect id=@b2 keep expiry=1000 at=2
    b< connack present
    b< publish t job q2 #1
  )");
}

// The will is searched for while its group is undeclared, and reaches the group's ordered queue.
TEST(JobSearchTest, AWillThatIsUnderWayWhileItsQueueIsDeclaredArrivesOnce) {
  NodeOptions options = ThreeNodes();
  options.shares.usual = ShareStrategy::kHashTopic;
  Transcript test(options);
  std::string joins;
  for (int shard = 0; shard < 6; ++shard) {
    const std::string name = "w" + std::to_string(shard);
    joins += name + "> connect at=" + std::to_string(shard) + "\n" + name + "< connack\n" + name +
             "> subscribe 1 $share/g/t q1\n" + name + "< suback 1 0x01\n";
  }
  test.Play(joins + "d> connect will=t:gone willqos=1 at=0\nd< connack");
  HeldMail last_step(&test.node());
  last_step.Hold([](ShardId, ShardId, const Mail& mail) {
    const auto* const job = std::get_if<ForwardedPublish>(&mail);
    return job != nullptr && job->trail != nullptr && job->trail->tried.size() == 6;
  });
  test.Play("d drops");
  test.node().Redefine([](Definitions* next) { next->queues = {{"g", "t"}}; });
  last_step.Deliver();
  int deliveries = 0;
  for (const auto& [worker, packets] : test.PlayAndCount("wait 1000"))
    deliveries += packets;
  EXPECT_EQ(deliveries, 1);
}

}  // namespace
}  // namespace skein::shard::publish
