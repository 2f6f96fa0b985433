// The records of a pull, as bytes and back.
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <variant>

#include "cluster/wire/records.h"

namespace skein::cluster {
namespace {

shard::Mail OverALink(shard::Mail sent) {
  std::string bytes;
  EncodeRecord(&sent, 0, 0, nullptr, &bytes);
  const std::string_view record = std::string_view(bytes).substr(sizeof(uint32_t));
  shard::Mail got;
  ShardId to = 0;
  std::string why;
  shard::SharedMessages shared;
  EXPECT_EQ(DecodeRecord(record, 1, 256, 0, &shared, &to, &got, &why), shard::Decoded::kOk) << why;
  return got;
}

TEST(JobRecordsTest, ANoticeArrivesWhole) {
  const shard::JobNotice sent{"$share/g/t", shard::JobNotice::Kind::kOverdue, true, 3};
  EXPECT_EQ(std::get<shard::JobNotice>(OverALink(sent)), sent);
}

TEST(JobRecordsTest, ARequestArrivesWhole) {
  const auto got = std::get<shard::JobRequest>(OverALink(shard::JobRequest{"$share/g/t", 7, 2}));
  EXPECT_TRUE(got.group == "$share/g/t" && got.jobs == 7 && got.suspects == 2);
}

}  // namespace
}  // namespace skein::cluster
