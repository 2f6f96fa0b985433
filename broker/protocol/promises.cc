#include "broker/protocol/promises.h"

#include <utility>

namespace skein::shard {
namespace {

mqtt::PacketType TypeOf(Qos qos) {
  return qos == Qos::kExactlyOnce ? mqtt::PacketType::kPubrec : mqtt::PacketType::kPuback;
}

void RememberRefusal(ShardState* state, session::Session& session, PacketId id) {
  session::Inbound& inbound = session.inbound();
  for (const PacketId forgotten : inbound.MakeRoomForRefusal())
    state->Record(session, session::InboundReleased{forgotten}, nullptr);
  if (!inbound.Refuse(id)) return;
  const std::optional<session::InboundTaken> refusal = inbound.RecordOfRefusal(id);
  if (refusal && state->ClusterVersion() >= kRefusedIdsVersion) {
    state->Record(session, *refusal, nullptr);
  } else {
    state->Record(session, session::InboundReleased{id}, nullptr);
  }
}

}  // namespace

bool Promises::Satisfied(const Gate& gate) const {
  if (gate.publication != 0) return false;
  if (gate.lsn > 0 && gate.lsn > state_.durable) return false;
  return gate.routes == 0 || state_.cluster.RoutesApplied(gate.routes - 1);
}

bool Promises::MustHold(const Connection& connection, const Gate& gate) const {
  return (connection.held != nullptr && !connection.held->empty()) || !Satisfied(gate);
}

uint64_t Promises::Hold(Connection& connection, const Gate& gate, HeldReplies::Reply reply) {
  if (connection.held == nullptr) connection.held = std::make_unique<HeldReplies>();
  reply.gate = gate;
  const uint64_t ordinal = connection.held->Push(std::move(reply));
  if (gate.publication != 0)
    tracker_.Find(gate.publication)->reply = {connection.slot, connection.generation, ordinal};
  if (connection.held->size() == 1) Await(connection);
  return ordinal;
}

void Promises::Await(Connection& connection) {
  const Gate& gate = connection.held->front().gate;
  if (gate.publication != 0) return;  // AckTracker lists it when the answers are in
  if (std::exchange(connection.waiting, true)) return;
  (gate.lsn > state_.durable ? for_disk_ : state_.waiting).push_back(connection.slot);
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

void Promises::AckPublish(Connection& connection, const Gate& gate, Qos qos, PacketId id,
                          mqtt::ReasonCode reason, bool repeats) {
  if (!MustHold(connection, gate)) {
    if (gate.refused) return RefusePublish(connection, qos, id);
    if (state_.timing) state_.timed.Note(static_cast<uint8_t>(qos), state_.now_micros);
    return sender_.SendAck(connection, TypeOf(qos), id, reason);
  }
  connection.refusing |= gate.refused;
  HeldReplies::Reply reply;
  reply.publish_id = id;
  reply.qos = qos;
  reply.reason = reason;
  reply.repeats = repeats;
  if (state_.timing) reply.since = state_.now_micros;
  Hold(connection, gate, std::move(reply));
}

void Promises::RefusePublish(Connection& connection, Qos qos, PacketId id) {
  state_.stats.refusals[static_cast<uint8_t>(mqtt::ReasonCode::kQuotaExceeded)].Add();
  // If this PUBREC is lost the client repeats the PUBLISH: its name is remembered for that.
  if (qos == Qos::kExactlyOnce && connection.hears_refusals())
    RememberRefusal(&state_, state_.sessions[connection.session], id);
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
  deliverer_.Resume(state_.sessions[connection.session]);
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
    if (reply.gate.refused) {
      if (reply.qos == Qos::kExactlyOnce && !reply.repeats) held.RefuseRepeated(reply.publish_id);
      RefusePublish(connection, reply.qos, reply.publish_id);
      if (!connection.hears_refusals()) return;
      continue;
    }
    if (reply.since != 0) state_.timed.Note(static_cast<uint8_t>(reply.qos), reply.since);
    sender_.SendAck(connection, TypeOf(reply.qos), reply.publish_id, reply.reason);
  }
}

void Promises::ReleaseSome() {
  if (DiskWaitersAreDue()) std::swap(looking_at_, for_disk_);
  durable_seen_ = state_.durable;
  looking_at_.insert(looking_at_.end(), state_.waiting.begin(), state_.waiting.end());
  state_.waiting.clear();
  for (const ConnectionSlot slot : looking_at_) {
    Connection& connection = state_.connections[slot];
    connection.waiting = false;
    if (!connection.open() || connection.held == nullptr) continue;
    Release(connection);
    if (!connection.held->empty()) Await(connection);
  }
  looking_at_.clear();
}

}  // namespace skein::shard
