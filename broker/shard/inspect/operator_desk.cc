#include "broker/shard/inspect/operator_desk.h"

#include <algorithm>
#include <utility>

#include "broker/shard/jobs/queue_walker.h"
#include "broker/shard/publish/due_time.h"
#include "broker/shard/publish/payload_checks.h"

namespace skein::shard::inspect {

OperatorDesk::Result OperatorDesk::Kick(std::string_view client_id) {
  const session::Session* const session = sessions_.Find(client_id);
  if (session == nullptr || !session->connected()) return Result::kUnknown;
  lifecycle_.Close(connections_[session->connection], EndCause::kKicked);
  return Result::kDone;
}

bool OperatorDesk::Admits(std::string_view topic) {
  const std::string_view own = env_.tenants.WithoutPrefix(topic);
  const auto levels = std::count(own.begin(), own.end(), '/') + 1;
  return own.size() <= env_.limits.max_topic_bytes && levels <= env_.limits.max_topic_levels &&
         !dispatcher_.CostsTooMuch(topic);
}

OperatorDesk::Result OperatorDesk::EndSession(std::string_view client_id, session::Lsn* lsn) {
  session::Session* session = sessions_.Find(client_id);
  if (session == nullptr) return Result::kUnknown;
  if (Moves(*session)) return Result::kMoving;
  const session::PartitionId partition = session->key.partition;
  Kick(client_id);
  session = sessions_.Find(client_id);  // a transient one has ended with its connection
  const bool declared = session != nullptr && (session->of_queue() || session->of_stream);
  ordered_.Purge(client_id, [&] {
    if (session != nullptr) manager_.End(*session, SessionEndCause::kDeleted);
    if (declared) declared_.Provide(partition);
  });
  *lsn = journal_.last();
  return Result::kDone;
}

std::shared_ptr<OperatorDesk::Sent> OperatorDesk::Publish(mqtt::MessagePtr message) {
  const mqtt::Due due = publish::JudgeDueTime(env_, message->topic(), message->properties());
  if (due.error.rule != nullptr)
    return std::make_shared<Sent>(Sent{.failed_check = due.error.rule});
  if (due.asked()) {
    mqtt::Message::Init init = message->ToInit();
    init.topic = mqtt::FinalTopicOf(init.topic);
    message = message->With(init);
  }
  if (const auto verdict = publish::RunChecks(env_, {message->ToInit()}); verdict.refused)
    return std::make_shared<Sent>(Sent{.failed_check = verdict.why});
  if (const auto& stamps = env_.definitions.Of(message->topic()).stamps; stamps.covered()) {
    mqtt::Message::Init init = message->ToInit();
    std::string stamped;
    stamps.Apply({}, &init, &stamped, &env_.stats);
    message = mqtt::Message::Make(init);
  }
  auto sent = std::make_shared<Sent>(Sent{.due = due.at});
  sent->refused = !Admits(message->topic()) || (!due.asked() && dispatcher_.LacksRoomFor(*message));
  if (sent->refused) return sent;
  if (due.asked()) message = schedule::Seal(*message, due.at, {});
  Gate gate;
  const bool waits = message->qos() > Qos::kAtMostOnce || message->retain();
  publish::Dispatcher::Options options;
  if (message->qos() == Qos::kExactlyOnce && message->retain())
    options.dedup.id = dispatcher_.NewDedupId();  // so that no correction repeats it
  const publish::Dispatcher::Outcome outcome =
      dispatcher_.Publish(message, waits ? &gate : nullptr, options);
  sent->matched = dispatcher_.FindsReceiver(outcome, *message);
  sent->retained_full = outcome.retained_full;
  sent->refused = gate.refused;
  sent->lsn = gate.lsn;
  if (gate.publication == kNoPublication) return sent;
  sent->answered = false;
  tracker_.Find(gate.publication)->done = [sent](bool refused) {
    sent->refused |= refused;
    sent->answered = true;
  };
  return sent;
}

std::shared_ptr<OperatorDesk::Sent> OperatorDesk::Keep(const mqtt::MessagePtr& message) {
  auto sent = std::make_shared<Sent>();
  Gate gate;
  sent->retained_full = !dispatcher_.Retain(message, &gate);
  sent->refused = gate.refused;
  sent->lsn = gate.lsn;
  return sent;
}

// A durable session's messages are all in the store, also those in memory.
std::shared_ptr<OperatorDesk::Peek> OperatorDesk::PeekQueue(std::string_view client_id,
                                                            size_t limit, bool* busy,
                                                            uint64_t after) {
  const session::Session* const session = sessions_.Find(client_id);
  if (session == nullptr) return nullptr;
  auto peek = std::make_shared<Peek>();
  const session::Outbound* const outbound = session->outbound_if_any();
  if (!session->recorded()) {
    peek->done = peek->end = true;
    if (outbound == nullptr) return peek;
    outbound->ForEach([&](const session::Delivery& delivery, PacketId id) {
      if (after != 0 && delivery.sequence <= after) return true;
      peek->end = peek->messages.size() < limit;
      if (!peek->end) return false;
      session::StoredDelivery& each = peek->messages.emplace_back();
      each.sequence = delivery.sequence;
      each.message = delivery.message;
      each.qos = delivery.qos;
      each.retain = delivery.retain;
      each.packet_id = id;
      return true;
    });
    return peek;
  }
  *busy = pages_.free_reads == 0;
  if (*busy) return nullptr;
  peek->cursor.Seek(
      std::max(jobs::FirstQueued(*session), std::min(after, session->last_sequence()) + 1));
  pages_.messages = static_cast<uint32_t>(limit);
  pages_.Read(*session, journal_.last(), &peek->cursor, peek);
  return peek;
}

void OperatorDesk::TakePages() {
  while (auto read = pages_.Take()) {
    Peek& peek = *read->purpose;
    peek.messages = std::move(read->page.entries);
    peek.read_to = read->page.next - 1;
    peek.end = read->page.end;
    peek.done = true;
  }
}

}  // namespace skein::shard::inspect
