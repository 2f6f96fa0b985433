// A prompt subscriber's PUBACK spares the write; the publisher's PUBACK waits for it, or for the
// disk.
#include "broker/shard/commit_delay.h"

#include <gtest/gtest.h>

#include "tests/unit/shard/transcript.h"

namespace skein::shard {
namespace {

using session::Lsn;

class AckWaitTest : public testing::Test {
 protected:
  // The subscriber answers its first message at once, and so counts as prompt.
  AckWaitTest() : transcript_({.limits = {.ack_wait_ms = 3}}) {
    Play(R"(
      s> connect keep expiry=100
      s< connack
      s> subscribe 1 t q1
      s< suback 1 0x01
      p> connect
      p< connack
      p> publish 1 t first q1
      s< publish t first q1 #1
      p< puback 1
      s> puback 1
    )");
  }

  void Play(std::string_view script) { transcript_.Play(script); }

 private:
  Transcript transcript_;
};

TEST_F(AckWaitTest, ThePublisherIsAnsweredWithoutTheDiskOnceTheSubscriberHasAnswered) {
  Play(R"(
    hold disk
    p> publish 2 t second q1
    s< publish t second q1 #2
    disk
    s> puback 2
    p< puback 2
  )");
}

TEST_F(AckWaitTest, AfterTheWaitTheMessageIsWrittenAndSurvivesACrash) {
  Play(R"(
    p> publish 2 t second q1
    s< publish t second q1 #2
    wait 2
    wait 2
    p< puback 2
    crash
    s> connect keep expiry=100
    s< connack present
    s< publish t second q1 #2 dup
  )");
}

TEST_F(AckWaitTest, ASubscriberThatWasLateIsNotWaitedFor) {
  Play(R"(
    p> publish 2 t second q1
    s< publish t second q1 #2
    wait 50
    p< puback 2
    s> puback 2
    p> publish 3 t third q1
    s< publish t third q1 #3
    p< puback 3
  )");
}

TEST_F(AckWaitTest, AnOfflineSessionStillNeedsTheDisk) {
  Play(R"(
    o> connect keep expiry=100
    o< connack
    o> subscribe 1 t q1
    o< suback 1 0x01
    o drops
    hold disk
    p> publish 2 t second q1
    s< publish t second q1 #2
    s> puback 2
    disk
    p< puback 2
  )");
}

TEST(CommitDelayTest, BatchesLeaveWholeAndInOrder) {
  CommitDelay delay(3);
  EXPECT_TRUE(delay.idle());
  delay.OnSent(Lsn{2}, /*prompt=*/true);
  delay.OnSent(Lsn{3}, /*prompt=*/true);
  EXPECT_EQ(delay.Close(Lsn{4}, 0), Lsn{0});
  delay.OnSent(Lsn{6}, /*prompt=*/true);
  EXPECT_EQ(delay.Close(Lsn{6}, 1'000), Lsn{0});
  EXPECT_EQ(delay.next_at(), 4);
  EXPECT_TRUE(delay.OnAcknowledged(Lsn{2}, 1'500));
  EXPECT_EQ(delay.Close(Lsn{6}, 1'500), Lsn{0});
  EXPECT_TRUE(delay.OnAcknowledged(Lsn{3}, 1'500));
  EXPECT_EQ(delay.Close(Lsn{7}, 1'500), Lsn{4});
  EXPECT_EQ(delay.next_at(), 5);
  EXPECT_EQ(delay.Close(Lsn{7}, 5'000), Lsn{7});
  EXPECT_FALSE(delay.OnAcknowledged(Lsn{6}, 5'000));
  EXPECT_TRUE(delay.idle());
}

TEST(CommitDelayTest, ManyMessagesGetLongerButNotWithoutEnd) {
  for (const auto& [messages, wait_ms] : {std::pair(100U, 14), std::pair(10'000U, 32)}) {
    CommitDelay delay(2);
    for (Lsn lsn{1}; lsn <= Lsn{messages}; ++lsn)
      delay.OnSent(lsn, /*prompt=*/true);
    EXPECT_EQ(delay.Close(Lsn{messages}, 0), Lsn{0});
    EXPECT_EQ(delay.next_at(), wait_ms);
    EXPECT_EQ(delay.Close(Lsn{messages}, int64_t{wait_ms} * 1'000), Lsn{messages});
  }
}

TEST(CommitDelayTest, ALargeMessageLengthensTheWait) {
  CommitDelay delay(2);
  delay.OnSent(Lsn{1}, /*prompt=*/true, size_t{99} * 4'096);
  EXPECT_EQ(delay.Close(Lsn{1}, 0), Lsn{0});
  EXPECT_EQ(delay.next_at(), 14);
  delay.OnSent(Lsn{3}, /*prompt=*/true);
  EXPECT_TRUE(delay.OnAcknowledged(Lsn{1}, 13'000));
  EXPECT_EQ(delay.Close(Lsn{3}, 200'000), Lsn{1});
  EXPECT_EQ(delay.next_at(), 203);
}

TEST(CommitDelayTest, TheWaitOfABusyMomentShrinksSlowly) {
  CommitDelay delay(2);
  for (Lsn lsn{1}; lsn <= Lsn{100}; ++lsn)
    delay.OnSent(lsn, /*prompt=*/true);
  EXPECT_EQ(delay.Close(Lsn{100}, 0), Lsn{0});
  for (Lsn lsn{1}; lsn <= Lsn{100}; ++lsn)
    EXPECT_TRUE(delay.OnAcknowledged(lsn, 10'000));
  EXPECT_EQ(delay.Close(Lsn{100}, 10'000), Lsn{100});

  // The first message of the next wave gets nearly the 14 ms of the last.
  delay.OnSent(Lsn{101}, /*prompt=*/true);
  EXPECT_EQ(delay.Close(Lsn{101}, 16'000), Lsn{100});
  EXPECT_EQ(delay.next_at(), 16 + 13);
  EXPECT_TRUE(delay.OnAcknowledged(Lsn{101}, 28'000));

  delay.OnSent(Lsn{102}, /*prompt=*/true);
  EXPECT_EQ(delay.Close(Lsn{102}, 200'000), Lsn{101});
  EXPECT_EQ(delay.next_at(), 200 + 3);
}

TEST(CommitDelayTest, AShardThatStopsHoldsNothing) {
  CommitDelay delay(3);
  delay.OnSent(Lsn{1}, /*prompt=*/true);
  EXPECT_EQ(delay.Close(Lsn{2}, 0), Lsn{0});
  delay.Disable();
  delay.OnSent(Lsn{3}, /*prompt=*/true);
  EXPECT_TRUE(delay.idle());
  EXPECT_EQ(delay.next_at(), kNever);
}

}  // namespace
}  // namespace skein::shard
