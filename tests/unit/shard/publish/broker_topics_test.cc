// Topics that belong to the broker: no client writes them, and nobody reads what nodes keep for
// themselves, whatever way is tried.
#include <gtest/gtest.h>

#include "broker/access/auth/access_rules.h"
#include "broker/access/auth/rules_file.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

constexpr const char* kBrokersTopics[] = {"$SYS", "$SYS/broker/uptime", "$skeinmq",
                                          "$skeinmq/bans/x", "$share/g/t"};

std::shared_ptr<const auth::AccessRules> Allow(std::vector<std::string> filters) {
  auto rules = std::make_shared<auth::AccessRules>(true);
  auth::Rule rule;
  rule.allow = true;
  rule.filters = std::move(filters);
  EXPECT_TRUE(rules->Add(rule).ok());
  return rules;
}

// A message to such a topic, as an older version let a client store it.
mqtt::MessagePtr Forged(const std::string& topic) {
  mqtt::Message::Init init;
  init.topic = topic;
  init.payload = "forged";
  init.qos = Qos::kAtLeastOnce;
  init.retain = true;
  return mqtt::Message::Make(init);
}

class BrokerTopicsTest : public testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(All, BrokerTopicsTest, testing::ValuesIn(kBrokersTopics));

TEST_P(BrokerTopicsTest, NoClientPublishesThere) {
  const std::string topic = GetParam();
  Transcript t;
  for (const bool rules : {false, true}) {
    t.node().SetRules(rules ? Allow({}) : nullptr);
    t.Play("p> connect user=root\np< connack\np> publish 1 " + topic +
           " m q1 retain alias=1\np< puback 1 0x87\np> publish 2 - m q2 alias=1\n"
           "p< pubrec 2 0x87\np> publish - " +
           topic +
           " m retain\n"
           "o> connect v311\no< connack\no> publish 1 " +
           topic +
           " m q1 retain\no< puback 1\n"
           "p> disconnect\np< closed\no> disconnect\no< closed");
  }
  EXPECT_FALSE(t.node().Retains(0, topic));
}

TEST_P(BrokerTopicsTest, NoWillGoesThere) {
  const std::string will = " will=" + std::string(GetParam()) + ":m willretain";
  for (const NodeOptions& options : {NodeOptions(), ThreeNodes()}) {
    Transcript t(options);
    uint64_t dropped = 0;
    for (const bool rules : {false, true}) {
      t.node().SetRules(rules ? Allow({}) : nullptr);
      for (const char* user : {"", " user=ann", " user=root"}) {
        t.Play("a> connect" + std::string(user) + will + "\na< connack\na drops");
        t.Play("b> connect v311" + std::string(user) + will + "\nb< connack\nb drops");
        dropped += 2;
      }
    }
    for (ShardId shard = 0; shard < t.node().shards(); ++shard) {
      dropped -= t.node().stats(shard).access_refused.value();
      EXPECT_EQ(t.node().stats(shard).wills_sent.value(), 0u);
    }
    EXPECT_EQ(dropped, 0u) << "each is reported once";
    EXPECT_FALSE(t.node().Retains(0, GetParam()));
  }
}

// An older version took such wills; they may be on disk, also as ones that nobody asks about again.
TEST_P(BrokerTopicsTest, AWillOnDiskIsNotSentThere) {
  for (const bool trusted : {false, true}) {
    Transcript t;
    session::SessionStore& store = *t.node().core().state().env.ports.store;
    store.Append(
        {clients::PartitionOf("old", 256), 1},
        session::Connected{"old", 60, 5, session::WillRecord{Forged(GetParam()), 10, trusted}});
    t.Play(R"(
      disk
      crash
      s> connect
      s< connack
      s> subscribe 1 # $SYS/# $share/g/$SYS/#
      s< suback 1 0x00 0x00 0x00
      wait 100000
    )");
    EXPECT_EQ(t.node().session("old"), nullptr) << "its will was due";
    EXPECT_FALSE(t.node().Retains(0, GetParam())) << trusted;
  }
}

TEST(BrokerTopicsTest, WhatNodesKeepForThemselvesIsForNobody) {
  Transcript t;
  for (const bool rules : {false, true}) {
    t.node().SetRules(rules ? Allow({"$skeinmq/#", "$SYS/#"}) : nullptr);
    t.Play(R"(
      a> connect user=root
      a< connack
      a> subscribe 1 $skeinmq $skeinmq/# $skeinmq/+/x $share/g/$skeinmq/# $share/g/$skeinmq
      a< suback 1 0x87 0x87 0x87 0x87 0x87
      a> disconnect
      a< closed
    )");
  }
}

TEST(BrokerTopicsTest, WhatTheBrokerSaysIsReadAsTheRulesAllowAlsoByGroups) {
  Transcript t;
  t.node().SetRules(Allow({"t"}));
  t.Play(R"(
    a> connect
    a< connack
    a> subscribe 1 $SYS/# $share/g/$SYS/#
    a< suback 1 0x87 0x87
  )");
  t.node().SetRules(Allow({"$SYS/broker/#"}));
  t.Play(R"(
    a> subscribe 2 $SYS/# $share/g/$SYS/# $SYS/broker/# $share/g/$SYS/broker/#
    a< suback 2 0x87 0x87 0x00 0x00
  )");
}

// It stays dropped, also where nobody asks again: at the owner of its client id, after a crash.
TEST(BrokerTopicsTest, UnderAnAclFileTheClientComesInWithoutItsWill) {
  Transcript t(ThreeNodes());
  const auto acl_file = auth::ParseMosquittoRules("acl", "pattern readwrite ok/#\n");
  ASSERT_TRUE(acl_file.ok()) << acl_file.status();
  t.node().SetRules(*acl_file);
  t.Play(Script(R"(
    w> connect user=root id=@w0 at=0
    w< connack
    w> subscribe 1 #
    w< suback 1 0x00
    a> connect id=@a0 at=2 will=no/w:gone willretain
    a< connack
    b> connect id=@b0 at=0 keep expiry=100 will=no/w:gone willretain
    b< connack
    c> connect id=@c0 at=0 will=ok/w:gone
    c< connack
  )"));
  t.node().SetRules(nullptr);
  t.Play(R"(
    b drops
    c drops
    w< publish ok/w gone
    crash 1
    a< closed
    wait 60000
  )");
  EXPECT_FALSE(t.node().Retains(0, "no/w"));
}

TEST(BrokerTopicsTest, AWillKeepsTheBoundsOfATopic) {
  NodeOptions options;
  options.limits.max_topic_levels = 2;
  Transcript t(options);
  t.Play(R"(
    a> connect will=a/b/c:m
    a< connack 0x90
    a< closed
    b> connect v311 will=a/b/c:m
    b< connack 0x05
    b< closed
    c> connect will=a/b:m
    c< connack
  )");
}

}  // namespace
}  // namespace skein::shard::publish
