#include "broker/shard/publish/promises.h"

namespace skein::shard::publish {
namespace {

mqtt::PacketType TypeOf(Qos qos) {
  return qos == Qos::kExactlyOnce ? mqtt::PacketType::kPubrec : mqtt::PacketType::kPuback;
}

}  // namespace

bool Promises::Satisfied(const Gate& gate) const {
  if (gate.publication != kNoPublication) return false;
  if (gate.lsn > session::kNoLsn && gate.lsn > journal_.durable()) return false;
  return gate.routes == 0 || cluster_.RoutesApplied(gate.routes - 1);
}

bool Promises::MustHold(const Connection& connection, const Gate& gate) const {
  return (connection.held != nullptr && !connection.held->empty()) || !Satisfied(gate);
}

uint64_t Promises::Hold(Connection& connection, const Gate& gate, HeldReplies::Reply reply) {
  if (connection.held == nullptr) connection.held = std::make_unique<HeldReplies>();
  reply.gate = gate;
  const uint64_t ordinal = connection.held->Push(std::move(reply));
  if (gate.publication != kNoPublication)
    tracker_.Find(gate.publication)->reply = {connection.slot, connection.generation, ordinal};
  if (connection.held->size() == 1) Await(connection);
  return ordinal;
}

void Promises::OnAnswered(const AckTracker::Publication& publication) {
  const AckTracker::ReplyRef& reply = publication.reply;
  Connection* const connection = connections_.Find(reply.slot, reply.generation);
  if (connection != nullptr && connection->held != nullptr) {
    if (connection->held->Answered(reply.ordinal, publication.refused, publication.unwanted))
      connection->refusing = true;
    connection->half_delivered |= publication.half_delivered;
    if (!std::exchange(connection->waiting, true)) ready_.push_back(connection->slot);
  }
  if (publication.packet_id == 0) return;
  session::Session* const publisher = sessions_.Find(publication.publisher);
  if (publisher == nullptr) return;
  if (!publication.refused) return publisher->inbound().Arrived(publication.packet_id);
  const mqtt::Message& message = *publication.message;
  publisher->inbound().Unsettle(publication.packet_id, publication.dedup_id,
                                ContentHash(message.topic(), message.payload()));
}

void Promises::Await(Connection& connection) {
  const Gate& gate = connection.held->front().gate;
  if (gate.publication != kNoPublication) return;  // OnAnswered() lists it
  if (std::exchange(connection.waiting, true)) return;
  (gate.lsn > journal_.durable() ? for_disk_ : ready_).push_back(connection.slot);
}

void Promises::Ack(Connection& connection, const Gate& gate, mqtt::PacketType type, PacketId id,
                   mqtt::ReasonCode reason) {
  if (!MustHold(connection, gate)) return sender_.SendAck(connection, type, id, reason);
  char packet[mqtt::kMaxAckSize];
  const size_t size = mqtt::EncodeAck(type, id, reason, connection.version, packet);
  HeldReplies::Reply reply;
  reply.bytes.assign(packet, size);
  Hold(connection, gate, std::move(reply));
}

void Promises::AckRefusal(Connection& connection, mqtt::Ack ack, const char* cause) {
  if (cause != nullptr && connection.v5() && connection.problem_information) {
    ack.reason_string = cause;
    std::string packet;
    mqtt::EncodeAckWithText(ack, &packet);
    if (packet.size() <= connection.maximum_packet_size) {
      Reply(connection, {}, packet);
      return;
    }
  }
  Ack(connection, {}, ack.type, ack.packet_id, ack.reason);
}

void Promises::AckPublish(Connection& connection, const Gate& gate, Qos qos, PacketId id,
                          mqtt::ReasonCode reason, const mqtt::MessagePtr* traced, bool repeats) {
  if (!MustHold(connection, gate)) {
    if (traced != nullptr) [[unlikely]]
      TraceAnswer(connection,
                  {.gate = gate, .publish_id = id, .reason = reason, .traced = *traced});
    if (gate.refused) return RefusePublish(connection, qos, id);
    if (env_.timing.at_hand) env_.timing.book.Note(static_cast<uint8_t>(qos), env_.now_micros);
    return sender_.SendAck(connection, TypeOf(qos), id, reason);
  }
  connection.refusing |= gate.refused;
  HeldReplies::Reply reply;
  reply.publish_id = id;
  reply.qos = qos;
  reply.reason = reason;
  reply.repeats = repeats;
  if (env_.timing.at_hand) reply.since = env_.now_micros;
  if (traced != nullptr) [[unlikely]] {
    reply.awaited_others = gate.publication != kNoPublication;
    reply.traced = *traced;
  }
  Hold(connection, gate, std::move(reply));
}

void Promises::TraceAnswer(const Connection& connection, const HeldReplies::Reply& reply) {
  if (!tracing_.on() || connection.session == kNoSession) return;
  if (reply.gate.refused && !connection.hears_refusals()) return;  // it is disconnected instead
  const mqtt::ReasonCode reason =
      reply.gate.refused ? mqtt::ReasonCode::kQuotaExceeded : reply.reason;
  std::string why(mqtt::ReasonCodeName(reason));
  if (!mqtt::IsError(reason)) {
    if (reply.awaited_others) why += ", confirmed by subscribers, other shards or nodes";
    if (reply.gate.lsn != session::kNoLsn) why += ", synced to disk";
  }
  const std::string_view client = sessions_[connection.session].client_id();
  tracing_.NoteStep(trace::Step::kAnswered, *reply.traced,
                    {.client = client, .why = why, .packet_id = reply.publish_id});
}

void Promises::RememberRefusal(session::Session& session, PacketId id) {
  session::Inbound& inbound = session.inbound();
  for (const PacketId forgotten : inbound.MakeRoomForRefusal())
    journal_.Record(session, session::InboundReleased{forgotten}, nullptr);
  if (!inbound.Refuse(id)) return;
  const std::optional<session::InboundTaken> refusal = inbound.RecordOfRefusal(id);
  if (refusal) {
    journal_.Record(session, *refusal, nullptr);
  } else {
    journal_.Record(session, session::InboundReleased{id}, nullptr);
  }
}

void Promises::RefusePublish(Connection& connection, Qos qos, PacketId id) {
  env_.stats.refusals[static_cast<uint8_t>(mqtt::ReasonCode::kQuotaExceeded)].Add();
  // If this PUBREC is lost the client repeats the PUBLISH: its name is remembered for that.
  if (qos == Qos::kExactlyOnce && connection.hears_refusals())
    RememberRefusal(sessions_[connection.session], id);
  if (connection.hears_refusals())
    return sender_.SendAck(connection, TypeOf(qos), id, mqtt::ReasonCode::kQuotaExceeded);
  connection.refusing = true;
  refused_.push_back({connection.slot, connection.generation});
}

uint64_t Promises::Reply(Connection& connection, const Gate& gate, std::string_view packet) {
  if (!MustHold(connection, gate)) {
    sender_.SendBytes(connection, packet);
    return 0;
  }
  HeldReplies::Reply reply;
  reply.bytes.assign(packet);
  return Hold(connection, gate, std::move(reply));
}

void Promises::ReplyConnack(Connection& connection, const Gate& gate, std::string_view packet) {
  if (!MustHold(connection, gate)) {
    sender_.SendBytes(connection, packet);
    return BeginServing(connection);
  }
  HeldReplies::Reply reply;
  reply.connack = true;
  reply.bytes.assign(packet);
  Hold(connection, gate, std::move(reply));
}

void Promises::BeginServing(Connection& connection) {
  connection.state = Connection::State::kServing;
  deliverer_.Resume(sessions_[connection.session]);
}

void Promises::Release(Connection& connection) {
  HeldReplies& held = *connection.held;
  while (!held.empty() && Satisfied(held.front().gate)) {
    const HeldReplies::Reply reply = std::move(held.front());
    held.PopFront();
    if (reply.publish_id == 0) {
      sender_.SendBytes(connection, reply.bytes);
      if (reply.connack) BeginServing(connection);
      continue;
    }
    if (reply.traced) [[unlikely]]
      TraceAnswer(connection, reply);
    if (reply.gate.refused) {
      if (reply.qos == Qos::kExactlyOnce && !reply.repeats) held.RefuseRepeated(reply.publish_id);
      RefusePublish(connection, reply.qos, reply.publish_id);
      if (!connection.hears_refusals()) return;
      continue;
    }
    if (reply.since != 0) env_.timing.book.Note(static_cast<uint8_t>(reply.qos), reply.since);
    sender_.SendAck(connection, TypeOf(reply.qos), reply.publish_id, reply.reason);
  }
}

void Promises::ReleaseSome() {
  if (DiskWaitersAreDue()) std::swap(looking_at_, for_disk_);
  durable_seen_ = journal_.durable();
  looking_at_.insert(looking_at_.end(), ready_.begin(), ready_.end());
  ready_.clear();
  for (const ConnectionSlot slot : looking_at_) {
    Connection& connection = connections_[slot];
    connection.waiting = false;
    if (!connection.open() || connection.held == nullptr) continue;
    Release(connection);
    if (!connection.held->empty()) Await(connection);
  }
  looking_at_.clear();
}

void Promises::CheckEverything() const {
  for (ConnectionSlot slot = 0; slot < connections_.slots(); ++slot) {
    const Connection& connection = connections_[slot];
    if (!connection.open() || connection.held == nullptr || connection.held->empty()) continue;
    for (const PublicationId number : connection.held->Publications())
      SKEIN_CHECK(tracker_.Find(number) != nullptr) << "a reply waits for nothing that is open";
    SKEIN_CHECK(connection.waiting || connection.held->front().gate.publication != kNoPublication)
        << "nothing would release a reply";
  }
}

}  // namespace skein::shard::publish
