// A node without a cluster corrects its subscribers' retained values, too, also after a crash.
#include <gtest/gtest.h>

#include <string>
#include <variant>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

// The parameter is the number of shards. The subscriber `d` is on one of them, and `p` on another.
class SingleNodeCorrectionsTest : public ::testing::TestWithParam<int> {
 protected:
  SingleNodeCorrectionsTest() {
    const int own = static_cast<int>(clients::PartitionOf("d", 256)) % GetParam();
    const int other = GetParam() - 1 - own;
    Play("p> connect keepalive=0 at=" + std::to_string(other) + "\np< connack");
    Play("q> connect keepalive=0 at=" + std::to_string(own) + "\nq< connack");
    Play(R"(
      d> connect id=d keep expiry=9000 keepalive=0
      d< connack
      d> subscribe 1 c/+ q2 plain
      d< suback 1 0x02 0x00
      wait 5000
    )");
  }
  void Play(const std::string& script) { transcript_.Play(script); }
  // then: all that follows the subscriber's CONNACK.
  void CrashAndReturn(const std::string& then) {
    Play(R"(
      wait 200
      crash
      wait 1000
      wait 1000
      d> connect id=d keep expiry=9000 keepalive=0
      d< connack present
    )" + then +
         "\nwait 1000\nwait 1000\nwait 1000");
  }
  Node& node() { return transcript_.node(); }

 private:
  Transcript transcript_{{.shards = static_cast<ShardId>(GetParam())}};
};
INSTANTIATE_TEST_SUITE_P(Shards, SingleNodeCorrectionsTest, ::testing::Values(1, 2));

// Nobody knows whether the socket had sent it.
TEST_P(SingleNodeCorrectionsTest, AValueWithQos0ComesAgainAfterACrash) {
  Play("p> publish 1 plain on q1 retain\np< puback 1\nd< publish plain on");
  CrashAndReturn("wait 1000\nd< publish plain on retain");
}

TEST_P(SingleNodeCorrectionsTest, SoDoesADeletion) {
  Play("p> publish 1 plain on q1 retain\np< puback 1\nd< publish plain on");
  Play("p> publish 2 plain - q1 retain\np< puback 2\nd< publish plain -");
  CrashAndReturn("wait 1000\nd< publish plain - retain");
}

TEST_P(SingleNodeCorrectionsTest, AValueWithQos2DoesNotComeAgain) {
  Play(R"(
    p> publish 1 c/1 once q2 retain
    p< pubrec 1
    d< publish c/1 once q2 #1
    d> pubrec 1
    d< pubrel 1
    d> pubcomp 1
  )");
  CrashAndReturn("");
}

TEST_P(SingleNodeCorrectionsTest, NorDoesAnOperatorsValueWithQos2) {
  node().core(0).desk().Publish(mqtt::Message::Make({.topic = "c/1",
                                                     .payload = "once",
                                                     .qos = Qos::kExactlyOnce,
                                                     .retain = true,
                                                     .received_at = node().now()}));
  Play("wait 1\nd< publish c/1 once q2 #1\nd> pubrec 1\nd< pubrel 1\nd> pubcomp 1");
  CrashAndReturn("");
}

TEST_P(SingleNodeCorrectionsTest, AWillDoesNotComeAgain) {
  Play(R"(
    a> connect id=a will=c/1:gone willqos=1 willretain
    a< connack
    a drops
    d< publish c/1 gone q1 #1
    d> puback 1
  )");
  CrashAndReturn("");
}

TEST_P(SingleNodeCorrectionsTest, AnOldValueDoesNotComeAgain) {
  Play("p> publish 1 c/1 old q1 retain\np< puback 1\nd< publish c/1 old q1 #1\nd> puback 1");
  for (int second = 0; second < 20; ++second)
    Play("wait 1000\nbeat");
  CrashAndReturn("");
}

TEST_P(SingleNodeCorrectionsTest, APlannedStopRepeatsNoValue) {
  Play("p> publish 1 c/1 new q1 retain\np< puback 1\nd< publish c/1 new q1 #1\nd> puback 1");
  Play("p drops\nq drops\nwait 200\nstop\nd< disconnect 0x8b\nd< closed");
  CrashAndReturn("");
}

class TwoShardsCorrectionsTest : public SingleNodeCorrectionsTest {
 protected:
  // The subscriber gets `second` before the older value.
  void RetainCrossing(const std::string& second) {
    HeldMail slow(&node());
    slow.Hold(IsPublish);
    Play("p> publish 1 c/1 first q1 retain\nwait 10");
    Play("q> publish 1 c/1 " + second + " q1 retain\nq< puback 1\nd< publish c/1 " + second +
         " q1 #1\nd> puback 1");
    slow.Deliver();
    Play("wait 0\nd< publish c/1 first q1 #2\np< puback 1\nd> puback 2");
  }
  static bool IsPublish(ShardId /*from*/, ShardId /*to*/, const Mail& mail) {
    return std::holds_alternative<ForwardedPublish>(mail);
  }
};
INSTANTIATE_TEST_SUITE_P(Shards, TwoShardsCorrectionsTest, ::testing::Values(2));

TEST_P(TwoShardsCorrectionsTest, ADeletionThatAnOlderValueHasFollowedIsSentAgain) {
  RetainCrossing("-");
  Play("wait 1000\nd< publish c/1 - q1 #3 retain");
}

TEST_P(TwoShardsCorrectionsTest, ACorrectionThatWasNotDueYetOutlivesTheProcess) {
  RetainCrossing("second");
  CrashAndReturn("d< publish c/1 second q1 #20001 retain");
}

TEST_P(TwoShardsCorrectionsTest, AQos0ValueThatArrivesDuringAPlannedStopOutlivesIt) {
  HeldMail slow(&node());
  slow.Hold(IsPublish);
  Play("p> publish - plain late retain\nwait 3000\np drops\nq drops\nwait 200");
  Play("stop\nd< disconnect 0x8b\nd< closed");
  slow.Deliver();
  CrashAndReturn("wait 1000\nd< publish plain late retain");
}

// The partition counts as given such a message, though its subscriber with QoS 0 has missed it.
TEST_P(TwoShardsCorrectionsTest, SoDoesAValueThatMustNotBeRepeated) {
  HeldMail slow(&node());
  slow.Hold(IsPublish);
  Play("p> publish 1 plain late q2 retain\nwait 3000\np drops\nq drops\nwait 200");
  Play("stop\nd< disconnect 0x8b\nd< closed");
  slow.Deliver();
  CrashAndReturn("wait 1000\nd< publish plain late retain");
}

TEST_P(TwoShardsCorrectionsTest, AStoredValueThatHadNotReachedTheSubscribersShardIsSent) {
  HeldMail slow(&node());
  slow.Hold(IsPublish);
  Play("p> publish 1 c/1 new q1 retain");
  CrashAndReturn("d< publish c/1 new q1 #20001 retain");
}

}  // namespace
}  // namespace skein::shard::retained
