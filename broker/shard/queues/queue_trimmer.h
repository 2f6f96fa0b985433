// Removes expired and excess messages from queues before they are delivered.
//
// Purpose: a sweep removes expired messages. A cut then drops messages over a bound, from the end
// that the session's queue_drop names. Stored messages are read first, so the count of freed bytes
// is exact. Messages in flight stay. In a queue of several tenants, a cut takes the oldest messages
// of the portions that give way. Thread: confined to the shard. Limits: one job a session; kReads
// jobs read at a time, kPageMessages or kPageBytes each. One queue has kMostHoles gaps at most;
// then only its head expires, and a cut spares no tenant.
#pragma once

#include <cstdint>
#include <deque>

#include "absl/container/node_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/stored_queues.h"

namespace skein::shard::queues {

class QueueTrimmer final : public Module,
                           private Uses<Env, ClusterMap, Journal, SessionTable, Quota> {
 public:
  static constexpr size_t kReads = 16;
  static constexpr uint32_t kPageMessages = 2'048;
  static constexpr uint64_t kPageBytes = uint64_t{1} << 20;
  static constexpr uint32_t kMostHoles = 65'536;

  QueueTrimmer(Uses uses, StoredQueues* stored, Portions* portions)
      : Uses(uses), stored_(*stored), portions_(*portions) {}

  // Returns when a sweep may first find an expired message, or kNever. thorough: a queue is due at
  // once if only its head is known not to expire.
  static TimeMs SweepDue(const session::Session& session, bool thorough);

  // Call when a message meets a queue bound. Returns true if expiry in memory has made room.
  bool SweepMemory(session::Session& session);
  // The same for a queue with stored messages. Returns true if the caller should queue the message;
  // a job soon trims the queue to its bound.
  bool Defer(session::Session& session, session::Room bound);
  // Call before a message is queued beyond `bound`. A job soon takes the excess away again.
  void CutBack(session::Session& session, session::Room bound);

  // Sweep() and Cut() count in awaited() until they are done. Without `thorough`, the first sweep
  // of a loaded queue stops if no message in its first page has an expiry.
  void Sweep(session::Session& session, bool thorough);
  // Trims the queue to keep_bytes, for the node's quota or another bound in bytes.
  void Cut(session::Session& session, uint64_t keep_bytes,
           session::Room bound = session::Room::kGivesWay);
  // Counts the session's portions if they are not, and trims each to its caps.
  void TrimPortions(session::Session& session, bool awaited);
  // Returns true if a cut of this queue can choose between its tenants.
  static bool ChoosesTenants(const session::Session& session) {
    return session.portions() != nullptr && session.stored.holes < kMostHoles;
  }
  size_t awaited() const { return awaited_; }

  // Begins jobs. Returns true if more jobs can begin at once.
  bool OnTurn() override { return !waiting_.empty() && RunSome(); }
  void TakePages();

 private:
  struct Job {
    enum class Phase : uint8_t { kWaiting, kSweep, kCut };

    SessionRef session;
    Phase phase = Phase::kWaiting;
    // What a cut reads its page for.
    enum class Page : uint8_t { kEnd, kCount, kPortions };
    Page page = Page::kEnd;
    bool awaited = false;
    bool thorough = true;
    session::QueueCursor cursor;

    // The sweep ends after `last`. Expiries: `known` before it, `left` of the messages it kept.
    uint64_t last = 0;
    session::QueueExpiry known;
    session::QueueExpiry left;
    uint32_t pages = 0;
    bool in_run = false;  // the previous message has expired too

    // The cut; kFree: there is none. A cut from the newest end has dropped all from `below` on. Its
    // next page begins `span` sequences earlier (0: estimate that from the excess).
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
  void Advance(Job* job, session::Session* session);
  void Read(Job* job, const session::Session& session);
  void Finish(const Job& job);

  void BeginSweep(Job* job, session::Session& session);
  // Returns when the messages that stay expire.
  session::QueueExpiry RemoveExpired(session::Session& session);
  void SweepPage(Job* job, session::Session& session, const CursorPage& page);
  void EndSweep(Job* job, session::Session& session, TimeMs rest_ms = 0);

  bool IsOver(const Job& job, const session::Session& session) const;
  // Returns false if the cut is done, or nothing more can be dropped.
  bool ReadForCut(Job* job, session::Session& session);
  void CutMemory(const Job& job, session::Session& session, bool oldest);
  void CutOldest(Job* job, session::Session& session, const CursorPage& page);
  void CutNewest(Job* job, session::Session& session, const CursorPage& page);
  // Returns the bound at which that portion gives way, or kFree.
  session::Room WhyGivesWay(const Job& job, const session::Session& session,
                            session::SeatNumber seat) const;
  // As ReadForCut(), for a session with portions.
  bool ReadForPortions(Job* job, session::Session& session);
  void CutPortionsInMemory(const Job& job, session::Session& session);
  // next: where the page ends.
  void CutPortions(const Job& job, session::Session& session, const CursorPage& page,
                   uint64_t next);

  void OnPage(Job* job, const CursorPage& page);

  StoredQueues& stored_;
  Portions& portions_;
  absl::node_hash_map<uint64_t, Job> jobs_;  // by the session's token
  std::deque<uint64_t> waiting_;             // jobs that have not begun
  PageReads<Job*> pages_{&journal_.queues(), {kPageMessages, kPageBytes, kReads}};
  size_t awaited_ = 0;
};

}  // namespace skein::shard::queues
