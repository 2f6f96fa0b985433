#include "broker/shard/connector_tracing.h"

#include <charconv>
#include <utility>

#include "broker/mqtt/codec.h"
#include "broker/session/connector_ids.h"
#include "broker/shard/tracing.h"

namespace skein::shard {

std::string ConnectorTrouble(const ShardState& state, const session::Session& session) {
  if (!session.of_connector()) return {};
  const ConnectorReport* const report = state.connectors.Find(session.client_id(), state.now);
  if (report == nullptr || !report->holds_back) return {};
  const std::string name = session.client_id().substr(session::kConnectorIdPrefix.size());
  return "connector " + name + " is " + report->state +
         (report->error.empty() ? "" : ": " + report->error);
}

void ReportConnector(ShardState& state, const std::string& queue_id,
                     const ConnectorReport& report) {
  if (!state.connectors.Set(queue_id, report, state.now)) return;
  const session::Session* const queue = state.sessions.Find(queue_id);
  if (queue == nullptr || queue->outbound_if_any() == nullptr) return;
  const std::string trouble = ConnectorTrouble(state, *queue);
  if (trouble.empty()) return;
  size_t told = 0;
  queue->outbound_if_any()->ForEach([&](const session::Delivery& delivery, PacketId) {
    if (!state.tracer.on()) return false;
    if (delivery.message) Trace(state, trace::Step::kQueued, *queue, *delivery.message, trouble);
    return ++told < kMaxToldMessages;
  });
}

// The letter's first three user properties are those that connectors::DeadLetters writes.
void TraceDeadLetter(ShardState& state, const mqtt::Message& letter) {
  const std::string_view name = letter.topic().substr(letter.topic().find('/') + 1);
  const session::Session* const queue =
      state.sessions.Find(std::string(session::kConnectorIdPrefix).append(name));
  if (queue == nullptr) return;  // the letter is being replayed
  std::string_view properties = letter.properties();
  std::string_view key, topic, reason, receipt;
  for (std::string_view* value : {&topic, &reason, &receipt}) {
    if (!mqtt::NextUserProperty(&properties, &key, value)) return;
  }
  receipt.remove_prefix(receipt.find(' ') + 1);
  uint64_t sequence = 0;
  std::from_chars(receipt.data(), receipt.data() + receipt.size(), sequence);

  mqtt::MessagePtr original;
  if (const session::Outbound* const outbound = queue->outbound_if_any()) {
    outbound->ForEach([&](const session::Delivery& delivery, PacketId packet_id) {
      if (packet_id != 0 && delivery.sequence == sequence) original = delivery.message;
      return packet_id != 0 && !original;
    });
  }
  if (original) state.connectors.MarkDeadLetter(queue->token(), sequence);
  if (original && original->topic() == topic)
    return Trace(state, trace::Step::kDeadLetter, *queue, *original, reason);
  // QoS 0, a replayed letter or a message from outside: only its topic is known here.
  state.tracer.Topic(state.now, trace::Step::kDeadLetter, topic,
                     {.client = queue->client_id(), .why = reason});
}

}  // namespace skein::shard
