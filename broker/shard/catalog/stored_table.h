// A table of the catalog in the store: this node's own, or that of the catalog's partition.
//
// Purpose: reads the table page by page, appends steps, or rewrites it in slices to equal another
// table. The head entry is absent during a rewrite, so a crash leaves a table that is known to be
// partial. Thread: confined to the shard. Limits: one page or slice is in flight at a time.
#pragma once

#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "broker/access/catalog/history.h"
#include "broker/shard/kernel/services.h"

namespace skein::catalog {

class StoredTable : private shard::Uses<shard::Journal> {
 public:
  // The position of a table without a head: older than any other, and never that of a full table.
  static constexpr Position kPartial{0, 1, 0};
  static constexpr size_t kSliceBytes = session::EntryRead::kPageBytes;

  StoredTable(Uses uses, session::PartitionId partition) : Uses(uses), partition_(partition) {}

  // Stops early and uses `known` if the stored head has the position of `known`.
  void Load(const Table& known);
  void OnPage(session::EntryPage page);
  // Abandons any load or rewrite, and releases the table.
  void Close();
  // Entries of the kind kProposal that were read.
  std::vector<session::StoredEntry> TakeProposals() { return std::exchange(proposals_, {}); }

  // Both need idle(). after: table() with the step.
  void Append(const Step& step, const Table& after);
  void Rewrite(const Table& target);
  // Returns true if there is more to do that needs no event.
  bool Run();

  bool loaded() const { return phase_ == Phase::kIdle || phase_ == Phase::kRewriting; }
  bool idle() const { return phase_ == Phase::kIdle; }
  // A read or a write is outstanding.
  bool busy() const { return asked_ || phase_ == Phase::kRewriting || !heads_.empty(); }
  // Needs idle(). The table that the store will hold once all writes are durable.
  const Table& table() const { return table_; }
  // The position of the last durable head. For the catalog's partition: durable on all copies.
  Position saved() const { return saved_; }

 private:
  enum class Phase : uint8_t { kClosed, kLoading, kIdle, kRewriting };

  void ReadPage(session::EntryName from);
  void EndLoading(Table table);
  void WriteAll(const std::vector<Write>& writes);
  void WriteHead(const Position& position);
  void Record(const session::RecordBody& body);
  session::Lsn Durable() const;

  const session::PartitionId partition_;
  Phase phase_ = Phase::kClosed;
  Table table_;
  Table other_;                   // kLoading: the known table; kRewriting: the target
  std::optional<Position> head_;  // kLoading: as read so far
  Table::Cursor cursor_;          // kRewriting
  bool asked_ = false;            // a page is on its way
  bool outdated_ = false;         // that page belongs to an earlier Load()
  session::Lsn last_ = {};
  std::deque<std::pair<session::Lsn, Position>> heads_;  // not durable yet
  Position saved_;
  std::vector<session::StoredEntry> proposals_;
};

}  // namespace skein::catalog
