// Real brokers lose a will, and only what the simulator has done to them can excuse that.
#include <gmock/gmock.h>

#include <random>
#include <string>
#include <variant>
#include <vector>

#include "tests/sim/books.h"
#include "tests/sim/client.h"
#include "tests/sim/machines.h"

namespace skein::sim {
namespace {

using testing::ElementsAre;
using testing::EndsWith;
using testing::IsEmpty;

// Each node has one shard. A transient device is connected, and a durable session watches its will.
class WillSceneTest : public testing::Test {
 protected:
  static constexpr shard::NodeNumber kEdge = 0;
  static constexpr shard::NodeNumber kOwner = 1;
  static constexpr shard::NodeNumber kThird = 2;

  void SetUp() override {
    Pass(1'000);
    watcher_.Connect(kThird, /*with_will=*/false);
    Pass(500);
    ASSERT_TRUE(watcher_.connected());
    watcher_.Subscribe("w/+");
    Pass(500);
    device_.Connect(kEdge, /*with_will=*/true);
    Pass(3'000);
    ASSERT_TRUE(device_.connected());
  }

  static Machines::Options ThreeNodes() {
    Machines::Options options;
    options.node.nodes = 3;
    return options;
  }

  std::string IdOwnedBy(shard::NodeNumber owner) const {
    std::string id = "c";
    for (int number = 0; node_.OwnerOf(node_.PartitionOf(id)) != owner; ++number)
      id = "c" + std::to_string(number);
    return id;
  }

  void Pass(TimeMs ms) {
    for (TimeMs passed = 0; passed < ms; passed += Machines::kTickMs) {
      machines_.Tick();
      watcher_.Turn(SIZE_MAX);
      device_.Turn(SIZE_MAX);
    }
  }

  void Reconnect() {
    device_.DropLink();
    device_.Connect(kEdge, /*with_will=*/false);
    Pass(500);
    ASSERT_TRUE(device_.connected());
  }

  std::vector<std::string> Judge() {
    Pass(10'000);
    books_.JudgeWills(machines_.log());
    return books_.broken();
  }

  std::mt19937_64 random_{1};
  Machines machines_{ThreeNodes(), &random_};
  shard::Node& node_ = machines_.node();
  Books books_;
  Client watcher_{&node_, &books_, IdOwnedBy(kThird), 0, /*durable=*/true};
  Client device_{&node_, &books_, IdOwnedBy(kOwner), 1, /*durable=*/false};
};

TEST_F(WillSceneTest, ABrokenLinkToTheOwnerExcusesADroppedWill) {
  machines_.ResetLink(kEdge, kOwner);
  machines_.condition(kEdge).to[kOwner] = Wire::kRejects;
  Reconnect();
  machines_.condition(kEdge).to[kOwner] = Wire::kOpen;
  EXPECT_THAT(Judge(), IsEmpty());
  EXPECT_EQ(books_.will_counts().Describe(), "1 wills judged, 1 excused (1 overtaken)");
}

TEST_F(WillSceneTest, ALinkThatTheEdgeOnlyBelievesBrokenDoesNot) {
  node_.Tell(kEdge, shard::LinkDown{kOwner});
  node_.on_mail = [](ShardId from, ShardId to, shard::Mail* /*mail*/) {
    return from != kOwner || to != kEdge;
  };
  Reconnect();
  machines_.ResetLink(kEdge, kOwner);
  node_.on_mail = nullptr;
  EXPECT_THAT(Judge(), ElementsAre(EndsWith("was never published")));
}

TEST_F(WillSceneTest, ALaterCrashOfAnotherNodeExcusesNoLostWill) {
  node_.on_mail = [](ShardId /*from*/, ShardId /*to*/, shard::Mail* mail) {
    if (auto* const release = std::get_if<shard::ClientRelease>(mail)) release->will = {};
    return true;
  };
  device_.DropLink();
  Pass(500);
  machines_.Kill(kOwner);
  EXPECT_THAT(Judge(), ElementsAre(EndsWith("was never published")));
}

}  // namespace
}  // namespace skein::sim
