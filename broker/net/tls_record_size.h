// How many bytes one TLS record to a client may carry.
//
// Purpose: a small TLS stack drops the connection at a record that exceeds its buffer, and few
// announce that buffer. So records are small until the client shows that it takes more. All sizes
// are of plain text. Owner and thread: the connection.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace skein::net {

class TlsRecordSize {
 public:
  static constexpr uint16_t kLargest = 16 * 1024;  // RFC 8446 5.1
  // With its header and the overhead of any cipher, such a record fits into 2,000 bytes.
  static constexpr uint16_t kSmall = 1'900;
  static constexpr uint16_t kAdaptive = 0;

  // configured: a size that only an announcement lowers, or kAdaptive.
  explicit TlsRecordSize(uint16_t configured)
      : bytes_(configured == kAdaptive ? kSmall : configured),
        most_(configured == kAdaptive ? kLargest : configured) {}

  // The client's hello has named its limit.
  void OnAnnounced(size_t limit) {
    bytes_ = most_ = static_cast<uint16_t>(std::min<size_t>(limit, most_));
  }
  // The client has sent such a record. A stack's input buffer is rarely smaller than its output's.
  void OnReceived(size_t record) {
    bytes_ = static_cast<uint16_t>(std::clamp<size_t>(record, bytes_, most_));
  }

  size_t bytes() const { return bytes_; }

 private:
  uint16_t bytes_;
  uint16_t most_;
};

}  // namespace skein::net
