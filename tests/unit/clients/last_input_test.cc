// A client's connection ends while the broker has not handled all that the client has sent.
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/clients/relay.h"
#include "tests/unit/clients/relayed_device.h"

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

// The subscriber's node does not answer a fence, so the edge reads only one window of `input`.
void SendBehindAFence(RelayedDevice* test, std::string_view input) {
  test->Play("hold mail\n d> publish - t/a early\n d> publish - state off retain");
  test->node().Feed(kDevice, input);
  test->Play("mail 0 1");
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

TEST(LastInputTest, AResetLosesNothingThatWaitsAtTheEdge) {
  RelayedDevice test;
  test.Play("hold mail\n d> ping");  // its answer can no longer be written
  SendBehindAFence(&test, Burst(900, 1'000) + Disconnect());
  test.Play("d drops\n mail 1 0");
  for (int i = 0; i < 20; ++i)
    test.Play("wait 200\n mail 0 1");
  EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/a", 1}, {"t/b", 900}}));
  EXPECT_FALSE(test.node().link(kDevice).open);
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

TEST(LastInputTest, ATakeoverWaitsForWhatWaitsAtTheEdge) {
  for (const char* const kind : {"keep expiry=100", "expiry=0"}) {
    // More than a window, and more than the owner handles in a turn.
    for (const auto& [messages, bytes] : {std::pair(900, 1'000), std::pair(20'000, 1)}) {
      RelayedDevice test;
      SendBehindAFence(&test, Burst(messages, bytes) + Disconnect());
      test.Play(absl::StrCat("n> connect at=1 id=@d1 ", kind));
      test.node().Close(kDevice);
      EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/a", 1}, {"t/b", messages}})) << kind;
      EXPECT_FALSE(test.node().link(kDevice + 1).output.empty()) << "no CONNACK";
    }
  }
}

// TCP has held the rest back at the client, so the edge often finds its socket empty.
TEST(LastInputTest, ATakeoverWaitsForInputThatIsStillArriving) {
  for (const char* const kind : {"keep expiry=100", "expiry=0"}) {
    RelayedDevice test;
    SendBehindAFence(&test, Burst(300, 1'000));
    test.Play(absl::StrCat("n> connect at=1 id=@d1 ", kind));
    test.node().mail_runs = true;
    for (int round_trip = 0; round_trip < 6; ++round_trip) {
      test.node().Advance(100);
      test.node().Feed(kDevice, Burst(100, 1'000));
    }
    test.node().Feed(kDevice, Disconnect());
    EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/a", 1}, {"t/b", 900}})) << kind;
    EXPECT_FALSE(test.node().link(kDevice + 1).output.empty()) << "no CONNACK";
  }
}

// The answers that free the window arrive in the turn of a report, as after a stall of the edge.
TEST(LastInputTest, AClientThatWasNotReadHasNotBeenSilent) {
  RelayedDevice test;
  test.Play("hold mail");
  for (int id = 2; id < 32; ++id)
    test.Play(absl::StrCat("d> publish ", id, " t/b bytes:30000 q1"));
  test.node().Feed(kDevice, Disconnect());
  test.Play("wait 200\n n> connect at=1 id=@d1 keep expiry=100\n mail 0 1\n mail 1 0");
  test.node().DeliverMail(0, 2);
  test.node().Settle();
  test.node().DeliverMail(2, 0);
  test.node().Advance(200);
  EXPECT_EQ(ReceivedWithin(test.node(), 0), (Counts{{"t/b", 30}}));
  EXPECT_FALSE(test.node().link(kDevice + 1).output.empty()) << "no CONNACK";
}

TEST(LastInputTest, ATakeoverDoesNotWaitLongForAConnectionThatKeepsSending) {
  RelayedDevice test;
  SendBehindAFence(&test, Burst(300, 1'000));
  test.Play("n> connect at=1 id=@d1 keep expiry=100");
  test.node().mail_runs = true;
  for (TimeMs waited = 0; waited < 2'500; waited += 100) {
    test.node().Feed(kDevice, Burst(1, 1));
    test.node().Advance(100);
  }
  EXPECT_FALSE(test.node().link(kDevice + 1).output.empty()) << "no CONNACK";
}

TEST(LastInputTest, ATakeoverDoesNotWaitLongForAConnectionThatStays) {
  RelayedDevice test;
  SendBehindAFence(&test, Burst(900, 1'000));
  test.Play("n> connect at=1 id=@d1 keep expiry=100");
  EXPECT_EQ(ReceivedWithin(test.node(), 500), (Counts{{"t/a", 1}, {"t/b", 900}, {"t/will", 1}}));
}

}  // namespace
}  // namespace skein::shard::clients
