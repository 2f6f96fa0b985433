#include "storage/rocksdb/payload_cache.h"

#include <gtest/gtest.h>

#include <string>

namespace skein::storage {
namespace {

mqtt::MessagePtr ReadImage(char fill) {
  const std::string payload(mqtt::Message::kLargePayloadBytes, fill);
  return mqtt::Message::Make({.topic = "image", .payload = payload, .retain = true});
}

TEST(PayloadCacheTest, ReadsOfARetainedPayloadShareItWithoutItsSha256) {
  PayloadCache cache;
  const mqtt::MessagePtr first = cache.Share(ReadImage('a'));
  EXPECT_EQ(cache.Share(ReadImage('a'))->large_payload(), first->large_payload());
  EXPECT_NE(cache.Share(ReadImage('b'))->large_payload(), first->large_payload());
  EXPECT_FALSE(first->large_payload()->named());
}

}  // namespace
}  // namespace skein::storage
