// What a client's packets may cost everybody else.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

// The filters of `levels` levels that are made of '+' and 'a', and end with "/x": a topic "a/a/..."
// matches none, but nearly all of them have to be looked at.
std::string Mixtures(int levels) {
  std::string words;
  for (int bits = 0; bits < 1 << levels; ++bits) {
    words += ' ';
    for (int level = 0; level < levels; ++level)
      words += (bits >> level & 1) != 0 ? "+/" : "a/";
    words += 'x';
  }
  return words;
}

std::string Repeat(const std::string& text, size_t times) {
  std::string all;
  for (size_t i = 0; i < times; ++i)
    all += text;
  return all;
}

uint64_t Hits(Transcript* t, LimitHit limit) {
  return t->node().stats().limit_hits[static_cast<size_t>(limit)].value();
}

class WorkTest : public testing::TestWithParam<ShardId> {};
INSTANTIATE_TEST_SUITE_P(Shards, WorkTest, testing::Values(1, 2));

TEST_P(WorkTest, AMessageThatTakesTooLongToMatchIsRefusedAndReachesNobody) {
  NodeOptions options;
  options.shards = GetParam();
  options.limits.max_match_steps = 100;
  // Each filter has a shape of its own, so a real node keys none of them.
  options.complete = [](ShardOptions* shard, Ports*) {
    shard->route_texts_per_shape = ShardOptions().route_texts_per_shape;
  };
  Transcript t(options);
  t.Play("s> connect\ns< connack\ns> subscribe 1" + Mixtures(6) + "\ns< suback 1" +
         Repeat(" 0x00", 64));
  t.Play(R"(
    w> connect
    w< connack
    w> subscribe 1 #
    w< suback 1 0x00
    p> connect
    p< connack
    p> publish 1 a/a/a/a/a/a/a m q1 retain
    p< puback 1 0x97
    p> publish 2 a/a/a/a/a/a/a m q2
    p< pubrec 2 0x97
    p> publish - a/a/a/a/a/a/a m
    p> publish 3 a/a/a/a/a few q1
    w< publish a/a/a/a/a few
    p< puback 3
    p> publish 4 b/a/a/a/a/a/a/a other q1
    w< publish b/a/a/a/a/a/a/a other
    p< puback 4
    o> connect v311
    o< connack
    o> publish 1 a/a/a/a/a/a/a m q1
    o< closed
    l> connect
    l< connack
    l> subscribe 1 #
    l< suback 1 0x00
  )");
}

TEST(WorkTest, WhoseMessagesTakeLongIsReadInTurns) {
  NodeOptions options;
  options.limits.max_match_steps = 100;
  Transcript t(options);
  t.Play("s> connect\ns< connack\ns> subscribe 1" + Mixtures(5) + "\ns< suback 1" +
         Repeat(" 0x00", 32));
  t.Play("p> connect\np< connack\nhold work");
  std::string burst = "p> publish 1 a/a/a/a/a m q1";
  for (int id = 2; id <= 6; ++id)
    burst += " + publish " + std::to_string(id) + " a/a/a/a/a m q1";
  t.Play(burst + R"(
    p< puback 1 0x10
    p< puback 2 0x10
    p< puback 3 0x10
    p< puback 4 0x10
    step
    p< puback 5 0x10
    p< puback 6 0x10
  )");
}

TEST(WorkTest, TheSameFilterAgainIsNotRecordedAgain) {
  Transcript t;
  const auto records = [&] { return t.node().core().state().journal.last(); };
  // A partition's first subscription also writes its retained watermark.
  t.Play("a> connect keep expiry=100\na< connack\na> subscribe 9 first\na< suback 9 0x00");
  const session::Lsn before = records();
  t.Play("a> subscribe 1 t t t t t\na< suback 1 0x00 0x00 0x00 0x00 0x00");
  EXPECT_EQ(records(), before + 1);
  t.Play("a> subscribe 2 t q1\na< suback 2 0x01");
  EXPECT_EQ(records(), before + 2);
  // It is acknowledged when the first one is on disk.
  t.Play("hold disk\na> subscribe 3 u + subscribe 4 u\ndisk\na< suback 3 0x00\na< suback 4 0x00");
  EXPECT_EQ(records(), before + 3);
}

TEST(WorkTest, APacketWithVeryManyFiltersEndsTheConnection) {
  Transcript t;
  const size_t most = 2 * Limits().max_subscriptions_per_session;
  t.Play("a> connect\na< connack\na> subscribe 1" + Repeat(" t", most) + "\na< suback 1" +
         Repeat(" 0x00", most));
  t.Play("a> subscribe 1" + Repeat(" t", most + 1) + "\na< disconnect 0x97\na< closed");
  t.Play("a> connect\na< connack\na> unsubscribe 1" + Repeat(" t", most + 1) +
         "\na< disconnect 0x97\na< closed");
}

TEST(WorkTest, FiltersAreBoundedInBytesLevelsAndWildcards) {
  NodeOptions options;
  options.limits.max_topic_bytes = 10;
  options.limits.max_topic_levels = 4;
  options.limits.max_filter_wildcards = 2;
  options.limits.max_subscription_bytes = 12;
  Transcript t(options);
  t.Play(R"(
    a> connect
    a< connack
    a> subscribe 1 12345678901 a/b/c/d/e +/+/+
    a< suback 1 0x8f 0x8f 0x8f
    a> subscribe 2 1234567890 +/+ a
    a< suback 2 0x00 0x97 0x00
    a> unsubscribe 3 1234567890
    a< unsuback 3 0x00
    a> subscribe 4 +/+ a/b/c/d
    a< suback 4 0x00 0x00
    a> publish - 12345678901 m
    a< disconnect 0x90
    a< closed
  )");
  EXPECT_EQ(Hits(&t, LimitHit::kMaxTopicBytes), 2u);
  EXPECT_EQ(Hits(&t, LimitHit::kMaxTopicLevels), 1u);
  EXPECT_EQ(Hits(&t, LimitHit::kMaxFilterWildcards), 1u);
  EXPECT_EQ(Hits(&t, LimitHit::kMaxSubscriptionBytes), 1u);
}

// Each of them examines all that is retained, and matches nothing.
TEST(WorkTest, RetainedScansShareWhatATurnMayTake) {
  constexpr int kTopics = 20'000;
  constexpr int kSessions = 10;
  Transcript t;
  t.Play("p> connect\np< connack\np> publish 1 one m q1 retain\np< puback 1 0x10");
  for (int i = 0; i < kTopics; ++i) {
    mqtt::Message::Init init;
    const std::string topic = "r/" + std::to_string(i) + "/x";
    init.topic = topic;
    init.payload = "m";
    init.retain = true;
    t.node().retained().Put(mqtt::Message::Make(init));
  }
  t.node().work_runs = false;
  for (int i = 0; i < kSessions; ++i) {
    const std::string name = "s" + std::to_string(i);
    t.Play(name + "> connect\n" + name + "< connack\n" + name + "> subscribe 1 r/+/none\n" + name +
           "< suback 1 0x00");
  }
  t.Play("a> connect\na< connack");
  int got = t.PlayAndCount("a> subscribe 1 one")["a"];
  int turns = 0;
  for (; got < 2 && turns < 100; ++turns)
    got += t.PlayAndCount("step")["a"];
  EXPECT_LE(turns, kSessions) << "the sessions take turns";
  for (; t.node().core().more_work(); ++turns)
    t.node().Step();
  EXPECT_GT(turns, kSessions * kTopics / 4'000) << "a turn has a bound";
}

}  // namespace
}  // namespace skein::shard::publish
