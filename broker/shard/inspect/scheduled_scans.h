// Lists, counts and withdraws a shard's scheduled messages.
//
// Purpose: reads their envelopes, partition by partition, since only those have topics and ids. A
// scan stops when its time is over, and says where the next one goes on: PendingPlace::slot is the
// partition. Thread: confined to the shard; the asker reads the report once Step() has returned
// kNothing. Limits: one page for each scan.
#pragma once

#include <list>
#include <memory>
#include <utility>

#include "broker/shard/inspect/pending_query.h"
#include "broker/shard/inspect/question.h"
#include "broker/shard/schedule/schedule.h"

namespace skein::shard::inspect {

class ScheduledScans : private Uses<Env, ClusterMap, Journal> {
 public:
  ScheduledScans(Uses uses, schedule::Schedule* schedule) : Uses(uses), schedule_(*schedule) {}

  // The first call with a report begins its scan. A scan whose report nobody else holds is dropped.
  Question::Left Step(const PendingQuery& query, const std::shared_ptr<PendingReport>& report);
  void TakePages();

 private:
  struct Scan {
    Scan(const PendingQuery& asked, std::shared_ptr<PendingReport> answer, TimeMs end)
        : query(asked), report(std::move(answer)), until(end), partition(asked.from.slot) {
      cursor.Seek(asked.from.sequence);
    }

    PendingQuery query;
    std::shared_ptr<PendingReport> report;
    TimeMs until = 0;
    session::PartitionId partition = 0;
    session::QueueCursor cursor;
    session::Lsn lsn = {};  // of its last withdrawal
    bool begun = false;
  };

  static bool IsFull(const Scan& scan) {
    return scan.query.rows > 0 && scan.report->scheduled_rows.size() >= scan.query.rows;
  }
  // Returns false if no partition is left.
  bool ReadNext(Scan* scan);
  void OnPage(Scan* scan, const session::QueuePage& page);
  void Examine(Scan* scan, schedule::Table* table, const session::StoredDelivery& entry);

  schedule::Schedule& schedule_;
  std::list<Scan> scans_;
  PageReads<Scan*> pages_{&journal_.queues(), {.messages = 512, .bytes = uint64_t{1} << 20}};
};

}  // namespace skein::shard::inspect
