#include "broker/shard/kernel/client_entries.h"

#include <utility>

namespace skein::shard::clients {

session::Lsn ClientEntries::Put(session::ClientEntry entry) {
  if (!WritesEntries()) return PutSession(entry);
  if (as_sessions_[entry.key.partition].erase(entry.key.number) > 0)
    journal_.Append(entry.key, session::Ended{});
  entry.login = env_.Storable(entry.login);
  return journal_.Append({entry.key.partition, 0},
                         session::PutEntry{entry.kind, EntryKeyOf(entry.key.number),
                                           EncodeClientEntry(entry), entry.will});
}

session::Lsn ClientEntries::PutSession(const session::ClientEntry& entry) {
  if (!journal_.MayWrite(entry.key.partition)) return journal_.last();
  if (as_sessions_[entry.key.partition].insert(entry.key.number).second) {
    std::optional<session::WillRecord> will;
    if (entry.will) will = {entry.will, 0, /*trusted=*/true};
    journal_.Append(entry.key, session::Connected{LegacyNameOf(entry), will ? 0 : UINT32_MAX, 5,
                                                  will, entry.user_name});
  }
  if (entry.due == kNever) return journal_.last();
  return journal_.Append(entry.key, session::Disconnected{entry.due, 0, entry.due});
}

session::Lsn ClientEntries::Erase(EntryKind kind, const session::SessionKey& key) {
  if (as_sessions_[key.partition].erase(key.number) > 0)
    return journal_.Append(key, session::Ended{});
  if (!WritesEntries()) return journal_.last();
  return journal_.Append({key.partition, 0}, session::EraseEntry{kind, EntryKeyOf(key.number)});
}

void ClientEntries::FoundSession(const session::ClientEntry& entry) {
  as_sessions_[entry.key.partition].insert(entry.key.number);
  if (WritesEntries()) found_.push_back(entry);
}

void ClientEntries::EndLoading() {
  for (const session::ClientEntry& entry : std::exchange(found_, {})) {
    if (as_sessions_[entry.key.partition].contains(entry.key.number)) Put(entry);
  }
}

}  // namespace skein::shard::clients
