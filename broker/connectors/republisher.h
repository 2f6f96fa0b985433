// From the connector's queue, through its rule, back into this broker.
//
// Purpose: a row is finished when the broker has acknowledged it. If the broker has no room, it
// ends the connection, and the next worker gets the messages again. Thread: the connector's.
#pragma once

#include <bitset>
#include <functional>
#include <utility>
#include <vector>

#include "broker/connectors/selection.h"
#include "broker/connectors/worker.h"

namespace skein::connectors {

// The rows of the latest message that the broker has acknowledged. It outlives a worker: if each
// began with the first row, a message with more rows than a queue has room for would never end.
class SentRows {
 public:
  void Add(const Delivery& row);
  bool Has(const Delivery& row) const { return row.dup && IsOfMessage(row) && rows_[row.row]; }

 private:
  bool IsOfMessage(const Delivery& row) const {
    return row.sequence == sequence_ && row.message->received_at() == received_at_;
  }

  uint64_t sequence_ = 0;
  TimeMs received_at_ = 0;
  std::bitset<rules::kMaxRows + 1> rows_;
};

// Returns NotFound for a row whose tenant has been deleted, and another error while that is
// unknown.
using TenantCheck = std::function<absl::Status(const mqtt::Message& row)>;

class Republisher final : public Worker {
 public:
  Republisher(const Spec& spec, LocalSessions* local, SentRows* sent, TenantCheck check_tenant)
      : spec_(spec),
        local_(*local),
        sent_(*sent),
        check_tenant_(std::move(check_tenant)),
        selection_(spec, local) {}

  std::vector<mqtt::SubscribeEntry> Subscriptions() const override {
    return SubscriptionsOf(spec_);
  }
  void OnDelivery(Delivery delivery) override { selection_.Add(std::move(delivery)); }
  bool Run(TimeMs now, bool sending) override;
  bool Skip() override { return false; }
  uint64_t CountHeldQos0() const override { return selection_.CountWaitingQos0() + open_qos0_; }
  Standing Look(TimeMs /*now*/) const override { return {.oldest = selection_.due_at()}; }

 private:
  void Publish(const Delivery& row);

  const Spec& spec_;
  LocalSessions& local_;
  SentRows& sent_;
  const TenantCheck check_tenant_;
  Selection selection_;
  uint64_t open_qos0_ = 0;  // unacknowledged rows of messages that are not in the queue
};

}  // namespace skein::connectors
