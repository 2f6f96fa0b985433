// The kinds of state that the broker keeps for itself.
//
// Purpose: names what an entry of a partition's log is (session::PutEntry), so that no such state
// has to pass for a client's. The values are on the disk and on the wire: none is ever used again,
// and a new one waits for the cluster version. Thread: constants.
#pragma once

#include <cstdint>

namespace skein {

enum class EntryKind : uint8_t {
  // Of the clients of one partition. Loaded with its sessions.
  kOnline = 1,           // a client whose "connected" event was published
  kPresenceNumbers = 2,  // how far presence events may be numbered
  kInsuredWill = 3,      // the will of a transient client that is connected
  kPendingWill = 4,      // a will or presence event that is due, until its subscribers have it

  // Of the whole cluster: the catalog (broker/catalog).
  kCatalogHead = 16,  // its revision
  kBan = 17,
  kUser = 18,
  kRole = 19,
};

// Raise kLastCatalogKind with each new kind of the catalog.
inline constexpr EntryKind kFirstCatalogKind = EntryKind::kBan;
inline constexpr EntryKind kLastCatalogKind = EntryKind::kRole;

constexpr bool IsCatalogKind(EntryKind kind) {
  return kind >= kFirstCatalogKind && kind <= kLastCatalogKind;
}

}  // namespace skein
