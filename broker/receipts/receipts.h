// Ends the messages of durable sessions with an outcome.
//
// Purpose: whoever removes a message from a session says here how it ended. On the configured
// topics, the receipt is written in the same frame as the record that removes the message, so a
// crash keeps both or neither (docs/adr/0046). Thread: confined to the shard. Limits: those of
// PendingReceipts.
#pragma once

#include <optional>

#include "broker/publish/dedup_window.h"
#include "broker/receipts/pending_receipts.h"
#include "broker/receipts/receipt.h"
#include "broker/shard/services.h"

namespace skein::shard::receipts {

class Receipts : private Uses<Env, ClusterMap, Journal, Tracing> {
 public:
  Receipts(Uses uses, PendingReceipts* pending) : Uses(uses), pending_(*pending) {}

  bool on() const { return !env_.options.receipt_filters.empty(); }
  bool Covers(const mqtt::Message& message) const {
    return on() && WantsReceipt(env_.options.receipt_filters, message);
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

  // Records the end of a delivery that was taken from the session's Outbound, and its receipt if
  // it is covered. A job that returns to its group has no `ending`. For a message that is in the
  // store only, see StoredQueues::End().
  void End(session::Session& session, const session::Delivery& delivery,
           const std::optional<Ending>& ending);
  // The same for a delivery that is still in the window.
  void EndInFlight(session::Session& session, session::Outbound::InFlight* sent,
                   const std::optional<Ending>& ending);
  // Ends the covered jobs that a transient worker takes with it [MQTT-4.8.2-5].
  void EndWithWorker(session::Session& worker);
  // The client has a QoS 2 message, or is to forget its packet id. Records that the message is
  // released, and its receipt if it is covered. Returns what the PUBREL has to wait for.
  session::Lsn Release(session::Session& session, session::Outbound::InFlight* sent,
                       const Ending& ending);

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
  void WriteFor(session::Session& session, const session::Delivery& delivery, const Ending& ending);

  PendingReceipts& pending_;
};

}  // namespace skein::shard::receipts
