// Ends deliveries.
//
// Purpose: a message for a session ends in End(), whatever its fate and wherever it is. The record,
// the counters, the client's diagnosis, the trace and the receipt follow there. The public methods
// only say where the message is. A receipt is in the same frame as the record, so a crash keeps
// both or neither (docs/adr/0046). Thread: confined to the shard.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/drop_report.h"
#include "broker/shard/queues/fate.h"
#include "broker/shard/receipts/receipts.h"

namespace skein::shard::queues {

// A method that returns an LSN returns that of its last record, or kNoLsn if it has written none.
class DeliveryEnds : private Uses<Env, Journal, Tracing, Diagnostics> {
 public:
  using InFlight = session::Outbound::InFlight;

  // A message that has no place in its session's queue.
  struct Unqueued {
    const mqtt::Message& message;
    const routing::ShareRef* group = nullptr;
    // The partition that would store its receipt; kNoPartition: it gets none.
    session::PartitionId receipt_in = kNoPartition;
  };
  // A message in a queue without a session.
  struct InTransit {
    receipts::Position at;  // the queue's number is 0 if it is in memory only
    std::string_view user_name;
    const routing::ShareRef* group = nullptr;
    const mqtt::Message* message = nullptr;  // null: only its PUBCOMP was outstanding
    uint32_t cost = 0;
    bool covered = false;  // it gets a receipt
  };

  DeliveryEnds(Uses uses, receipts::Receipts* receipts, DropReport* report)
      : Uses(uses), receipts_(*receipts), report_(*report) {
    OnRedefined();
  }

  void OnRedefined() { observes_answers_ = receipts_.on() || !env_.options.queues.empty(); }

  session::Lsn EndUnqueued(session::Session& session, const Unqueued& unqueued, const Fate& fate);

  // --- in the session's memory
  // The caller removes the delivery from the session's Outbound.
  void EndLoaded(session::Session& session, const session::Delivery& delivery, const Fate& fate);
  void EndInFlight(session::Session& session, InFlight* sent, const Fate& fate);
  // The client has completed the handshake. Unless something observes that, only the record is due.
  [[gnu::always_inline]] void EndAnswered(const Connection& connection, session::Session& session,
                                          InFlight* sent, const mqtt::Ack& ack) {
    const Connection* const puback = ack.type == mqtt::PacketType::kPuback ? &connection : nullptr;
    if (observes_answers_ || tracing_.on() || mqtt::IsError(ack.reason)) [[unlikely]]
      return EndObserved(puback, session, sent, ack);
    RecordFinished(puback, session, session.outbound().Discard(sent));
  }
  // The QoS 2 jobs that were sent to a transient worker end with it [MQTT-4.8.2-5].
  void EndJobsOfTransient(session::Session& worker);
  // A QoS 0 message that came through the queue is in the client's output.
  void EndWritten(session::Session& session, const session::Finished& finished);
  // A QoS 2 message ends, but its packet id stays in use until PUBCOMP.
  session::Lsn Release(session::Session& session, InFlight* sent, const Fate& fate);

  // --- in the store only; StoredQueues calls these
  session::Lsn EndStored(session::Session& session, const session::StoredDelivery& entry,
                         const session::RecordBody& record, const Fate& fate);
  // Nobody has read these messages, so they get no receipt. `record` removes them all.
  session::Lsn EndUnread(session::Session& session, uint64_t messages,
                         const session::RecordBody& record, const Fate& fate);

  void EndInTransit(const InTransit& job, const Fate& fate);

 private:
  // What End() has to know of a delivery.
  struct Ended {
    session::Session* session = nullptr;  // null: its queue has none
    receipts::Position at = {};
    std::string_view user_name = {};
    const mqtt::Message* message = nullptr;  // null: it is unread, or was released before
    const routing::ShareRef* group = nullptr;
    uint64_t messages = 1;
    bool covered = false;  // it gets a receipt
    Qos qos = Qos::kAtMostOnce;
    // Its record is `record`; or else that of `finished`, which may spare the message's own write.
    const session::RecordBody* record = nullptr;
    session::Finished finished = {};
    const Connection* puback = nullptr;  // where its PUBACK has come from

    std::string_view user() const { return session != nullptr ? session->user_name() : user_name; }
  };

  session::Lsn End(const Ended& ended, const Fate& fate);
  Ended Describe(session::Session& session, const session::Delivery& delivery) const;
  void EndObserved(const Connection* puback, session::Session& session, InFlight* sent,
                   const mqtt::Ack& ack);

  [[gnu::always_inline]] void RecordFinished(const Connection* puback, session::Session& session,
                                             const session::Finished& finished) {
    if (puback == nullptr || !session.recorded()) return journal_.RecordFinished(session, finished);
    journal_.RecordPuback(*puback, session, finished);
  }
  void Record(const Ended& ended, const Fate& fate);
  void Count(const Ended& ended, const Fate& fate);
  void Diagnose(const Ended& ended, const Fate& fate);
  void DiagnoseRejection(const Ended& ended, const mqtt::Ack& ack);
  void DiagnoseExpiry(const Ended& ended);
  void DiagnoseFailedJob(const Ended& ended, const Fate& fate);
  void Trace(const Ended& ended, const Fate& fate);
  void TraceAnswer(const Ended& ended, const mqtt::Ack& ack);

  receipts::Receipts& receipts_;
  DropReport& report_;
  bool observes_answers_ = false;
};

}  // namespace skein::shard::queues
