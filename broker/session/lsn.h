// Log sequence number: numbers the records of one shard's store, from 1.
//
// An LSN is a position, so it converts to no other number. Adding a count of records gives an LSN,
// and the difference of two LSNs is a count.
#pragma once

#include <cstdint>

namespace skein::session {

enum class Lsn : uint64_t {};

// Stands for no record. It lies before every record, so it is always durable.
inline constexpr Lsn kNoLsn{0};
// Lies after every record, so it is never durable.
inline constexpr Lsn kMaxLsn{UINT64_MAX};

constexpr Lsn operator+(Lsn lsn, uint64_t records) {
  return Lsn{static_cast<uint64_t>(lsn) + records};
}
constexpr Lsn operator-(Lsn lsn, uint64_t records) {
  return Lsn{static_cast<uint64_t>(lsn) - records};
}
constexpr uint64_t operator-(Lsn later, Lsn earlier) {
  return static_cast<uint64_t>(later) - static_cast<uint64_t>(earlier);
}
constexpr Lsn& operator+=(Lsn& lsn, uint64_t records) {
  return lsn = lsn + records;
}
constexpr Lsn& operator++(Lsn& lsn) {
  return lsn += 1;
}

}  // namespace skein::session
