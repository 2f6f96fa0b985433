#include "broker/server/http_listener/gateway.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/check.h"
#include "broker/mqtt/client_codec.h"
#include "broker/net/http_head.h"
#include "broker/server/http_listener/emqx_api.h"

namespace skein::http {
namespace {

// A connection that waits holds no large buffer.
void EmptyBuffer(std::string* buffer) {
  constexpr size_t kKeptBytes = 256;
  buffer->clear();
  if (buffer->capacity() > kKeptBytes) std::string().swap(*buffer);
}

void DropFront(size_t bytes, std::string* buffer) {
  if (bytes == buffer->size()) return EmptyBuffer(buffer);
  buffer->erase(0, bytes);
}

}  // namespace

void Gateway::Enter(State state, TimeMs patience_ms) {
  state_ = state;
  patience_ms_ = patience_ms;
  deadline_ = kNever;
}

// --- from the caller ---

void Gateway::OnHttp(std::string_view bytes) {
  constexpr size_t kMostAheadBytes = 4 * kMaxHeadBytes;
  if (state_ == State::kClosing) return;
  input_.append(bytes);
  ReadInput();
  const bool awaits_body = InRequest() && state_ != State::kExchange;
  if (input_.size() > (awaits_body ? head_.body_bytes : 0) + kMostAheadBytes)
    RespondAndClose(Refusal(head_.route, 503, "send a request only after the last response"));
}

void Gateway::ReadInput() {
  if (state_ == State::kHead && output_.empty() && !input_.empty()) TakeHead();
  if (state_ == State::kBody && input_.size() >= head_.body_bytes) TakeBody();
}

void Gateway::TakeHead() {
  if (searched_ == 0 && input_.starts_with("\r\n")) input_.erase(0, 2);  // RFC 9112 2.2
  if (!input_.empty() && (input_[0] < 'A' || input_[0] > 'Z'))
    return RespondAndClose(Refusal({}, 400, "this listener takes plain HTTP, not MQTT or TLS"));
  const size_t size = net::HttpHeadSize(input_, std::exchange(searched_, input_.size()));
  if (size == 0 ? input_.size() >= kMaxHeadBytes : size > kMaxHeadBytes)
    return RespondAndClose(Refusal({}, 431, "the request's head has more than 32 KiB"));
  if (size == 0) return;
  head_ = ReadHead(std::string_view(input_).substr(0, size), *options_);
  DropFront(size, &input_);
  searched_ = 0;
  if (head_.answer) return RespondAndClose(*std::exchange(head_.answer, std::nullopt));
  if (max_body_bytes_ == 0) return LogIn();
  login_ == LoginOfRequest() ? AwaitBody() : Enter(State::kOtherCaller);
}

Gateway::Login Gateway::LoginOfRequest() const {
  return {head_.user_name, head_.password,
          options_->forwarded_from.empty() ? "" : head_.forwarded_for};
}

// Behind a packet that follows CONNECT, the broker reads nothing until the login is decided. So the
// PINGREQ keeps a stranger's body out of memory.
void Gateway::LogIn() {
  login_ = LoginOfRequest();
  mqtt::Connect connect{.version = mqtt::ProtocolVersion::k5};
  connect.user_name = login_.user_name;
  connect.password = login_.password;
  mqtt::EncodeConnect(connect, &packets_);
  packets_.append(mqtt::kPingreqPacket);
  Enter(State::kLogin);
}

void Gateway::AwaitBody() {
  if (head_.body_bytes > max_body_bytes_) {
    return RespondAndClose(
        Refusal(head_.route, head_.route == Route::kTopics ? 413 : 400,
                absl::StrCat("the body has ", head_.body_bytes,
                             " bytes; limits.max_packet_size is ", max_body_bytes_)));
  }
  if (head_.asks_first && input_.empty()) output_.append("HTTP/1.1 100 Continue\r\n\r\n");
  Enter(State::kBody);
}

void Gateway::TakeBody() {
  std::string body = std::exchange(input_, input_.substr(head_.body_bytes));
  body.resize(head_.body_bytes);
  absl::StatusOr<PublishCall> call = head_.route == Route::kTopics
                                         ? ReadTopicsCall(head_, std::move(body))
                                         : ReadEmqxCall(head_.route, body);
  if (!call.ok()) return Respond(Refusal(head_.route, 400, std::string(call.status().message())));
  exchange_.emplace(head_.route, *std::move(call), &kept_, &packets_);
  Enter(State::kExchange, exchange_->timeout_ms());
}

// --- to the caller ---

// A publish that the broker has not answered may wait unread, behind a rate limit. It ends with the
// connection, so that it is not sent after the caller has given up.
void Gateway::Respond(const Response& response) {
  head_.closes |= exchange_ && !exchange_->settled();
  AppendResponse(head_, response, &output_);
  Enter(head_.closes ? State::kClosing : State::kHead);
  if (head_.closes) {
    EmptyBuffer(&input_);
    packets_.clear();
    packets_taken_ = 0;
  }
  exchange_.reset();
  head_ = {};
}

void Gateway::RespondAndClose(const Response& response) {
  head_.closes = true;
  Respond(response);
}

void Gateway::OnSent(size_t bytes) {
  output_sent_ += bytes;
  if (output_sent_ < output_.size()) return;
  EmptyBuffer(&output_);
  output_sent_ = 0;
  ReadInput();
}

// --- to and from the broker ---

size_t Gateway::TakePackets(char* buffer, size_t size) {
  const size_t taken = packets_.copy(buffer, size, packets_taken_);
  packets_taken_ += taken;
  if (packets_taken_ < packets_.size()) return taken;
  EmptyBuffer(&packets_);
  packets_taken_ = 0;
  return taken;
}

void Gateway::OnMqtt(std::string_view bytes) {
  from_broker_.append(bytes);
  size_t done = 0;
  while (state_ != State::kClosing && state_ != State::kOtherCaller) {
    const auto next = mqtt::NextFrame(std::string_view(from_broker_).substr(done), UINT32_MAX);
    if (next.status != mqtt::FrameStatus::kComplete) return DropFront(done, &from_broker_);
    OnPacket(next.frame);
    done += next.frame.size;
  }
  EmptyBuffer(&from_broker_);
}

void Gateway::OnPacket(const mqtt::Frame& frame) {
  if (frame.type == mqtt::PacketType::kConnack) return OnConnack(frame);
  if (frame.type == mqtt::PacketType::kPublish) return OnPublish(frame);
  if (frame.type == mqtt::PacketType::kDisconnect) return OnDisconnect(frame);
  if (frame.type == mqtt::PacketType::kPingresp && state_ == State::kLogin) {
    AwaitBody();
    return ReadInput();
  }
  if (!exchange_) return;
  const size_t before = exchange_->acknowledged();
  if (const std::optional<Response> response = exchange_->OnPacket(frame))
    return Respond(*response);
  // Each message of a list has the whole time.
  if (!exchange_->settled() && exchange_->acknowledged() > before) deadline_ = kNever;
}

void Gateway::OnConnack(const mqtt::Frame& frame) {
  mqtt::Connack connack;
  SKEIN_CHECK(!mqtt::DecodeConnack(frame, &connack));
  if (mqtt::IsError(connack.reason)) return RespondAndClose(RefusalOfLogin(head_, connack.reason));
  max_body_bytes_ = connack.properties.maximum_packet_size;
}

// Between requests a message is acknowledged and discarded.
void Gateway::OnPublish(const mqtt::Frame& frame) {
  mqtt::Publish message;
  if (mqtt::DecodePublish(frame, mqtt::ProtocolVersion::k5, &message)) return;
  if (message.qos != Qos::kAtMostOnce) {
    char puback[mqtt::kMaxAckSize];
    packets_.append(puback, mqtt::EncodeAck(mqtt::PacketType::kPuback, message.packet_id, {},
                                            mqtt::ProtocolVersion::k5, puback));
  }
  if (!exchange_) return;
  if (const std::optional<Response> response = exchange_->OnMessage(message)) Respond(*response);
}

void Gateway::OnDisconnect(const mqtt::Frame& frame) {
  const auto reason = static_cast<mqtt::ReasonCode>(frame.body.empty() ? 0 : frame.body[0]);
  if (!InRequest()) return Enter(State::kClosing);
  RespondAndClose(reason == mqtt::ReasonCode::kNotAuthorized
                      ? RefusalOfLogin(head_, reason)
                      : RefusalOf(head_.route, reason, "the broker has ended the connection"));
}

void Gateway::OnClosed() {
  if (!InRequest()) return Enter(State::kClosing);
  RespondAndClose(Refusal(head_.route, 503, "the broker has ended the connection"));
}

// --- time ---

net::Transport::Progress Gateway::Advance(TimeMs now) {
  using Next = net::Transport::Progress::Next;
  if (state_ == State::kOtherCaller) {
    from_broker_.clear();
    packets_.clear();
    packets_taken_ = 0;
    kept_ = {};
    max_body_bytes_ = 0;
    LogIn();
    return {Next::kAnotherClient};
  }
  if (deadline_ <= now) OnDeadline();
  if (deadline_ == kNever) deadline_ = now + patience_ms_;
  return {state_ == State::kClosing && output_.empty() ? Next::kEnd : Next::kGoOn, deadline_};
}

void Gateway::OnDeadline() {
  if (state_ == State::kExchange) return Respond(exchange_->OnTimeout());
  if (state_ == State::kLogin) return OnClosed();
  if (output_.empty() && (state_ == State::kBody || !input_.empty()))
    return RespondAndClose(Refusal(head_.route, 408, "the request was not complete after 60 s"));
  output_.clear();  // the caller does not read
  output_sent_ = 0;
  Enter(State::kClosing);
}

}  // namespace skein::http
