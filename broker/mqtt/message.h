// An application message inside the broker: immutable, reference counted.
//
// Purpose: what a PUBLISH carries, in the form in which it is fanned out: topic, the forwardable
// MQTT 5 properties as wire bytes, payload. It is made once, on the publisher's shard, and only
// references travel from there. It is one allocation, unless it has a LargePayload, which
// several messages can share. That holds a large payload, or large properties and then any payload.
// Thread: immutable after Make(); references may be dropped on any thread.
// Limits: topic <= 65,535 bytes, properties and payload together < 256 MiB (a PUBLISH cannot be
// longer).
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string_view>
#include <utility>

#include "broker/base/counter.h"
#include "broker/base/types.h"

namespace skein {
class LargePayload;
}

namespace skein::mqtt {

class MessagePtr;

// The client that has published a message. Only connectors get it; it is in no PUBLISH to a client.
struct Origin {
  std::string_view client_id;  // empty: not known
  std::string_view user_name;  // empty: the client is anonymous
  bool known() const { return !client_id.empty(); }
};

// Names a message that a stream keeps, in all of its copies on all nodes. Connectors make their ids
// and times of it, so a replay repeats both (docs/adr/0076).
struct Identity {
  TimeMs time = 0;      // of receipt, by the cluster's fastest clock; no link adapts it
  uint64_t serial = 0;  // at most INT64_MAX; 0: the message has no identity
  bool known() const { return serial != 0; }
};

class Message {
 public:
  static constexpr uint32_t kNoExpiry = UINT32_MAX;
  static constexpr uint8_t kNotTimed = UINT8_MAX;
  static constexpr size_t kLargePayloadBytes = size_t{16} << 10;
  // No session's token has these bits. While a trace is on, they number the messages in
  // Init::publisher, so that equal messages have different ids on every node.
  static constexpr int kSerialShift = 36;
  static constexpr uint64_t kSerialBits = uint64_t{0xFFF} << kSerialShift;
  static uint8_t FractionOf(int64_t micros) {
    return static_cast<uint8_t>(micros % 1'000 / kFraction);
  }

  struct Init {
    std::string_view topic;
    // Wire bytes of the properties a server forwards unaltered (payload format indicator, content
    // type, response topic, correlation data, user properties), in the publisher's order, without
    // the length in front.
    std::string_view properties;
    std::string_view payload;
    Qos qos = Qos::kAtMostOnce;
    bool retain = false;
    // A node made it itself, for no client. Only then may its topic be one of the broker's own
    // (auth/topic_rules.h).
    bool from_broker = false;
    // Message Expiry Interval in seconds from `received_at`, or kNoExpiry.
    uint32_t expiry_seconds = kNoExpiry;
    TimeMs received_at = 0;
    // FractionOf() the microseconds of that time, for messages whose way is timed.
    uint8_t fraction = kNotTimed;
    // Identifies the publishing session for No Local [MQTT-3.8.3-3]; 0 = none (a will after its
    // session ended).
    uint64_t publisher = 0;
    // Of the publisher's client id, for shared groups that choose by it; 0 = not known.
    uint32_t client_hash = 0;
  };

  static MessagePtr Make(const Init& init);
  // large: ends with the bytes of init.payload. It is shared if it is what the message needs.
  static MessagePtr Make(const Init& init, std::shared_ptr<const LargePayload> large);
  // With an origin and an identity, if they are known. `large` as above, or null.
  static MessagePtr Make(const Init& init, const Origin& origin,
                         std::shared_ptr<const LargePayload> large = nullptr,
                         const Identity& identity = {});
  // For a copy that differs; views into this one. It has no origin and no identity.
  Init ToInit() const;
  // Such a copy with the same payload, origin and identity.
  MessagePtr With(const Init& init) const;
  // The same, but with that identity.
  MessagePtr With(const Init& init, const Identity& identity) const;
  // A copy that was received at another time.
  MessagePtr ReceivedAt(TimeMs time) const;
  // A copy with that origin.
  MessagePtr From(const Origin& origin) const;

  std::string_view topic() const { return {data(), topic_size_}; }
  bool has_properties_or_origin() const { return head_size_ != topic_size_; }
  std::string_view properties() const {
    if (!has_properties_or_origin()) return {data(), 0};
    if (has_large_properties()) [[unlikely]]
      return LargeProperties();
    return {data() + topic_size_, head_size_ - topic_size_ - (has_origin() ? origin_size() : 0)};
  }
  bool has_origin() const { return (bits_ & kOriginBit) != 0; }
  Origin origin() const;
  bool has_identity() const { return (bits_ & kIdentityBit) != 0; }
  Identity identity() const;
  // The origin's part of cost(). Needs has_origin().
  size_t origin_size() const {
    const OriginLengths lengths = origin_lengths();
    return sizeof lengths + lengths[0] + lengths[1];
  }
  [[gnu::always_inline]] std::string_view payload() const {
    if (has_large_payload()) [[unlikely]]
      return {large_bytes(), payload_size_};
    return {data() + head_size_, payload_size_};
  }
  bool has_large_payload() const { return (bits_ & kLargeBit) != 0; }
  // Its LargePayload begins with the properties.
  bool has_large_properties() const { return (bits_ & kLargePropertiesBit) != 0; }
  // Needs has_large_payload().
  const std::shared_ptr<const LargePayload>& large_payload() const;
  Qos qos() const { return static_cast<Qos>(bits_ & 3); }
  bool retain() const { return (bits_ & kRetainBit) != 0; }
  bool from_broker() const { return (bits_ & kFromBrokerBit) != 0; }
  uint64_t publisher() const { return publisher_ & ~kSerialBits; }
  uint64_t publisher_and_serial() const { return publisher_; }
  uint32_t client_hash() const { return client_hash_; }
  TimeMs received_at() const { return received_at_; }
  // Its way through this node is timed; then received_micros() is when it came, to 4 microseconds.
  bool timed() const { return kObserved && fraction_ != kNotTimed; }
  int64_t received_micros() const { return received_at_ * 1'000 + fraction_ * kFraction; }
  uint32_t expiry_seconds() const { return expiry_seconds_; }
  bool has_expiry() const { return expiry_seconds_ != kNoExpiry; }

  // When the message stops being worth delivering [MQTT-3.3.2-5]; kNever without an expiry
  // interval.
  TimeMs expires_at() const {
    return has_expiry() ? received_at_ + TimeMs{1000} * expiry_seconds_ : kNever;
  }
  bool expired(TimeMs now) const { return now >= expires_at(); }
  // What is left of the interval at `now`, in whole seconds, at least 1 [MQTT-3.3.2-6]. Needs
  // has_expiry().
  uint32_t expiry_left(TimeMs now) const;

  // Bytes this message counts for in a queue's byte limit.
  size_t cost() const { return kOverhead + head_size_ + payload_size_; }

 private:
  friend class MessagePtr;
  Message() = default;
  // All but the payload, with `room` bytes behind the head.
  static Message* MakeHead(const Init& init, size_t room);
  // origin: its bytes as they end the head.
  static MessagePtr MakeLarge(const Init& init, std::string_view origin,
                              std::shared_ptr<const LargePayload> large, const Identity& identity);
  // An identity ends the allocation, so many bytes behind data(). It is no part of cost().
  size_t IdentityOffset() const;
  void SetIdentity(const Identity& identity);
  [[gnu::pure]] std::string_view LargeProperties() const;
  // Where the LargePayload's pointer is: behind the head, or before the origin if the properties
  // are not in the head.
  size_t PointerOffset() const;
  [[gnu::pure]] const char* HeadEnd() const;
  [[gnu::pure]] const char* large_bytes() const;
  // An origin ends the head: client id, user name, and their lengths.
  using OriginLengths = std::array<uint16_t, 2>;
  OriginLengths origin_lengths() const {
    OriginLengths lengths;
    std::memcpy(lengths.data(), HeadEnd() - sizeof lengths, sizeof lengths);
    return lengths;
  }
  static void Free(const Message* message);
  const char* data() const { return reinterpret_cast<const char*>(this + 1); }

  // About what the head and the allocator add. Stored queues are counted with it.
  static constexpr size_t kOverhead = 56;
  static constexpr int kFraction = 4;  // microseconds, so that a millisecond has fewer than 255
  static constexpr uint8_t kRetainBit = 0x80;
  static constexpr uint8_t kFromBrokerBit = 0x40;
  static constexpr uint8_t kOriginBit = 0x20;
  static constexpr uint8_t kLargeBit = 0x10;
  static constexpr uint8_t kLargePropertiesBit = 0x08;
  static constexpr uint8_t kIdentityBit = 0x04;

  mutable std::atomic<uint32_t> references_{1};
  uint32_t head_size_ = 0;  // topic, properties and origin
  uint32_t payload_size_ = 0;
  uint32_t expiry_seconds_ = kNoExpiry;
  TimeMs received_at_ = 0;
  uint64_t publisher_ = 0;
  uint32_t client_hash_ = 0;
  uint16_t topic_size_ = 0;
  uint8_t bits_ = 0;              // QoS, and the bits above
  uint8_t fraction_ = kNotTimed;  // of a millisecond
};

// Shared ownership of a message. Copying counts, moving does not.
class MessagePtr {
 public:
  MessagePtr() = default;
  MessagePtr(const MessagePtr& other) : message_(other.message_) {
    if (message_ != nullptr) message_->references_.fetch_add(1, std::memory_order_relaxed);
  }
  MessagePtr(MessagePtr&& other) noexcept : message_(std::exchange(other.message_, nullptr)) {}
  MessagePtr& operator=(MessagePtr other) noexcept {
    std::swap(message_, other.message_);
    return *this;
  }
  ~MessagePtr() { Release(); }

  const Message* get() const { return message_; }
  const Message& operator*() const { return *message_; }
  const Message* operator->() const { return message_; }
  explicit operator bool() const { return message_ != nullptr; }

  // For containers that keep a raw pointer (OutQueue): detach() gives the reference away, Adopt()
  // takes it back.
  const Message* detach() { return std::exchange(message_, nullptr); }
  static MessagePtr Adopt(const Message* message) {
    MessagePtr result;
    result.message_ = message;
    return result;
  }

 private:
  void Release() {
    if (message_ == nullptr) return;
    // The only owner needs no atomic subtraction: nobody else can take a reference any more.
    if (message_->references_.load(std::memory_order_acquire) == 1 ||
        message_->references_.fetch_sub(1, std::memory_order_acq_rel) == 1) {
      Message::Free(message_);
    }
  }

  const Message* message_ = nullptr;
};

}  // namespace skein::mqtt
