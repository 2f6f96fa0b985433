// QoS 0 messages that wait for room in a connection's output.
//
// Purpose: a large message, a queue that is read back or a retained replay fills the output of a
// client that reads well, too. Owner and thread: the session's Outbound, until the connection ends.
// Limits: small messages may take Limits::max_output_bytes. Large ones, whose bodies all
// subscribers share, are counted apart, so that they leave that room to the small ones.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/base/ring.h"
#include "broker/session/delivery.h"

namespace skein::session {

class Qos0Buffer {
 public:
  // A message that costs more is large.
  static constexpr uint64_t kLargeBytes = uint64_t{64} << 10;
  // Large messages and the output together may take so many times Limits::max_output_bytes.
  static constexpr uint64_t kLargeOutputs = 32;

  struct Bytes {
    uint64_t small = 0;
    uint64_t large = 0;
  };

  const Bytes& bytes() const { return bytes_; }

  void Add(Delivery delivery) {
    if (delivery.cost > kLargeBytes) {
      bytes_.large += delivery.cost;
    } else {
      bytes_.small += delivery.cost + sizeof(Delivery);
    }
    messages_.push_back(std::move(delivery));
  }

  size_t size() const { return messages_.size(); }
  const Delivery& operator[](size_t index) const { return messages_[index]; }

 private:
  Ring<Delivery> messages_;
  Bytes bytes_;
};

}  // namespace skein::session
