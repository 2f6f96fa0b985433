// A link that ends costs subscribers no retained value. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

class LinkCorrectionsTest : public ::testing::Test {
 protected:
  LinkCorrectionsTest() { Play("p> connect id=@p0 keepalive=0 at=0\np< connack"); }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  void Run(int seconds) {
    for (int second = 0; second < seconds; ++second)
      Play("wait 1000\nbeat");
  }
  // Node 1 relays the subscriber, and never gets the value. The subscriber returns at node 2.
  void MissAndTakeOver() {
    Play(R"(
      d> connect id=@d2 keep expiry=9000 keepalive=0 at=1
      d< connack
      d> subscribe 1 c/+
      d< suback 1 0x00
      wait 5000
    )");
    HeldMail lost(&node());
    lost.HoldFor<RelayData>(1);
    Play("p> publish - c/1 lost retain\nwait 2000");
    lost.Lose();
    Play(R"(
      e> connect id=@d2 keep expiry=9000 keepalive=0 at=2
      d< disconnect 0x8e
      d< closed
      e< connack present
    )");
  }

 private:
  Transcript transcript_{{.nodes = 3, .copies = 3}};
};

TEST_F(LinkCorrectionsTest, AClientThatIsBackBeforeItsEdgeIsMissedGetsItsQos0Values) {
  MissAndTakeOver();
  Play("crash 1\nwait 1000\nbeat\nwait 300\nwait 1000\ne< publish c/1 lost retain");
  Run(20);
}

TEST_F(LinkCorrectionsTest, ATakeoverLongBeforeAFailureRepeatsNothing) {
  MissAndTakeOver();
  Run(20);
  Play("crash 1");
  Run(5);
}

TEST_F(LinkCorrectionsTest, AValueThatPrecedesTheRoutesOfANewLinkReachesATransientSubscriber) {
  Play(R"(
    t> connect id=@t1 keepalive=0 at=1
    t< connack
    t> subscribe 1 c/+
    t< suback 1 0x00
    wait 5000
    part 0 1
    wait 100
  )");
  HeldMail slow(&node());
  slow.HoldFor<RouteReset, RouteChange, RouteReady>(0);
  Play("join 0 1\nwait 100\np> publish - c/1 early retain\nwait 100");
  slow.Deliver();
  Play("wait 1000\nt< publish c/1 early retain");
  Run(5);
}

}  // namespace
}  // namespace skein::shard::retained
