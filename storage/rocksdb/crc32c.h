// CRC32C (Castagnoli), as RocksDB's write-ahead log has it.
//
// Thread: pure. Debian packages no library for it, and RocksDB does not give its own away.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

namespace skein::storage {

uint32_t Crc32c(const char* data, size_t size);

// Returns the position of a byte that, with another value, gives the data the checksum `expected`.
// Data that differs in more bytes has such a position by chance, with a probability of size / 2^24.
std::optional<size_t> FindWrongByte(const char* data, size_t size, uint32_t expected);

}  // namespace skein::storage
