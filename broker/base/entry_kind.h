// The kinds of state that the broker keeps for itself.
//
// Purpose: names what an entry of a partition's log is (session::PutEntry), so that no such state
// has to pass for a client's. The values are stored on disk and sent over the wire, so a value is
// never reused. A new kind needs a new cluster version. Thread: constants.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace skein {

enum class EntryKind : uint8_t {
  // Entries about the clients of one partition. They are loaded with the partition's sessions.
  kOnline = 1,           // a client whose "connected" event was published
  kPresenceNumbers = 2,  // the highest number reserved for presence events
  kWill = 3,             // a will or a presence event, until its subscribers have it
  // See shard::retained::KnownValues.
  kRetainedWatermark = 4,
  kRetainedTopic = 5,
  kStreamMark = 6,  // see session::StreamMark
  // See shard::schedule::Schedule. The second one is not loaded, but read as a queue.
  kScheduledTime = 9,
  kScheduled = 10,

  // The catalog (broker/access/catalog).
  kProposal = 15,     // on one node: a change that waits for the catalog to have an owner
  kCatalogHead = 16,  // names the table; absent while the table is being replaced
  kBan = 17,
  kUser = 18,
  kRole = 19,
  kReceipt = 20,  // records that a proposal was committed
  kTenant = 21,
  kDeletedTenant = 22,
  kTenantToken = 23,
  kTenantWrite = 24,  // its revision orders the users that a tenant's tokens add
  kDefinition = 25,
  kStreamFilters = 26,  // see definitions::FilterHistory
  kErasure = 27,        // each new revision makes every node scrub its disk
};

inline constexpr EntryKind kLastClientKind = EntryKind::kScheduledTime;
inline constexpr EntryKind kFirstCatalogKind = EntryKind::kBan;
inline constexpr EntryKind kLastCatalogKind = EntryKind::kErasure;

// Its value is a session::ClientEntry.
constexpr bool IsClientEntry(EntryKind kind) {
  return kind <= EntryKind::kWill;
}

constexpr bool IsCatalogKind(EntryKind kind) {
  return kind >= kFirstCatalogKind && kind <= kLastCatalogKind;
}

// Returns the kind's name in `store export`, or an empty string for an unknown kind.
constexpr std::string_view NameOf(EntryKind kind) {
  switch (kind) {
    case EntryKind::kOnline:
      return "online";
    case EntryKind::kPresenceNumbers:
      return "presence_numbers";
    case EntryKind::kWill:
      return "will";
    case EntryKind::kRetainedWatermark:
      return "retained_watermark";
    case EntryKind::kRetainedTopic:
      return "retained_topic";
    case EntryKind::kStreamMark:
      return "stream_mark";
    case EntryKind::kScheduledTime:
      return "scheduled_time";
    case EntryKind::kScheduled:
      return "scheduled";
    case EntryKind::kProposal:
      return "proposal";
    case EntryKind::kCatalogHead:
      return "catalog";
    case EntryKind::kBan:
      return "ban";
    case EntryKind::kUser:
      return "user";
    case EntryKind::kRole:
      return "role";
    case EntryKind::kReceipt:
      return "receipt";
    case EntryKind::kDeletedTenant:
      return "deleted_tenant";
    case EntryKind::kTenant:
      return "tenant";
    case EntryKind::kTenantToken:
      return "tenant_token";
    case EntryKind::kTenantWrite:
      return "tenant_write";
    case EntryKind::kDefinition:
      return "definition";
    case EntryKind::kStreamFilters:
      return "stream_filters";
    case EntryKind::kErasure:
      return "erasure";
  }
  return {};
}

// Keys that are numbers: 8 bytes, big endian, so that they sort as the numbers do.
inline std::string EntryKeyOf(uint64_t number) {
  std::string key(sizeof number, '\0');
  for (size_t i = key.size(); i > 0; --i, number >>= 8)
    key[i - 1] = static_cast<char>(number);
  return key;
}

constexpr uint64_t BigEndianOf(std::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes)
    number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

}  // namespace skein
