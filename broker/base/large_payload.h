// A payload that is worth keeping once, however many messages and queues have it.
//
// Purpose: the bytes of a payload of Message::kLargePayloadBytes or more, apart from topic and
// properties, and the name under which disks, links and quotas know them (docs/adr/0023). The name
// is a SHA-256 because clients choose the bytes: with a weaker hash one client could have another's
// payload replaced. Thread: immutable; any.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

namespace skein {

struct PayloadId {
  std::array<char, 32> digest{};
  uint32_t size = 0;

  std::string_view digest_view() const { return {digest.data(), digest.size()}; }
  // Enough to tell payloads apart where a collision would only miscount.
  uint64_t prefix() const {
    uint64_t value = 0;
    std::memcpy(&value, digest.data(), sizeof value);
    return value;
  }

  bool operator==(const PayloadId&) const = default;
  template <typename H>
  friend H AbslHashValue(H state, const PayloadId& id) {
    return H::combine(std::move(state), id.prefix());
  }
};

class LargePayload {
 public:
  explicit LargePayload(std::string bytes) : bytes_(std::move(bytes)) {}
  // For bytes that were stored under `id`; they are not hashed again.
  LargePayload(std::string bytes, const PayloadId& id);

  std::string_view bytes() const { return bytes_; }
  // The first call hashes the bytes; a payload that is never stored is never hashed.
  const PayloadId& id() const;
  // Needs that no other thread calls id() meanwhile.
  bool named() const { return id_.size != 0; }

 private:
  const std::string bytes_;
  mutable std::once_flag named_;
  mutable PayloadId id_;
};

using LargePayloadPtr = std::shared_ptr<const LargePayload>;

}  // namespace skein
