// A QoS 2 job that is sent again between nodes reaches only one member of its group.
#include <gtest/gtest.h>

#include <string>
#include <vector>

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
  session::PartitionId PartitionOfA() { return node().PartitionOf(IdOf(1, "a")); }

  void JoinA(const std::string& session = "keep expiry=1000") {
    Play("a> connect id=@a1 at=1 " + session + R"(
      a< connack
      a> subscribe 1 $share/g/t q2
      a< suback 1 0x02
    )");
  }
  void ConnectB() { Play("b> connect id=@b2 keep expiry=1000 at=2\n b< connack present"); }

  // Keeps back each mail of this kind for that node.
  template <class Kind>
  void Intercept(ShardId at) {
    node().on_mail = [this, at](ShardId from, ShardId to, Mail* mail) {
      if (to != at || !std::holds_alternative<Kind>(*mail)) return true;
      intercepted_.push_back({from, to, std::move(*mail)});
      return false;
    };
  }
  void BringIntercepted() {
    node().on_mail = nullptr;
    EXPECT_FALSE(intercepted_.empty());
    for (Letter& letter : std::exchange(intercepted_, {}))
      node().Bring(letter.from, letter.to, std::move(letter.mail));
  }

  // "a" does a job, and the publisher's node does not hear of it.
  void DoUnconfirmedJob() {
    Intercept<PublishDone>(0);
    Play(R"(
      p> publish 1 t job q2
      a< publish t job q2 #1
      a> pubrec 1
      a< pubrel 1
      a> pubcomp 1
      wait 200
    )");
    intercepted_.clear();
    node().on_mail = nullptr;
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

 private:
  struct Letter {
    ShardId from = 0;
    ShardId to = 0;
    Mail mail;
  };

  Transcript transcript_;
  std::vector<Letter> intercepted_;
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
  scene.Intercept<GroupAnswer>(2);
  scene.JoinA();
  scene.Play("wait 200\n a< publish t job q2 #1\n crash 1\n a< closed");
  scene.node().on_mail = nullptr;
  scene.ConnectB();
  scene.Play("wait 16000\n wait 16000\n revive 1\n wait 1000");
}

TEST(JobSearchTest, AJobThatMovedBeforeAnUpgradeIsRecognisedAfterIt) {
  uint32_t version = 2;
  Scene scene({.nodes = 3, .complete = [&version](ShardOptions* /*shard*/, Ports* ports) {
                 ports->cluster_version = [&version] { return version; };
               }});
  scene.Play("p> publish 1 t job q2\n p< pubrec 1\n wait 1000");
  scene.Intercept<GroupAnswer>(2);
  scene.JoinA();
  scene.Play("wait 200\n a< publish t job q2 #1\n crash 2");
  scene.node().on_mail = nullptr;
  version = 3;
  scene.Play("revive 2\n wait 1000\n wait 1000");
}

TEST(JobSearchTest, FollowsAPartitionThatMovesToAShardThatWasAsked) {
  Scene scene({.nodes = 3});
  scene.JoinA();
  scene.DoUnconfirmedJob();
  scene.Play("a> unsubscribe 2 $share/g/t\n a< unsuback 2 0x00\n a drops");
  scene.RestartPublisher();
  scene.Intercept<ForwardedPublish>(1);
  scene.Play("p> publish 1 t job q2 dup");
  const session::PartitionId partition = scene.PartitionOfA();
  scene.node().Give(partition, 0);
  scene.Play("wait 1000");
  ASSERT_EQ(scene.node().OwnerOf(partition), 0);
  scene.BringIntercepted();
  scene.Play("wait 1000\n p< pubrec 1");
}

TEST(JobSearchTest, AFirstCopyThatComesAfterTheSearchIsNotGivenAgain) {
  Scene scene({.nodes = 3});
  scene.JoinA();
  scene.Intercept<ForwardedPublish>(1);
  scene.Play("p> publish 1 t job q2\n a drops");
  scene.node().on_mail = nullptr;
  scene.ConnectB();
  scene.RestartPublisher();
  scene.Play("p> publish 1 t job q2 dup\n b< publish t job q2 #1\n p< pubrec 1");
  scene.BringIntercepted();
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

}  // namespace
}  // namespace skein::shard::publish
