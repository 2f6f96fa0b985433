// A client's connection ends while the broker has not handled all that the client has sent.
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/shard/clients/relay.h"
#include "tests/unit/shard/clients/relayed_device.h"

namespace skein::shard::clients {
namespace {

using Counts = std::map<std::string, int>;  // of messages, by topic

constexpr int kDevice = RelayedDevice::kDeviceLink;

std::string Disconnect() {
  return {"\xE0\0", 2};
}

std::string Burst(int messages, size_t bytes) {
  std::string burst;
  for (int i = 0; i < messages; ++i)
    burst += testing_support::EncodePublish({.topic = "t/b", .payload = std::string(bytes, 'x')});
  return burst;
}

Counts ReceivedWithin(Node& node, TimeMs time) {
  node.mail_runs = node.disk_runs = true;
  node.Settle();
  for (; time > 0; time -= 100)
    node.Advance(100);
  Counts counts;
  std::string_view output = node.link(RelayedDevice::kSubscriberLink).output;
  while (const auto got = testing_support::TakeServerPacket(&output, mqtt::ProtocolVersion::k5))
    ++counts[got->topic];
  return counts;
}

TEST(LastInputTest, AnOwnerThatPausesReadsToTheEnd) {
  for (const bool orderly : {true, false}) {
    RelayedDevice test({.nodes = 3, .publish_rate = 10});
    test.node().Feed(kDevice, Burst(30, 1) + (orderly ? Disconnect() : ""));
    test.node().Close(kDevice);
    Counts got = ReceivedWithin(test.node(), 2'500);
    EXPECT_EQ(got["t/b"], 30);
    EXPECT_EQ(got["t/will"], orderly ? 0 : 1);
    EXPECT_FALSE(test.node().link(kDevice).open);
  }
}

TEST(LastInputTest, AResetEndsAThrottledClientAtOnce) {
  for (const bool closed_before : {false, true}) {
    RelayedDevice test({.nodes = 3, .publish_rate = 1});
    for (int i = 0; i < 30; ++i)
      test.Play("d> publish - nobody x");
    if (closed_before) test.node().Close(kDevice);
    test.node().Drop(kDevice);
    EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/will", 1}}));
    EXPECT_FALSE(test.node().link(kDevice).open);
  }
}

TEST(LastInputTest, ADisconnectBehindThrottledPacketsWithdrawsTheWill) {
  for (const bool reset : {false, true}) {
    RelayedDevice test({.nodes = 3, .publish_rate = 1});
    for (int i = 0; i < 30; ++i)
      test.Play("d> publish - nobody x");
    test.node().Feed(kDevice, Disconnect());
    test.node().Settle();  // the owner has the bytes
    test.Play(reset ? "d drops"
                    : "n> connect at=1 id=@d1 keep expiry=100\n d< disconnect 0x8e\n d< closed\n"
                      "n< connack present");
    EXPECT_EQ(ReceivedWithin(test.node(), 2'500), Counts());
  }
}

TEST(LastInputTest, AHalfClosedClientStillGetsItsOutput) {
  RelayedDevice test({.nodes = 3, .publish_rate = 10});
  test.Play("d> subscribe 2 down\n d< suback 2 0x00");
  test.node().Feed(kDevice, Burst(30, 1) + Disconnect());
  test.node().Close(kDevice);
  test.node().Feed(
      RelayedDevice::kSubscriberLink,
      testing_support::EncodePublish({.topic = "down", .payload = std::string(kRelayWindow, 'x')}));
  EXPECT_EQ(ReceivedWithin(test.node(), 2'500), (Counts{{"t/b", 30}}));
  EXPECT_GT(test.node().link(kDevice).output.size(), kRelayWindow);
}

TEST(LastInputTest, InputBehindAConnectThatWaitsIsHandled) {
  RelayedDevice test;
  test.Play("hold mail\n n> connect at=0 id=@d1 keep expiry=100");
  test.node().Feed(kDevice + 1, Burst(3, 1) + Disconnect());
  test.node().Close(kDevice + 1);
  EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/b", 3}, {"t/will", 1}}));
}

TEST(LastInputTest, AClientThatGivesUpOnASilentOwnerFreesItsSocket) {
  RelayedDevice test;
  test.Play("hold mail\n n> connect at=0 id=@n1 keep expiry=100");
  test.node().Close(kDevice + 1);
  EXPECT_FALSE(test.node().link(kDevice + 1).open);
}

TEST(LastInputTest, AFullWindowOfAcknowledgedMessagesDelaysNoTakeover) {
  RelayedDevice test;
  test.Play("hold mail");
  for (int id = 2; id < 12; ++id)
    test.Play(absl::StrCat("d> publish ", id, " t/b bytes:30000 q1"));
  EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/b", 10}}));
  test.node().link(kDevice).output.clear();
  test.node().link(RelayedDevice::kSubscriberLink).output.clear();
  test.Play(R"(
    n> connect at=1 id=@d1 keep expiry=100
    d< disconnect 0x8e
    d< closed
    s< publish t/will gone
    n< connack present
  )");
}

TEST(LastInputTest, AResetLosesNothingThatWaitsForRoutedQos1) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play("d> publish 3 state off q1 retain\n d> publish - state off retain");
  test.node().Feed(kDevice, Burst(900, 1'000) + Disconnect());
  test.Play("d drops\n wait 1000");
  EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/b", 900}}));
  EXPECT_FALSE(test.node().link(kDevice).open);
}

TEST(LastInputTest, AClientThatTheEdgeDoesNotReadIsNotSilent) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play("d> publish 3 state off q1 retain\n d> publish - state off retain");
  test.node().Feed(kDevice, Burst(900, 1'000));
  for (int i = 0; i < 25; ++i)
    test.Play("wait 200");  // the keep alive ends after 3 s
  EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/b", 900}}));
}

TEST(LastInputTest, AFailedWriteLosesNothingThatWaitsForRoutedQos1) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play("d> publish 3 state off q1 retain\n d> publish - state off retain");
  test.node().Feed(kDevice, Burst(900, 1'000) + Disconnect());
  test.node().link(kDevice).reset = test.node().link(kDevice).input_ended = true;  // no event yet
  EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/b", 900}}));
}

TEST(LastInputTest, AFailedWriteLosesNothingThatALocalClientHasSent) {
  for (const bool orderly : {true, false}) {
    RelayedDevice test;
    test.Play("n> connect at=1 id=@n1 keep expiry=100 will=t/will:gone\n n< connack");
    test.Play("n> subscribe 1 down\n n< suback 1 0x00");
    Link& link = test.node().link(kDevice + 1);
    link.input = Burst(900, 1'000) + (orderly ? Disconnect() : "");
    link.reset = link.input_ended = true;  // no event yet
    test.node().Feed(RelayedDevice::kSubscriberLink,
                     testing_support::EncodePublish({.topic = "down", .payload = "x"}));
    Counts got = ReceivedWithin(test.node(), 0);
    EXPECT_EQ(got["t/b"], 900);
    EXPECT_EQ(got["t/will"], orderly ? 0 : 1);
    EXPECT_FALSE(link.open);
  }
}

}  // namespace
}  // namespace skein::shard::clients
