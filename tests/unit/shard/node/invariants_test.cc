// The checks that the simulator runs at each tick do find a broken state.
#include <gtest/gtest.h>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard {
namespace {

// "away" is offline, and its will is delayed. The PUBACK for "here" waits for the disk.
class InvariantsDeathTest : public testing::Test {
 protected:
  InvariantsDeathTest() {
    transcript_.Play(R"(
      away> connect id=away keep expiry=100 will=w:gone willdelay=50
      away< connack
      away> subscribe 1 t q1
      away< suback 1 0x01
      away drops
      here> connect id=here
      here< connack
      hold disk
      here> publish 1 t m q1
    )");
    Check();
  }

  void Check() { transcript_.node().CheckInvariants(); }
  session::Session& SessionOf(std::string_view id) { return *state().sessions.Find(id); }
  ShardState& state() { return transcript_.node().core().state(); }

 private:
  Transcript transcript_;
};

TEST_F(InvariantsDeathTest, ATransientSessionHasAStoredQueue) {
  EXPECT_DEATH((SessionOf("here").stored.messages = 1, Check()), "has a stored queue");
}

TEST_F(InvariantsDeathTest, AWillIsNeverDue) {
  EXPECT_DEATH((SessionOf("away").will_due = kNever, Check()), "its will is never due");
}

TEST_F(InvariantsDeathTest, AReplyIsInNoList) {
  Connection& connection = state().connections[SessionOf("here").connection];
  EXPECT_DEATH((connection.waiting = false, Check()), "nothing would release a reply");
}

TEST(ClaimInvariantsDeathTest, AClaimHasNoConnection) {
  Transcript transcript({.nodes = 3});
  transcript.Play(Script("c> connect at=0 id=@c1\n c< connack"));
  Node& node = transcript.node();
  node.CheckInvariants();
  EXPECT_DEATH((++node.core(0).state().connections[0].generation, node.CheckInvariants()),
               "has outlived its connection");
}

}  // namespace
}  // namespace skein::shard
