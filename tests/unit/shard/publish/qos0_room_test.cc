// QoS 0 waits behind a full output, within bounds.
#include <string>

#include <gtest/gtest.h>

#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

constexpr uint32_t kOutput = 10'000;

NodeOptions SmallOutput() {
  NodeOptions options;
  options.limits.max_output_bytes = kOutput;
  return options;
}

constexpr const char* kSleepingSubscriber = R"(
    s> connect
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    s sleeps
    p> connect
    p< connack
  )";

TEST(Qos0RoomTest, LargeMessagesLeaveRoomForSmallOnes) {
  Transcript t(SmallOutput());
  t.Play(kSleepingSubscriber);
  t.Play(R"(
    p> publish - t bytes:120000 + publish - t bytes:120001 + publish - t one
    p> publish - t bytes:120002 + publish - t bytes:120003 + publish - t two
    s wakes
    s< publish t bytes:120000
    s< publish t bytes:120001
    s< publish t one
    s< publish t bytes:120002
    s< publish t two
  )");
  EXPECT_EQ(t.node().Dropped(DropReason::kOutputFull), 1U) << "beyond 32 outputs of large ones";
}

TEST(Qos0RoomTest, ItTakesTurnsWithAQueue) {
  Transcript t(SmallOutput());
  t.Play(kSleepingSubscriber);
  t.Play(R"(
    p> publish 1 t bytes:10001 q1 + publish 2 t bytes:10002 q1 + publish 3 t bytes:10003 q1
    p< puback 1
    p< puback 2
    p< puback 3
    p> publish - t bytes:10004
    s wakes
    s< publish t bytes:10001 q1 #1
    s< publish t bytes:10004
    s< publish t bytes:10002 q1 #2
    s< publish t bytes:10003 q1 #3
  )");
}

TEST(Qos0RoomTest, WhatExpiresInTheBufferIsNotSent) {
  Transcript t(SmallOutput());
  t.Play(kSleepingSubscriber);
  t.Play(R"(
    p> publish - t bytes:10000 + publish - t late expiry=1 + publish - t fresh
    wait 2000
    s wakes
    s< publish t bytes:10000
    s< publish t fresh
  )");
  EXPECT_EQ(t.node().Dropped(DropReason::kExpired), 1U);
}

TEST(Qos0RoomTest, AReaderThatStallsHoldsTwoOutputsOfSmallMessages) {
  Transcript t(SmallOutput());
  t.Play(kSleepingSubscriber);
  for (int i = 0; i < 100; ++i)
    t.Play("p> publish - t bytes:1000");
  const int got = t.PlayAndCount("s wakes")["s"];
  EXPECT_GE(got, 18);
  EXPECT_LE(got, 20);
  EXPECT_EQ(t.node().Dropped(DropReason::kOutputFull), static_cast<uint64_t>(100 - got));
}

TEST(Qos0RoomTest, ALiveMessageComesDuringAReplay) {
  Transcript t(SmallOutput());
  t.Play(kSleepingSubscriber);
  t.Play(R"(
    p> publish - r/1 bytes:10001 retain + publish - r/2 bytes:10002 retain
    s> subscribe 2 r/#
    p> publish - t live
    s wakes
    s< suback 2 0x00
    s< publish r/1 bytes:10001 retain
    s< publish t live
    s< publish r/2 bytes:10002 retain
  )");
}

}  // namespace
}  // namespace skein::shard::publish
