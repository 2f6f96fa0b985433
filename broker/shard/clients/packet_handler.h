// What each packet of a connected client does.
//
// Purpose: hands PUBLISH, SUBSCRIBE and UNSUBSCRIBE to their handlers, and does the rest: the
// client's acknowledgements, PINGREQ, DISCONNECT. Everything a client can get wrong after CONNECT
// is answered with the reason code of the standard. Thread: confined to the shard.
#pragma once

#include "broker/mqtt/codec.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/publish_handler.h"
#include "broker/shard/clients/subscribe_handler.h"
#include "broker/shard/publish/deliverer.h"
#include "broker/shard/publish/promises.h"
#include "broker/shard/queues/delivery_ends.h"

namespace skein::shard::clients {

class PacketHandler : private Uses<Env, SessionTable> {
 public:
  PacketHandler(Uses uses, publish::Sender* sender, publish::Deliverer* deliverer,
                publish::Promises* promises, Lifecycle* lifecycle,
                publish::PublishHandler* publishes, SubscribeHandler* subscriptions,
                queues::DeliveryEnds* ends, jobs::JobFailures* failures,
                jobs::OrderedWorkers* ordered)
      : Uses(uses),
        sender_(*sender),
        deliverer_(*deliverer),
        promises_(*promises),
        lifecycle_(*lifecycle),
        publishes_(*publishes),
        subscribes_(*subscriptions),
        ends_(*ends),
        failures_(*failures),
        ordered_(*ordered) {}

  // A packet on a connection that has a session. CONNECT and AUTH are the ConnectHandler's.
  void Handle(Connection& connection, const mqtt::Frame& frame);
  // For a packet that is ignored, because its client was sent away.
  void Skip(Connection& connection, const mqtt::Frame& frame) {
    if (frame.type == mqtt::PacketType::kPublish) publishes_.Skip(connection, frame);
  }

 private:
  void OnAck(Connection& connection, const mqtt::Frame& frame);
  void OnPubrec(Connection& connection, session::Outbound::InFlight* sent, const mqtt::Ack& ack);
  void AckMismatch(Connection& connection);
  void OnDisconnect(Connection& connection, const mqtt::Frame& frame);
  void Refuse(Connection& connection, const mqtt::Error& error) {
    lifecycle_.Close(connection, error);
  }

  publish::Sender& sender_;
  publish::Deliverer& deliverer_;
  publish::Promises& promises_;
  Lifecycle& lifecycle_;
  publish::PublishHandler& publishes_;
  SubscribeHandler& subscribes_;
  queues::DeliveryEnds& ends_;
  jobs::JobFailures& failures_;
  jobs::OrderedWorkers& ordered_;
};

}  // namespace skein::shard::clients
