// What each packet of a connected client does.
//
// Purpose: hands PUBLISH, SUBSCRIBE and UNSUBSCRIBE to their handlers, and does the rest: the
// client's acknowledgements, PINGREQ, DISCONNECT. Everything a client can get wrong after CONNECT
// is answered with the reason code of the standard. Thread: confined to the shard.
#pragma once

#include "broker/clients/lifecycle.h"
#include "broker/clients/subscribe_handler.h"
#include "broker/mqtt/codec.h"
#include "broker/publish/deliverer.h"
#include "broker/publish/promises.h"
#include "broker/publish/publish_handler.h"
#include "broker/receipts/receipts.h"

namespace skein::shard::clients {

class PacketHandler : private Uses<Env, Journal, SessionTable, Tracing> {
 public:
  PacketHandler(Uses uses, publish::Sender* sender, publish::Deliverer* deliverer,
                publish::Promises* promises, Lifecycle* lifecycle,
                publish::PublishHandler* publishes, SubscribeHandler* subscriptions,
                receipts::Receipts* receipts, groups::JobFailures* failures)
      : Uses(uses),
        sender_(*sender),
        deliverer_(*deliverer),
        promises_(*promises),
        lifecycle_(*lifecycle),
        publishes_(*publishes),
        subscribes_(*subscriptions),
        receipts_(*receipts),
        failures_(*failures) {}

  // A packet on a connection that has a session. CONNECT and AUTH are the ConnectHandler's.
  void Handle(Connection& connection, const mqtt::Frame& frame);
  // For a packet that is ignored, because its client was sent away.
  void Skip(Connection& connection, const mqtt::Frame& frame) {
    if (frame.type == mqtt::PacketType::kPublish) publishes_.Skip(connection, frame);
  }

 private:
  void OnAck(Connection& connection, const mqtt::Frame& frame);
  void OnPubrec(Connection& connection, session::Session& session, const mqtt::Ack& ack);
  // Returns false, and does nothing, unless `ack` is the awaited answer to a message that gets a
  // receipt.
  bool AckWithReceipt(Connection& connection, session::Session& session, const mqtt::Ack& ack);
  // Counts the job of a declared queue that `ack` completes, if there is one.
  void CountDoneJob(session::Session& session, const mqtt::Ack& ack);
  void AckMismatch(Connection& connection);
  void TraceAck(session::Session& session, const mqtt::Ack& ack);
  void OnDisconnect(Connection& connection, const mqtt::Frame& frame);
  void Refuse(Connection& connection, const mqtt::Error& error) {
    lifecycle_.Close(connection, error.code, error.rule);
  }

  publish::Sender& sender_;
  publish::Deliverer& deliverer_;
  publish::Promises& promises_;
  Lifecycle& lifecycle_;
  publish::PublishHandler& publishes_;
  SubscribeHandler& subscribes_;
  receipts::Receipts& receipts_;
  groups::JobFailures& failures_;
  // One test on the path of an acknowledgement covers both features.
  const bool watches_acks_ = receipts_.on() || !env_.options.queues.empty();
};

}  // namespace skein::shard::clients
