#include "broker/clients/edge_router.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/algorithm/container.h"
#include "broker/clients/edge_permits.h"
#include "broker/mqtt/utf8.h"
#include "broker/publish/message_init.h"
#include "broker/publish/origins.h"

namespace skein::shard::clients {

using mqtt::PacketType;

// --- the permit ---

void EdgeRouter::OnPermit(Relay* relay, const RelayPermit& permit) {
  if (permit.received == 0 && relay->bypass != nullptr) {
    relay->bypass->topics.clear();
    return EndPermit(relay);
  }
  if (permit.received != relay->sent || relay->ending || relay->left) return;
  if (relay->bypass == nullptr) relay->bypass = std::make_unique<Bypass>();
  Bypass& bypass = *relay->bypass;
  if (bypass.state != Bypass::State::kRelaying) return;
  bypass.state = Bypass::State::kRouting;
  bypass.output = {};
  bypass.permit = permit;
  std::vector<std::string>& topics = bypass.topics;
  if (bypass.rules_epoch != permissions_.epoch()) topics.clear();
  bypass.rules_epoch = permissions_.epoch();
  if (IsPermitted(bypass, permit.topic)) return;
  if (topics.size() == kMostTopics) topics.erase(topics.begin());
  topics.push_back(permit.topic);
}

// A reload of this node's rules ends the permits too, since the owner's revocation may be late.
bool EdgeRouter::IsPermitted(const Bypass& bypass, std::string_view topic) const {
  return bypass.rules_epoch == permissions_.epoch() &&
         (bypass.permit.topic.empty() || absl::c_linear_search(bypass.topics, topic));
}

void EdgeRouter::EndPermit(Relay* relay) {
  Bypass& bypass = *relay->bypass;
  if (bypass.state != Bypass::State::kRouting) return;
  bypass.state = bypass.routed.empty() ? Bypass::State::kRelaying : Bypass::State::kEnding;
  Report(relay);
}

void EdgeRouter::YieldToOwner(Relay* relay) {
  if (relay->bypass == nullptr) return;
  EndPermit(relay);
  Bypass& bypass = *relay->bypass;
  SendToOwner(relay, {bypass.kept.data(), bypass.kept.size()});
  bypass.kept.Consume(bypass.kept.size());
  bypass.routed.clear();
  bypass.state = Bypass::State::kRelaying;
}

void EdgeRouter::OnEnd(Relay* relay) {
  Bypass* const bypass = relay->bypass.get();
  if (bypass != nullptr && bypass->state != Bypass::State::kBlocked)
    bypass->kept.Consume(bypass->kept.size());
  YieldToOwner(relay);
}

// --- from the client ---

void EdgeRouter::SendToOwner(Relay* relay, std::string_view bytes) {
  if (bytes.empty() || !cluster_.IsUp(relay->owner)) return;
  relay->credit -= bytes.size();
  relay->sent += bytes.size();
  std::vector<Mail>& box = mail_.To(relay->owner);
  auto* const last = box.empty() ? nullptr : std::get_if<RelayData>(&box.back());
  if (last != nullptr && last->relay == relay->id && last->to_owner) {
    last->bytes += bytes;
  } else {
    box.emplace_back(RelayData{relay->id, true, std::string(bytes)});
  }
}

void EdgeRouter::OnInput(Relay* relay, std::string_view bytes) {
  if (relay->bypass == nullptr) return SendToOwner(relay, bytes);
  Bypass& bypass = *relay->bypass;
  const uint64_t enough = env_.steps + env_.limits.max_match_steps;
  while (bypass.state == Bypass::State::kRouting || bypass.state == Bypass::State::kEnding) {
    if (bytes.empty()) return;
    const auto next = mqtt::NextFrame(bytes, env_.limits.max_packet_size, bypass.version());
    if (next.status != mqtt::FrameStatus::kComplete || env_.steps >= enough ||
        !Take(relay, next.frame, bytes.substr(0, next.frame.size)))
      break;
    bytes.remove_prefix(next.frame.size);
  }
  EndPermit(relay);
  if (bypass.state == Bypass::State::kRelaying) return SendToOwner(relay, bytes);
  if (std::exchange(bypass.state, Bypass::State::kBlocked) != Bypass::State::kBlocked)
    bypass.blocked_since = env_.now;
  bypass.kept.Append(bytes);
  ListForReport(relay);
}

bool EdgeRouter::Take(Relay* relay, const mqtt::Frame& frame, std::string_view packet) {
  const Bypass& bypass = *relay->bypass;
  switch (frame.type) {
    case PacketType::kPublish:
      if (mqtt::DecodePublish(frame, bypass.version(), &publish_)) return false;
      if (publish_.qos != Qos::kAtMostOnce) return Route(relay, packet);
      [[fallthrough]];  // QoS 0 waits for no disk, and later messages follow it through the owner
    case PacketType::kDisconnect:
      EndPermit(relay);
      [[fallthrough]];
    case PacketType::kPuback:
    case PacketType::kPubrec:
    case PacketType::kPubcomp:
    case PacketType::kPingreq:
      SendToOwner(relay, packet);
      return true;
    default:
      return false;
  }
}

// Nothing would slow down, refuse or trace a PUBLISH of this shard's own clients.
bool EdgeRouter::IsShardCalm() const {
  return !quota_.tight && !tracing_.on() && !reader_.IsCongested() && outbox_.empty() &&
         mail_.unanswered_bytes <= env_.limits.max_waiting_bytes && !cluster_.InDoubt(env_.now);
}

// It passes the checks of PublishHandler that do not depend on the client.
bool EdgeRouter::IsOrdinary(const mqtt::Publish& publish) const {
  const Limits& limits = env_.limits;
  const mqtt::Properties& properties = publish.properties;
  return IsRoutableAtEdge(publish) && auth::ClientMayPublishTo(publish.topic) &&
         publish.topic_levels <= std::min<uint32_t>(limits.max_topic_levels, dispatcher_.shallow_levels()) &&
         std::max(publish.topic.size(), properties.response_topic.size()) <=
             limits.max_topic_bytes &&
         properties.raw.size() <= limits.max_property_bytes &&
         (properties.payload_format_indicator != 1 || mqtt::IsUtf8Payload(publish.payload));
}

bool EdgeRouter::Route(Relay* relay, std::string_view packet) {
  Bypass& bypass = *relay->bypass;
  if (bypass.state != Bypass::State::kRouting || bypass.routed.size() >= kMostRouted ||
      relay->out.size() >= kRelayStep || !IsOrdinary(publish_) ||
      !IsPermitted(bypass, publish_.topic) || !IsShardCalm())
    return false;
  const RelayPermit& permit = bypass.permit;
  mqtt::Message::Init init = publish::InitOf(publish_, env_.now, &scratch_);
  init.publisher = permit.publisher;
  init.client_hash = permit.client_hash;
  const bool timed = std::exchange(env_.timing.next, false);
  if (timed) init.fraction = mqtt::Message::FractionOf(env_.now_micros);
  const mqtt::Origin origin =
      publish::OriginFor(env_, init.topic, init.retain, permit.client_id, permit.user_name);
  // A message in this node's outbox could be overtaken by a later one that goes through the owner.
  const auto done = [this, slot = relay->slot(), serial = ++serial_](bool refused) {
    answers_.push_back({slot, serial, !refused && outbox_.empty()});
  };
  const publish::Dispatcher::Outcome outcome =
      dispatcher_.Publish(mqtt::Message::Make(init, origin), {.at_edge = true}, done);
  if (outcome.refused) return false;
  bypass.routed.push_back({serial_, static_cast<uint32_t>(packet.size()), publish_.packet_id,
                           outcome.matched, false, timed ? env_.now_micros : 0});
  bypass.kept.Append(packet);
  ++bypass.unreported.messages_in;
  bypass.unreported.bytes_in += packet.size();
  ListForReport(relay);
  env_.stats.routed_at_edge.Add();
  env_.stats.packets_in.Add(static_cast<uint8_t>(packet[0]));
  env_.stats.bytes_in.Add(packet.size());
  env_.stats.payload_in.Add(publish_.payload.size());
  if (!permit.topic.empty()) env_.stats.publish_allowed[1].Add();
  if (!outcome.matched) env_.stats.Drop(DropReason::kNoSubscriber);
  return true;
}

// --- to the client ---

void EdgeRouter::OnOutput(Relay* relay, std::string_view bytes) {
  Bypass* const bypass = relay->bypass.get();
  size_t end = 0;
  while (bypass != nullptr && bypass->state != Bypass::State::kRelaying && end < bytes.size()) {
    end += bypass->output.Skip(bytes.substr(end));
    if (bypass->routed.empty() || !bypass->routed.front().safe) continue;
    relay->out.Append(bytes.substr(0, end));
    bytes.remove_prefix(std::exchange(end, 0));
    Acknowledge(relay);
  }
  relay->out.Append(bytes);
}

void EdgeRouter::OnAnswer(Relay* relay, const Answer& answer) {
  Ring<Bypass::Routed>& routed = relay->bypass->routed;
  for (size_t i = 0; i < routed.size(); ++i) {
    if (routed[i].serial != answer.serial) continue;
    routed[i].safe = answer.safe;
    return answer.safe ? Acknowledge(relay) : YieldToOwner(relay);
  }
}

// In the order of the publishes [MQTT-4.6.0-2].
void EdgeRouter::Acknowledge(Relay* relay) {
  Bypass& bypass = *relay->bypass;
  if (!bypass.output.at_end()) return;
  for (; !bypass.routed.empty() && bypass.routed.front().safe; bypass.routed.pop_front()) {
    const Bypass::Routed& routed = bypass.routed.front();
    const mqtt::ReasonCode reason = routed.matched || !bypass.permit.v5
                                        ? mqtt::ReasonCode::kSuccess
                                        : mqtt::ReasonCode::kNoMatchingSubscribers;
    std::array<char, mqtt::kMaxAckSize> puback{};
    const size_t size = mqtt::EncodeAck(PacketType::kPuback, routed.packet_id, reason,
                                        bypass.version(), puback.data());
    relay->out.Append({puback.data(), size});
    relay->inserted += size;
    bypass.kept.Consume(routed.bytes);
    bypass.unreported.bytes_out += size;
    env_.stats.packets_out.Add(static_cast<uint8_t>(puback[0]));
    env_.stats.bytes_out.Add(size);
    if (routed.since != 0)
      env_.timing.book.Note(static_cast<uint8_t>(Qos::kAtLeastOnce), routed.since);
  }
  if (bypass.routed.empty() && bypass.state != Bypass::State::kRouting) YieldToOwner(relay);
}

// --- to the owner ---

void EdgeRouter::ListForReport(Relay* relay) {
  if (std::exchange(relay->bypass->listed, true)) return;
  listed_.push_back(relay->slot());
  report_at_ = std::min(report_at_, env_.now + kReportMs);
}

void EdgeRouter::Report(Relay* relay) {
  Bypass& bypass = *relay->bypass;
  if (bypass.unreported.messages_in == 0 && bypass.state != Bypass::State::kBlocked) return;
  bypass.unreported.relay = relay->id;
  mail_.Post(relay->owner, std::exchange(bypass.unreported, {}));
}

void EdgeRouter::Run(const RelayTable& relays, std::vector<uint64_t>* changed) {
  for (const Answer& answer : answers_) {
    Relay* const relay = relays[answer.slot].get();
    if (relay == nullptr || relay->bypass == nullptr) continue;
    OnAnswer(relay, answer);
    if (changed->empty() || changed->back() != relay->id) changed->push_back(relay->id);
  }
  answers_.clear();
  if (env_.now < report_at_) return;
  report_at_ = kNever;
  for (const uint32_t slot : std::exchange(listed_, {})) {
    Relay* const relay = relays[slot].get();
    if (relay == nullptr || relay->bypass == nullptr) continue;
    Bypass& bypass = *relay->bypass;
    bypass.listed = false;
    Report(relay);
    if (bypass.state != Bypass::State::kBlocked) continue;
    env_.now - bypass.blocked_since >= kBlockedMs ? YieldToOwner(relay) : ListForReport(relay);
  }
}

}  // namespace skein::shard::clients
