// Finds the ends of packets in a stream that arrives in pieces.
//
// Purpose: for a relay that inserts packets of its own between those of the stream. It keeps no
// bytes and checks nothing. Thread: a plain value.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace skein::mqtt {

class PacketEnds {
 public:
  bool at_end() const { return in_ == Field::kBody && left_ == 0; }

  // Passes over the bytes up to the next end of a packet. Returns how many these are.
  size_t Skip(std::string_view bytes) {
    size_t taken = 0;
    if (at_end() && !bytes.empty()) {
      in_ = Field::kLength;
      shift_ = 0;
      ++taken;
    }
    for (; in_ == Field::kLength && taken < bytes.size(); ++taken, shift_ += 7) {
      const auto byte = static_cast<uint8_t>(bytes[taken]);
      left_ |= (byte & 0x7FU) << shift_;
      if (byte < 0x80 || shift_ == kLastShift) in_ = Field::kBody;
    }
    const size_t body = std::min<size_t>(left_, bytes.size() - taken);
    left_ -= static_cast<uint32_t>(body);
    return taken + body;
  }

 private:
  enum class Field : uint8_t { kLength, kBody };
  static constexpr uint8_t kLastShift = 21;  // a Remaining Length has at most four bytes

  uint32_t left_ = 0;  // of the body
  Field in_ = Field::kBody;
  uint8_t shift_ = 0;
};

}  // namespace skein::mqtt
