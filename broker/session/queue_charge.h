// What a stored queue without a session counts in its user's budget.
//
// Purpose: a session that ends may leave its queue to its shared groups. The bytes stay counted
// until they leave the queue, or this ends. Thread: confined to the shard.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "broker/session/queue_budget.h"
#include "broker/session/queue_payloads.h"

namespace skein::session {

class QueueCharge {
 public:
  explicit QueueCharge(std::shared_ptr<QueueBudget> budget)
      : budget_(std::move(budget)), payloads_(budget_.get()) {}
  ~QueueCharge() { budget_->Subtract(bytes_); }
  QueueCharge(const QueueCharge&) = delete;
  QueueCharge& operator=(const QueueCharge&) = delete;

  void Add(uint64_t cost) {
    bytes_ += cost;
    budget_->Add(cost);
  }
  // Of a message whose cost has been added.
  QueuePayloads& payloads() { return payloads_; }
  void Remove(uint64_t sequence, uint64_t cost) {
    cost = std::min(cost, bytes_);  // a session's sum may be an estimate
    bytes_ -= cost;
    budget_->Subtract(cost);
    payloads_.Remove(sequence);
  }

  uint64_t bytes() const { return bytes_; }
  uint64_t weight() const { return payloads_.WeightOf(bytes_); }

 private:
  const std::shared_ptr<QueueBudget> budget_;
  QueuePayloads payloads_;
  uint64_t bytes_ = 0;
};

}  // namespace skein::session
