#include "broker/server/http_listener/exchange.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "broker/base/base64.h"
#include "broker/base/check.h"
#include "broker/base/json_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/server/http_listener/emqx_api.h"

namespace skein::http {
namespace {

// At most one packet of each kind is unanswered.
constexpr PacketId kPublishPacketId = 1;
constexpr PacketId kSubscribePacketId = 2;
constexpr PacketId kUnsubscribePacketId = 3;

constexpr char kReceiptsCorrelation[] = "correlation_base64";  // a member of its JSON

Response AnswerToPlainPublish(const Publication& message, bool matched) {
  nlohmann::json body = {{"no_subscriber", !matched}};
  if (!message.id.empty()) body["id"] = message.id;
  return {matched ? 200 : 202, JsonText(body)};
}

// Of a PUBACK or PUBREC. That of QoS 0 has the packet id 0, which the decoder refuses.
std::string ReasonStringOf(mqtt::Frame frame) {
  const std::string body = std::string("\1").append(frame.body.substr(1));
  frame.body = body;
  mqtt::Ack ack;
  return mqtt::DecodeAck(frame, mqtt::ProtocolVersion::k5, &ack) ? ""
                                                                 : std::string(ack.reason_string);
}

// A small body is copied, so that it leaves in one write with its head.
Response AnswerWith(int status, const mqtt::MessagePtr& message, std::string_view content_type) {
  constexpr size_t kCopiedBytes = 2 << 10;
  const std::string type(content_type.size() <= kCopiedBytes ? content_type : "");
  if (message->payload().size() > kCopiedBytes) return {status, {}, type, message};
  return {status, std::string(message->payload()), type};
}

}  // namespace

void KeptFilters::Use(const std::string& filter, std::string* packets) {
  std::erase(filters_, filter);
  filters_.push_back(filter);
  if (filters_.size() <= kMost) return;
  mqtt::EncodeUnsubscribe({kUnsubscribePacketId, {}, {filters_.front()}}, mqtt::ProtocolVersion::k5,
                          packets);
  filters_.erase(filters_.begin());
}

Exchange::Exchange(Route route, PublishCall call, KeptFilters* kept, std::string* packets)
    : route_(route), call_(std::move(call)), packets_(*packets) {
  if (reads()) {
    BeginRead();
  } else {
    call_.waits() ? Subscribe(kept) : PublishNext();
  }
}

// See CallerTransport::EndRead().
void Exchange::BeginRead() {
  mqtt::Subscribe packet{.packet_id = kSubscribePacketId};
  packet.entries.push_back({.filter = call_.read_topic, .qos = Qos::kAtMostOnce});
  mqtt::EncodeSubscribe(packet, mqtt::ProtocolVersion::k5, &packets_);
  awaited_ = Awaited::kSuback;
}

// Also to a filter that is kept: that changes no route, and the access rules may have changed.
// With QoS 0 no message waits in a queue, so all callers get it in one fan-out. None is dropped,
// because the gateway takes each at once.
void Exchange::Subscribe(KeptFilters* kept) {
  constexpr uint8_t kNoRetainedMessages = 2;
  mqtt::Subscribe packet{.packet_id = kSubscribePacketId};
  const auto add = [&](const std::string& filter) {
    if (filter.empty()) return;
    kept->Use(filter, &packets_);
    packet.entries.push_back({.filter = filter,
                              .qos = Qos::kAtMostOnce,
                              .no_local = true,
                              .retain_handling = kNoRetainedMessages});
  };
  add(request().response_topic);
  add(call_.receipts);
  mqtt::EncodeSubscribe(packet, mqtt::ProtocolVersion::k5, &packets_);
  awaited_ = Awaited::kSuback;
}

std::vector<shard::ReplyKey> Exchange::KeysFor(size_t entry) const {
  using Kind = shard::ReplyKey::Kind;
  if (reads()) return {};
  if (entry > 0 || !call_.reply)
    return {{Kind::kMember, kReceiptsCorrelation, JsonText(nlohmann::json(Base64(request().id)))}};
  std::vector<shard::ReplyKey> keys = {{Kind::kCorrelation, {}, request().id}};
  if (call_.reply->field() == ReplyMatch::kAny) {
    keys.push_back({Kind::kAny});
  } else if (!call_.reply->field().empty()) {
    keys.push_back({Kind::kMember, call_.reply->field(), call_.reply->value()});
  }
  return keys;
}

// With QoS 0 the broker tells an HTTP client only of a failure, and the PINGRESP follows that.
void Exchange::PublishNext() {
  Publication& message = call_.messages[reasons_.size()];
  message.AppendPacket(kPublishPacketId, &packets_);
  std::string().swap(message.payload);
  if (message.qos == Qos::kAtMostOnce) packets_.append(mqtt::kPingreqPacket);
  awaited_ = Awaited::kAcknowledgement;
}

std::optional<Response> Exchange::OnPacket(const mqtt::Frame& frame) {
  using mqtt::PacketType;
  if (frame.type == PacketType::kSuback) return OnSuback(frame);
  if (awaited_ != Awaited::kAcknowledgement) return std::nullopt;
  if (frame.type == PacketType::kPingresp) return OnAcknowledged(std::exchange(qos0_reason_, {}));
  if (frame.type != PacketType::kPuback && frame.type != PacketType::kPubrec) return std::nullopt;
  const auto reason = static_cast<mqtt::ReasonCode>(frame.body.size() > 2 ? frame.body[2] : 0);
  if (mqtt::IsError(reason)) cause_ = ReasonStringOf(frame);
  if (call_.messages[reasons_.size()].qos == Qos::kAtMostOnce) {
    qos0_reason_ = reason;
    return std::nullopt;
  }
  if (frame.type == PacketType::kPubrec && !mqtt::IsError(reason)) {
    char pubrel[mqtt::kMaxAckSize];
    packets_.append(pubrel, mqtt::EncodeAck(PacketType::kPubrel, kPublishPacketId, {},
                                            mqtt::ProtocolVersion::k5, pubrel));
  }
  return OnAcknowledged(reason);
}

std::optional<Response> Exchange::OnSuback(const mqtt::Frame& frame) {
  awaited_ = Awaited::kNothing;
  PacketId id = 0;
  std::vector<mqtt::ReasonCode> reasons;
  SKEIN_CHECK(!mqtt::DecodeReasons(frame, mqtt::ProtocolVersion::k5, &id, &reasons));
  if (reads()) return OnSubackOfRead(reasons.front());
  for (size_t i = 0; i < reasons.size(); ++i) {
    if (!mqtt::IsError(reasons[i])) continue;
    const std::string& filter = i == 0 && call_.reply ? request().response_topic : call_.receipts;
    return RefusalOf(
        route_, reasons[i],
        "nothing was published, since the subscription to '" + filter + "' is refused");
  }
  PublishNext();
  return std::nullopt;
}

std::optional<Response> Exchange::OnSubackOfRead(mqtt::ReasonCode reason) {
  if (mqtt::IsError(reason))
    return RefusalOf(route_, reason, "reading '" + call_.read_topic + "' is refused");
  if (!early_) awaited_ = Awaited::kEndOfRead;
  return std::move(early_);
}

// The subscription of an earlier request may get a correction meanwhile, also a deletion.
void Exchange::OnRetained(const mqtt::MessagePtr& message) {
  if (message->topic() == call_.read_topic) retained_ = message;
}

std::optional<Response> Exchange::OnReadEnded() {
  if (!reads()) return std::nullopt;
  early_ = retained_ && !retained_->payload().empty()
               ? AnswerWith(200, retained_, mqtt::PropertiesOf(*retained_).content_type)
               : Refusal(route_, 404, "'" + call_.read_topic + "' has no retained message");
  if (awaited_ == Awaited::kSuback) return std::nullopt;
  awaited_ = Awaited::kNothing;
  return std::move(early_);
}

std::optional<Response> Exchange::OnAcknowledged(mqtt::ReasonCode reason) {
  awaited_ = Awaited::kNothing;
  reasons_.push_back(reason);
  call_.messages[reasons_.size() - 1].cause = std::exchange(cause_, {});
  if (reasons_.size() < call_.messages.size()) {
    PublishNext();
    return std::nullopt;
  }
  if (route_ != Route::kTopics) return EmqxResponse(route_, call_.messages, reasons_);
  if (early_) return std::move(early_);
  if (!request().cause.empty()) return Refusal(route_, 400, request().cause);
  if (mqtt::IsError(reason))
    return RefusalOf(route_, reason, "the publish to '" + request().topic + "' is refused");
  const bool matched = reason != mqtt::ReasonCode::kNoMatchingSubscribers;
  if (!call_.waits()) return AnswerToPlainPublish(request(), matched);
  if (matched) return std::nullopt;
  return Refusal(route_, 404, "no client's subscription matches '" + request().topic + "'");
}

std::optional<Response> Exchange::OnMessage(std::string_view topic, ParsedMessage* parsed) {
  if (awaited_ == Awaited::kSuback || early_) return std::nullopt;
  std::optional<Response> response;
  if (call_.reply && topic == request().response_topic) {
    if (call_.reply->Accepts(parsed->correlation, &parsed->members))
      response = AnswerWith(200, parsed->message, parsed->content_type);
  } else if (!call_.receipts.empty() &&
             topic.starts_with(call_.receipts.substr(0, call_.receipts.size() - 1))) {
    response = OnReceipt(parsed);
  }
  if (settled()) return response;
  early_ = std::move(response);
  return std::nullopt;
}

// A rule's result may have the same Correlation Data, so the topic counts, too.
std::optional<Response> Exchange::OnReceipt(ParsedMessage* receipt) {
  const auto has = [receipt](const std::string& name, const std::string& value) {
    return receipt->members.TextOf(name) == JsonText(nlohmann::json(value));
  };
  if (!has(kReceiptsCorrelation, Base64(request().id)) || !has("topic", request().topic))
    return std::nullopt;
  device_has_it_ = has("outcome", "acknowledged");
  if (device_has_it_ && call_.reply) return std::nullopt;
  const int failure = has("outcome", "expired") ? 504 : 502;
  return AnswerWith(device_has_it_ ? 200 : failure, receipt->message, "application/json");
}

size_t Exchange::bytes() const {
  size_t all = call_.reply ? call_.reply->bytes() : call_.read_topic.size();
  for (const Publication& message : call_.messages)
    all += message.bytes();
  return all + (early_ && early_->message ? early_->message->cost() : 0);
}

Response Exchange::OnTimeout() const {
  if (reads()) return Refusal(route_, 503, "the retained message was not read in time");
  if (early_) return *early_;
  if (awaited_ == Awaited::kSuback)
    return Refusal(route_, 503, "nothing was published: the subscription was not granted in time");
  if (route_ != Route::kTopics)
    return Refusal(route_, 503, "no acknowledgement in time; messages may have been published");
  const char* const why = !settled()    ? "the broker has not acknowledged the publish in time"
                          : call_.reply ? "no reply came in time"
                                        : "no receipt came in time; a receipt needs a durable "
                                          "session, and a topic that is named under `receipts`";
  nlohmann::json body = {{"error", why}, {"id", request().id}};
  if (!call_.receipts.empty()) body["acknowledged"] = device_has_it_;
  return {504, JsonText(body)};
}

}  // namespace skein::http
