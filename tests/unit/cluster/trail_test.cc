// The trail of a repeated job on the wire, from cluster version 3 on.
#include <gtest/gtest.h>

#include <string>

#include "cluster/wire/records.h"

namespace skein::cluster {
namespace {

TEST(TrailTest, KeepsItsBytesAndNamesOnlyPartitionsThatExist) {
  using namespace std::string_view_literals;
  shard::Mail mail = shard::ForwardedPublish();
  auto& sent = std::get<shard::ForwardedPublish>(mail);
  sent.message = mqtt::Message::Make({.topic = "t"});
  sent.groups = {"$share/g/t"};
  sent.trail = std::make_unique<shard::GroupTrail>(shard::GroupTrail{{{0, 3}}, {}, true});
  sent.trail->searched.Add(7);
  std::string bytes;
  EncodeRecord(&mail, 0, 0, nullptr, &bytes);
  EXPECT_NE(bytes.find("$share/g/t\x01\0\0\xc0\x03\0\0\x07"sv), std::string::npos);

  shard::Mail got;
  const auto decodes = [&](uint32_t partitions) {
    ShardId to = 0;
    std::string why;
    shard::SharedMessages shared;
    return DecodeRecord(bytes.substr(sizeof(uint32_t)), 1, partitions, 0, &shared, &to, &got,
                        &why) == shard::Decoded::kOk;
  };
  EXPECT_FALSE(decodes(7));
  ASSERT_TRUE(decodes(8));
  const shard::GroupTrail& trail = *std::get<shard::ForwardedPublish>(got).trail;
  EXPECT_EQ(trail.tried, (std::vector<shard::ShardAddress>{{0, 3}}));
  EXPECT_TRUE(trail.concluded && trail.searched.Has(7));
}

TEST(TrailTest, AJobNamesThePartitionOfItsOrderedQueue) {
  using std::string_view_literals::operator""sv;
  const auto round_trip = [](std::vector<std::string> groups, uint32_t partitions) {
    shard::Mail mail = shard::ForwardedPublish{.message = mqtt::Message::Make({.topic = "t"}),
                                               .scope = {.queue = 7},
                                               .groups = std::move(groups)};
    std::string bytes;
    EncodeRecord(&mail, 0, 0, nullptr, &bytes);
    EXPECT_NE(bytes.find("$share/g/t\0\0\0\x20\x07"sv), std::string::npos);
    ShardId to = 0;
    std::string why;
    shard::SharedMessages shared;
    const shard::Decoded decoded =
        DecodeRecord(bytes.substr(sizeof(uint32_t)), 1, partitions, 0, &shared, &to, &mail, &why);
    return decoded == shard::Decoded::kOk ? std::get<shard::ForwardedPublish>(mail).scope.queue
                                          : shard::kNoPartition;
  };
  EXPECT_EQ(round_trip({"$share/g/t"}, 8), 7U);
  EXPECT_EQ(round_trip({"$share/g/t"}, 7), shard::kNoPartition);
  EXPECT_EQ(round_trip({"$share/h/t", "$share/g/t"}, 8), shard::kNoPartition);
}

}  // namespace
}  // namespace skein::cluster
