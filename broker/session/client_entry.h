// What the owner of a client id stores of it beside its session.
//
// Purpose: presence and wills as values, and their two forms in a store: entries, and in data of
// cluster version 1 sessions with names that no client can have. Only client_entry.cc knows those
// names. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/session/store.h"

namespace skein::session {

struct ClientEntry {
  EntryKind kind = EntryKind::kOnline;
  SessionKey key;  // its number is from the same series as those of sessions
  std::string client_id = {};
  uint64_t claim = 0;          // names the connection; of a will 0: it was due when it was written
  std::string user_name = {};  // kOnline; kWill with a claim, or that is held
  uint64_t up_to = 0;          // kPresenceNumbers; kWill: if not 0, it is held until this time
  // kWill:
  mqtt::MessagePtr will = {};
  std::optional<uint32_t> edge = {};  // the node of the connection; none: the one that wrote this
  TimeMs due = kNever;
  WillLoginPtr login = {};  // with a claim, or if it is held
};

// The value of its PutEntry.
std::string EncodeClientEntry(const ClientEntry& entry);
// None: the value is damaged.
std::optional<ClientEntry> DecodeClientEntry(PartitionId partition, const StoredEntry& stored);

// Reads a session that stands for an entry in data of cluster version 1.
// None: the session is no such entry.
std::optional<ClientEntry> LegacyEntryOf(const SessionImage& image);

}  // namespace skein::session
