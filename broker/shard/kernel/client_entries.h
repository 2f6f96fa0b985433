// Writes presence and wills to the partitions' logs.
//
// Purpose: the one place that knows whether such a value is stored as an entry or, below cluster
// version 2, as a session. Such sessions become entries when their partition is loaded at version
// 2. Thread: confined to the shard. Limits: one key for each value that is a session.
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
  session::Lsn Put(session::ClientEntry entry);
  session::Lsn Erase(EntryKind kind, const session::SessionKey& key);

  // The partition that is being loaded stores this value as a session.
  void FoundSession(const session::ClientEntry& entry);
  // A stored entry proves cluster version 2, even if this node has not heard of that yet.
  void FoundEntry() { found_entry_ = true; }
  // Converts the found sessions to entries. The load is over, so it cannot read them back.
  void EndLoading();

 private:
  bool WritesEntries() const { return found_entry_ || env_.ClusterVersion() >= kEntriesVersion; }
  session::Lsn PutSession(const session::ClientEntry& entry);

  bool found_entry_ = false;
  PerPartition<std::set<uint64_t>> as_sessions_{partitions_};  // the numbers of their keys
  std::vector<session::ClientEntry> found_;
};

}  // namespace skein::shard::clients
