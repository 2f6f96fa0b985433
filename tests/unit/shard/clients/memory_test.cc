// What clients can make the broker keep, and what happens when it is too much.
#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "broker/shard/kernel/memory_watch.h"
#include "tests/unit/shard/event_names.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

TEST(QueueBytesTest, WhatIsNotAcknowledgedCounts) {
  NodeOptions options;
  options.limits.max_queued_bytes = 2'500;
  Transcript t(options);
  t.Play(R"(
    s> connect
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    p> connect
    p< connack
    p> publish 1 t bytes:1000 q1 + publish 2 t bytes:1000 q1 + publish 3 t bytes:1000 q1
    s< publish t bytes:1000 q1 #1
    s< publish t bytes:1000 q1 #2
    s< publish t bytes:1000 q1 #3
    p< puback 1
    p< puback 2
    p< puback 3
    p> publish 4 t lost q1
    p< puback 4
    s> puback 1 + puback 2 + puback 3
    p> publish 5 t again q1
    s< publish t again q1 #4
    p< puback 5
  )");
  EXPECT_EQ(t.node().Dropped(DropReason::kQueueBytes), 1u);
}

// Two durable sessions that are offline, of user=u and of nobody; and one that listens, w.
constexpr const char* kOfflineSessions = R"(
    d> connect keep expiry=100 user=u
    d< connack
    d> subscribe 1 t/# q1
    d< suback 1 0x01
    d drops
    e> connect keep expiry=100
    e< connack
    e> subscribe 1 e q1
    e< suback 1 0x01
    e drops
    w> connect
    w< connack
    w> subscribe 1 #
    w< suback 1 0x00
    p> connect
    p< connack
  )";

TEST(QueueBytesTest, TheNodesQuotaRefusesBeforeAnybodyHasTheMessage) {
  NodeOptions options;
  options.limits.max_total_queued_bytes = 4'500;
  Transcript t(options);
  t.Play(kOfflineSessions);
  t.Play(R"(
    p> publish 1 t/1 bytes:2100 q1 + publish 2 t/2 bytes:2100 q1
    w< publish t/1 bytes:2100
    w< publish t/2 bytes:2100
    p< puback 1
    p< puback 2
    wait 10
    p> publish 3 t/3 bytes:1000 q1 + publish 4 t/4 bytes:1000 q2
    p< puback 3 0x97
    p< pubrec 4 0x97
    p> publish 5 other q1 q1 + publish - t/5 zero
    w< publish other q1
    w< publish t/5 zero
    p< puback 5
    q> connect v311
    q< connack
    q> publish 1 t/6 bytes:1000 q1
    q< closed
  )");
  EXPECT_EQ(t.node().Dropped(DropReason::kQueueRefuses), 3u);
}

TEST(QueueBytesTest, AUserCannotFillTheNodesQuota) {
  NodeOptions options;
  options.limits.max_total_queued_bytes = 4'500;
  options.limits.when_node_full = WhenFull::kDrop;
  options.limits.max_user_queued_percent = 50;
  Transcript t(options);
  t.Play(kOfflineSessions);
  t.Play(R"(
    p> publish 1 t/1 bytes:2000 q1 + publish 2 t/2 bytes:2000 q1 + publish 3 e bytes:2000 q1
    w< publish t/1 bytes:2000
    w< publish t/2 bytes:2000
    w< publish e bytes:2000
    p< puback 1
    p< puback 2
    p< puback 3
  )");
  EXPECT_EQ(t.node().Dropped(DropReason::kUserQueueBytes), 1u);
  EXPECT_EQ(t.node().session("e")->stored.messages, 1u);
}

