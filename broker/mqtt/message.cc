#include "broker/mqtt/message.h"

#include <algorithm>
#include <new>

#include "broker/base/check.h"
#include "broker/base/large_payload.h"
#include "broker/mqtt/constants.h"
#include "broker/mqtt/wire.h"

namespace skein::mqtt {

namespace {

// Where a message has the pointer to its large payload: behind topic and properties, aligned.
size_t PointerOffset(size_t topic_and_properties) {
  constexpr size_t kAlign = alignof(LargePayloadPtr);
  return (topic_and_properties + kAlign - 1) / kAlign * kAlign;
}

[[gnu::noinline]] void ReleasePayload(const Message& message) {
  std::destroy_at(&message.large_payload());
}

}  // namespace

[[gnu::always_inline]] inline Message* Message::MakeHead(const Init& init, size_t room) {
  SKEIN_CHECK(init.topic.size() <= UINT16_MAX && init.properties.size() <= kMaxVarint);
  auto* message = new (::operator new(sizeof(Message) + room)) Message();
  message->topic_size_ = static_cast<uint16_t>(init.topic.size());
  message->properties_size_ = static_cast<uint32_t>(init.properties.size());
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
  const size_t offset = PointerOffset(init.topic.size() + init.properties.size());
  Message* const message = MakeHead(init, offset + sizeof(LargePayloadPtr));
  message->payload_size_ = static_cast<uint32_t>(bytes.size());
  new (reinterpret_cast<char*>(message + 1) + offset) LargePayloadPtr(std::move(payload));
  return MessagePtr::Adopt(message);
}

const LargePayloadPtr& Message::large_payload() const {
  const char* const at = data() + PointerOffset(size_t{topic_size_} + properties_size_);
  return *std::launder(reinterpret_cast<const LargePayloadPtr*>(at));
}

const char* Message::large_bytes() const {
  return large_payload()->bytes().data();
}

void Message::Free(const Message* message) {
  if (message->has_large_payload()) [[unlikely]]
    ReleasePayload(*message);
  message->~Message();
  ::operator delete(const_cast<Message*>(message));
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
  return has_large_payload() ? Make(init, large_payload()) : Make(init);
}

uint32_t Message::expiry_left(TimeMs now) const {
  const TimeMs waited = std::max<TimeMs>(now - received_at_, 0) / 1000;
  return waited >= expiry_seconds_ ? 1 : static_cast<uint32_t>(expiry_seconds_ - waited);
}

}  // namespace skein::mqtt
