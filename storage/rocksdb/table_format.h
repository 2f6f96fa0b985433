// Whether bytes that were read from one of RocksDB's tables are as they were written.
//
// Purpose: lets watched_fs.h detect damage that RocksDB also finds but may not report. Thread:
// pure. Limits: only the format that Database sets (format_version 5, XXH3). Source of the format:
// RocksDB's "BlockBasedTable Format".
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace skein::storage {

inline constexpr size_t kTableFooterBytes = 53;

// `bytes` is one block with its trailer: the kind of compression, and a checksum.
bool IsTableBlock(std::string_view bytes);

// `bytes` is the footer of a table whose blocks end at `offset`. A footer has no checksum; a wrong
// place of the index within the table shows when the index is read.
bool IsTableFooter(std::string_view bytes, uint64_t offset);

}  // namespace skein::storage
