// The packet id at which a session goes on counting.
//
// Purpose: a client can acknowledge a message of an earlier connection after that message has left
// its session. A new message must not have the same id (docs/adr/0052). Thread: pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/base/hash.h"
#include "broker/base/types.h"
#include "broker/session/store.h"

namespace skein::session {

// A connected session records its next packet id after so many messages.
inline constexpr PacketId kPacketIdsPerRecord = 4'096;
// Covers those messages, and the ones that are sent before that record is committed.
inline constexpr PacketId kPacketIdsSkipped = 20'000;

// For a session whose earlier packet ids nobody knows. Avoids the low ids, where counting begins.
inline PacketId ArbitraryPacketId(std::string_view client_id, uint64_t seed) {
  constexpr uint64_t kChoices = UINT16_MAX - (2 * kPacketIdsPerRecord);
  return static_cast<PacketId>(kPacketIdsPerRecord + (StableHash(client_id, seed) % kChoices));
}

// Returns the first packet id of a session that is loaded.
inline PacketId PacketIdAfterLoad(const SessionImage& image) {
  const bool recorded = image.next_packet_id != 0;
  const PacketId next = recorded ? image.next_packet_id : PacketId{1};
  if (image.disconnected_at != kNever && (recorded || image.last_sent == 0)) return next;
  return static_cast<PacketId>(((next - 1 + kPacketIdsSkipped) % UINT16_MAX) + 1);
}

}  // namespace skein::session