TEST(StrangerTest, ThoseWhoSendMuchBeforeTheyLogInAreClosedWhenAllSendTooMuch) {
  NodeOptions options;
  options.limits.max_handshake_bytes = 30'000;
  Transcript t(options);
  Node& node = t.node();
  const std::string part = std::string("\x10\xe0\xa7\x01", 4) + std::string(10'000, 'x');
  for (int i = 0; i < 2; ++i)
    node.Feed(node.Open(), part);
  const int third = node.Open();
  node.Feed(third, part);
  node.Settle();
  EXPECT_TRUE(node.link(third).closed());
  EXPECT_TRUE(node.link(0).connected);
  const int small = node.Open();
  node.Feed(small, part.substr(0, 1'000));
  node.Settle();
  EXPECT_TRUE(node.link(small).connected) << "others can still log in";
  t.Play("a> connect\na< connack");
  node.Advance(options.limits.connect_timeout_ms + 10'000);
  EXPECT_EQ(node.core().backlogs().stranger_bytes(), 0u);
}

TEST(StrangerTest, ALongUserNameIsRefusedBeforeAnybodyIsAsked) {
  NodeOptions options;
  options.limits.max_user_name_bytes = 4;
  Transcript t(options);
  t.Play(R"(
    a> connect user=later
    a< connack 0x86
    a< closed
    b> connect user=root
    b< connack
  )");
  EXPECT_TRUE(t.node().authenticator().answers.empty());
}

TEST(PacketTimeoutTest, APacketThatDoesNotEndIsNotAwaitedForEver) {
  NodeOptions options;
  options.limits.packet_timeout_ms = 10'000;
  Transcript t(options);
  t.Play(R"(
    a> connect keepalive=60
    a< connack
    b> connect
    b< connack
    b> raw 30ff01
    a> raw 30ff01
    wait 6000
    a> raw 00
    wait 3000
    a> raw 00
    wait 1100
    a< disconnect 0x8d
    a< closed
    b< disconnect 0x8d
    b< closed
    c> connect
    c< connack
    c> raw c0
    wait 9000
    c> raw 00c0
    c< pingresp
    wait 9000
    c> raw 00
    c< pingresp
    wait 99000
    c> ping
    c< pingresp
  )");
}

TEST(PressureTest, NoNewClientsThenNoPublishes) {
  NodeOptions options;
  options.limits.max_client_memory = 1u << 30;  // of which no user holds much
  Transcript t(options);
  t.Play(R"(
    w> connect
    w< connack
    w> subscribe 1 t q1
    w< suback 1 0x01
    old> connect v311
    old< connack
  )");
  const int accepted = t.node().Open();
  t.node().core().SetPressure(Pressure::kNoClients);
  t.node().Settle();
  t.node().Feed(accepted, testing_support::EncodeConnect({}));
  t.node().Settle();
  EXPECT_EQ(t.node().link(accepted).output.substr(3, 1), "\x97") << "the reason of its CONNACK";
  EXPECT_TRUE(t.node().link(accepted).closed());
  t.Play(R"(
    a> connect
    a< closed
    w> publish 1 t m q1
    w< publish t m q1 #1
    w< puback 1
  )");
  t.node().core().SetPressure(Pressure::kNoPublishes);
  t.Play(R"(
    wait 10
    w> publish 2 t m q1 + publish 3 t m q2 + publish - t m
    w< puback 2 0x97
    w< pubrec 3 0x97
    old> publish 1 t m q1
    old< closed
  )");
  t.node().core().SetPressure(Pressure::kNone);
  t.Play(R"(
    wait 10
    w> publish 3 t again q2
    w< publish t again q1 #2
    w< pubrec 3
  )");
}

TEST(PressureTest, OnlyThoseAreEndedThatMuchWaitsFor) {
  Transcript t;
  t.Play(R"(
    s> connect keep expiry=100
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    w> connect
    w< connack
    w> subscribe 1 t q1
    w< suback 1 0x01
    p> connect
    p< connack
    s sleeps
    p> publish 1 t bytes:9000 q1
    w< publish t bytes:9000 q1 #1
    p< puback 1
    w> puback 1
  )");
  Core& core = t.node().core();
  core.SetPressure(Pressure::kNoClients);
  t.node().Settle();
  core.EndBacklogs(100'000);
  t.Play("w> ping\nw< pingresp");
  EXPECT_TRUE(t.node().session("s")->connected());
  core.EndBacklogs(5'000);
  core.SetPressure(Pressure::kNone);
  t.Play(R"(
    w> ping
    w< pingresp
    s< closed
    s> connect keep expiry=100
    s< connack present
    s< publish t bytes:9000 q1 #1 dup
  )");
}

TEST(MemoryWatchTest, EachPartAboveTheLimitHasItsAction) {
  EventNames log;
  MemoryFigure figure;
  MemoryWatch watch;
  EXPECT_FALSE(watch.Look(1)) << "nobody measures";
  watch.Begin(
      1'000'000, 4 * MemoryWatch::kSmallBacklog, [&] { return figure; }, &log);
  TimeMs now = 10'000;
  const auto look = [&](uint64_t bytes, bool exact = true) {
    figure = {bytes, exact};
    return watch.Look(now += MemoryWatch::kEveryMs);
  };
  EXPECT_FALSE(look(1'000'000));
  EXPECT_EQ(watch.pressure(), Pressure::kNone);
  EXPECT_TRUE(look(1'000'001)) << "large backlogs go at once";
  EXPECT_EQ(watch.backlog(), 16 * MemoryWatch::kSmallBacklog);
  EXPECT_EQ(watch.pressure(), Pressure::kNoClients);
  EXPECT_FALSE(look(1'200'000, false)) << "what was freed is still counted";
  EXPECT_EQ(watch.pressure(), Pressure::kNoBacklogs);
  EXPECT_TRUE(look(1'200'000));
  EXPECT_EQ(watch.backlog(), 8 * MemoryWatch::kSmallBacklog);
  for (int i = 0; i < 3; ++i)
    EXPECT_TRUE(look(1'300'000));
  EXPECT_EQ(watch.pressure(), Pressure::kNoPublishes);
  EXPECT_EQ(watch.backlog(), MemoryWatch::kSmallBacklog);
  EXPECT_EQ(watch.round(), 5u);
  figure.bytes = 0;
  EXPECT_FALSE(watch.Look(now + 1)) << "it is not due";
  EXPECT_EQ(watch.pressure(), Pressure::kNoPublishes);
  EXPECT_FALSE(look(0));
  EXPECT_EQ(watch.pressure(), Pressure::kNone);
  EXPECT_EQ(watch.backlog(), 4 * MemoryWatch::kSmallBacklog);
  EXPECT_EQ(log.events, std::vector<std::string>{"memory.pressure"}) << "one line a second";
}

TEST(MemoryWatchTest, NoShardWorksWithAStaleFigureWhileAMeasurementIsStalled) {
  EventNames log;
  std::promise<void> stalled;
  std::promise<void> overtaken;
  bool first = true;
  const auto measure = [&] {
    if (std::exchange(first, false)) {
      stalled.set_value();
      overtaken.get_future().wait_for(std::chrono::milliseconds(100));
    }
    return MemoryFigure{2'000'000};
  };
  MemoryWatch watch;
  watch.Begin(1'000'000, MemoryWatch::kSmallBacklog, measure, &log);
  const std::future<void> has_stalled = stalled.get_future();
  const std::jthread other_shard([&] { watch.Look(1); });
  has_stalled.wait();
  watch.Look(1 + MemoryWatch::kEveryMs);
  EXPECT_EQ(watch.pressure(), Pressure::kNoPublishes);
  overtaken.set_value();
}

}  // namespace
}  // namespace skein::shard::clients
