#include "broker/clients/packet_handler.h"

#include <string>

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
  lifecycle_.Close(connection, ReasonCode::kProtocolError,
                   "[MQTT-4.3.3-1] acknowledgement of another kind than awaited");
}

void PacketHandler::OnAck(Connection& connection, const mqtt::Frame& frame) {
  mqtt::Ack ack;
  if (const auto error = mqtt::DecodeAck(frame, connection.version, &ack))
    return Refuse(connection, *error);
  Session& session = sessions_[connection.session];
  if (ack.type == PacketType::kPubrel) return publishes_.OnPubrel(connection, ack);
  if (mqtt::IsError(ack.reason) && failures_.OnError(&session, ack)) [[unlikely]]
    return deliverer_.Pump(session);
  if (watches_acks_) [[unlikely]] {
    if (session.shares) CountDoneJob(session, ack);
    if (receipts_.on() && AckWithReceipt(connection, session, ack)) return;
  }
  if (ack.type == PacketType::kPubrec) return OnPubrec(connection, session, ack);
  Outbound* outbound = session.outbound_if_any();
  if (outbound == nullptr) return;  // an acknowledgement of nothing is ignored
  if (tracing_.on()) [[unlikely]]
    TraceAck(session, ack);
  session::Finished finished;
  const auto result = ack.type == PacketType::kPuback
                          ? outbound->OnPuback(ack.packet_id, &finished)
                          : outbound->OnPubcomp(ack.packet_id, &finished);
  if (result == Outbound::AckResult::kMismatch) return AckMismatch(connection);
  if (result == Outbound::AckResult::kUnknown) return;
  outbound->NoteAck(env_.now);
  if (ack.type == PacketType::kPuback && session.recorded()) {
    journal_.RecordPuback(connection, session, finished);
  } else {
    journal_.RecordFinished(session, finished);
  }
  deliverer_.Pump(session);
}

[[gnu::noinline]] void PacketHandler::CountDoneJob(Session& session, const mqtt::Ack& ack) {
  Outbound* const outbound = session.outbound_if_any();
  const Outbound::InFlight* const sent =
      outbound == nullptr ? nullptr : outbound->Find(ack.packet_id);
  if (sent == nullptr || !sent->delivery.message) return;
  const bool once = sent->delivery.qos == Qos::kExactlyOnce;
  if (ack.type != (once ? PacketType::kPubrec : PacketType::kPuback)) return;
  if (const auto* const queue = env_.declared.Of(sent->delivery.share))
    env_.job_counts.Add(*queue, JobOutcome::kDone);
}

[[gnu::noinline]] bool PacketHandler::AckWithReceipt(Connection& connection, Session& session,
                                                     const mqtt::Ack& ack) {
  Outbound* const outbound = session.outbound_if_any();
  Outbound::InFlight* const sent = outbound == nullptr ? nullptr : outbound->Find(ack.packet_id);
  if (sent == nullptr || !receipts_.Covers(session, sent->delivery)) return false;
  const bool once = sent->delivery.qos == Qos::kExactlyOnce;
  if (ack.type != (once ? PacketType::kPubrec : PacketType::kPuback)) return false;
  if (tracing_.on()) TraceAck(session, ack);
  const bool error = mqtt::IsError(ack.reason);
  const receipts::Ending ending = receipts::EndingOfAnswer(error);
  if (once && !error) {
    const Gate gate{.lsn = receipts_.Release(session, sent, ending)};
    promises_.Ack(connection, gate, PacketType::kPubrel, ack.packet_id, ReasonCode::kSuccess);
  } else {
    outbound->NoteAck(env_.now);
    receipts_.EndInFlight(session, sent, ending);
    deliverer_.Pump(session);
  }
  return true;
}

void PacketHandler::TraceAck(Session& session, const mqtt::Ack& ack) {
  if (session.outbound_if_any() == nullptr) return;
  const Outbound::InFlight* const sent = session.outbound().Find(ack.packet_id);
  if (sent == nullptr || !sent->delivery.message) return;
  std::string why = ack.type == PacketType::kPuback   ? "PUBACK "
                    : ack.type == PacketType::kPubrec ? "PUBREC "
                                                      : "PUBCOMP ";
  why += mqtt::ReasonCodeName(ack.reason);
  if (tracing_.connectors.TakeDeadLetterMark(session.token(), sent->delivery.sequence)) return;
  if (session.of_connector())
    why = ack.reason_string.empty() ? "the connector has finished with it" : ack.reason_string;
  trace::Detail detail;
  detail.client = session.client_id();
  detail.why = why;
  detail.qos = sent->delivery.qos;
  detail.packet_id = ack.packet_id;
  tracing_.Message(env_.now, trace::Step::kAcknowledged, *sent->delivery.message, detail);
}

void PacketHandler::OnPubrec(Connection& connection, Session& session, const mqtt::Ack& ack) {
  if (tracing_.on()) [[unlikely]]
    TraceAck(session, ack);
  session::Finished finished;
  const bool error = mqtt::IsError(ack.reason);
  const auto result = session.outbound().OnPubrec(ack.packet_id, error, &finished);
  if (result == Outbound::AckResult::kMismatch) return AckMismatch(connection);
  if (result == Outbound::AckResult::kUnknown) {
    if (error) return;
    return promises_.Ack(
        connection, {}, PacketType::kPubrel, ack.packet_id,
        connection.v5() ? ReasonCode::kPacketIdentifierNotFound : ReasonCode::kSuccess);
  }
  if (error) {
    session.outbound().NoteAck(env_.now);
    journal_.RecordFinished(session, finished);
    return deliverer_.Pump(session);
  }
  // PUBREL waits for the record: the client forgets the id with it, and a broker that had forgotten
  // the PUBREC would send the message again.
  Gate gate;
  const Outbound::InFlight* sent = session.outbound().Find(ack.packet_id);
  journal_.Record(session, session::Released{sent->delivery.sequence}, &gate);
  promises_.Ack(connection, gate, PacketType::kPubrel, ack.packet_id, ReasonCode::kSuccess);
}

void PacketHandler::OnDisconnect(Connection& connection, const mqtt::Frame& frame) {
  mqtt::Disconnect packet;
  if (const auto error = mqtt::DecodeDisconnect(frame, connection.version, &packet))
    return Refuse(connection, *error);
  lifecycle_.OnDisconnect(connection, packet);
}

}  // namespace skein::shard::clients
