#include "broker/shard/kernel/client_entries.h"

#include <utility>

namespace skein::shard::clients {

session::Lsn ClientEntries::Put(const session::ClientEntry& entry) {
  if (as_sessions_[entry.key.partition].erase(entry.key.number) > 0)
    journal_.Append(entry.key, session::Ended{});
  return journal_.Append({entry.key.partition, 0},
                         session::PutEntry{entry.kind, EntryKeyOf(entry.key.number),
                                           EncodeClientEntry(entry), entry.will});
}

session::Lsn ClientEntries::Erase(EntryKind kind, const session::SessionKey& key) {
  if (as_sessions_[key.partition].erase(key.number) > 0)
    return journal_.Append(key, session::Ended{});
  return journal_.Append({key.partition, 0}, session::EraseEntry{kind, EntryKeyOf(key.number)});
}

void ClientEntries::FoundSession(const session::ClientEntry& entry) {
  as_sessions_[entry.key.partition].insert(entry.key.number);
  found_.push_back(entry);
}

void ClientEntries::EndLoading() {
  for (const session::ClientEntry& entry : std::exchange(found_, {})) {
    if (as_sessions_[entry.key.partition].contains(entry.key.number)) Put(entry);
  }
}

}  // namespace skein::shard::clients
