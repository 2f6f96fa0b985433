// The messages that wait for their due time in a shard's partitions (docs/adr/0078).
//
// Purpose: stores, replaces and removes them. Each is two entries of its partition, which are
// written together: a small one that is loaded into the partition's Timetable, and the envelope,
// which stays on the disk. DueMessages publishes them. Thread: confined to the shard. Limits: see
// Room.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/schedule/envelope.h"
#include "broker/shard/schedule/timetable.h"

namespace skein::shard::schedule {

// What one partition has.
struct Table {
  Table(Room* room, session::PartitionId id) : partition(id), waiting(room) {}

  // The queue whose pages are the partition's envelopes, with their numbers as sequences.
  session::SessionKey envelopes() const { return {partition}; }

  const session::PartitionId partition;
  Timetable waiting;
  session::Lsn written = {};                 // its last envelope
  absl::flat_hash_set<uint64_t> publishing;  // ranks; it is too late to withdraw these

  // Only DueMessages uses the rest.
  session::QueueCursor read;
  uint64_t next_rank = 0;  // the messages before it are under way, or their topics are blocked
  absl::flat_hash_set<uint64_t> blocked;  // hashes of the topics that have refused a message
  TimeMs blocked_at = 0;                  // the first of those
  TimeMs retry_at = kNever;
  TimeMs paused_until = 0;
  TimeMs in_doubt_until = 0;  // a message that was due by then may have been published before
};

class Schedule final : public Module,
                       private Uses<Env, ClusterMap, Partitions, Journal, Quota, Diagnostics> {
 public:
  Schedule(Uses uses, publish::DedupWindow* window) : Uses(uses), window_(*window) {}

  // Stores the message of an envelope for this shard's partition, or sets gate->refused.
  void Add(const mqtt::MessagePtr& envelope, const DedupId& dedup, Gate* gate);
  // Needs a rank that the table has.
  void Remove(Table* table, uint64_t rank);
  // Removes at most `most` messages of a holder. Returns how many it had before.
  uint64_t RemoveOfHolder(std::string_view holder, uint64_t most);

  // Returns null if the partition has had no message since it was loaded.
  std::shared_ptr<Table> Find(session::PartitionId partition) const {
    const std::shared_ptr<Table>* const table = tables_.Find(partition);
    return table == nullptr ? nullptr : *table;
  }
  template <class Visit>
  void ForEach(Visit visit) const {
    tables_.ForEach([&](session::PartitionId, const std::shared_ptr<Table>& each) { visit(each); });
  }
  void UpdateGauges() const;
  const Room& room() const { return room_; }

  void RestoreStoredEntry(session::PartitionId partition,
                          const session::StoredEntry& stored) override;

  // No message falls due before this time. DueMessages moves it on.
  TimeMs next_due = kNever;

 private:
  Table& TableOf(session::PartitionId partition);
  std::optional<LimitHit> Judge(const Table& table, uint64_t number, std::string_view holder,
                                uint64_t cost);
  void Refuse(const mqtt::Message& envelope, LimitHit limit, Gate* gate);

  publish::DedupWindow& window_;
  Room room_{*this};  // outlives the tables
  PerPartition<std::shared_ptr<Table>> tables_{partitions_};
};

}  // namespace skein::shard::schedule
