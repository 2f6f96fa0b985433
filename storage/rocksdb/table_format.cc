#include "storage/rocksdb/table_format.h"

#include <google/protobuf/io/coded_stream.h>
#include <rocksdb/table.h>

#include "broker/base/hash.h"
#include "broker/base/octets.h"

namespace skein::storage {
namespace {

using google::protobuf::io::CodedInputStream;

constexpr size_t kTrailerBytes = 5;
constexpr uint32_t kCompressionFactor = 0x6b9083d9;  // mixes that byte into the checksum
constexpr std::string_view kVersionAndMagic("\x05\0\0\0\xf7\xcf\xf4\x85\xb7\x41\xe2\x88", 12);

// Reads the offset and size of a block, and returns where its trailer ends.
uint64_t ReadBlockEnd(CodedInputStream* in) {
  uint64_t offset = 0;
  uint64_t size = 0;
  if (!in->ReadVarint64(&offset) || !in->ReadVarint64(&size)) return UINT64_MAX;
  return offset + size + kTrailerBytes;
}

}  // namespace

bool IsTableBlock(std::string_view bytes) {
  if (bytes.size() < kTrailerBytes) return false;
  const size_t size = bytes.size() - kTrailerBytes;
  const uint8_t* const trailer = Octets(bytes) + size;
  uint32_t stored = 0;
  CodedInputStream::ReadLittleEndian32FromArray(trailer + 1, &stored);
  const auto hash = static_cast<uint32_t>(XXH3_64bits(bytes.data(), size));
  return stored == (hash ^ (trailer[0] * kCompressionFactor));
}

bool IsTableFooter(std::string_view bytes, uint64_t offset) {
  if (bytes.size() != kTableFooterBytes || bytes.front() != rocksdb::kXXH3 ||
      !bytes.ends_with(kVersionAndMagic))
    return false;
  CodedInputStream places(Octets(bytes) + 1, kTableFooterBytes - 1);
  const uint64_t meta_index_end = ReadBlockEnd(&places);
  const uint64_t index_end = ReadBlockEnd(&places);
  return meta_index_end == offset && index_end < offset;
}

}  // namespace skein::storage
