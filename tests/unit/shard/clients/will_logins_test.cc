// A delayed will ends with its login at a web server or a database. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

// Node 1 owns the device's id. The parameter is the shard at which the device connects.
class WillLoginTest : public ::testing::TestWithParam<int> {
 protected:
  WillLoginTest() {
    Play("w> connect id=@w2 keepalive=0 at=4\nw< connack\nw> subscribe 1 state\nw< suback 1 0x00");
    Connect("first", GetParam(), "");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  void Connect(const std::string& will, int at, const std::string& present = " present") {
    Play("a> connect id=@a1 user=watched keep expiry=900 willdelay=60 will=state:" + will +
         " at=" + std::to_string(at) + "\na< connack" + present);
  }
  void RevokeFirstLogin() {
    node().authenticator().watched.front()->revoked = true;
    node().SetRules(nullptr);
  }
  bool IsFirstLoginWatched() { return node().authenticator().watched.front().use_count() > 1; }
  void WaitForTheWill() { Play("wait 1000\nwait 15000\nwait 50000"); }

 private:
  Transcript transcript_{{.shards = 2, .nodes = 3, .copies = 2}};
};
INSTANTIATE_TEST_SUITE_P(Edges, WillLoginTest, ::testing::Values(0, 2));

TEST_P(WillLoginTest, ARevocationDropsTheWill) {
  Play("a drops\nwait 20000");
  RevokeFirstLogin();
  WaitForTheWill();
}

TEST_P(WillLoginTest, SoItDoesIfTheBrokerHasEndedTheConnection) {
  Play("a> disconnect 0x04\na< closed\nwait 3000\nwait 20000");
  RevokeFirstLogin();
  WaitForTheWill();
}

TEST_P(WillLoginTest, TheRevocationFollowsASessionThatMoves) {
  Play("a drops\nwait 100");
  node().table_runs = false;
  Play("give @a1 2\nwait 100");
  RevokeFirstLogin();
  node().table_runs = true;
  WaitForTheWill();
  EXPECT_EQ(node().OwnerOf(node().PartitionOf(shard::IdOf(1, "a"))), 2);
}

TEST_P(WillLoginTest, TheWillOfALaterLoginStays) {
  Play("a drops\nwait 100\ngive @a1 2\nwait 100");
  Connect("second", 4);
  Play("a drops\nwait 100");
  RevokeFirstLogin();
  Play("wait 1000\nwait 15000\nwait 50000\nw< publish state second");
}

TEST_P(WillLoginTest, TheWatchLastsAsLongAsTheWillWaits) {
  Play("a drops\nwait 1000\nwait 30000");
  EXPECT_TRUE(IsFirstLoginWatched());
  Play("wait 30000\nw< publish state first");
  EXPECT_FALSE(IsFirstLoginWatched());
}

TEST_P(WillLoginTest, TheWatchEndsWhenTheDeviceReturns) {
  Play("a drops\nwait 1000");
  Connect("second", 4);
  EXPECT_FALSE(IsFirstLoginWatched());
}

TEST_P(WillLoginTest, TheWatchEndsSoonAfterAWillWhoseSessionHasMoved) {
  Play("b> connect id=@b1 user=watched keep expiry=20 willdelay=90000 will=none:x at=" +
       std::to_string(GetParam()) + "\nb< connack");
  Play("a> disconnect\na< closed\nb drops\nwait 100\ngive @b1 2\nwait 100");
  EXPECT_GT(node().authenticator().watched.back().use_count(), 1);
  Play("wait 25000\nwait 25000\nwait 25000");
  EXPECT_EQ(node().authenticator().watched.back().use_count(), 1);
}

TEST_P(WillLoginTest, TheWatchOfALongDelayStays) {
  Play("b> connect id=@b1 user=watched keep expiry=900 willdelay=200 will=state:x at=" +
       std::to_string(GetParam()) + "\nb< connack");
  Play("a> disconnect\na< closed\nb drops\nwait 100\ngive @b1 2\nwait 100");
  Play("wait 50000\nwait 50000\nwait 50000");
  node().authenticator().watched.back()->revoked = true;
  node().SetRules(nullptr);
  WaitForTheWill();
}

// The new process gives its first relay the id that the old one gave.
TEST(WillLoginRestartTest, TheEndOfAnEarlierWillDoesNotEndTheWatch) {
  Transcript transcript({.shards = 2, .nodes = 3, .copies = 2});
  const std::string connect =
      "a> connect id=@a1 user=watched keep expiry=900 willdelay=60 will=state:x at=0\na< connack";
  transcript.Play(Script(connect + "\ncrash 0\na< closed\nwait 1000\nrevive 0\nwait 3000"));
  transcript.Play(Script(connect + " present\na drops\nwait 100"));
  transcript.Play(Script(
      "w> connect id=@w2 keepalive=0 at=4\nw< connack\nw> subscribe 1 state\nw< suback 1 0x00"));
  transcript.node().authenticator().watched.back()->revoked = true;
  transcript.node().SetRules(nullptr);
  transcript.Play("wait 1000\nwait 15000\nwait 50000");
}

TEST_P(WillLoginTest, NoWatchFollowsADisconnect) {
  Play("a> disconnect\na< closed\nwait 3000\nwait 15000\nwait 15000");
  EXPECT_FALSE(IsFirstLoginWatched());
}

}  // namespace
}  // namespace skein::shard::clients
