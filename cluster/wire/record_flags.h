// The flags of the records between nodes (records.h). A value is never reused.
#pragma once

#include <cstdint>

namespace skein::cluster {

// Of a publish.
inline constexpr uint16_t kQosBits = 3;
inline constexpr uint16_t kRetain = 1 << 2;
inline constexpr uint16_t kFromBroker = 1 << 3;
inline constexpr uint16_t kTransient = 1 << 4;
inline constexpr uint16_t kRepeated = 1 << 5;
inline constexpr uint16_t kHasProperties = 1 << 6;
inline constexpr uint16_t kHasExpiry = 1 << 7;
inline constexpr uint16_t kHasToken = 1 << 8;
inline constexpr uint16_t kHasDedupId = 1 << 9;
inline constexpr uint16_t kHasPartitions = 1 << 10;
inline constexpr uint16_t kHasResumed = 1 << 11;
inline constexpr uint16_t kHasGroups = 1 << 12;
inline constexpr uint16_t kShared = 1 << 13;  // it may be for other shards, too
inline constexpr uint16_t kAgain = 1 << 14;   // it is one that was shared
inline constexpr uint16_t kRetained = 1 << 15;
// In the length of its properties: client id and user name follow them.
inline constexpr uint32_t kOriginFollows = uint32_t{1} << 31;
// Likewise: its identity follows them, before any client id. From cluster version 6 on.
inline constexpr uint32_t kIdentityFollows = uint32_t{1} << 30;
// In the number of the shards that a group's message has tried.
inline constexpr uint32_t kSearchedFollows = uint32_t{1} << 31;
inline constexpr uint32_t kConcluded = uint32_t{1} << 30;
inline constexpr uint32_t kQueueFollows = uint32_t{1} << 29;  // there is no trail

// Of an answer and of what is said of a relay.
inline constexpr uint8_t kRefused = 1;
inline constexpr uint8_t kHasUnserved = 2;
inline constexpr uint8_t kHasMore = 4;
inline constexpr uint8_t kToOwner = 1;
inline constexpr uint8_t kGone = 2;
inline constexpr uint8_t kRevoked = 4;
inline constexpr uint8_t kInputComplete = 8;
inline constexpr uint8_t kExpiryFollows = 16;
inline constexpr uint8_t kEdgeStalled = 32;
// Of a part of a partition's state.
inline constexpr uint8_t kFirst = 1;
inline constexpr uint8_t kLast = 2;
// Of an offer to a shared group.
inline constexpr uint8_t kPacedOffer = 1;
inline constexpr uint8_t kStoredOffer = 2;

}  // namespace skein::cluster
