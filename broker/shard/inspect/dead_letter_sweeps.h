// Removes a tenant's dead letters from those of a connector, a rule or a declared queue.
//
// Purpose: reads a session of dead letters page by page, and ends the tenant's. A sweep goes on
// without its asker and remembers how far it has come, so a deletion finishes however many letters
// there are. A connector removes the letters that it has been sent itself
// (connectors::DeadLetters). Thread: confined to the shard. Limits: one page a sweep; an unused
// sweep is forgotten after kKeepMs.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "broker/shard/jobs/queue_walker.h"

namespace skein::shard::inspect {

class DeadLetterSweeps : private Uses<Env, ClusterMap, Journal, SessionTable, Quota> {
 public:
  static constexpr TimeMs kKeepMs = 600'000;

  enum class State : uint8_t {
    kReading,
    kClean,  // the letters that the session had at Begin() include none of the tenant's
    kLeft,   // some may be left: begin again later
  };

  DeadLetterSweeps(Uses uses, queues::StoredQueues* stored, publish::Deliverer* deliverer)
      : Uses(uses),
        stored_(*stored),
        walker_(uses, deliverer, {.messages = 1'024, .bytes = uint64_t{1} << 20}) {}

  // Does nothing while an earlier sweep for this session and tenant is reading.
  void Begin(SessionRef letters, const std::string& tenant);
  State StateOf(SessionRef letters, const std::string& tenant) const;
  void TakePages() { walker_.TakePages(); }

 private:
  struct Sweep {
    TimeMs used_at = 0;
    uint64_t clean_below = 0;  // no letter with a lower sequence is the tenant's
    bool skipped = false;      // this round has left a letter to the connector
    jobs::QueueWalk walk;
  };

  // Returns false if the connector has the letter.
  bool End(session::Session* letters, const session::StoredDelivery& letter);

  queues::StoredQueues& stored_;
  jobs::QueueWalker walker_;
  std::map<std::pair<uint64_t, std::string>, Sweep> sweeps_;  // by the session's token, and tenant
};

}  // namespace skein::shard::inspect
