// Takes waiting messages out of queues before their client comes for them.
//
// Purpose: removes what has expired (a sweep), and then drops what is over a bound, from the end
// that the session's queue_drop says (a cut). What is in the store is read first, so the bytes that
// are given back are exact. Messages in flight stay. Thread: confined to the shard. Limits: one job
// a session, kReads of them read at a time, kPageMessages or kPageBytes each. A sweep leaves
// kMostHoles gaps in one queue at most; then only its head expires.
#pragma once

#include <cstdint>
#include <deque>

#include "absl/container/flat_hash_map.h"
#include "absl/container/node_hash_map.h"
#include "broker/queues/drop_report.h"
#include "broker/queues/stored_queues.h"
#include "broker/shard/services.h"

namespace skein::shard::queues {

class QueueTrimmer final : public Module,
                           private Uses<Env, ClusterMap, Journal, SessionTable, Quota, Tracing> {
 public:
  static constexpr size_t kReads = 16;
  static constexpr uint32_t kPageMessages = 2'048;
  static constexpr uint64_t kPageBytes = uint64_t{1} << 20;
  static constexpr uint32_t kMostHoles = 65'536;

  QueueTrimmer(Uses uses, StoredQueues* stored, DropReport* report)
      : Uses(uses), stored_(*stored), report_(*report) {}

  // When a sweep may find something; kNever: no message expires. thorough: also where that is not
  // known.
  static TimeMs SweepDue(const session::Session& session, bool thorough);

  // A message has met a bound of the session. True: expired messages in memory have made room.
  bool SweepMemory(session::Session& session);
  // The same when only the store can say what has to go. True: the message is to be queued, and the
  // queue is brought back to its bound soon.
  bool Defer(session::Session& session, session::Room bound);

  // These two count in awaited() until they are done.
  // thorough: else a queue that was not read since it was loaded is left after a page in which no
  // message expires.
  void Sweep(session::Session& session, bool thorough);
  // The queue gives way at the node's quota, or at another bound in bytes.
  void Cut(session::Session& session, uint64_t keep_bytes,
           session::Room bound = session::Room::kGivesWay);
  size_t awaited() const { return awaited_; }

  // Begins jobs. True: more can begin at once.
  bool OnTurn() override { return !waiting_.empty() && RunSome(); }

 private:
  struct Job {
    enum class Phase : uint8_t { kWaiting, kSweep, kCut };

    SessionRef session;
    Phase phase = Phase::kWaiting;
    bool awaited = false;
    bool thorough = true;
    uint32_t unloads = 0;  // StoredQueue::unloads when the page was asked for
    uint64_t from = 0;     // where that page begins

    // The sweep: it ends behind `last`. What was known of expiries, and what it has left so far.
    uint64_t last = 0;
    session::QueueExpiry known;
    session::QueueExpiry left;
    uint32_t pages = 0;
    bool in_run = false;  // the message before the next has expired

    // The cut; kFree: there is none. From the newest end: no message is left from `below` on, and
    // the next page is looked for `span` sequences before that (0: as many as have to go).
    session::Room bound = session::Room::kFree;
    uint64_t keep_messages = UINT64_MAX;
    uint64_t keep_bytes = UINT64_MAX;
    uint64_t below = 0;
    uint64_t span = 0;
  };

  Job& JobOf(const session::Session& session);
  void Await(Job* job);
  bool RunSome();
  // Asks for the next page, or ends the job.
  void GoOn(Job* job, session::Session* session);
  void Read(Job* job, const session::Session& session, uint64_t from);
  void Finish(const Job& job);

  void BeginSweep(Job* job, session::Session& session);
  // Returns when the messages that stay expire.
  session::QueueExpiry RemoveExpired(session::Session& session);
  void SweepPage(Job* job, session::Session& session, const session::QueuePage& page);
  void EndSweep(Job* job, session::Session& session, TimeMs rest_ms = 0);

  bool IsOver(const Job& job, const session::Session& session) const;
  // False: nothing more can go.
  bool ReadForCut(Job* job, session::Session& session);
  void CutMemory(const Job& job, session::Session& session, bool oldest);
  void CutOldest(Job* job, session::Session& session, const session::QueuePage& page);
  void CutNewest(Job* job, session::Session& session, const session::QueuePage& page);
  void ReportExpired(const session::Session& session, const mqtt::Message& message);
  void OnPage(uint64_t session_token, const session::QueuePage& page);

  StoredQueues& stored_;
  DropReport& report_;
  absl::node_hash_map<uint64_t, Job> jobs_;  // by the session's token
  std::deque<uint64_t> waiting_;             // those that have not begun
  size_t reads_ = 0;                         // pages that are on their way
  size_t awaited_ = 0;
};

}  // namespace skein::shard::queues
