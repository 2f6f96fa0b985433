#include "broker/shard/publish/deliverer.h"

#include <algorithm>

#include "broker/shard/publish/make_delivery.h"
#include "broker/shard/publish/pause.h"

namespace skein::shard::publish {

using queues::Fate;
using session::Delivery;
using session::Outbound;
using session::Room;
using session::Session;

bool Deliverer::Admits(Publication* publication, const Session& session) {
  const DeliveryScope* const scope = publication->scope;
  const uint64_t id = publication->dedup.id;
  if (!session.recorded()) {
    if (scope != nullptr && !scope->transient) return false;
    if (id != 0 && window_.TransientHave(id)) return false;
    publication->given_to_transient = true;
    if (publication->stored_job) publication->given.Add(copies_.HomeOf(session).value());
    return true;
  }
  const session::PartitionId partition = session.key.partition;
  if (scope != nullptr && !scope->partitions.Has(partition)) return false;
  if (id == 0 || publication->given.Has(partition)) return true;
  // Not only what is sent for a second time is looked up: its first copy may be on the way still.
  if (window_.Has(id, partition)) {
    if (publication->gate != nullptr)
      publication->gate->lsn = journal_.last();  // the copy that it has must be durable
    return false;
  }
  publication->given.Add(partition);
  return true;
}

void Deliverer::Remember(Publication* publication) {
  // With a full disk nobody knows who has it and who was refused.
  if (publication->dedup.id == 0 || journal_.disk_full()) return;
  publication->given.ForEach([&](session::PartitionId partition) {
    if (!publication->refused.Has(partition)) window_.Remember(publication->dedup.id, partition);
  });
  if (publication->given_to_transient) window_.RememberTransient(publication->dedup.id);
  publication->given.Clear();
}

void Deliverer::Offer(Publication* publication, Session& session, Qos granted, bool retain,
                      std::span<const uint32_t> ids) {
  const mqtt::MessagePtr& message = publication->message;
  if (!access_.MayReceive(session, message->topic(), publication->share))
    return Deny(publication, session, granted);
  if ((publication->scope != nullptr || publication->dedup.id != 0) &&
      !Admits(publication, session))
    return;
  // It has waited on a link, or see HintQueue::DropExpired(). With an interval of 0, only a message
  // that was kept for its receipt is late.
  if (message->has_expiry() && message->expired(env_.ExpiryNow()) &&
      (message->expiry_seconds() > 0 ||
       (publication->dedup.repeated && receipts_.Covers(*message)))) [[unlikely]]
    return EndUnqueued(*publication, session, granted, Fate::Dropped(DropReason::kExpired));
  const Qos qos = std::min(message->qos(), granted);
  Connection* const connection = ServingConnection(connections_, session);
  const bool disk_full = session.recorded() && journal_.disk_full() && !publication->frees_disk;
  const Grant grant =
      GrantFor(env_.options.queues, session, publication->share, *message, granted, disk_full);
  Judgement judgement =
      JudgeDelivery(session, connection, *message, grant, ids, env_.limits, disk_full);
  if (judgement.room != Room::kFree) [[unlikely]]
    judgement = JudgeAgain(session, *message, grant, ids, disk_full, judgement);
  if (judgement.verdict == Verdict::kSend && (qos != Qos::kAtMostOnce || grant.upgraded) &&
      MustWait(session, *connection, publication->share, *message) && !publication->lent)
      [[unlikely]]
    judgement = JudgeQueueing(session, *message, env_.limits, disk_full);
  if (judgement.verdict != Verdict::kSend) {
    if (env_.tenants.used() && !disk_full) [[unlikely]]
      judgement = tenant_caps_.Judge(session, *message, publication->share,
                                     publication->anyhow || publication->dedup.repeated, judgement);
    if (judgement.verdict == Verdict::kDrop) return Refuse(publication, session, qos, judgement);
  }
  if (qos == Qos::kAtMostOnce) {
    if (judgement.verdict != Verdict::kSend || grant.upgraded) [[unlikely]]
      return KeepQos0(*publication, session, retain, ids, judgement);
    const Sender::Publish publish{message, qos, retain, false, 0, ids};
    if (sender_.SendPublish(*connection, publish, publication->images) ==
        Sender::SendResult::kTooLarge)
      Refuse(publication, session, qos, {Verdict::kDrop, DropReason::kPacketTooLarge});
    return;
  }
  Delivery delivery = MakeDelivery(*publication, qos, retain, ids);
  if (judgement.verdict == Verdict::kSend) {
    if (publication->stored_job && (qos == Qos::kAtLeastOnce || receipts_.Covers(*message)))
        [[unlikely]]
      copies_.Keep(&session, &delivery, publication->gate);
    return SendInFlight(session, *connection, std::move(delivery), publication->images,
                        publication->gate);
  }
  const bool outlasts_pause = session.recorded() || delivery.share;
  if (!outlasts_pause && PassesPause(session, connection, *message, qos, ids, env_.limits))
    return SendInFlight(session, *connection, std::move(delivery), publication->images, nullptr);
  NoteWhyQueued(session, connection);
  if (judgement.room != Room::kFree &&
      !MakeRoom(*publication, session, qos, delivery, judgement.room))
    return;
  if (publication->stored_job) [[unlikely]]
    copies_.Keep(&session, &delivery, publication->gate);
  Queue(session, std::move(delivery), publication->gate);
  if (outlasts_pause ? EndPauseNearBound(session, connection, message->cost(), env_.limits)
                     : EndPause(connection))
    Pump(session);
}

std::optional<session::StoredDelivery> Deliverer::Requeue(Publication* job, Session& queue) {
  if (!Admits(job, queue)) return std::nullopt;
  const Qos qos = std::max(job->message->qos(), Qos::kAtLeastOnce);
  Delivery delivery = MakeDelivery(*job, qos, /*retain=*/false, {});
  const uint32_t cost = delivery.cost;
  Queue(queue, std::move(delivery), nullptr);
  return {{queue.last_sequence(), job->message, {}, qos, false, 0, false, cost, *job->share}};
}

[[gnu::noinline]] void Deliverer::KeepQos0(const Publication& publication, Session& session,
                                           bool retain, std::span<const uint32_t> ids,
                                           const Judgement& judgement) {
  const bool buffered = judgement.verdict == Verdict::kBuffer;
  Delivery delivery =
      MakeDelivery(publication, buffered ? Qos::kAtMostOnce : Qos::kAtLeastOnce, retain, ids);
  if (buffered) {
    if (tracing_.on()) TraceQueued(session, *publication.message);
    NoteWhyQueued(session, &connections_[session.connection]);
    return session.outbound().Buffer(std::move(delivery));
  }
  if (judgement.room != Room::kFree &&
      !MakeRoom(publication, session, Qos::kAtMostOnce, delivery, judgement.room))
    return;
  if (publication.stored_job) copies_.Keep(&session, &delivery, publication.gate);
  if (judgement.verdict == Verdict::kSend) {
    return SendInFlight(session, connections_[session.connection], std::move(delivery),
                        publication.images, publication.gate);
  }
  if (session.has_queued()) NoteWhyQueued(session, ServingConnection(connections_, session));
  env_.stats.qos0_queued.Add();
  delivery.message = WithQos0(delivery.message);
  Queue(session, std::move(delivery), publication.gate);
  EndPauseNearBound(session, ServingConnection(connections_, session), publication.message->cost(),
                    env_.limits);
  Pump(session);
}

[[gnu::noinline]] Judgement Deliverer::JudgeAgain(Session& session, const mqtt::Message& message,
                                                  Grant grant, std::span<const uint32_t> ids,
                                                  bool disk_full, const Judgement& first) {
  Connection* const connection = ServingConnection(connections_, session);
  const bool resumed = EndPauseNearBound(session, connection, message.cost(), env_.limits);
  if (resumed) Pump(session);
  if (trimmer_.SweepMemory(session) || resumed)
    return JudgeDelivery(session, connection, message, grant, ids, env_.limits, disk_full);
  const bool own = first.room != Room::kFullUser && first.room != Room::kFullTotal;
  if (own && !disk_full && !session.Refuses(first.room, env_.limits) &&
      !OutrunsTrimmer(session, message) && trimmer_.Defer(session, first.room))
    return {Verdict::kQueue};
  return first;
}

// A wildcard filter that the rules narrow is denied the messages of all other clients. Those were
// not meant for this session, so they get no receipt from it.
[[gnu::noinline]] void Deliverer::Deny(Publication* publication, Session& session, Qos granted) {
  const mqtt::Message& message = *publication->message;
  Fate fate = Fate::Dropped(DropReason::kNotAuthorized);
  if (!receipts_.Covers(message) ||
      !session.subscriptions.contains(subscriptions_.Find(message.topic())) ||
      !Admits(publication, session))
    fate.receipt.reset();
  EndUnqueued(*publication, session, granted, fate);
}

[[gnu::noinline]] void Deliverer::EndUnqueued(const Publication& publication, Session& session,
                                              Qos qos, const Fate& fate) {
  queues::DeliveryEnds::Unqueued unqueued{*publication.message, publication.share};
  if (fate.receipt && qos != Qos::kAtMostOnce && receipts_.Covers(*publication.message)) {
    if (receipts_.Watches(session)) unqueued.receipt_in = session.key.partition;
    if (publication.stored_job) unqueued.receipt_in = copies_.HomeOf(session).value();
  }
  const session::Lsn lsn = ends_.EndUnqueued(session, unqueued, fate);
  if (lsn != session::kNoLsn && publication.gate != nullptr) publication.gate->lsn = lsn;
}

void Deliverer::Refuse(Publication* publication, Session& session, Qos qos,
                       const Judgement& judgement) {
  const mqtt::Message& message = *publication->message;
  const bool bound = judgement.room != Room::kFree;
  const bool may_refuse = qos != Qos::kAtMostOnce;
  if (bound && !(may_refuse && session.Refuses(judgement.room, env_.limits)))
    return EndUnqueued(*publication, session, qos, Fate::AtBound(judgement.room));
  if (message.retain() && publication->share == nullptr) retained_.OnDropped(message, session);
  if (judgement.reason == DropReason::kOutputFull) env_.stats.Hit(LimitHit::kMaxOutputBytes);
  if (judgement.reason == DropReason::kDiskFull) env_.stats.Hit(LimitHit::kReserveBytes);
  if (bound) env_.stats.Hit(WhyFull(judgement.room).limit);
  if (judgement.room == Room::kFullTotal) quota_.budgets.NoteMessage(message.cost());
  const bool told = may_refuse && (bound || judgement.reason == DropReason::kDiskFull);
  if (told && publication->gate != nullptr) publication->gate->refused = true;
  if (told && session.recorded()) publication->refused.Add(session.key.partition);
  const bool by_rule = bound && judgement.room != Room::kFullTotal;
  const DropReason reason = by_rule ? DropReason::kQueueRefuses : judgement.reason;
  EndUnqueued(*publication, session, qos, told ? Fate::Refused(reason) : Fate::Dropped(reason));
}

// What comes behind other messages waits for the same reason as they do.
void Deliverer::NoteWhyQueued(const Session& session, Connection* connection) {
  if (connection == nullptr || connection->paused || connection->output_held) return;
  if (connection->queued_behind < ConnectionTable::kBehind &&
      ++connection->queued_behind == ConnectionTable::kBehind)
    connections_.behind.push_back({connection->slot, connection->generation});
  if (!HasRoom(*connection, env_.limits)) {
    env_.stats.Hit(LimitHit::kMaxOutputBytes);
  } else if (!session.has_queued() && !holds_.IsHolding(session)) {
    env_.stats.Hit(LimitHit::kMaxInflight);
  }
}

bool Deliverer::OutrunsTrimmer(const Session& session, const mqtt::Message& message) const {
  return receipts_.Watches(session) && session.RoomToSend(message, env_.limits) != Room::kFree;
}

// The oldest go until the message fits. More than a few only go when a large one takes the place of
// small ones. A queue that is above a lowered bound keeps its length.
bool Deliverer::MakeRoom(const Publication& publication, Session& session, Qos qos,
                         const Delivery& delivery, Room room) {
  constexpr int kMostAtOnce = 64;
  const uint64_t held_before = session.held_bytes();
  for (int dropped = 0; room != Room::kFree; ++dropped) {
    if (room == Room::kFullMemory) {
      // The message is queued, so that another member gets it if it is a shared group's.
      if (session.connected()) connections_.NoteOverflow(session.connection);
      break;
    }
    const bool must_read =
        (receipts_.Watches(session) || (session.shares && session.stored.holes > 0) ||
         (session.portions() != nullptr && queues::Portions::IsMixed(session))) &&
        session.stored.messages > 0;
    if (must_read && !OutrunsTrimmer(session, *delivery.message)) {
      trimmer_.CutBack(session, room);  // it reads what it drops
      break;
    }
    const bool made = !must_read && dropped < kMostAtOnce && stored_.DropOldest(&session, room);
    if (!made && session.held_bytes() + delivery.cost <= held_before) break;  // nothing grows
    if (dropped == kMostAtOnce && session::IsOwnBound(room)) {
      trimmer_.Cut(session, std::max(held_before, session.Bounds(env_.limits).bytes), room);
      break;
    }
    if (!made) {
      EndUnqueued(publication, session, qos, Fate::AtBound(room));
      return false;
    }
    room = session.RoomFor(delivery.cost, env_.limits, delivery.message.get());
    const uint64_t may_hold = session.over_budget() ? 0 : session.Bounds(env_.limits).bytes;
    if (session::IsOwnBound(room) &&
        session.held_bytes() + delivery.cost <= std::max(held_before, may_hold))
      break;
    // It takes the room that its own queue has made: the node has no more than before.
    if (room == Room::kFullTotal) break;
  }
  return true;
}

void Deliverer::Queue(Session& session, Delivery delivery, Gate* gate) {
  if (tracing_.on()) [[unlikely]]
    TraceQueued(session, *delivery.message);
  retained::NoteQueued(session, *delivery.message);
  if (session.recorded()) delivery.sequence = session.NextSequence();
  if (delivery.message->has_expiry()) {
    const TimeMs at = delivery.message->expires_at();
    session.notes().expiry.Append(at, delivery.sequence);
    quota_.NoteSweep(at, at);
  }
  if (session.recorded()) {
    if (session.budgeted()) quota_.budgets.NoteMessage(delivery.cost);
    delivery.lsn = journal_.Record(session, EnqueuedOf(delivery, 0), gate);
    stored_.Add(&session, std::move(delivery));
  } else {
    session.outbound().Enqueue(std::move(delivery));
  }
  quota_.Review(session);
}

void Deliverer::TraceQueued(const Session& session, const mqtt::Message& message) {
  std::string_view why = session.of_stream ? "the stream keeps it" : "the client is offline";
  if (const Connection* const connection = ServingConnection(connections_, session)) {
    why = !HasRoom(*connection, env_.limits) ? "the client does not read fast enough"
          : connection->paused               ? "the client is about to move"
          : session.has_queued()             ? "others wait before it"
                                             : "the client's Receive Maximum is in flight";
    if (connection->internal && message.qos() == Qos::kAtMostOnce && session.queues_qos0())
      why = "queue_qos0 keeps it until the target has it";
    if (connection->output_held) why = "acl_url has not answered about the client's filters yet";
    if (holds_.IsHolding(session)) why = "the rule is paused, or its delay is not over";
    if (message.retain() && retained::FollowsRetained(session, message, Qos::kExactlyOnce))
      why = "an older retained message of its topic may be on its way";
  } else if (session.connected()) {
    why = "the client's CONNACK is on its way";
  }
  tracing_.Note(trace::Step::kQueued, session, message, why);
}

void Deliverer::SendInFlight(Session& session, Connection& connection, Delivery delivery,
                             ImageCache* images, Gate* gate) {
  const bool queued = delivery.sequence != 0;  // and so recorded before
  if (session.recorded() && !queued) delivery.sequence = session.NextSequence();
  Outbound& outbound = session.outbound();
  if (outbound.in_flight() == 0) outbound.NoteMove(env_.now);
  Outbound::InFlight& sent = outbound.Send(std::move(delivery));
  if (session.had_retry) [[unlikely]]
    groups::NoteSent(env_, &session, sent);
  Delivery& d = sent.delivery;
  if (session.recorded()) {
    journal_.OnPacketIdUsed(session, sent.id);
    if (quota_.tight || quota_.budgets.has_grown()) [[unlikely]]
      quota_.Review(session);
    // What follows such a message waits behind it, so that order holds. A connector's
    // messages wait, too: after a crash they have the same receipt, and only its window is
    // repeated. So does a message that gets a receipt, which must know whether it was sent.
    const bool waits = d.qos == Qos::kExactlyOnce || connection.waiting_sends > 0 ||
                       connection.internal || receipts_.Covers(session, d);
    const bool prompt = !queued && !waits && journal_.OnSent(connection, session, &sent);
    session::Lsn lsn = session::kNoLsn;
    if (queued) {
      lsn = journal_.Record(session, session::Sent{d.sequence, sent.id}, nullptr);
    } else if (prompt && gate != nullptr && gate->may_defer) {
      journal_.DeferSent(session, sent, tracker_.AwaitDeferred(gate));
    } else {
      lsn = d.lsn = journal_.Record(session, EnqueuedOf(d, sent.id), gate);
    }
    if (waits) {
      ++connection.waiting_sends;
      waiting_sends_.push_back({lsn, SessionRef{session.slot(), session.token()}, connection.slot,
                                connection.generation, sent.id});
      return;
    }
  } else if (queued && d.qos == Qos::kExactlyOnce) [[unlikely]] {
    copies_.OnSent(&session, &sent, /*awaits_receipt=*/receipts_.Covers(session, d));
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
  Session* session = sessions_.Find(waiting.session);
  if (session == nullptr || session->connection != waiting.slot) return;
  Connection& connection = connections_[waiting.slot];
  // On a newer connection it is sent with what else is in flight.
  if (connection.generation != waiting.generation || !connection.open()) return;
  --connection.waiting_sends;
  const Outbound::InFlight* sent = session->outbound().Find(waiting.packet_id);
  if (waiting.release && sent != nullptr) {
    return sender_.SendAck(connection, mqtt::PacketType::kPubrel, sent->id,
                           mqtt::ReasonCode::kSuccess);
  }
  if (sent == nullptr || sent->state != Outbound::State::kPublished) return;
  const Delivery& d = sent->delivery;
  sender_.SendPublish(connection, {d.message, d.qos, d.retain, false, sent->id, d.ids.view()},
                      nullptr);
}

void Deliverer::Resume(Session& session) {
  retained_.OnResumed(session);
  Pump(session);
}

[[gnu::always_inline]] inline std::optional<DropReason> Deliverer::WhyNotSent(
    Session& session, const Connection& connection, const Delivery& delivery) {
  const mqtt::Message& message = *delivery.message;
  if (message.expired(env_.ExpiryNow())) return DropReason::kExpired;
  if (!access_.MayReceive(session, message.topic(), &delivery.share))
    return DropReason::kNotAuthorized;
  if (TooLarge(connection, message, delivery.qos, delivery.ids.view()))
    return DropReason::kPacketTooLarge;
  return std::nullopt;
}

[[gnu::noinline]] Fate Deliverer::Abandon(DropReason reason, const Session& session,
                                          const Delivery& delivery, bool sent) {
  if (reason != DropReason::kNotAuthorized) return Fate::Dropped(reason, sent);
  access_.NoteWithheld(session, delivery);
  // The client may have a QoS 2 message that was sent: no other member gets it [MQTT-4.8.2-5].
  const bool may_return =
      delivery.share && delivery.qos != Qos::kAtMostOnce &&
      !(sent && delivery.qos == Qos::kExactlyOnce) &&
      (delivery.message->qos() != Qos::kAtMostOnce || IsUpgraded(session, delivery));
  if (!may_return || !return_to_group_(session, delivery)) return Fate::Dropped(reason, sent);
  if (tracing_.on()) tracing_.NoteDrop(reason, session, *delivery.message, delivery.share.text());
  return Fate::PassedOn();
}

void Deliverer::Pump(Session& session) {
  Connection* connection = ServingConnection(connections_, session);
  if (connection == nullptr || connection->output_held) return;
  if (session.awaits_room) [[unlikely]]
    on_room_(&session);
  if (session.fullness != routing::Fullness::kNone) [[unlikely]]
    quota_.Review(session);
  if (session.stored.messages > 0) stored_.Fetch(&session);
  Outbound* outbound = session.outbound_if_any();
  if (outbound == nullptr) return;
  // What was buffered does not take the queue's room, so neither keeps the other out.
  size_t full_at = env_.limits.max_output_bytes;
  if (outbound->has_qos0()) [[unlikely]]
    full_at += PumpQos0(session, *connection);
  while (connection->out.bytes() < full_at) {
    if (connection->internal && holds_.HoldsResend(session)) break;
    if (session.had_retry && groups::DelaysResend(env_, session)) break;
    Outbound::InFlight* sent = outbound->NextToResend(connection->receive_maximum);
    if (sent == nullptr) break;
    Resend(session, *connection, sent);
  }
  while (!outbound->queue_empty() && outbound->WindowOpen(connection->send_window()) &&
         connection->out.bytes() < full_at) {
    if (outbound->bytes() - outbound->queued_bytes() >= session.WindowBytes(env_.limits)) break;
    const mqtt::Message& message = *outbound->front().message;
    if (message.retain() && retained::AwaitsQos2(*outbound, message, outbound->front().qos)) break;
    const routing::ShareRef& group = outbound->front().share;
    if (MustWait(session, *connection, group ? &group : nullptr, message)) break;
    Delivery delivery = outbound->TakeFront();
    if (const std::optional<DropReason> reason = WhyNotSent(session, *connection, delivery)) {
      ends_.EndLoaded(session, delivery, Abandon(*reason, session, delivery));
      continue;
    }
    if (LeavesWithQos0(session, *connection, delivery)) outbound->LowerToQos0(&delivery);
    SendInFlight(session, *connection, std::move(delivery), nullptr, nullptr);
  }
  if (session.stored.messages > 0) stored_.Fetch(&session);
}

[[gnu::noinline]] size_t Deliverer::PumpQos0(Session& session, Connection& connection) {
  Outbound& outbound = session.outbound();
  for (const session::Finished& finished : outbound.FinishQos0(connection.waiting_sends))
    ends_.EndWritten(session, finished);
  if (!HasRoom(connection, env_.limits)) return 0;
  const size_t before = connection.out.bytes();
  const std::unique_ptr<session::Qos0Buffer> buffer = outbound.TakeBuffer();
  for (size_t i = 0; buffer != nullptr && i < buffer->size(); ++i) {
    const Delivery& d = (*buffer)[i];
    if (const std::optional<DropReason> reason = WhyNotSent(session, connection, d)) {
      ends_.EndLoaded(session, d, Abandon(*reason, session, d));
    } else {
      sender_.SendPublish(connection, {d.message, d.qos, d.retain, false, 0, d.ids.view()},
                          nullptr);
    }
  }
  return connection.out.bytes() - before;
}

void Deliverer::Resend(Session& session, Connection& connection, Outbound::InFlight* sent) {
  if (sent->state == Outbound::State::kReleased) {
    sender_.SendAck(connection, mqtt::PacketType::kPubrel, sent->id, mqtt::ReasonCode::kSuccess);
    return;
  }
  // The id is in use until the client acknowledges it, so what has expired meanwhile is sent all
  // the same.
  Delivery& d = sent->delivery;
  if (!access_.MayReceive(session, d.message->topic(), &d.share))
    return Withhold(session, connection, sent);
  if (session.had_retry) groups::NoteSent(env_, &session, *sent);
  if (d.message->retain() && d.qos == Qos::kAtLeastOnce && !d.share)
    retained_.OnResent(*d.message, session);
  const bool dup = !LeavesWithQos0(session, connection, d);  // [MQTT-3.3.1-2]
  const auto result = sender_.SendPublish(
      connection,
      {d.message, dup ? d.qos : Qos::kAtMostOnce, d.retain, dup, sent->id, d.ids.view()}, nullptr);
  if (result == Sender::SendResult::kSent) {
    if (!dup) session.outbound().LowerToQos0(&d);
    return;
  }
  ends_.EndInFlight(session, sent, Fate::Dropped(DropReason::kPacketTooLarge, /*sent=*/true));
}

void Deliverer::Withhold(Session& session, Connection& connection, Outbound::InFlight* sent) {
  const Fate fate = Abandon(DropReason::kNotAuthorized, session, sent->delivery, /*sent=*/true);
  if (sent->delivery.qos != Qos::kExactlyOnce) return ends_.EndInFlight(session, sent, fate);
  ends_.Release(session, sent, fate);  // PUBREL frees its packet id at the client
  ++connection.waiting_sends;
  waiting_sends_.push_back({journal_.last(), SessionRef{session.slot(), session.token()},
                            connection.slot, connection.generation, sent->id, /*release=*/true});
}

}  // namespace skein::shard::publish
