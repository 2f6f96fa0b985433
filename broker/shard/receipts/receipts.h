// Writes receipts.
//
// Purpose: says which messages get a receipt, and makes and stores it (docs/adr/0046). The receipt
// of a delivery is written by queues::DeliveryEnds. Thread: confined to the shard. Limits: those of
// PendingReceipts.
#pragma once

#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/receipts/pending_receipts.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::shard::receipts {

class Receipts : private Uses<Env, ClusterMap, Journal, Tracing, Diagnostics> {
 public:
  Receipts(Uses uses, PendingReceipts* pending) : Uses(uses), pending_(*pending) {}

  bool on() const { return !env_.options.receipt_filters.empty(); }
  bool Covers(const mqtt::Message& message) const {
    return on() && WantsReceipt(env_.definitions, message);
  }
  // The session's queue may hold covered messages, so no message may leave it unread.
  bool Watches(const session::Session& session) const { return on() && GivesReceipts(session); }
  // For a Delivery or a StoredDelivery. A transient session's delivery has a sequence if it is a
  // job with a copy on disk (groups::JobCopies).
  template <class AnyDelivery>
  bool Covers(const session::Session& session, const AnyDelivery& delivery) const {
    return on() && delivery.sequence != 0 && !session.of_connector() &&
           !session.of_dead_letters() && delivery.message && Covers(*delivery.message);
  }

  // The subscription that a covered message was routed to has ended since. Writes the receipt
  // `no_subscriber`, unless the message has or had another receiver.
  void EndUnmatched(const ForwardedPublish& mail, publish::DedupWindow* window, Gate* gate);

  // Writes the receipt of a covered message. Call it right after the record that ends the message,
  // if there is one. Returns Journal::last().
  session::Lsn Write(const Position& position, const mqtt::Message& message, const Ending& ending);
  // Makes and counts a receipt that the caller publishes itself.
  mqtt::MessagePtr Issue(const Position& position, const mqtt::Message& message,
                         const Ending& ending);
  // Work that can wait, and would make many receipts, should wait.
  bool congested() const { return pending_.congested(); }

 private:
  PendingReceipts& pending_;
};

}  // namespace skein::shard::receipts
