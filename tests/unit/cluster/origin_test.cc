// The publisher and the identity of a message, between nodes: docs/internals/formats.md.
#include <gtest/gtest.h>

#include <string>

#include "cluster/wire/records.h"

namespace skein::cluster {
namespace {

std::string RecordFrom(const mqtt::Origin& origin, const mqtt::Identity& identity = {}) {
  shard::ForwardedPublish publish;
  publish.message = mqtt::Message::Make({.topic = "t", .properties = "\x01\x01", .payload = "p"},
                                        origin, nullptr, identity);
  shard::Mail mail = std::move(publish);
  std::string bytes;
  EncodeRecord(&mail, 0, 0, nullptr, &bytes);
  return bytes.substr(sizeof(uint32_t));
}

// Null: it is refused.
mqtt::MessagePtr MessageInRecord(const std::string& record) {
  ShardId to = 0;
  std::string why;
  shard::SharedMessages shared;
  shard::Mail mail;
  if (DecodeRecord(record, 1, 256, 0, &shared, &to, &mail, &why) != shard::Decoded::kOk) return {};
  return std::get<shard::ForwardedPublish>(mail).message;
}

TEST(OriginTest, FollowsTheProperties) {
  using namespace std::string_view_literals;
  const std::string record = RecordFrom({"pump", "ann"});
  EXPECT_TRUE(record.ends_with("\x02\0\0\x80\x01\x01\x04\0pump\x03\0ann\x01\0tp"sv));
  EXPECT_TRUE(RecordFrom({}).ends_with("\x02\0\0\0\x01\x01\x01\0tp"sv));
  const mqtt::MessagePtr message = MessageInRecord(record);
  ASSERT_TRUE(message);
  EXPECT_EQ(message->origin().client_id, "pump");
  EXPECT_EQ(message->origin().user_name, "ann");
  EXPECT_EQ(message->properties(), "\x01\x01");
  EXPECT_EQ(message->payload(), "p");
}

TEST(OriginTest, OneThatIsCutOrNoTextIsRefused) {
  const std::string record = RecordFrom({"pump", "ann"});
  EXPECT_FALSE(MessageInRecord(record.substr(0, record.size() - 6)));
  EXPECT_FALSE(MessageInRecord(RecordFrom({"\xff", ""})));
}

TEST(OriginTest, AnIdentityCrossesALinkUnchanged) {
  for (const mqtt::Origin& origin : {mqtt::Origin(), mqtt::Origin{"pump", "ann"}}) {
    const mqtt::MessagePtr message = MessageInRecord(RecordFrom(origin, {5'000, 7}));
    ASSERT_TRUE(message);
    EXPECT_EQ(message->identity().time, 5'000);
    EXPECT_EQ(message->identity().serial, 7U);
    EXPECT_EQ(message->origin().client_id, origin.client_id);
    EXPECT_EQ(message->payload(), "p");
  }
  EXPECT_FALSE(MessageInRecord(RecordFrom({}, {-1, 7})));
  EXPECT_FALSE(MessageInRecord(RecordFrom({}, {5'000, UINT64_MAX})));
}

}  // namespace
}  // namespace skein::cluster
