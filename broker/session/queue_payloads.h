// The large payloads in one durable session's queue.
//
// Purpose: tells the session's budget which payloads the queue holds, in memory or in the store,
// from a message's record until the message leaves or the session is gone. Owner and thread: its
// session. Limits: 24 bytes of memory for each such message.
#pragma once

#include <cstdint>

#include "absl/container/btree_set.h"
#include "broker/session/queue_budget.h"

namespace skein::session {

class QueuePayloads {
 public:
  // budget: outlives it. Null: nobody counts.
  explicit QueuePayloads(QueueBudget* budget) : budget_(budget) {}
  ~QueuePayloads() { SetBudget(nullptr); }
  QueuePayloads(const QueuePayloads&) = delete;
  QueuePayloads& operator=(const QueuePayloads&) = delete;

  void SetBudget(QueueBudget* budget);

  void Add(const QueuedPayload& payload);
  void AddAll(const QueuePayloads& other);
  // Does nothing for a message without a large payload.
  void Remove(uint64_t sequence);

  // 0: the message has no large payload.
  uint64_t SizeOf(uint64_t sequence) const;
  // Each payload counted as often as it is queued.
  uint64_t bytes() const { return bytes_; }
  // The bytes that the queue holds; but of a payload that other queues hold too, only its part.
  uint64_t WeightOf(uint64_t held) const;

 private:
  struct BySequence {
    bool operator()(const QueuedPayload& a, const QueuedPayload& b) const {
      return a.sequence < b.sequence;
    }
  };

  QueueBudget* budget_;
  absl::btree_set<QueuedPayload, BySequence> payloads_;
  uint64_t bytes_ = 0;
};

}  // namespace skein::session
