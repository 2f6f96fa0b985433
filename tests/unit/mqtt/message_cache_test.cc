#include "broker/mqtt/message_cache.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>
#include <vector>

#include "absl/base/config.h"
#include "broker/mqtt/message.h"

namespace skein::mqtt {
namespace {

#ifdef ABSL_HAVE_ADDRESS_SANITIZER
constexpr bool kCaches = false;
#else
constexpr bool kCaches = true;
#endif

MessagePtr WithPayload(const std::string& payload) {
  return Message::Make({.topic = "a/b", .payload = payload});
}

TEST(MessageCacheTest, TheNextMessageOfTheSizeTakesTheBlock) {
  MessageCache cache;
  WithPayload("first");
  EXPECT_EQ(cache.bytes() > 0, kCaches);
  const MessagePtr second = WithPayload("other");
  EXPECT_EQ(cache.bytes(), 0U);
  EXPECT_EQ(second->payload(), "other");
}

// A block that was too small for its next user would overwrite a neighbour.
TEST(MessageCacheTest, MessagesOfAllSizesKeepTheirBytes) {
  MessageCache cache;
  for (const bool ascending : {true, false, true}) {
    std::vector<MessagePtr> messages;
    constexpr size_t kSizes = MessageCache::kLargestBlock + 100;
    for (size_t i = 0; i < kSizes; ++i) {
      const size_t size = ascending ? i : kSizes - 1 - i;
      messages.push_back(WithPayload(std::string(size, static_cast<char>(size))));
    }
    for (const MessagePtr& message : messages) {
      const size_t size = message->payload().size();
      ASSERT_EQ(message->topic(), "a/b");
      ASSERT_EQ(message->payload(), std::string(size, static_cast<char>(size)));
    }
  }
}

TEST(MessageCacheTest, AMessageWithALargePayloadReturnsTheBlockOfItsHead) {
  MessageCache cache;
  WithPayload(std::string(Message::kLargePayloadBytes, 'x'));
  EXPECT_EQ(cache.bytes() > 0, kCaches);
  const MessagePtr next = WithPayload(std::string(2 * Message::kLargePayloadBytes, 'y'));
  EXPECT_EQ(cache.bytes(), 0U);
}

TEST(MessageCacheTest, AThreadThatOnlyFreesKeepsABoundedAmount) {
  std::vector<MessagePtr> messages;
  std::thread([&messages] {
    while (messages.size() < 4 * MessageCache::kMostBytes / 500)
      messages.push_back(WithPayload(std::string(500, 'x')));
  }).join();
  MessageCache cache;
  for (; !messages.empty(); messages.pop_back())
    ASSERT_LE(cache.bytes(), MessageCache::kMostBytes);
}

}  // namespace
}  // namespace skein::mqtt
