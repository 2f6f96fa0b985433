// Retained wills of transient clients outlive a crash. See three_nodes.h for the cast of a cluster.
#include <string>
#include <tuple>

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/access_rules.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

// The harness keeps retained messages across a crash, whatever the disk has.
class PersistedWillsScene : public ::testing::Test {
 protected:
  explicit PersistedWillsScene(const NodeOptions& options) : t_(options), nodes_(options.nodes) {}

  void Play(const std::string& script) { t_.Play(Script(script)); }
  // A durable subscriber, offline.
  void Watch() {
    Play(R"(
      w> connect id=@w2 keep expiry=1000
      w< connack
      w> subscribe 1 state q1
      w< suback 1 0x01
      w> disconnect
      w< closed
    )");
  }
  // It gets exactly these, and goes offline again.
  void ExpectHeard(const std::vector<std::string>& payloads) {
    Play("w> connect id=@w2 keep expiry=1000\nw< connack present\n" + Publishes(payloads) +
         "w> disconnect\nw< closed");
  }
  // words: of its CONNECT.
  void Online(const std::string& name, const std::string& words) {
    Play(name + "> connect will=state:offline willqos=1 willretain " + words + "\n" + name +
         "< connack\n" + name + "> publish - state online retain\nwait 10");
  }
  void ExpectRetained(const std::optional<std::string>& payload) {
    for (NodeNumber node = 0; node < nodes_; ++node)
      EXPECT_EQ(t_.node().Retains(node, "state"), payload) << "node " << node;
  }
  Node& node() { return t_.node(); }

 private:
  std::string Publishes(const std::vector<std::string>& payloads) {
    std::string got;
    std::string acknowledged;
    for (const std::string& payload : payloads) {
      got += "w< publish state " + payload + " q1 #" + std::to_string(++heard_) + "\n";
      acknowledged += "w> puback " + std::to_string(heard_) + "\n";
    }
    return got + acknowledged;
  }

  Transcript t_;
  NodeNumber nodes_;
  int heard_ = 0;
};

// One node with one shard and with two; a fixed list; a coordinator.
class PersistedWillsTest : public PersistedWillsScene,
                           public ::testing::WithParamInterface<NodeOptions> {
 protected:
  PersistedWillsTest() : PersistedWillsScene(GetParam()) { Watch(); }
};

INSTANTIATE_TEST_SUITE_P(Everywhere, PersistedWillsTest,
                         ::testing::Values(NodeOptions{}, NodeOptions{.shards = 2},
                                           NodeOptions{.shards = 2, .nodes = 3, .fixed = true},
                                           NodeOptions{.shards = 2, .nodes = 3, .copies = 2}),
                         [](const auto& each) { return std::to_string(each.index); });

TEST_P(PersistedWillsTest, ItIsPublishedOnceAtTheStart) {
  for (const char* const words :
       {"id=@a0 v311", "id=@a1 v5", "id=@a1 willdelay=100", "id=@a1 keep"}) {
    SCOPED_TRACE(words);
    Online("a", words);
    Play("crash\nwait 10");
    ExpectRetained("offline");
    ExpectHeard({"offline"});
    Play("crash\nwait 5000");
    ExpectHeard({});
  }
}

TEST_P(PersistedWillsTest, NobodyWaitsForTheDisk) {
  Play("hold disk");
  Online("a", "id=@a1");
  Play("a> publish 1 other x q1\na< puback 1 0x10");
}

TEST_P(PersistedWillsTest, TheConnectionEndsWhenItsDisconnectIsDurable) {
  Online("a", "id=@a1");
  Play("hold disk\na> disconnect\nwait 10\nrelease disk\na< closed\ncrash\nwait 5000");
  ExpectRetained("online");
  ExpectHeard({});
}

TEST_P(PersistedWillsTest, OneThatWasPublishedDoesNotComeAgain) {
  Online("a", "id=@a1");
  Play(R"(
    b> connect id=@a1
    a< disconnect 0x8e
    a< closed
    b< connack
    b> publish - state online retain
    wait 10
    crash
    wait 5000
    w> connect id=@w2 keep expiry=1000
    w< connack present
    w< publish state offline q1 #1
    w< publish state online
    w> puback 1
    w> disconnect
    w< closed
  )");
  ExpectRetained("online");
}

TEST_P(PersistedWillsTest, AnEmptyOneRemovesTheStatus) {
  Play(R"(
    a> connect id=@a1 will=state: willretain
    a< connack
    a> publish - state online retain
    wait 10
    crash
  )");
  ExpectRetained(std::nullopt);
}

TEST_P(PersistedWillsTest, AFullDiskDelaysTheRecordAndStillTakesTheWill) {
  const auto set_full = [this](bool full) {
    for (ShardId shard = 0; shard < node().shards(); ++shard)
      node().SetFull(full, shard);
  };
  set_full(true);
  Play("a> connect id=@a1 will=state:offline willretain\na< connack");
  set_full(false);
  Play("a> publish - state online retain\nwait 10");
  set_full(true);
  Play("crash");
  ExpectRetained("offline");
}

