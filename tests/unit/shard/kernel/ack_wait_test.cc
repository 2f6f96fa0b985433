// A prompt subscriber's PUBACK spares the write; the publisher's PUBACK waits for it, or for the
// disk.
#include "broker/shard/kernel/ack_wait.h"

#include <gtest/gtest.h>

#include "absl/strings/substitute.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard {
namespace {

using session::Lsn;

class AckWaitTest : public testing::Test {
 protected:
  // The subscriber answers its first message at once, and so counts as prompt.
  AckWaitTest() : transcript_({.limits = {.ack_wait_ms = 3}, .defer_acks_ms = 100}) {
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
  Lsn last_record() { return transcript_.node().core().state().journal.last(); }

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

TEST_F(AckWaitTest, OneLateAnswerAfterSeveralPromptOnesIsForgiven) {
  Play(R"(
    p> publish 2 t second q1
    s< publish t second q1 #2
    s> puback 2
    p< puback 2
    p> publish 3 t third q1
    s< publish t third q1 #3
    wait 50
    p< puback 3
    s> puback 3
    hold disk
    p> publish 4 t fourth q1
    s< publish t fourth q1 #4
    s> puback 4
    p< puback 4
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

TEST_F(AckWaitTest, OtherClientsDoNotWaitForTheSubscriber) {
  Play(R"(
    p> publish 2 t second q1
    s< publish t second q1 #2
    o> connect keep expiry=100
    o< connack
    o> subscribe 1 other q1
    o< suback 1 0x01
    b> connect
    b< connack
    b> publish 1 other x q1
    o< publish other x q1 #1
    b< puback 1
    hold disk
    s> puback 2
    p< puback 2
  )");
}

TEST_F(AckWaitTest, ALaterRecordOfTheSessionDoesNotOvertakeTheMessage) {
  Play(R"(
    p> publish 2 t second q1
    s< publish t second q1 #2
    p> publish 3 t third q2
    s< publish t third q1 #3
    p< puback 2
    p< pubrec 3
    crash
    s> connect keep expiry=100
    s< connack present
    s< publish t second q1 #2 dup
    s< publish t third q1 #3 dup
  )");
}

TEST_F(AckWaitTest, TheMessageIsWrittenWhenItsSubscriberLeaves) {
  Play(R"(
    p> publish 2 t second q1
    s< publish t second q1 #2
    hold disk
    s drops
    release disk
    p< puback 2
    s> connect keep expiry=100
    s< connack present
    s< publish t second q1 #2 dup
  )");
}

TEST_F(AckWaitTest, DevicesThatSendRarelyToALateSubscriberWaitOnlyForTheDisk) {
  Play(R"(
    late> connect keep expiry=100
    late< connack
    late> subscribe 1 u q1
    late< suback 1 0x01
    wait 1000
  )");
  for (int device = 1; device <= 5; ++device) {
    Play(absl::Substitute(R"(
      d$0> connect
      d$0< connack
      d$0> publish 1 u a q1
      late< publish u a q1 #$0
      d$0< puback 1
      wait 1
    )",
                          device));
  }
}

constexpr int64_t kNeverBusy = 0;

// Holds so many records, and returns the ticket of the last.
AckWait::Ticket HoldRecords(AckWait* wait, int count, int64_t now_micros,
                            size_t payload_bytes = 0) {
  AckWait::Ticket ticket = 0;
  for (; count > 0; --count) {
    ticket = wait->Time(payload_bytes, now_micros);
    wait->Hold({.delivery = {.cost = 1}, .publication = PublicationId{ticket}});
  }
  return ticket;
}

TEST(AckWaitTimeTest, ManyMessagesGetLongerButNotWithoutEnd) {
  for (const auto& [messages, wait_ms] : {std::pair(100, 14), std::pair(10'000, 32)}) {
    AckWait wait(2, &kNeverBusy);
    HoldRecords(&wait, messages, 0);
    EXPECT_EQ(wait.next_at(), wait_ms);
    std::vector<AckWait::Held> due;
    wait.TakeExpired(int64_t{wait_ms} * 1'000, &due);
    EXPECT_EQ(std::ssize(due), messages);
    EXPECT_EQ(wait.next_at(), kNever);
  }
}

TEST(AckWaitTimeTest, TheShardsWorkCountsHalfWithinTheSameBound) {
  int64_t busy_micros = 500'000;
  AckWait wait(2, &busy_micros);
  HoldRecords(&wait, 100, 0);
  busy_micros += 10'000;
  EXPECT_EQ(wait.next_at(), 14 + 5);
  busy_micros += 100'000;
  EXPECT_EQ(wait.next_at(), 32);
}

TEST(AckWaitTimeTest, ALargeMessageLengthensTheWaitAndItShrinksSlowly) {
  AckWait wait(2, &kNeverBusy);
  std::vector<AckWait::Held> due;
  const AckWait::Ticket large = HoldRecords(&wait, 1, 0, size_t{99} * 4'096);
  EXPECT_EQ(wait.next_at(), 14);
  EXPECT_TRUE(wait.OnPuback(large, 13'000).prompt);
  wait.TakeExpired(13'000, &due);

  const AckWait::Ticket next = HoldRecords(&wait, 1, 16'000);
  EXPECT_EQ(wait.next_at(), 16 + 13);
  EXPECT_EQ(wait.OnPuback(next, 28'000).spared, PublicationId{next});
  wait.TakeExpired(28'000, &due);

  HoldRecords(&wait, 1, 200'000);
  EXPECT_EQ(wait.next_at(), 200 + 3);
  EXPECT_TRUE(due.empty());
}

}  // namespace
}  // namespace skein::shard
