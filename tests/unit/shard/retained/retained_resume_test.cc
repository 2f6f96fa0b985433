// A retained replay takes turns with the queue, and goes on when a durable client is back.
#include <string>

#include <gtest/gtest.h>

#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

// s has r/1 in flight and r/2 in its queue; r/3 and r/4 are to come.
void BeginReplay(Transcript& t) {
  t.Play("p> connect\np< connack");
  for (const std::string n : {"1", "2", "3", "4"})
    t.Play("p> publish 1 r/" + n + " x q1 retain\np< puback 1 0x10");
  t.Play(R"(
    p drops
    s> connect keep expiry=1000 rm=1
    s< connack
    s> subscribe 1 r/# q1
    s< suback 1 0x01
    s< publish r/1 x q1 #1 retain
  )");
}

constexpr const char* kTheRest = R"(
    s> connect keep expiry=1000
    s< connack present
    s< publish r/1 x q1 #1 dup retain
    s< publish r/2 x q1 #2 retain
    s< publish r/3 x q1 #3 retain
    s< publish r/4 x q1 #4 retain
    s> puback 1 + puback 2 + puback 3 + puback 4
  )";
constexpr const char* kNothingAfterACrash = R"(
    s drops
    crash
    s> connect keep expiry=1000
    s< connack present
    s> ping
    s< pingresp
  )";

TEST(RetainedResumeTest, AfterAReconnect) {
  Transcript t;
  BeginReplay(t);
  t.Play("s drops");
  t.Play(kTheRest);
  t.Play(kNothingAfterACrash);
}

TEST(RetainedResumeTest, AfterATakeover) {
  Transcript t;
  BeginReplay(t);
  t.Play(R"(
    n> connect id=s keep expiry=1000
    s< disconnect 0x8e
    s< closed
    n< connack present
    n< publish r/1 x q1 #1 dup retain
    n< publish r/2 x q1 #2 retain
    n< publish r/3 x q1 #3 retain
    n< publish r/4 x q1 #4 retain
  )");
}

TEST(RetainedResumeTest, AfterACrashFromWhereTheClientLeft) {
  Transcript t;
  BeginReplay(t);
  t.Play("s drops\ncrash");
  t.Play(kTheRest);
  t.Play(kNothingAfterACrash);
}

TEST(RetainedResumeTest, AfterACrashWithTheClientConnectedItRepeats) {
  Transcript t;
  BeginReplay(t);
  t.Play("crash");
  EXPECT_EQ(t.PlayAndCount("s> connect keep expiry=1000")["s"], 1 + 2 + 4);
}

TEST(RetainedResumeTest, AFilterUnderWhichNothingIsRetainedCostsOneRecord) {
  Transcript t;
  t.Play("s> connect keep expiry=1000\ns< connack\ns> publish - other x retain");
  t.Play("s> subscribe 9 first\ns< suback 9 0x00");  // it writes the partition's watermark, too
  const session::Lsn before = t.node().core().state().journal.last();
  t.Play("s> subscribe 1 r/# q1\ns< suback 1 0x01\ns> subscribe 2 r/# q1\ns< suback 2 0x01");
  EXPECT_EQ(t.node().core().state().journal.last(), before + 1);
}

TEST(RetainedResumeTest, NotAfterUnsubscribe) {
  Transcript t;
  BeginReplay(t);
  t.Play("s> unsubscribe 2 r/#\ns< unsuback 2 0x00\ns drops\ncrash");
  EXPECT_EQ(t.PlayAndCount("s> connect keep expiry=1000")["s"], 1 + 2);
}

TEST(RetainedResumeTest, ASubscribeThatAsksForNoReplayLeavesItsMark) {
  Transcript t;
  BeginReplay(t);
  t.Play("s> subscribe 2 r/# q2 rh=1\ns< suback 2 0x02\ncrash");
  EXPECT_EQ(t.PlayAndCount("s> connect keep expiry=1000")["s"], 1 + 2 + 4);
}

TEST(RetainedResumeTest, Qos0MessagesAreRepeated) {
  Transcript t;
  t.Play("p> connect\np< connack\np> publish - r/0 x retain\np drops");
  t.Play("p> connect\np< connack");
  for (const std::string n : {"1", "2", "3"})
    t.Play("p> publish 1 r/" + n + " x q1 retain\np< puback 1 0x10");
  t.Play(R"(
    s> connect keep expiry=1000 rm=1
    s< connack
    s> subscribe 1 r/# q1
    s< suback 1 0x01
    s< publish r/0 x retain
    s< publish r/1 x q1 #1 retain
    s drops
    s> connect keep expiry=1000
    s< connack present
    s< publish r/1 x q1 #1 dup retain
    s< publish r/2 x q1 #2 retain
    s< publish r/0 x retain
    s< publish r/3 x q1 #3 retain
  )");
}

TEST(RetainedResumeTest, ItTakesTurnsWithAQueueThatIsNeverEmpty) {
  Transcript t;
  t.Play(R"(
    p> connect
    p< connack
    p> publish 1 r/1 x q1 retain + publish 2 r/2 x q1 retain
    p< puback 1 0x10
    p< puback 2 0x10
    s> connect rm=1
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
  )");
  const auto publish = [&t](int n) {
    t.Play("p> publish 1 t " + std::to_string(n) + " q1\np< puback 1" +
           (n == 1 ? "\ns< publish t 1 q1 #1" : ""));
  };
  for (int n = 1; n <= 3; ++n)
    publish(n);
  t.Play("s> subscribe 2 r/# q1\ns< suback 2 0x01");
  int id = 1;
  int published = 3;
  for (const std::string next : {"t 2", "t 3", "t 4", "t 5", "r/1 x", "t 6", "t 7", "r/2 x"}) {
    publish(++published);
    t.Play("s> puback " + std::to_string(id) + "\ns< publish " + next + " q1 #" +
           std::to_string(id + 1) + (next.starts_with("r/") ? " retain" : ""));
    ++id;
  }
}

}  // namespace
}  // namespace skein::shard::retained