TEST(PersistedWillsAccessTest, TheRulesAtTheStartDecide) {
  Transcript t;
  t.Play(R"(
    a> connect id=a user=alice will=a:offline willretain
    a< connack
    b> connect id=b user=bob will=b:offline willretain
    b< connack
  )");
  auth::Rule rule;
  rule.allow = true;
  rule.actions = auth::kAllActions;
  rule.users = {"alice"};
  rule.filters = {"#"};
  auto rules = std::make_shared<auth::AccessRules>(false);
  ASSERT_TRUE(rules->Add(rule).ok());
  t.node().SetRules(rules);
  t.Play("crash");
  EXPECT_EQ(t.node().Retains(0, "a"), "offline");
  EXPECT_EQ(t.node().Retains(0, "b"), std::nullopt);
}

class PersistedWillsFixedTest : public PersistedWillsScene {
 protected:
  PersistedWillsFixedTest() : PersistedWillsScene({.shards = 2, .nodes = 3, .fixed = true}) {
    Watch();
  }
};

TEST_F(PersistedWillsFixedTest, AClientThatOutlivesItsOwnerKeepsItsWill) {
  Online("a", "id=@a1");
  Play("crash 1\nwait 20000\nrevive 1\nwait 5000");
  ExpectRetained("online");
  ExpectHeard({});
  Play("crash");
  ExpectHeard({"offline"});
}

TEST_F(PersistedWillsFixedTest, NoneFollowsADisconnectThatTheOwnerHasMissed) {
  Online("a", "id=@a1");
  Play("crash 1\na> disconnect\nwait 20000\na< closed\nwait 2000\nrevive 1\nwait 5000\ncrash");
  ExpectRetained("online");
  ExpectHeard({});
}

TEST_F(PersistedWillsFixedTest, ItDoesNotFollowAClientThatIsBackAtAnotherNode) {
  Online("a", "id=@a1 at=2");
  Play("crash 1\na< closed");
  Online("b", "id=@a1");
  Play("revive 1\nwait 5000");
  ExpectRetained("online");
  ExpectHeard({});
}

// Subscribers would keep "online", and the store would say the opposite.
TEST_F(PersistedWillsFixedTest, NorIsItRetainedForOneThatIsBackWithoutANewStatus) {
  Online("a", "id=@a1 at=2");
  Play("crash 1\na< closed\nwait 2000\nb> connect id=@a1\nb< connack\nrevive 1\nwait 5000");
  ExpectRetained("online");
  ExpectHeard({});
}

TEST_F(PersistedWillsFixedTest, NorOneThatHasComeAndGone) {
  Online("a", "id=@a1 at=2");
  Play(R"(
    crash 1
    a< closed
    b> connect id=@a1
    b< connack
    b> publish - state asleep retain
    b> disconnect
    b< closed
    wait 60000
    revive 1
    wait 5000
  )");
  ExpectRetained("asleep");
  ExpectHeard({});
}

TEST_F(PersistedWillsFixedTest, NorDoesItReplaceTheStatusOfAnotherClientId) {
  Online("a", "id=@a1 at=2");
  Play("crash 1\na< closed\nwait 2000");
  Online("b", "id=@b0");
  Play("revive 1\nwait 5000");
  ExpectRetained("online");
  ExpectHeard({});
}

TEST_F(PersistedWillsFixedTest, ItWaitsForTheNodeOfItsSubscriber) {
  Online("a", "id=@a0");
  Play("crash 2\ncrash 0\na< closed\ncrash 1\nwait 10\nrevive 0\nwait 5000");
  EXPECT_EQ(node().Retains(0, "state"), "offline");
  Play("revive 1\nrevive 2\nwait 5000");
  ExpectRetained("offline");
  ExpectHeard({"offline"});
}

class PersistedWillsFailoverTest : public PersistedWillsScene {
 protected:
  PersistedWillsFailoverTest() : PersistedWillsScene({.shards = 2, .nodes = 3, .copies = 2}) {
    Watch();
  }
};

TEST_F(PersistedWillsFailoverTest, TheNextOwnerLeavesAConnectedClientAlone) {
  Online("a", "id=@a1");
  Play("crash 1\nwait 5000\nrevive 1\nwait 5000");
  ExpectHeard({});
  Play("a> disconnect\na< closed\ncrash\nwait 5000");
  ExpectRetained("online");
  ExpectHeard({});
}

TEST_F(PersistedWillsFailoverTest, ItDoesNotFollowAClientThatIsFasterThanTheFailover) {
  Online("a", "id=@a1 at=2");
  Play("hold table\ncrash 1\na< closed\nwait 10");
  Online("b", "id=@a1");
  Play("release table\nwait 5000\nrevive 1\nwait 5000");
  ExpectRetained("online");
  ExpectHeard({});
}

