// Numbers and byte strings of variable length, as protobuf writes them.
//
// Purpose: for packed values that are read in place, without a parse into other memory. Thread:
// values. Errors: a reader that meets bad bytes gives zeros from then on, and is not ok().
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace skein {

inline void AppendVarint(uint64_t number, std::string* out) {
  for (; number >= 0x80; number >>= 7)
    out->push_back(static_cast<char>(number | 0x80));
  out->push_back(static_cast<char>(number));
}

inline void AppendSized(std::string_view bytes, std::string* out) {
  AppendVarint(bytes.size(), out);
  out->append(bytes);
}

class VarintReader {
 public:
  explicit VarintReader(std::string_view bytes) : rest_(bytes) {}

  uint64_t Varint() {
    uint64_t number = 0;
    for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<uint8_t>(rest_.front());
      rest_.remove_prefix(1);
      number |= uint64_t{byte & 0x7Fu} << shift;
      if (byte < 0x80) return number;
    }
    Fail();
    return 0;
  }

  std::string_view Sized() {
    const uint64_t size = Varint();
    if (size > rest_.size()) Fail();
    const std::string_view bytes = rest_.substr(0, size);
    rest_.remove_prefix(bytes.size());
    return bytes;
  }

  std::string_view rest() const { return rest_; }
  bool ok() const { return ok_; }

 private:
  void Fail() {
    rest_ = {};
    ok_ = false;
  }

  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace skein
