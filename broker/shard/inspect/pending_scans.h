// Finds a publish in the queues of a shard's durable clients and of its rules with a `delay`, or
// in all queues, and withdraws it (docs/adr/0034).
//
// Purpose: reads each queue that is not empty, since nothing else says who still lacks a message.
// A scan stops when its time is over, and says where the next one goes on. Thread: confined to the
// shard; the asker reads the report once Step() has returned kNothing. Limits: kQueuesAtOnce reads
// for all scans together.
#pragma once

#include <cstddef>
#include <deque>
#include <list>
#include <memory>
#include <optional>

#include "broker/shard/inspect/pending_query.h"
#include "broker/shard/inspect/question.h"
#include "broker/shard/inspect/withdrawals.h"
#include "broker/shard/receipts/receipts.h"

namespace skein::shard::inspect {

class PendingScans : private Uses<Env, ClusterMap, Journal, SessionTable, Quota> {
 public:
  static constexpr size_t kQueuesAtOnce = 128;

  PendingScans(Uses uses, receipts::Withdrawals* withdrawals, const receipts::Receipts* receipts,
               publish::Deliverer* deliverer)
      : Uses(uses),
        withdrawals_(*withdrawals),
        receipts_(*receipts),
        walker_(uses, deliverer,
                {.messages = kPageMessages, .bytes = kPageBytes, .free_reads = kQueuesAtOnce}) {}

  // The first call with a report begins its scan. A scan whose report nobody else holds is dropped.
  Question::Left Step(const PendingQuery& query, const std::shared_ptr<PendingReport>& report);
  void TakePages() { walker_.TakePages(); }

 private:
  static constexpr uint32_t kPageMessages = 128;
  static constexpr uint64_t kPageBytes = 64 << 10;
  static constexpr size_t kSlotsAStep = 4'096;

  struct Visit {
    jobs::QueueWalk walk;
    std::optional<PendingRow> row;
    std::string holder;     // the queue's client id; empty: the queue is a client's
    bool delays = false;    // it is that of a rule with a `delay`
    uint64_t messages = 0;  // that the report counts
    bool moved_on = false;  // it has seen a message
  };
  struct Scan {
    PendingQuery query;
    std::shared_ptr<PendingReport> report;
    TimeMs until = 0;
    PendingPlace next = {};         // the first session that has no visit yet
    std::deque<Visit> visits = {};  // in the order of their slots
    session::Lsn lsn = {};          // of its last withdrawal
    bool begun = false;
  };

  bool HasTime(const Scan& scan) const { return env_.now < scan.until; }
  bool IsFull(const Scan& scan) const;
  void BeginVisits(Scan* scan);
  jobs::QueueWalk::Step Examine(Scan* scan, Visit* visit, session::Session* session,
                                const session::StoredDelivery& entry);
  // Takes a message that has the query's id. Reports its topic if it is left out but may be meant.
  bool Selects(Scan* scan, const Visit& visit, const mqtt::Message& message);
  // Adds the visits that are over to the report, in their order.
  void Collect(Scan* scan);
  void Report(Visit* visit, Scan* scan);
  // Returns false while it waits for a page or for the disk.
  bool Finish(Scan* scan);

  receipts::Withdrawals& withdrawals_;
  const receipts::Receipts& receipts_;
  jobs::QueueWalker walker_;
  std::list<Scan> scans_;
};

}  // namespace skein::shard::inspect
