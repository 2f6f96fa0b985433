// From a message to the window or the queue of one session.
//
// Purpose: carries out what JudgeDelivery() decides: sends at once, queues, or drops and counts;
// and sends what a session has waiting when its client can take more. A QoS 2 message leaves for a
// durable session's client when it and its packet id are durable. Thread: confined to the shard.
// Limits: those of the session's queue and window.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <utility>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/groups/job_copies.h"
#include "broker/shard/groups/job_window.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/publication.h"
#include "broker/shard/publish/sender.h"
#include "broker/shard/queues/connector_holds.h"
#include "broker/shard/queues/delivery_ends.h"
#include "broker/shard/queues/delivery_policy.h"
#include "broker/shard/queues/queue_trimmer.h"
#include "broker/shard/queues/stored_queues.h"
#include "broker/shard/queues/tenant_caps.h"
#include "broker/shard/receipts/receipts.h"
#include "broker/shard/retained/retained.h"

namespace skein::shard::publish {

class Deliverer final
    : public Module,
      private Uses<Env, Journal, ConnectionTable, SessionTable, SubscriptionTable, Quota, Tracing> {
 public:
  // Takes a message that the session may not have any more, for the other members of its shared
  // group. It gives nothing to anybody during the call. False: there are none.
  using ReturnToGroup = std::function<bool(const session::Session&, const session::Delivery&)>;
  // A session with Session::awaits_room may have room now.
  using OnRoom = std::function<void(session::Session*)>;

  Deliverer(Uses uses, clients::Access* access, Sender* sender, AckTracker* tracker,
            queues::StoredQueues* stored, DedupWindow* window, queues::QueueTrimmer* trimmer,
            queues::TenantCaps* tenant_caps, queues::DeliveryEnds* ends, groups::JobCopies* copies,
            receipts::Receipts* receipts, queues::ConnectorHolds* holds,
            retained::Retained* retained, ReturnToGroup return_to_group, OnRoom on_room)
      : Uses(uses),
        access_(*access),
        sender_(*sender),
        tracker_(*tracker),
        stored_(*stored),
        window_(*window),
        trimmer_(*trimmer),
        tenant_caps_(*tenant_caps),
        ends_(*ends),
        copies_(*copies),
        receipts_(*receipts),
        holds_(*holds),
        retained_(*retained),
        return_to_group_(std::move(return_to_group)),
        on_room_(std::move(on_room)) {}

  // Gives a message to a session, as a subscription with that QoS would; retain and ids go with it.
  void Offer(Publication* publication, session::Session& session, Qos granted, bool retain,
             std::span<const uint32_t> ids);
  // For an HTTP caller that may read it. Its transport takes a message at once.
  void SendRetained(Connection& caller, const mqtt::MessagePtr& message) {
    sender_.SendPublish(caller, {message, Qos::kAtMostOnce, true, false, 0, {}}, nullptr);
  }
  // Stores a job that was accepted earlier in a declared queue or with its dead letters, whatever
  // their bounds. Returns nothing if the partition has had this job.
  std::optional<session::StoredDelivery> Requeue(Publication* job, session::Session& queue);

  // Sends what the session has for its client as far as window and output allow: buffered QoS 0,
  // then again what was in flight when the last connection ended, in order [MQTT-4.4.0-1]
  // [MQTT-4.6.0-1], then the queue. The caller does so after each write, so QoS 0 is buffered only
  // while the output is full.
  void Pump(session::Session& session);

  // The session's client has its CONNACK.
  void Resume(session::Session& session);

  // Sends QoS 2 messages to durable sessions: a message must not reach a client before it is
  // certain that neither it nor its packet id can be forgotten, or the client would be given it
  // twice.
  bool OnDurable(session::Lsn durable) override {
    if (!waiting_sends_.empty()) SendAllWaiting(durable);
    return false;
  }

  // Those whom the publication was given to are remembered by its id.
  void Remember(Publication* publication);
  bool AnybodyHas(const DedupId& dedup) const {
    return dedup.repeated && window_.AnybodyHas(dedup.id);
  }

 private:
  struct WaitingSend {
    session::Lsn lsn;
    SessionRef session;
    ConnectionSlot slot;
    uint32_t generation;
    PacketId packet_id;
    bool release = false;  // PUBREL instead of the message
  };

  // The publication is for this session, which does not have it yet; if so that is noted.
  bool Admits(Publication* publication, const session::Session& session);
  // The message has met a bound, where expired messages may hold the room.
  Judgement JudgeAgain(session::Session& session, const mqtt::Message& message, Grant grant,
                       std::span<const uint32_t> ids, bool disk_full, const Judgement& first);
  // Returns true if the message has to wait although the connection has room for it. group: null
  // for a plain subscription.
  [[gnu::always_inline]] bool MustWait(const session::Session& session,
                                       const Connection& connection, const routing::ShareRef* group,
                                       const mqtt::Message& message) {
    if (group != nullptr) return !groups::FitsJobWindow(env_, session, *group, message);
    return connection.internal && holds_.Holds(session, message);
  }
  // A QoS 0 message is in the queue as one of QoS 1. A connector gets it so: it sends again what
  // its target has not answered, and has to keep the order then, too.
  bool LeavesWithQos0(const session::Session& session, const Connection& connection,
                      const session::Delivery& delivery) const {
    return delivery.message->qos() == Qos::kAtMostOnce && !connection.internal &&
           !IsUpgraded(session, delivery);
  }
  bool IsUpgraded(const session::Session& session, const session::Delivery& delivery) const {
    return LeavesUpgraded(env_.options.queues, subscriptions_, session, delivery);
  }
  // QoS 0 that is buffered, queued, or upgraded and put in flight.
  void KeepQos0(const Publication& publication, session::Session& session, bool retain,
                std::span<const uint32_t> ids, const Judgement& judgement);
  // Returns the bytes that it has added to the output.
  size_t PumpQos0(session::Session& session, Connection& connection);
  // Why a message that has waited is not sent any more.
  std::optional<DropReason> WhyNotSent(session::Session& session, const Connection& connection,
                                       const session::Delivery& delivery);
  // Returns the fate of such a message. What the access rules deny to a member returns to its
  // group.
  queues::Fate Abandon(DropReason reason, const session::Session& session,
                       const session::Delivery& delivery, bool sent = false);
  // Ends the handshake of a message that was in flight, and that the access rules deny now.
  void Withhold(session::Session& session, Connection& connection,
                session::Outbound::InFlight* sent);
  // A bound costs the session a message; or, where it refuses or the disk is full, the publisher
  // its acknowledgement.
  void Refuse(Publication* publication, session::Session& session, Qos qos,
              const Judgement& judgement);
  // The access rules deny the session a message that has just arrived.
  void Deny(Publication* publication, session::Session& session, Qos granted);
  // Ends a message that does not enter the session's queue. qos: of the delivery.
  void EndUnqueued(const Publication& publication, session::Session& session, Qos qos,
                   const queues::Fate& fate);
  // Returns false if it has dropped the new message instead.
  bool MakeRoom(const Publication& publication, session::Session& session, Qos qos,
                const session::Delivery& delivery, session::Room room);
  // A queue that must be read before it is cut is far over a quota, so it drops new messages.
  bool OutrunsTrimmer(const session::Session& session, const mqtt::Message& message) const;
  void Queue(session::Session& session, session::Delivery delivery, Gate* gate);
  void NoteWhyQueued(const session::Session& session, Connection* connection);
  void SendInFlight(session::Session& session, Connection& connection, session::Delivery delivery,
                    ImageCache* images, Gate* gate);
  void SendAllWaiting(session::Lsn durable);
  void SendWaiting(const WaitingSend& waiting);
  void Resend(session::Session& session, Connection& connection, session::Outbound::InFlight* sent);
  void TraceQueued(const session::Session& session, const mqtt::Message& message);

  clients::Access& access_;
  Sender& sender_;
  AckTracker& tracker_;
  queues::StoredQueues& stored_;
  DedupWindow& window_;
  queues::QueueTrimmer& trimmer_;
  queues::TenantCaps& tenant_caps_;
  queues::DeliveryEnds& ends_;
  groups::JobCopies& copies_;
  receipts::Receipts& receipts_;
  queues::ConnectorHolds& holds_;
  retained::Retained& retained_;
  const ReturnToGroup return_to_group_;
  const OnRoom on_room_;
  std::deque<WaitingSend> waiting_sends_;  // by lsn
};

}  // namespace skein::shard::publish
