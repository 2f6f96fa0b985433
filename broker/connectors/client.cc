#include "broker/connectors/client.h"

#include <algorithm>
#include <utility>

#include "broker/mqtt/utf8.h"
#include "broker/mqtt/wire.h"

namespace skein::connectors {

using mqtt::PacketType;
using mqtt::PropertyId;
using mqtt::ReasonCode;

namespace {

// Of the reason for which a server refuses or ends a connection, or a subscription.
Result FailureOf(std::string what, ReasonCode reason) {
  what.append(": ").append(mqtt::ReasonCodeName(reason));
  switch (reason) {
    case ReasonCode::kSuccess:
    case ReasonCode::kServerUnavailable:
    case ReasonCode::kServerBusy:
    case ReasonCode::kServerShuttingDown:
    case ReasonCode::kKeepAliveTimeout:
    case ReasonCode::kPacketIdentifierInUse:
    case ReasonCode::kMessageRateTooHigh:
    case ReasonCode::kQuotaExceeded:
    case ReasonCode::kAdministrativeAction:
    case ReasonCode::kUseAnotherServer:
    case ReasonCode::kConnectionRateExceeded:
    case ReasonCode::kMaximumConnectTime:
      return {Verdict::kLater, std::move(what)};
    default:
      return {Verdict::kBadTarget, std::move(what)};
  }
}

}  // namespace

mqtt::Message::Init InitOf(const mqtt::Publish& packet, TimeMs now, std::string* scratch) {
  mqtt::Message::Init init{packet.topic, mqtt::ForwardableProperties(packet.properties, scratch),
                           packet.payload, packet.qos, packet.retain};
  init.received_at = now;
  if (packet.properties.Has(PropertyId::kMessageExpiryInterval))
    init.expiry_seconds = packet.properties.message_expiry_interval;
  return init;
}

void Client::Connect(const mqtt::Connect& packet, TimeMs now) {
  state_ = State::kConnecting;
  version_ = packet.version;
  terms_ = {};
  failure_ = {};
  refusal_ = ReasonCode::kSuccess;
  input_.clear();
  output_.clear();
  asked_.clear();
  published_.clear();
  unsent_.clear();
  keep_alive_ms_ = packet.keep_alive * TimeMs{1'000};
  heard_at_ = pinged_at_ = now;
  pings_ = pongs_ = 0;
  mqtt::EncodeConnect(packet, &output_);
}

void Client::Disconnect() {
  if (connected()) output_ += mqtt::kDisconnectPacket;
  state_ = State::kClosed;
}

void Client::Fail(Result why) {
  if (std::exchange(state_, State::kClosed) != State::kClosed) failure_ = std::move(why);
}

void Client::Tick(TimeMs now) {
  ticked_at_ = now;
  if (state_ == State::kConnecting && now - heard_at_ > kConnackMs)
    return Fail({Verdict::kLater, "no answer to CONNECT"});
  if (!connected() || keep_alive_ms_ == 0) return;
  // On a slow link PINGREQ waits behind a large message.
  if (std::exchange(unwritten_, output_.size()) > output_.size()) heard_at_ = now;
  if (now - heard_at_ > keep_alive_ms_ * 3 / 2)
    return Fail({Verdict::kLater, "no answer within the keep alive"});
  if (now - pinged_at_ < keep_alive_ms_ / 2) return;
  pinged_at_ = now;
  Ping();
}

uint64_t Client::Ping() {
  output_ += mqtt::kPingreqPacket;
  return ++pings_;
}

// --- what comes ---

void Client::Receive(std::string_view bytes, TimeMs now) {
  if (state_ == State::kClosed) return;
  heard_at_ = now;
  std::string_view rest = input_.append(bytes);
  while (state_ != State::kClosed && !rest.empty()) {
    const mqtt::FrameResult next = mqtt::NextFrame(rest, largest_, version_);
    if (next.status == mqtt::FrameStatus::kNeedMore) break;
    const auto error = next.status == mqtt::FrameStatus::kError ? next.error : Handle(next.frame);
    if (error)
      return Fail(
          {Verdict::kBadTarget, std::string("the answer is not valid MQTT: ") + error->rule});
    rest.remove_prefix(next.frame.size);
  }
  input_.erase(0, input_.size() - rest.size());
}

std::optional<mqtt::Error> Client::Handle(const mqtt::Frame& frame) {
  if (state_ == State::kConnecting) return HandleConnack(frame);
  switch (frame.type) {
    case PacketType::kPublish:
      if (const auto error = mqtt::DecodePublish(frame, version_, &publish_)) return error;
      if (publish_.topic.empty()) return mqtt::ProtocolError("[MQTT-3.1.2-27] a topic alias");
      on_publish_(publish_);
      return std::nullopt;
    case PacketType::kPuback:
    case PacketType::kPubrec:
    case PacketType::kPubrel:
    case PacketType::kPubcomp:
      return HandleAck(frame);
    case PacketType::kSuback:
    case PacketType::kUnsuback:
      return HandleReasons(frame);
    case PacketType::kDisconnect:
      refusal_ = static_cast<ReasonCode>(frame.body.empty() ? 0 : frame.body[0]);
      Fail(FailureOf("disconnected", refusal_));
      return std::nullopt;
    case PacketType::kPingresp:
      pongs_ = std::min(pongs_ + 1, pings_);
      return std::nullopt;
    default:
      return mqtt::ProtocolError("a packet that no server sends here");
  }
}

std::optional<mqtt::Error> Client::HandleConnack(const mqtt::Frame& frame) {
  if (frame.type != PacketType::kConnack)
    return mqtt::ProtocolError("[MQTT-3.2.0-1] the first packet is not CONNACK");
  mqtt::Connack packet;
  if (const auto error = mqtt::DecodeConnack(frame, &packet)) return error;
  refusal_ = packet.reason;
  if (refusal_ != ReasonCode::kSuccess) {
    Fail(FailureOf("CONNECT is refused", refusal_));
    return std::nullopt;
  }
  state_ = State::kConnected;
  terms_.session_present = packet.session_present;
  if (version_ != mqtt::ProtocolVersion::k5) return std::nullopt;
  const mqtt::Properties& said = packet.properties;
  terms_.receive_maximum = said.receive_maximum;
  terms_.maximum_qos = static_cast<Qos>(said.maximum_qos);
  terms_.retain_available = said.retain_available != 0;
  if (said.Has(PropertyId::kMaximumPacketSize))
    terms_.maximum_packet_size = std::min(said.maximum_packet_size, mqtt::kMaxPacketBytes);
  if (said.Has(PropertyId::kSessionExpiryInterval))
    terms_.session_expiry = said.session_expiry_interval;
  if (said.server_keep_alive != 0) keep_alive_ms_ = said.server_keep_alive * TimeMs{1'000};
  return std::nullopt;
}

// Any reason code is taken: mosquitto answers 0x95, which the standard does not have here.
std::optional<mqtt::Error> Client::HandleAck(const mqtt::Frame& frame) {
  mqtt::Ack ack;
  if (const auto error =
          mqtt::DecodeAck({frame.type, frame.flags, frame.body.substr(0, 2)}, version_, &ack))
    return error;
  if (frame.body.size() > 2) ack.reason = static_cast<ReasonCode>(frame.body[2]);
  if (ack.type != PacketType::kPuback || !published_.contains(ack.packet_id)) {
    on_ack_(ack);
    return std::nullopt;
  }
  published_.extract(ack.packet_id).mapped()(ack.reason);
  SendUnsent();
  return std::nullopt;
}

std::optional<mqtt::Error> Client::HandleReasons(const mqtt::Frame& frame) {
  PacketId id = 0;
  std::vector<ReasonCode> reasons;
  if (const auto error = mqtt::DecodeReasons(frame, version_, &id, &reasons)) return error;
  const auto asked = asked_.extract(id);
  if (!asked || frame.type != PacketType::kSuback) return std::nullopt;
  if (reasons.empty()) return mqtt::ProtocolError("[MQTT-3.8.4-6] SUBACK without a reason code");
  if (const auto& [filter, done] = asked.mapped(); done) {
    done(reasons[0]);
  } else if (mqtt::IsError(reasons[0])) {
    Fail(FailureOf("the subscription to " + filter + " is refused", reasons[0]));
  }
  return std::nullopt;
}

// --- what goes ---

// Downwards, for those of Forward() mostly begin at 1.
PacketId Client::NextId() {
  do {
    --last_id_;
  } while (last_id_ == 0 || asked_.contains(last_id_) || published_.contains(last_id_));
  return last_id_;
}

PacketId Client::Subscribe(const mqtt::SubscribeEntry& entry, uint32_t identifier, OnAnswer done) {
  mqtt::Subscribe packet{NextId(), {}, {entry}};
  packet.properties.subscription_identifier = identifier;
  if (identifier != 0) packet.properties.Mark(PropertyId::kSubscriptionIdentifier);
  asked_[packet.packet_id] = {std::string(entry.filter), std::move(done)};
  mqtt::EncodeSubscribe(packet, version_, &output_);
  return packet.packet_id;
}

void Client::Unsubscribe(std::string_view filter) {
  const mqtt::Unsubscribe packet{NextId(), {}, {filter}};
  asked_[packet.packet_id] = {std::string(filter), nullptr};
  mqtt::EncodeUnsubscribe(packet, version_, &output_);
}

void Client::Forward(const mqtt::Message& message, const mqtt::PublishShape& shape) {
  mqtt::EncodePublish(message, shape, &output_);
}

void Client::Publish(mqtt::MessagePtr message, OnAnswer done) {
  unsent_.push_back({std::move(message), std::move(done)});
  SendUnsent();
}

void Client::SendUnsent() {
  constexpr size_t kMostIds = 32'768;  // the others are for subscriptions
  while (!unsent_.empty() &&
         published_.size() < std::min<size_t>(terms_.receive_maximum, kMostIds)) {
    auto [message, done] = std::move(unsent_.front());
    unsent_.pop_front();
    const Qos qos = std::min(message->qos(), Qos::kAtLeastOnce);
    mqtt::PublishShape shape{version_, false, qos, message->retain(), NextId()};
    if (message->has_expiry())
      shape.expiry_left = message->expiry_left(std::max(heard_at_, ticked_at_));
    Forward(*message, shape);
    if (qos == Qos::kAtMostOnce) {
      done(ReasonCode::kSuccess);
    } else {
      published_[shape.packet_id] = std::move(done);
    }
  }
}

void Client::Acknowledge(PacketType type, PacketId id) {
  if (!connected()) return;
  char packet[mqtt::kMaxAckSize];
  output_.append(packet, mqtt::EncodeAck(type, id, ReasonCode::kSuccess, version_, packet));
}

void Client::AcknowledgeWithText(PacketId id, std::string_view text) {
  if (!connected()) return;
  constexpr size_t kLongestText = 120;
  text = text.substr(0, kLongestText);
  while (!mqtt::IsUtf8(text))
    text.remove_suffix(1);
  mqtt::EncodeAckWithText({PacketType::kPuback, id, ReasonCode::kSuccess, text}, &output_);
}

}  // namespace skein::connectors
