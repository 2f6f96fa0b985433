#include "broker/mqtt/message.h"

#include <algorithm>
#include <bit>
#include <new>
#include <string>

#include "broker/base/check.h"
#include "broker/base/large_payload.h"
#include "broker/mqtt/constants.h"
#include "broker/mqtt/message_cache.h"
#include "broker/mqtt/wire.h"

namespace skein::mqtt {

namespace {

size_t Aligned(size_t offset) {
  constexpr size_t kAlign = alignof(LargePayloadPtr);
  return (offset + kAlign - 1) / kAlign * kAlign;
}

// Returns `known` if it is the properties and then the payload, and else a new one that is.
LargePayloadPtr Join(std::string_view properties, std::string_view payload, LargePayloadPtr known) {
  const std::string_view bytes = known == nullptr ? std::string_view() : known->bytes();
  if (bytes.size() == properties.size() + payload.size() &&
      (bytes.data() == properties.data() || bytes.starts_with(properties)))
    return known;
  std::string joined;
  joined.reserve(properties.size() + payload.size());
  return std::make_shared<const LargePayload>(std::move(joined.append(properties).append(payload)));
}

bool IsLarge(const Message::Init& init) {
  static_assert(std::has_single_bit(Message::kLargePayloadBytes));
  return (init.payload.size() | init.properties.size()) >= Message::kLargePayloadBytes;
}

size_t SizeOf(const Identity& identity) {
  return identity.known() ? sizeof identity : 0;
}

// As it ends a message's head.
std::string BytesOf(const Origin& origin, const auto& lengths) {
  if (!origin.known()) return {};
  std::string bytes(origin.client_id);
  return bytes.append(origin.user_name)
      .append(reinterpret_cast<const char*>(lengths.data()), sizeof lengths);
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
  if (IsLarge(init)) [[unlikely]]
    return Make(init, nullptr);
  Message* const message =
      MakeHead(init, init.topic.size() + init.properties.size() + init.payload.size());
  message->payload_size_ = static_cast<uint32_t>(init.payload.size());
  char* const at = reinterpret_cast<char*>(message + 1);
  wire::PutBytes(at + init.topic.size() + init.properties.size(), init.payload);
  return MessagePtr::Adopt(message);
}

MessagePtr Message::MakeLarge(const Init& init, std::string_view origin, LargePayloadPtr large,
                              const Identity& identity) {
  const bool apart = init.properties.size() >= kLargePayloadBytes;
  large = Join(apart ? init.properties : std::string_view(), init.payload, std::move(large));
  SKEIN_CHECK(large->bytes().size() <= kMaxVarint);
  const size_t head_size = init.topic.size() + init.properties.size() + origin.size();
  const size_t pointer_at = Aligned(apart ? init.topic.size() : head_size);
  const size_t pointer_end = pointer_at + sizeof(LargePayloadPtr);
  Init held = init;
  if (apart) held.properties = {};
  Message* const message =
      MakeHead(held, pointer_end + (apart ? origin.size() : 0) + SizeOf(identity));
  message->head_size_ = static_cast<uint32_t>(head_size);
  message->payload_size_ = static_cast<uint32_t>(init.payload.size());
  message->bits_ |= kLargeBit;
  if (apart) message->bits_ |= kLargePropertiesBit;
  if (!origin.empty()) message->bits_ |= kOriginBit;
  char* const at = reinterpret_cast<char*>(message + 1);
  wire::PutBytes(at + (apart ? pointer_end : head_size - origin.size()), origin);
  new (at + pointer_at) LargePayloadPtr(std::move(large));
  message->SetIdentity(identity);
  return MessagePtr::Adopt(message);
}

[[gnu::noinline]] MessagePtr Message::Make(const Init& init, LargePayloadPtr large) {
  return IsLarge(init) ? MakeLarge(init, {}, std::move(large), {}) : Make(init);
}

MessagePtr Message::Make(const Init& init, const Origin& origin, LargePayloadPtr large,
                         const Identity& identity) {
  if (!origin.known() && !identity.known())
    return large ? Make(init, std::move(large)) : Make(init);
  SKEIN_CHECK(std::max(origin.client_id.size(), origin.user_name.size()) <= UINT16_MAX);
  const OriginLengths lengths = {static_cast<uint16_t>(origin.client_id.size()),
                                 static_cast<uint16_t>(origin.user_name.size())};
  const std::string tail = BytesOf(origin, lengths);
  if (IsLarge(init)) return MakeLarge(init, tail, std::move(large), identity);
  const size_t origin_at = init.topic.size() + init.properties.size();
  Message* const message =
      MakeHead(init, origin_at + tail.size() + init.payload.size() + SizeOf(identity));
  message->head_size_ += static_cast<uint32_t>(tail.size());
  message->payload_size_ = static_cast<uint32_t>(init.payload.size());
  if (origin.known()) message->bits_ |= kOriginBit;
  wire::PutBytes(wire::PutBytes(reinterpret_cast<char*>(message + 1) + origin_at, tail),
                 init.payload);
  message->SetIdentity(identity);
  return MessagePtr::Adopt(message);
}

size_t Message::PointerOffset() const {
  return Aligned(has_large_properties() ? topic_size_ : head_size_);
}

const char* Message::HeadEnd() const {
  if (!has_large_properties()) return data() + head_size_;
  const size_t origin_bytes = head_size_ - topic_size_ - LargeProperties().size();
  return data() + PointerOffset() + sizeof(LargePayloadPtr) + origin_bytes;
}

Origin Message::origin() const {
  if (!has_origin()) return {};
  const OriginLengths lengths = origin_lengths();
  const char* const at = HeadEnd() - origin_size();
  return {{at, lengths[0]}, {at + lengths[0], lengths[1]}};
}

const LargePayloadPtr& Message::large_payload() const {
  return *std::launder(reinterpret_cast<const LargePayloadPtr*>(data() + PointerOffset()));
}

const char* Message::large_bytes() const {
  const std::string_view bytes = large_payload()->bytes();
  return bytes.data() + (bytes.size() - payload_size_);
}

std::string_view Message::LargeProperties() const {
  const std::string_view bytes = large_payload()->bytes();
  return bytes.substr(0, bytes.size() - payload_size_);
}

inline size_t Message::IdentityOffset() const {
  if (!has_large_payload()) [[likely]]
    return size_t{head_size_} + payload_size_;
  return std::max(static_cast<size_t>(HeadEnd() - data()),
                  PointerOffset() + sizeof(LargePayloadPtr));
}

void Message::SetIdentity(const Identity& identity) {
  if (!identity.known()) return;
  bits_ |= kIdentityBit;
  std::memcpy(reinterpret_cast<char*>(this + 1) + IdentityOffset(), &identity, sizeof identity);
}

Identity Message::identity() const {
  Identity identity;
  if (has_identity()) std::memcpy(&identity, data() + IdentityOffset(), sizeof identity);
  return identity;
}

void Message::Free(const Message* message) {
  const size_t room = message->IdentityOffset() + (message->has_identity() ? sizeof(Identity) : 0);
  if (message->has_large_payload()) [[unlikely]]
    ReleasePayload(*message);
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

MessagePtr Message::With(const Init& init) const {
  return With(init, identity());
}

MessagePtr Message::With(const Init& init, const Identity& identity) const {
  return Make(init, origin(), has_large_payload() ? large_payload() : nullptr, identity);
}

MessagePtr Message::ReceivedAt(TimeMs time) const {
  Init init = ToInit();
  init.received_at = time;
  return With(init);
}

MessagePtr Message::From(const Origin& origin) const {
  return Make(ToInit(), origin, has_large_payload() ? large_payload() : nullptr, identity());
}

uint32_t Message::expiry_left(TimeMs now) const {
  const TimeMs waited = std::max<TimeMs>(now - received_at_, 0) / 1000;
  return waited >= expiry_seconds_ ? 1 : static_cast<uint32_t>(expiry_seconds_ - waited);
}

}  // namespace skein::mqtt
