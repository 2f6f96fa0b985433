// The bounds of a node's retained messages, and what each user holds of them.
//
// Purpose: a retained message counts to the user in its mqtt::Origin, which is stored and
// replicated with it. At a bound the heavy users are refused, and the others use the reserve
// (docs/adr/0022). Owner and thread: a RetainedStore, under its lock. Limits:
// Limits::max_retained_messages and max_retained_bytes, and ReserveOf() each.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/base/limits.h"
#include "broker/base/user_ledger.h"
#include "broker/mqtt/message.h"

namespace skein::storage {

// What one retained message counts for. It is small, because a store keeps one for each topic.
struct RetainedCharge {
  uint32_t user = 0;  // half of a UserKey
  uint32_t bytes = 0;
  uint32_t origin_bytes = 0;  // of `bytes`

  static RetainedCharge Of(const mqtt::Message& message);
};

class RetainedRoom {
 public:
  // kPeer: another node has admitted the message.
  enum class Source : uint8_t { kClient, kPeer };

  explicit RetainedRoom(const Limits& limits) { SetLimits(limits); }

  void SetLimits(const Limits& limits) {
    max_messages_ = limits.max_retained_messages;
    max_bytes_ = limits.max_retained_bytes;
    derives_messages_ = limits.derives_retained_messages;
    derives_bytes_ = limits.derives_retained_bytes;
  }

  // Whether `next` may be retained in place of `before`. A refusal is counted.
  bool Admits(const RetainedCharge& next, const std::optional<RetainedCharge>& before,
              Source source);
  // See RetainedStore::WouldExceed() and BytesOf().
  bool WouldExceed(const RetainedCharge& next, const RetainedCharge& old, uint64_t bytes) const;
  uint64_t BytesOf(std::string_view holder) const {
    return bytes_.of(static_cast<uint32_t>(KeyOfUser(holder)));
  }
  void Add(const RetainedCharge& charge);
  void Remove(const RetainedCharge& charge);

  uint64_t messages() const { return messages_.total(); }
  uint64_t bytes() const { return bytes_.total(); }
  uint64_t max_messages() const { return max_messages_; }
  uint64_t max_bytes() const { return max_bytes_; }
  uint64_t refused() const { return refused_; }

 private:
  uint64_t max_messages_ = 0;
  uint64_t max_bytes_ = 0;
  bool derives_messages_ = false;
  bool derives_bytes_ = false;
  UserLedger messages_;
  UserLedger bytes_;
  uint64_t refused_ = 0;
};

}  // namespace skein::storage
