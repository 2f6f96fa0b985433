// Identifies the owner of the descriptor behind an event of a shard's loop.
//
// Purpose: a descriptor is watched with a tag, which holds its owner and the owner's id for it. A
// new kind of connection needs a line here and one in Shard::Dispatch(). Limits: ids have
// kEventIdBits and are not all ones (see net::EventLoop::Add).
#pragma once

#include <cstdint>

namespace skein::shard::clients {

enum class EventSource : uint8_t {
  kClient,    // ClientIo
  kRelay,     // Relays
  kListener,  // Acceptor
  kPeer,      // PeerLinks
};

inline constexpr int kEventIdBits = 62;

constexpr uint64_t EventTag(EventSource source, uint64_t id) {
  return uint64_t{static_cast<uint8_t>(source)} << kEventIdBits | id;
}
constexpr EventSource SourceOf(uint64_t tag) {
  return static_cast<EventSource>(tag >> kEventIdBits);
}
constexpr uint64_t IdOf(uint64_t tag) {
  return tag & ((uint64_t{1} << kEventIdBits) - 1);
}

}  // namespace skein::shard::clients
