#include "storage/rocksdb/crc32c.h"

#include <array>
#include <cstring>

namespace skein::storage {
namespace {

constexpr uint32_t kPolynomial = 0x82f63b78;  // reflected

constexpr std::array<uint32_t, 256> MakeTable() {
  std::array<uint32_t, 256> table{};
  for (uint32_t byte = 0; byte < 256; ++byte) {
    uint32_t crc = byte;
    for (int bit = 0; bit < 8; ++bit)
      crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomial : 0);
    table[byte] = crc;
  }
  return table;
}
constexpr std::array<uint32_t, 256> kTable = MakeTable();

uint32_t ByTable(uint32_t crc, const char* data, size_t size) {
  for (size_t i = 0; i < size; ++i)
    crc = (crc >> 8) ^ kTable[(crc ^ static_cast<uint8_t>(data[i])) & 0xff];
  return crc;
}

#if defined(__x86_64__)
__attribute__((target("sse4.2"))) uint32_t ByInstruction(uint32_t crc, const char* data,
                                                         size_t size) {
  uint64_t wide = crc;
  for (; size >= 8; size -= 8, data += 8) {
    uint64_t word;
    std::memcpy(&word, data, sizeof word);
    wide = __builtin_ia32_crc32di(wide, word);
  }
  return ByTable(static_cast<uint32_t>(wide), data, size);
}
#endif

}  // namespace

uint32_t Crc32c(const char* data, size_t size) {
#if defined(__x86_64__)
  static const bool kHasInstruction = __builtin_cpu_supports("sse4.2") != 0;
  if (kHasInstruction) return ~ByInstruction(~uint32_t{0}, data, size);
#endif
  return ~ByTable(~uint32_t{0}, data, size);
}

// A CRC is linear: the difference of the checksums is the byte's error, shifted through the bytes
// behind it. So the register runs backwards until only one byte is left in it.
std::optional<size_t> FindWrongByte(const char* data, size_t size, uint32_t expected) {
  uint32_t error = Crc32c(data, size) ^ expected;
  for (size_t at = size; at > 0 && error != 0; --at) {
    for (int bit = 0; bit < 8; ++bit)
      error = (error >> 31) != 0 ? ((error ^ kPolynomial) << 1) | 1 : error << 1;
    if (error <= 0xff) return at - 1;
  }
  return std::nullopt;
}

}  // namespace skein::storage