TEST_F(PersistedWillsFailoverTest, OneWithoutRetainOutlivesTheCrashOfAllNodes) {
  Play("a> connect id=@a1 will=state:offline willqos=1 at=0\na< connack\ncrash\nwait 5000");
  ExpectHeard({"offline"});
}

// The rules change while all nodes are down, so no node that knows the clients has applied them.
// Node 0 has restarted without its lease. It has retained the will, but may not deliver it yet.
class UndeliveredWillTest : public PersistedWillsScene {
 protected:
  UndeliveredWillTest() : PersistedWillsScene({.shards = 2, .nodes = 3}) {
    Online("a", "id=@a0");
    Play(
        "t> connect id=@t2 at=4\nt< connack\nt> subscribe 1 state\nt< suback 1 0x00\n"
        "t< publish state online retain");
    Play("wait 5000\ncrash 0\na< closed\ncrash 1");
    node().Boot(0);
    node().SetLease(0, false);
    node().Join(0, 2);
    node().SetMembers(0, {0, 1, 2});
    Play("wait 10");
    node().FinishBoot(0);
    Play("wait 2000");
    EXPECT_EQ(node().Retains(2, "state"), "offline");
    Play("b> connect id=@a0 keep expiry=100\nb< connack");
  }
  void Recover(const std::string& expected = "") {
    node().SetLease(0, true);
    Play("wait 1000\nwait 1000\n" + expected + "\nwait 5000");
  }
};

TEST_F(UndeliveredWillTest, IfItsClientIsBackWithoutAStatusItComesAsACorrection) {
  Recover("t< publish state offline retain");
}

TEST_F(UndeliveredWillTest, ANewStatusComesOnce) {
  Play("b> publish - state back retain\nt< publish state back\nwait 2000");
  Recover();
}

TEST(PersistedWillsAccessTest, TheRulesAtTheStartDecideInAClusterToo) {
  const auto allowing = [](std::vector<std::string> filters) {
    auto rules = std::make_shared<auth::AccessRules>(false);
    EXPECT_TRUE(rules->Add({.allow = true, .filters = std::move(filters)}).ok());
    return rules;
  };
  Transcript t({.shards = 2, .nodes = 3, .copies = 2});
  t.node().SetRules(allowing({"#"}));
  t.Play(Script(R"(
    a> connect id=@a1 user=alice will=a:offline willretain
    a< connack
    b> connect id=@b1 user=bob will=b:offline willretain
    b< connack
    c> connect id=@c1 will=c:offline willretain
    c< connack
    r> connect id=@r1 user=root will=r:offline willretain
    r< connack
  )"));
  for (NodeNumber node = 0; node < 3; ++node)
    t.node().Die(node);
  t.node().SetRules(allowing({"a"}));
  t.Play("crash\nwait 5000");
  EXPECT_EQ(t.node().Retains(0, "a"), "offline");
  EXPECT_EQ(t.node().Retains(0, "b"), std::nullopt);
  EXPECT_EQ(t.node().Retains(0, "c"), std::nullopt);
  EXPECT_EQ(t.node().Retains(0, "r"), "offline") << "no rule applies to a superuser";
}

// The token allows the topic "own", and leaves all others to the node's rules.
class TokenWillsTest : public ::testing::TestWithParam<std::tuple<NodeNumber, bool, bool>> {};

TEST_P(TokenWillsTest, AWillEndsWithTheNodesRuleThatHasAllowedIt) {
  const auto [nodes, durable, crashes] = GetParam();
  const auto allowing = [](std::vector<std::string> filters) {
    auto rules = std::make_shared<auth::AccessRules>(false);
    EXPECT_TRUE(rules->Add({.allow = true, .filters = std::move(filters)}).ok());
    return rules;
  };
  Transcript t({.shards = 2, .nodes = nodes, .copies = std::min<NodeNumber>(nodes, 2)});
  t.node().authenticator().token_rules = allowing({"own"});
  t.node().SetRules(allowing({"kept", "lost"}));
  for (const std::string name : {"own", "kept", "lost"}) {
    t.Play(absl::StrCat(name, "> connect user=token id=", shard::IdOf(0, name), " will=", name,
                        ":offline willretain", durable ? " keep expiry=1000\n" : "\n", name,
                        "< connack"));
  }
  for (NodeNumber node = 0; crashes && node < nodes; ++node)
    t.node().Die(node);
  t.node().SetRules(allowing({"kept"}));
  t.Play(crashes ? "crash\nwait 5000" : "own drops\nkept drops\nlost drops\nwait 5000");
  EXPECT_EQ(t.node().Retains(0, "own"), "offline");
  EXPECT_EQ(t.node().Retains(0, "kept"), "offline");
  EXPECT_EQ(t.node().Retains(0, "lost"), std::nullopt);
}

INSTANTIATE_TEST_SUITE_P(NodesDurableCrashes, TokenWillsTest,
                         ::testing::Combine(::testing::Values(1, 3), ::testing::Bool(),
                                            ::testing::Bool()));

}  // namespace
}  // namespace skein::shard::clients
