#include "broker/mqtt/message.h"

#include <algorithm>
#include <new>
#include <string>

#include "broker/base/check.h"
#include "broker/base/large_payload.h"
#include "broker/mqtt/constants.h"
#include "broker/mqtt/message_cache.h"
#include "broker/mqtt/wire.h"

namespace skein::mqtt {

namespace {

// Where a message has the pointer to its large payload: behind its head, aligned.
size_t PointerOffset(size_t head_size) {
  constexpr size_t kAlign = alignof(LargePayloadPtr);
  return (head_size + kAlign - 1) / kAlign * kAlign;
}

size_t RoomWithPointer(size_t head_size) {
  return PointerOffset(head_size) + sizeof(LargePayloadPtr);
}

[[gnu::noinline]] void ReleasePayload(const Message& message) {
  std::destroy_at(&message.large_payload());
}

}  // namespace

[[gnu::always_inline]] inline Message* Message::MakeHead(const Init& init, size_t room) {
  SKEIN_CHECK(init.topic.size() <= UINT16_MAX && init.properties.size() <= INT32_MAX);
  auto* message = new (MessageCache::Allocate(sizeof(Message) + room)) Message();
  message->topic_size_ = static_cast<uint16_t>(init.topic.size());
  message->head_size_ = static_cast<uint32_t>(init.topic.size() + init.properties.size());
  message->expiry_seconds_ = init.expiry_seconds;
  message->received_at_ = init.received_at;
  message->publisher_ = init.publisher;
  message->client_hash_ = init.client_hash;
  message->bits_ = static_cast<uint8_t>(static_cast<uint8_t>(init.qos) |
                                        (init.retain ? kRetainBit : uint8_t{0}) |
                                        (init.from_broker ? kFromBrokerBit : uint8_t{0}));
  message->fraction_ = init.fraction;
  char* at = reinterpret_cast<char*>(message + 1);
  wire::PutBytes(wire::PutBytes(at, init.topic), init.properties);
  return message;
}

MessagePtr Message::Make(const Init& init) {
  if (init.payload.size() >= kLargePayloadBytes) [[unlikely]]
    return MakeLarge(init);
  Message* const message =
      MakeHead(init, init.topic.size() + init.properties.size() + init.payload.size());
  message->payload_size_ = static_cast<uint32_t>(init.payload.size());
  char* const at = reinterpret_cast<char*>(message + 1);
  wire::PutBytes(at + init.topic.size() + init.properties.size(), init.payload);
  return MessagePtr::Adopt(message);
}

[[gnu::noinline]] MessagePtr Message::MakeLarge(const Init& init) {
  return Make(init, std::make_shared<const LargePayload>(std::string(init.payload)));
}

MessagePtr Message::Make(const Init& init, LargePayloadPtr payload) {
  const std::string_view bytes = payload->bytes();
  SKEIN_CHECK(bytes.size() >= kLargePayloadBytes && bytes.size() <= kMaxVarint);
  const size_t head_size = init.topic.size() + init.properties.size();
  Message* const message = MakeHead(init, RoomWithPointer(head_size));
  message->payload_size_ = static_cast<uint32_t>(bytes.size());
  new (reinterpret_cast<char*>(message + 1) + PointerOffset(head_size))
      LargePayloadPtr(std::move(payload));
  return MessagePtr::Adopt(message);
}

MessagePtr Message::Make(const Init& init, const Origin& origin, LargePayloadPtr payload) {
  if (!origin.known()) return payload ? Make(init, std::move(payload)) : Make(init);
  SKEIN_CHECK(std::max(origin.client_id.size(), origin.user_name.size()) <= UINT16_MAX);
  const OriginLengths lengths = {static_cast<uint16_t>(origin.client_id.size()),
                                 static_cast<uint16_t>(origin.user_name.size())};
  std::string behind_topic(init.properties);
  behind_topic.append(origin.client_id).append(origin.user_name);
  behind_topic.append(reinterpret_cast<const char*>(lengths.data()), sizeof lengths);
  Init longer = init;
  longer.properties = behind_topic;
  MessagePtr made = payload ? Make(longer, std::move(payload)) : Make(longer);
  const_cast<Message&>(*made).bits_ |= kOriginBit;  // it is not shared yet
  return made;
}

Origin Message::origin() const {
  if (!has_origin()) return {};
  const OriginLengths lengths = origin_lengths();
  const char* const at = data() + head_size_ - origin_size();
  return {{at, lengths[0]}, {at + lengths[0], lengths[1]}};
}

const LargePayloadPtr& Message::large_payload() const {
  const char* const at = data() + PointerOffset(head_size_);
  return *std::launder(reinterpret_cast<const LargePayloadPtr*>(at));
}

const char* Message::large_bytes() const {
  return large_payload()->bytes().data();
}

void Message::Free(const Message* message) {
  size_t room = size_t{message->head_size_} + message->payload_size_;
  if (message->has_large_payload()) [[unlikely]] {
    ReleasePayload(*message);
    room = RoomWithPointer(message->head_size_);
  }
  message->~Message();
  MessageCache::Free(const_cast<Message*>(message), sizeof(Message) + room);
}

Message::Init Message::ToInit() const {
  Init init;
  init.topic = topic();
  init.properties = properties();
  init.payload = payload();
  init.qos = qos();
  init.retain = retain();
  init.from_broker = from_broker();
  init.expiry_seconds = expiry_seconds_;
  init.received_at = received_at_;
  init.publisher = publisher_;
  init.client_hash = client_hash_;
  return init;
}

MessagePtr Message::ReceivedAt(TimeMs time) const {
  Init init = ToInit();
  init.received_at = time;
  return Make(init, origin(), has_large_payload() ? large_payload() : nullptr);
}

MessagePtr Message::From(const Origin& origin) const {
  return Make(ToInit(), origin, has_large_payload() ? large_payload() : nullptr);
}

uint32_t Message::expiry_left(TimeMs now) const {
  const TimeMs waited = std::max<TimeMs>(now - received_at_, 0) / 1000;
  return waited >= expiry_seconds_ ? 1 : static_cast<uint32_t>(expiry_seconds_ - waited);
}

}  // namespace skein::mqtt
