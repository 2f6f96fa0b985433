#include "broker/shard/clients/edge_permits.h"

#include <gtest/gtest.h>

#include "tests/unit/shard/clients/relayed_device.h"

namespace skein::shard::clients {
namespace {

TEST(EdgePermitsTest, ATakeoverWaitsForTheEdgeAndItsMessages) {
  for (const bool durable : {true, false}) {
    RelayedDevice test;
    test.Play("hold mail");
    test.Play(durable ? "n> connect id=@d1 at=1 keep expiry=100" : "n> connect id=@d1 at=1");
    test.Play(R"(
      d> publish 2 t/a last q1
      d sleeps
      mail 1 2
      mail 1 0
      mail 0 1
      mail 1 2
      release mail
      s< publish t/a last q1 #2
      s< publish t/will gone
    )" + std::string(durable ? "n< connack present" : "n< connack"));
  }
}

TEST(EdgePermitsTest, TheWillOfAKickedClientFollowsItsMessages) {
  for (const NodeOptions& options : {NodeOptions{.nodes = 3}, {.nodes = 3, .copies = 3}}) {
    RelayedDevice test(options);
    test.Play("hold mail");
    test.node().core(1).desk().Kick(shard::IdOf(1, "d"));
    test.Play(R"(
      d> publish 2 t/a last q1
      mail 1 0
      d< disconnect 0x98
      mail 1 2
      mail 2 1
      mail 0 1
      mail 1 2
      release mail
      s< publish t/a last q1 #2
      s< publish t/will gone
      d< closed
    )");
  }
}

TEST(EdgePermitsTest, TheNextConnectionFollowsTheMessagesOfAClosedOne) {
  RelayedDevice().Play(R"(
    hold mail
    d> publish 2 t/a last q1
    d> disconnect
    d drops
    mail 0 1
    n> connect keep expiry=100 at=1 id=@d1
    n> publish 1 t/a next q1
    mail 1 0
    mail 0 1
    mail 1 2
    release mail
    s< publish t/a last q1 #2
    s< publish t/a next q1 #3
    n< connack present
    n< puback 1
  )");
}

TEST(EdgePermitsTest, TheWillFollowsTheMessagesOfAnEdgeThatIsLinkedAgain) {
  RelayedDevice({.nodes = 3, .fixed = true}).Play(R"(
    hold mail
    d> publish 2 t/a last q1
    part 0 1
    mail 1 2
    join 0 1
    release mail
    d< closed
    s< publish t/a last q1 #2
    s< publish t/will gone
  )");
}

TEST(EdgePermitsTest, WithoutACoordinatorTheWaitForAnUnlinkedEdgeIsShort) {
  RelayedDevice({.nodes = 3, .fixed = true}).Play(R"(
    part 0 1
    d< closed
    n> connect expiry=100 at=1 id=@d1
    wait 2900
    wait 100
    n< connack
    s< publish t/will gone
  )");
}

TEST(EdgePermitsTest, AClientThatResumesDoesNotWaitForAnUnlinkedEdge) {
  RelayedDevice({.nodes = 3, .fixed = true}).Play(R"(
    hold mail
    n> connect keep expiry=100 at=1 id=@d1
    part 0 1
    n< connack present
    release mail
    d< closed
    s< publish t/will gone
  )");
}

TEST(EdgePermitsTest, NoSessionExpiresWhileItsClientWaits) {
  RelayedDevice().Play(R"(
    hold mail
    d> disconnect expiry=3
    d drops
    mail 0 1
    n> connect keep expiry=100 at=1 id=@d1
    wait 1000
    n< connack present
  )");
}

TEST(EdgePermitsTest, TheWaitEndsWhenTheEdgeIsEvicted) {
  RelayedDevice().Play("crash 0\n d< closed\n s< publish t/will gone");
}

TEST(EdgePermitsTest, AMessageThatWaitsAtTheEdgeEndsWithTheLinkToTheOwner) {
  RelayedDevice({.nodes = 3, .fixed = true}).Play(R"(
    hold mail
    d> publish 2 t/a last q1
    part 0 2
    part 0 1
    release mail
    d< closed
    wait 3000
    s< publish t/will gone
    join 0 1
    join 0 2
    wait 1000
  )");
}

TEST(EdgePermitsTest, AChangeOfUsersAtTheEdgeEndsThePermit) {
  RelayedDevice test;
  test.node().core(0).RecheckUsers();
  test.Play("d> publish 2 nobody x q1\n d< puback 2 0x10");
  EXPECT_EQ(test.routed(), 0U);
}

TEST(EdgePermitsTest, APermitEndsWhenTheSessionHasAnotherOwner) {
  RelayedDevice test({.nodes = 3, .copies = 3, .keep_connections = true});
  test.Play("wait 100");
  test.node().on_mail = [](ShardId /*from*/, ShardId /*to*/, Mail* mail) {
    return !std::holds_alternative<RelayPermit>(*mail) && !std::holds_alternative<RelayOpen>(*mail);
  };
  test.node().Give(test.node().PartitionOf(shard::IdOf(1, "d")), 2);
  test.Play("wait 100\n d> publish 2 nobody x q1");
  EXPECT_EQ(test.routed(), 0U);
}

}  // namespace
}  // namespace skein::shard::clients
