#include "broker/dispatch/deliverer.h"

#include <algorithm>
#include <utility>

#include "broker/shard/tracing.h"

namespace skein::shard {

using session::Delivery;
using session::Outbound;
using session::Room;
using session::Session;

void Deliverer::Drop(DropReason reason, const Session& session, const mqtt::Message& message) {
  state_.stats.Drop(reason);
  if (state_.tracer.on()) [[unlikely]]
    TraceDrop(state_, reason, session, message);
}

bool Deliverer::Admits(Publication* publication, const Session& session) {
  const DeliveryScope* const scope = publication->scope;
  const uint64_t id = publication->dedup.id;
  if (!session.recorded()) {
    if (scope != nullptr && !scope->transient) return false;
    if (id != 0 && window_.TransientHave(id)) return false;
    publication->given_to_transient = true;
    return true;
  }
  const session::PartitionId partition = session.key.partition;
  if (scope != nullptr && !scope->partitions.Has(partition)) return false;
  if (id == 0 || publication->given.Has(partition)) return true;
  // Not only what is sent for a second time is looked up: its first copy may be on the way still.
  if (window_.Has(id, partition)) {
    if (publication->gate != nullptr)
      publication->gate->lsn = state_.last_lsn;  // the copy that it has must be durable
    return false;
  }
  publication->given.Add(partition);
  return true;
}

void Deliverer::Remember(Publication* publication) {
  // With a full disk nobody knows who has it and who was refused.
  if (publication->dedup.id == 0 || state_.ports.store->full()) return;
  publication->given.ForEach([&](session::PartitionId partition) {
    if (!publication->refused.Has(partition)) window_.Remember(publication->dedup.id, partition);
  });
  if (publication->given_to_transient) window_.RememberTransient(publication->dedup.id);
  publication->given.Clear();
}

void Deliverer::Offer(Publication* publication, Session& session, Qos granted, bool retain,
                      std::span<const uint32_t> ids) {
  const mqtt::MessagePtr& message = publication->message;
  if (!access_.MayReceive(session, message->topic()))
    return Drop(DropReason::kNotAuthorized, session, *message);
  if ((publication->scope != nullptr || publication->dedup.id != 0) &&
      !Admits(publication, session))
    return;
  const Qos qos = std::min(message->qos(), granted);
  Connection* const connection = ServingConnection(state_.connections, session);
  const bool disk_full = session.recorded() && state_.ports.store->full();
  Judgement judgement =
      JudgeDelivery(session, connection, *message, qos, ids, state_.limits, disk_full);
  if (judgement.room != Room::kFree) [[unlikely]]
    judgement = JudgeAgain(session, *message, qos, ids, judgement);
  if (judgement.verdict == Verdict::kDrop) return Refuse(publication, session, judgement);
  if (qos == Qos::kAtMostOnce) {
    const Sender::Publish publish{message, qos, retain, false, 0, ids};
    if (sender_.SendPublish(*connection, publish, publication->images) ==
        Sender::SendResult::kTooLarge)
      Drop(DropReason::kPacketTooLarge, session, *message);
    return;
  }
  Delivery delivery;
  delivery.message = message;
  delivery.ids = session::SubscriptionIds(ids);
  delivery.qos = qos;
  delivery.retain = retain;
  delivery.cost = static_cast<uint32_t>(message->cost());
  if (publication->share != nullptr) delivery.share = *publication->share;
  if (judgement.verdict == Verdict::kSend)
    return SendInFlight(session, *connection, std::move(delivery), publication->images,
                        publication->gate);
  NoteWhyQueued(session, connection);
  if (judgement.room != Room::kFree && !MakeRoom(session, delivery, judgement.room)) return;
  Queue(session, std::move(delivery), publication->gate);
}

[[gnu::noinline]] Judgement Deliverer::JudgeAgain(Session& session, const mqtt::Message& message,
                                                  Qos qos, std::span<const uint32_t> ids,
                                                  const Judgement& first) {
  const bool disk_full = session.recorded() && state_.ports.store->full();
  if (trimmer_.SweepMemory(session)) {
    return JudgeDelivery(session, ServingConnection(state_.connections, session), message, qos, ids,
                         state_.limits, disk_full);
  }
  const bool own = first.room != Room::kFullUser && first.room != Room::kFullTotal;
  if (own && !disk_full && !session.Refuses(first.room, state_.limits) &&
      trimmer_.Defer(session, first.room))
    return {Verdict::kQueue};
  return first;
}

void Deliverer::Refuse(Publication* publication, Session& session, const Judgement& judgement) {
  const mqtt::Message& message = *publication->message;
  const bool bound = judgement.room != Room::kFree;
  if (bound && !session.Refuses(judgement.room, state_.limits)) {
    if (state_.tracer.on()) [[unlikely]]
      TraceDrop(state_, judgement.reason, session, message);
    return report_.Dropped(session, judgement.room);
  }
  if (judgement.reason == DropReason::kOutputFull) state_.stats.Hit(LimitHit::kMaxOutputBytes);
  if (judgement.reason == DropReason::kDiskFull) state_.stats.Hit(LimitHit::kReserveBytes);
  if (bound) state_.stats.Hit(WhyFull(judgement.room).limit);
  if (judgement.room == Room::kFullTotal) state_.budgets.NoteMessage(message.cost());
  const bool told = bound || judgement.reason == DropReason::kDiskFull;
  if (told && publication->gate != nullptr) publication->gate->refused = true;
  if (told && session.recorded()) publication->refused.Add(session.key.partition);
  const bool by_rule = bound && judgement.room != Room::kFullTotal;
  Drop(by_rule ? DropReason::kQueueRefuses : judgement.reason, session, message);
}

// What comes behind other messages waits for the same reason as they do.
void Deliverer::NoteWhyQueued(const Session& session, Connection* connection) {
  if (connection == nullptr) return;
  if (connection->queued_behind < Outputs::kBehind &&
      ++connection->queued_behind == Outputs::kBehind)
    state_.out.behind.push_back({connection->slot, connection->generation});
  if (!HasRoom(*connection, state_.limits)) {
    state_.stats.Hit(LimitHit::kMaxOutputBytes);
  } else if (!session.has_queued()) {
    state_.stats.Hit(LimitHit::kMaxInflight);
  }
}

// The oldest go until the message fits. More than a few only go when a large one takes the place of
// small ones.
bool Deliverer::MakeRoom(Session& session, const Delivery& delivery, Room room) {
  for (int dropped = 0; room != Room::kFree; ++dropped) {
    if (room == Room::kFullMemory) {
      Overflow(session);
      break;
    }
    const bool made = dropped < 64 && stored_.DropOldest(&session);
    report_.Dropped(session, room);  // that one, or else the new one
    if (!made) return false;
    room = session.RoomFor(delivery.cost, state_.limits, delivery.message.get());
    // It takes the room that its own queue has made: the node has no more than before.
    if (room == Room::kFullTotal && session.Refuses(room, state_.limits)) break;
  }
  return true;
}

// The message is queued, so that another member gets it if it is a shared group's.
void Deliverer::Overflow(const Session& session) {
  if (!session.connected()) return;
  Connection& connection = state_.connections[session.connection];
  if (!std::exchange(connection.overflowed, true))
    state_.out.overflowed.push_back({connection.slot, connection.generation});
}

void Deliverer::Queue(Session& session, Delivery delivery, Gate* gate) {
  if (state_.tracer.on()) [[unlikely]]
    TraceQueued(session, *delivery.message);
  if (session.recorded()) delivery.sequence = session.NextSequence();
  if (delivery.message->has_expiry()) {
    const TimeMs at = delivery.message->expires_at();
    session.notes().expiry.Append(at, delivery.sequence);
    state_.NoteSweep(at, at);
  }
  state_.Review(session);
  if (!session.recorded()) return session.outbound().Enqueue(std::move(delivery));
  if (session.budgeted()) state_.budgets.NoteMessage(delivery.cost);
  delivery.lsn =
      state_.Record(session,
                    session::Enqueued{delivery.sequence, delivery.message, delivery.ids.view(),
                                      delivery.qos, delivery.retain, 0, delivery.share},
                    gate);
  if (stored_.MustStore(session)) {
    stored_.Add(&session, delivery, delivery.lsn);
  } else {
    session.outbound().Enqueue(std::move(delivery));
  }
}

void Deliverer::TraceQueued(const Session& session, const mqtt::Message& message) {
  std::string_view why = "the client is offline";
  if (const Connection* const connection = ServingConnection(state_.connections, session)) {
    why = !HasRoom(*connection, state_.limits) ? "the client does not read fast enough"
          : session.has_queued()               ? "others wait before it"
                                               : "the client's Receive Maximum is in flight";
  } else if (session.connected()) {
    why = "the client's CONNACK is on its way";
  }
  Trace(state_, trace::Step::kQueued, session, message, why);
}

void Deliverer::SendInFlight(Session& session, Connection& connection, Delivery delivery,
                             ImageCache* images, Gate* gate) {
  const bool queued = delivery.sequence != 0;  // and so recorded before
  if (session.recorded() && !queued) delivery.sequence = session.NextSequence();
  Outbound::InFlight& sent = session.outbound().Send(std::move(delivery));
  Delivery& d = sent.delivery;
  if (session.recorded()) {
    session::Lsn lsn;
    if (queued) {
      lsn = state_.Record(session, session::Sent{d.sequence, sent.id}, nullptr);
    } else {
      lsn = d.lsn = state_.Record(
          session,
          session::Enqueued{d.sequence, d.message, d.ids.view(), d.qos, d.retain, sent.id, d.share},
          gate);
    }
    // What follows such a message waits behind it, so that order holds. A connector's
    // messages wait, too: after a crash they have the same receipt, and only its window is
    // repeated.
    if (d.qos == Qos::kExactlyOnce || connection.waiting_sends > 0 || connection.internal) {
      ++connection.waiting_sends;
      waiting_sends_.push_back({lsn, SessionRef{session.slot(), session.token()}, connection.slot,
                                connection.generation, sent.id});
      return;
    }
  }
  sender_.SendPublish(connection, {d.message, d.qos, d.retain, false, sent.id, d.ids.view()},
                      images);
}

void Deliverer::SendAllWaiting(session::Lsn durable) {
  while (!waiting_sends_.empty() && waiting_sends_.front().lsn <= durable) {
    const WaitingSend send = waiting_sends_.front();
    waiting_sends_.pop_front();
    SendWaiting(send);
  }
}

void Deliverer::SendWaiting(const WaitingSend& waiting) {
  Session* session = state_.sessions.Find(waiting.session);
  if (session == nullptr || session->connection != waiting.slot) return;
  Connection& connection = state_.connections[waiting.slot];
  // On a newer connection it is sent with what else is in flight.
  if (connection.generation != waiting.generation || !connection.open()) return;
  --connection.waiting_sends;
  const Outbound::InFlight* sent = session->outbound().Find(waiting.packet_id);
  if (sent == nullptr || sent->state != Outbound::State::kPublished) return;
  const Delivery& d = sent->delivery;
  sender_.SendPublish(connection, {d.message, d.qos, d.retain, false, sent->id, d.ids.view()},
                      nullptr);
}

void Deliverer::OnPage(session::QueuePage* page) {
  if (Session* session = stored_.Take(page)) Pump(*session);
}

void Deliverer::Pump(Session& session) {
  Connection* connection = ServingConnection(state_.connections, session);
  if (connection == nullptr) return;
  if (session.fullness != routing::Fullness::kNone) [[unlikely]]
    state_.Review(session);
  stored_.Fetch(&session);
  Outbound* outbound = session.outbound_if_any();
  if (outbound == nullptr) return;
  while (HasRoom(*connection, state_.limits)) {
    Outbound::InFlight* sent = outbound->NextToResend(connection->receive_maximum);
    if (sent == nullptr) break;
    Resend(session, *connection, sent);
  }
  while (!outbound->queue_empty() && outbound->WindowOpen(connection->receive_maximum) &&
         HasRoom(*connection, state_.limits)) {
    if (outbound->bytes() - outbound->queued_bytes() >= session.WindowBytes(state_.limits)) break;
    Delivery delivery = outbound->TakeFront();
    const mqtt::Message& message = *delivery.message;
    const bool expired = message.expired(state_.now);
    const bool allowed = access_.MayReceive(session, message.topic());
    if (expired || !allowed || TooLarge(*connection, message, delivery.qos, delivery.ids.view())) {
      const DropReason reason = expired    ? DropReason::kExpired
                                : !allowed ? DropReason::kNotAuthorized
                                           : DropReason::kPacketTooLarge;
      Drop(reason, session, message);
      state_.RecordFinished(session, {delivery.sequence, delivery.lsn, delivery.cost});
      continue;
    }
    SendInFlight(session, *connection, std::move(delivery), nullptr, nullptr);
  }
  stored_.Fetch(&session);
}

void Deliverer::Resend(Session& session, Connection& connection, Outbound::InFlight* sent) {
  if (sent->state == Outbound::State::kReleased) {
    sender_.SendAck(connection, mqtt::PacketType::kPubrel, sent->id, mqtt::ReasonCode::kSuccess);
    return;
  }
  // The id is in use until the client acknowledges it, so what has expired meanwhile is sent all
  // the same.
  const Delivery& d = sent->delivery;
  const auto result = sender_.SendPublish(
      connection, {d.message, d.qos, d.retain, true, sent->id, d.ids.view()}, nullptr);
  if (result == Sender::SendResult::kSent) return;
  Drop(DropReason::kPacketTooLarge, session, *d.message);
  state_.RecordFinished(session, session.outbound().Discard(sent));
}

}  // namespace skein::shard
