// Partitions' sessions, from the store into the shard.
//
// Purpose: loads a partition at any time, at the start as when another node had it before: slice by
// slice between other work. Everything that the store holds for the shard comes through here and
// goes to the part that it belongs to. Thread: confined to the shard. Limits: kSlice sessions a
// page, one page on its way.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/session_manager.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::partition {

class PartitionLoader
    : private Uses<Env, Journal, ConnectionTable, SessionTable, SubscriptionTable, Quota> {
 public:
  static constexpr uint32_t kSlice = 1'024;

  PartitionLoader(Uses uses, clients::SessionManager* manager, clients::Lifecycle* lifecycle,
                  clients::ClientEntries* entries, const Modules* modules)
      : Uses(uses),
        manager_(*manager),
        lifecycle_(*lifecycle),
        entries_(*entries),
        modules_(*modules) {}

  void Load(session::PartitionId partition);
  // True: something came.
  bool OnStore();
  // Those whose sessions are all here, since last asked.
  PartitionSet TakeLoaded();
  bool idle() const { return to_load_.empty() && loaded_.empty(); }

 private:
  static constexpr size_t kLookAhead = 4;  // sessions

  void Ask();
  void Prefetch(const session::SessionImage& image) const;
  void Sort(session::SessionImage& image);
  void Sort(session::PartitionId partition, const session::StoredEntry& stored);
  void Restore(const session::ClientEntry& entry);
  // Returns true if a module has taken it.
  bool RestoreQueue(const session::SessionImage& image);

  clients::SessionManager& manager_;
  clients::Lifecycle& lifecycle_;
  clients::ClientEntries& entries_;
  const Modules& modules_;
  std::deque<session::PartitionId> to_load_;  // a page of the first is on its way
  uint64_t next_ = 0;                         // where that begins
  session::EntryName next_entry_;             // and its entries, which follow the last session
  PartitionSet loaded_;
  std::vector<session::SessionPage> pages_;
};

}  // namespace skein::shard::partition
