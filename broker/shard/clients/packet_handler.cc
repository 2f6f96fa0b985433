#include "broker/shard/clients/packet_handler.h"

#include "broker/shard/groups/job_window.h"

namespace skein::shard::clients {

using mqtt::PacketType;
using mqtt::ReasonCode;
using session::Outbound;
using session::Session;

void PacketHandler::Handle(Connection& connection, const mqtt::Frame& frame) {
  switch (frame.type) {
    case PacketType::kPublish:
      return publishes_.OnPublish(connection, frame);
    case PacketType::kPuback:
    case PacketType::kPubrec:
    case PacketType::kPubrel:
    case PacketType::kPubcomp:
      return OnAck(connection, frame);
    case PacketType::kSubscribe:
      return subscribes_.OnSubscribe(connection, frame);
    case PacketType::kUnsubscribe:
      return subscribes_.OnUnsubscribe(connection, frame);
    case PacketType::kPingreq:
      if (const auto error = mqtt::DecodePingreq(frame)) return Refuse(connection, *error);
      // It does not wait for what others have to answer: the client is to know that we live.
      if (connection.state == Connection::State::kServing)
        return sender_.SendBytes(connection, mqtt::kPingresp);
      promises_.Reply(connection, {}, mqtt::kPingresp);  // behind CONNACK
      return;
    case PacketType::kDisconnect:
      return OnDisconnect(connection, frame);
    case PacketType::kConnect:
      return Refuse(connection, {ReasonCode::kProtocolError, "[MQTT-3.1.0-2] a second CONNECT"});
    default:
      return Refuse(connection,
                    {ReasonCode::kProtocolError, "a packet that only a server may send"});
  }
}

void PacketHandler::AckMismatch(Connection& connection) {
  lifecycle_.Close(connection, EndCause::kWrongAck);
}

void PacketHandler::OnAck(Connection& connection, const mqtt::Frame& frame) {
  mqtt::Ack ack;
  if (const auto error = mqtt::DecodeAck(frame, connection.version, &ack))
    return Refuse(connection, *error);
  Session& session = sessions_[connection.session];
  if (ack.type == PacketType::kPubrel) return publishes_.OnPubrel(connection, ack);
  Outbound* const outbound = session.outbound_if_any();
  Outbound::InFlight* const sent = outbound == nullptr ? nullptr : outbound->Find(ack.packet_id);
  if (sent != nullptr && !sent->Accepts(ack.type)) return AckMismatch(connection);
  if (session.had_retry && sent != nullptr) groups::NoteAnswered(env_, &session, sent->delivery);
  const bool error = mqtt::IsError(ack.reason);  // it also ends QoS 2 [MQTT-4.3.3-4]
  if (ack.type == PacketType::kPubrec && !error) return OnPubrec(connection, sent, ack);
  if (sent == nullptr) return;  // an acknowledgement of nothing is ignored
  outbound->NoteAck(env_.now);
  if (!error || !failures_.OnError(&session, sent, ack))
    ends_.EndAnswered(connection, session, sent, ack);
  if (session.shares) ordered_.OnAnswer(session, ack.packet_id, error);
  deliverer_.Pump(session);
}

// PUBREL waits for the record: the client forgets the id with it, and a broker that had forgotten
// the PUBREC would send the message again.
void PacketHandler::OnPubrec(Connection& connection, Outbound::InFlight* sent,
                             const mqtt::Ack& ack) {
  Gate gate;
  if (sent != nullptr)
    gate.lsn = ends_.Release(sessions_[connection.session], sent, queues::Fate::Answered(ack));
  const bool unknown = sent == nullptr && connection.v5();
  promises_.Ack(connection, gate, PacketType::kPubrel, ack.packet_id,
                unknown ? ReasonCode::kPacketIdentifierNotFound : ReasonCode::kSuccess);
}

void PacketHandler::OnDisconnect(Connection& connection, const mqtt::Frame& frame) {
  mqtt::Disconnect packet;
  if (const auto error = mqtt::DecodeDisconnect(frame, connection.version, &packet))
    return Refuse(connection, *error);
  lifecycle_.OnDisconnect(connection, packet);
}

}  // namespace skein::shard::clients
