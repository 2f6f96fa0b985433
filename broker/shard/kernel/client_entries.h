// Writes presence and wills to the partitions' logs.
//
// Purpose: stores such values as entries. Data of cluster version 1 has them as sessions, which
// become entries when their partition is loaded. Thread: confined to the shard. Limits: one key for
// each value that is a session.
#pragma once

#include <set>
#include <vector>

#include "broker/session/client_entry.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class ClientEntries : private Uses<Env, Partitions, Journal> {
 public:
  explicit ClientEntries(Uses uses) : Uses(uses) {}

  // Both return the LSN of the last record. Put() replaces a value of the same key.
  session::Lsn Put(const session::ClientEntry& entry);
  session::Lsn Erase(EntryKind kind, const session::SessionKey& key);

  // The partition that is being loaded stores this value as a session.
  void FoundSession(const session::ClientEntry& entry);
  // Converts the found sessions to entries. The load is over, so it cannot read them back.
  void EndLoading();

 private:
  PerPartition<std::set<uint64_t>> as_sessions_{partitions_};  // the numbers of their keys
  std::vector<session::ClientEntry> found_;
};

}  // namespace skein::shard::clients
