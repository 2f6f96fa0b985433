// Removes one stored message from a session's queue, for an operator.
//
// Purpose: reads the message that an id names, and ends it as withdrawn if it still waits. With
// `force` it also ends one that was sent to a client that is offline now, or that ConnectorHolds
// keeps from being sent again. It works on any topic.
// Thread: confined to the shard. Limits: kReads withdrawals at a time.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "broker/shard/jobs/queue_walker.h"

namespace skein::shard::receipts {

struct Withdrawal {
  enum class State : uint8_t {
    kReading,
    kWithdrawn,
    kSent,        // to a client that is connected
    kNeedsForce,  // sent into a connection that has ended
    kNotQueued,
    kNoSession,  // on this shard
    kBusy,       // the session is moving, or a limit was reached
  };

  State state = State::kReading;
  session::Lsn lsn = {};  // of kWithdrawn
  std::string message_id;
  bool force = false;
};

class Withdrawals : private Uses<ClusterMap, Journal, SessionTable, Quota> {
 public:
  static constexpr size_t kReads = 16;

  Withdrawals(Uses uses, queues::StoredQueues* stored, publish::Deliverer* deliverer)
      : Uses(uses),
        stored_(*stored),
        deliverer_(*deliverer),
        walker_(uses, deliverer, {.messages = 1, .bytes = UINT64_MAX, .free_reads = kReads}) {}

  // message_id: see MessageId().
  std::shared_ptr<const Withdrawal> Begin(std::string_view client_id, std::string_view message_id,
                                          bool force = false);
  // The state is final, and no crash undoes it.
  bool IsDone(const Withdrawal& withdrawal) const {
    return withdrawal.state != State::kReading && withdrawal.lsn <= journal_.durable();
  }
  // Withdraws a message of a page that is not stale. Returns the withdrawal's final state.
  Withdrawal::State EndEntry(session::Session* session, const session::StoredDelivery& entry,
                             bool force);
  void TakePages() { walker_.TakePages(); }

 private:
  using State = Withdrawal::State;

  void BeginWalk(const session::Session& session, const std::shared_ptr<Withdrawal>& withdrawal);
  // These return the withdrawal's final state.
  State End(session::Session* session, const session::StoredDelivery& entry,
            const Withdrawal& withdrawal);
  State EndJobOfTransient(session::Session* worker, const Withdrawal& withdrawal);

  queues::StoredQueues& stored_;
  publish::Deliverer& deliverer_;
  jobs::QueueWalker walker_;
  std::list<jobs::QueueWalk> walks_;
};

}  // namespace skein::shard::receipts
