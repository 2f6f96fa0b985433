// The routes of ended sessions are withdrawn together. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>
#include <variant>

#include "broker/shard/route_sync/route_replica.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::routes {
namespace {

class GatheredWithdrawalsTest : public ::testing::Test {
 protected:
  GatheredWithdrawalsTest() {
    Play(R"(
      d> connect id=@d1 at=1
      d< connack
      d> subscribe 1 own
      d< suback 1 0x00
      p> connect id=@p0 at=0
      p< connack
    )");
    node().on_mail = [this](ShardId /*from*/, ShardId to, Mail* mail) {
      const auto* const change = std::get_if<RouteChange>(mail);
      if (change != nullptr && to == 0) heard_ += (change->weight > 0 ? "+" : "-") + change->filter;
      return true;
    };
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  // What node 0 has been told.
  const std::string& heard() const { return heard_; }

 private:
  std::string heard_;
  Transcript transcript_{{.nodes = 3}};
};

TEST_F(GatheredWithdrawalsTest, AWithdrawalWaitsButNotForLong) {
  Play("d drops\nwait 200");
  EXPECT_EQ(heard(), "");
  Play("wait 50\np> publish 1 own m q1\np< puback 1 0x10");
  EXPECT_EQ(heard(), "-own");
}

TEST_F(GatheredWithdrawalsTest, ItNeverFollowsTheNextSubscription) {
  Play(R"(
    d drops
    d> connect id=@d1 at=1
    d< connack
    d> subscribe 1 own
    d< suback 1 0x00
    wait 1000
    p> publish - own m
    d< publish own m
  )");
  EXPECT_EQ(heard(), "-own+own");
}

TEST_F(GatheredWithdrawalsTest, AnUnsubscribeIsToldAtOnce) {
  Play("d> unsubscribe 2 own\nd< unsuback 2 0x00");
  EXPECT_EQ(heard(), "-own");
}

}  // namespace
}  // namespace skein::shard::routes
