// Whose descriptor an event of a shard's loop is about.
//
// Purpose: a descriptor is watched with a tag: who has it, and a number by which that one finds it.
// Shard::Dispatch() tells the sources apart; a new kind of connection gets a
// line here and one there. Limits: numbers have kEventIdBits and are not all ones (see
// net::EventLoop::Add).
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
