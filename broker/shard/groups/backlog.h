// The jobs of one shared group that wait in one session's queue.
//
// Purpose: the state that BacklogOwners keeps and GroupBacklogs acts on. Thread: confined to the
// shard.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/shard/groups/job_reader.h"
#include "broker/shard/kernel/session_table.h"

namespace skein::shard::jobs {
struct OrderedMove;
}  // namespace skein::shard::jobs

namespace skein::shard::groups {

// The pause of a group that keeps its order.
struct Pause {
  TimeMs since = kNever;
  uint64_t route = 0;  // the RouteChange that announces the pause; 0: not known yet
};

struct Backlog {
  enum class State : uint8_t {
    kRestored,   // just loaded; the member's queue is not known yet
    kBusy,       // connected, and jobs wait for its window
    kLagging,    // it has been busy for too long, so other workers may have those jobs
    kHolding,    // offline, or the declared queue; other workers may have its jobs
    kLeft,       // it has unsubscribed; the store remembers the group until the jobs are gone
    kReceiving,  // went offline during an ordered move, and gets the rest of that backlog first
    kMoving,     // ordered: its jobs are moving to the members that have their keys now
    kUnwanted,   // no other connected member may have its jobs
    kIdle,
  };

  SessionRef session;
  routing::ShareRef group;
  State state = State::kIdle;
  TimeMs since = 0;  // of the state
  JobReader jobs;
  // The client's cursor when its memory last had no waiting job; 0: it may have some.
  uint64_t searched_at = 0;
  uint32_t in_transit = 0;   // batches that have left it, and that no member has confirmed yet
  TimeMs moves_from = 0;     // no OrderedMove begins earlier
  TimeMs pulled_at = 0;      // when a worker last asked for its jobs
  uint64_t unwanted_by = 0;  // BacklogOwners::DigestOf() when the first job was skipped, or earlier
  TimeMs drained_at = 0;     // it has no job that came before this time
  bool takes_new = false;    // of an unordered declared queue: new jobs get behind these

  // Of ordered groups. Since when the member has been connected or receiving; kNever: since its
  // last CONNECT.
  TimeMs present_since = kNever;
  bool pausing = false;                     // see GroupWeight
  std::shared_ptr<jobs::OrderedMove> move;  // in kMoving
};

}  // namespace skein::shard::groups
