#include "broker/connectors/replay_guard.h"

#include "broker/connectors/rule.h"
#include "broker/connectors/statement.h"
#include "broker/connectors/template.h"
#include "broker/session/connector_ids.h"

namespace skein::connectors {
namespace {

constexpr std::hash<std::string_view> kReplayHash;

uint32_t PayloadPrint(std::string_view payload) {
  return static_cast<uint32_t>(kReplayHash(payload));
}

uint64_t StatePrint(std::string_view topic, std::string_view payload) {
  return kReplayHash(topic) ^ PayloadPrint(payload);
}

// A rule's result is as old as its original, however late the rule has run.
TimeMs AgeOfState(const mqtt::Message& retained) {
  const std::optional<std::string_view> id = UserProperty(retained, Rule::kIdProperty);
  const bool of_client =
      retained.has_origin() && !session::IsConnectorId(retained.origin().client_id);
  return id && !of_client ? TimeOfId(*id).value_or(retained.received_at()) : retained.received_at();
}

}  // namespace

mqtt::MessagePtr WithoutRetain(const mqtt::Message& message) {
  mqtt::Message::Init init = message.ToInit();
  init.retain = false;
  return mqtt::Message::Make(init);
}

mqtt::MessagePtr ReplayGuard::ForThisBroker(const Delivery& original, mqtt::MessagePtr result) {
  if (!result->retain()) return result;
  if (original.replayed && !IsNewest(original, *result)) return Demote(*result);
  Remember(original, *result);
  return result;
}

void ReplayGuard::Remember(const Delivery& original, const mqtt::Message& result) {
  if (replayed_.size() == kGeneration) replayed_.clear();
  if (original.replayed) replayed_.insert(StatePrint(result.topic(), result.payload()));
  if (written_.size() == kGeneration) written_before_ = std::exchange(written_, {});
  written_[kReplayHash(result.topic())] = {original.message->received_at(), original.sequence,
                                           PayloadPrint(result.payload()), original.replayed};
}

mqtt::MessagePtr ReplayGuard::ForRemoteBroker(const Delivery& original) {
  const mqtt::Message& message = *original.message;
  return !original.replayed || !message.retain() || IsStillRetained(message) ? original.message
                                                                             : Demote(message);
}

const ReplayGuard::Written* ReplayGuard::LastWritten(std::string_view topic) const {
  for (const auto* const each : {&written_, &written_before_}) {
    if (const auto found = each->find(kReplayHash(topic)); found != each->end())
      return &found->second;
  }
  return nullptr;
}

bool ReplayGuard::IsStillRetained(const mqtt::Message& message) const {
  const std::optional<RetainedFacts> facts = find_(message.topic());
  return facts && (facts->message ? facts->message->payload() : "") == message.payload();
}

bool ReplayGuard::IsNewest(const Delivery& original, const mqtt::Message& result) const {
  const bool has_source = !original.inbound && original.message->retain();
  if (has_source && !IsStillRetained(*original.message)) return false;
  // Within one millisecond, only the source tells which message was the last.
  const TimeMs at = original.message->received_at();
  const TimeMs newer_from = has_source ? at + 1 : at;
  const Written* const own = LastWritten(result.topic());
  if (own != nullptr) {
    const bool in_order = own->payload == PayloadPrint(result.payload()) ||
                          (own->replayed && own->sequence <= original.sequence);
    if (own->original_at >= (in_order ? at + 1 : newer_from)) return false;
  }
  const std::optional<RetainedFacts> facts = find_(result.topic());
  if (!facts) return false;
  // An earlier replay has written the state, late. Others may be under way behind it.
  const uint64_t state =
      StatePrint(result.topic(), facts->message ? facts->message->payload() : "");
  if (own != nullptr && own->replayed && replayed_.contains(state)) return true;
  if (facts->message) return AgeOfState(*facts->message) < newer_from;
  return facts->removed_by < newer_from && (has_source || facts->known_since <= at);
}

mqtt::MessagePtr ReplayGuard::Demote(const mqtt::Message& message) {
  notices_.push_back({Notice::Kind::kReplayNotRetained,
                      "a replayed message is delivered but not retained, because its topic may "
                      "have newer state: " +
                          PrintableError(message.topic())});
  return WithoutRetain(message);
}

}  // namespace skein::connectors
