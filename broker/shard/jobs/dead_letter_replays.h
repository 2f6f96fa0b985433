// Moves a declared queue's dead letters to the end of that queue, for an operator.
//
// Purpose: both sessions are in one partition, so a letter moves in one commit. A replayed job
// begins with its first delivery again. Thread: confined to the shard. Limits: a replay waits while
// the queue is at a bound. It ends when the partition moves; the other letters then stay.
#pragma once

#include <cstdint>
#include <map>

#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::groups {

class DeadLetterReplays
    : private Uses<Env, ClusterMap, Journal, SessionTable, SubscriptionTable, Quota> {
 public:
  DeadLetterReplays(Uses uses, queues::StoredQueues* stored, publish::Deliverer* deliverer,
                    BacklogOwners* owners, Alarm* alarm)
      : Uses(uses), stored_(*stored), deliverer_(*deliverer), owners_(*owners), alarm_(*alarm) {}

  // Replays the oldest letters of the session, `most` more than an earlier replay still owes.
  // Returns how many these are together.
  uint64_t Begin(const session::Session& letters, uint64_t most);
  void Run();

 private:
  struct Replay {
    SessionRef letters;
    uint64_t left = 0;
    uint64_t last = 0;  // later letters stay, or a job that fails again would circle
    session::QueueCursor cursor;
  };

  // Returns null if the replay is over.
  session::Session* QueueOf(const Replay& replay);
  bool HasRoom(const session::Session& queue) const;
  void OnPage(Replay* replay, const CursorPage& page);

  queues::StoredQueues& stored_;
  publish::Deliverer& deliverer_;
  BacklogOwners& owners_;
  Alarm& alarm_;
  std::map<uint64_t, Replay> replays_;  // by the token of the letters' session
  PageBudget pages_{.messages = 256, .bytes = uint64_t{1} << 20};
};

}  // namespace skein::shard::groups
