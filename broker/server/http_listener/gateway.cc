#include "broker/server/http_listener/gateway.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/check.h"
#include "broker/mqtt/client_codec.h"
#include "broker/net/http_head.h"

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
  if (state == State::kParse) return;
  emqx_reader_.reset();
  std::string().swap(body_);
}

// --- from the caller ---

void Gateway::OnHttp(std::string_view bytes) {
  constexpr size_t kMostAheadBytes = 4 * kMaxHeadBytes;
  if (state_ == State::kClosing) return;
  input_.append(bytes);
  ReadInput();
  // The body stays in the input until the login has told its limit.
  const bool logs_in = state_ == State::kOtherCaller || state_ == State::kLogin;
  if (input_.size() <= (logs_in ? mqtt::kMaxVarint : 0) + kMostAheadBytes) return;
  if (reply_) {  // no response can be put behind it
    EmptyBuffer(&input_);
    return Enter(State::kClosing);
  }
  RespondAndClose(Refusal(head_.route, 503, "send a request only after the last response"));
}

void Gateway::ReadInput() {
  if (state_ == State::kHead && output_.empty() && !input_.empty()) TakeHead();
  if (state_ == State::kBody) TakeBody();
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
  head_.body.SetLimit(max_body_bytes_, "limits.max_packet_size");
  if (head_.asks_first && input_.empty() && !head_.body.flaw())
    output_.append("HTTP/1.1 100 Continue\r\n\r\n");
  Enter(State::kBody);
}

void Gateway::TakeBody() {
  DropFront(head_.body.Read(input_), &input_);
  if (const auto& flaw = head_.body.flaw()) return RespondAndClose(Refusal(head_.route, *flaw));
  if (!head_.body.complete()) return;
  body_ = head_.body.Take();
  if (head_.route != Route::kTopics)
    emqx_reader_ = std::make_unique<EmqxCallReader>(head_.route, body_);
  Enter(State::kParse);
  // `match` needs the formats, which come with the shard's Parse().
  const bool waits = emqx_reader_ != nullptr ? body_.size() > kSmallJsonBytes
                                             : head_.target.find("match=") != std::string::npos;
  if (int64_t all = INT64_MAX; !waits) Parse({}, &all);
}

bool Gateway::Parse(const shard::CallerFormats& formats, int64_t* budget) {
  if (state_ != State::kParse) return false;
  std::optional<absl::StatusOr<PublishCall>> call =
      emqx_reader_ != nullptr ? emqx_reader_->Read(budget)
                              : ReadTopicsCall(head_, std::move(body_), formats, budget);
  if (!call) return true;
  if (call->ok()) {
    Enter(State::kExchange, (*call)->timeout_ms);
    exchange_.emplace(head_.route, **std::move(call), &kept_, &packets_);
  } else {
    Respond(Refusal(head_.route, 400, std::string(call->status().message())));
  }
  return false;
}

size_t Gateway::buffered_bytes() const {
  return input_.size() + head_.body.received_bytes() + body_.size() +
         (emqx_reader_ != nullptr ? emqx_reader_->bytes() : 0) +
         (exchange_ ? exchange_->bytes() : 0) + packets_.size() + output_.size() +
         (reply_ ? reply_->cost() : 0);
}

// --- to the caller ---

// A publish that the broker has not answered may wait unread, behind a rate limit. It ends with the
// connection, so that it is not sent after the caller has given up.
void Gateway::Respond(const Response& response) {
  head_.closes |= idle_until_ != kNever || (exchange_ && !exchange_->settled());
  AppendResponse(head_, response, &output_);
  if (head_.wants_body) reply_ = response.message;
  Enter(head_.closes ? State::kClosing : State::kHead);
  if (head_.closes) {
    EmptyBuffer(&input_);
    packets_.clear();
    packets_taken_ = 0;
  }
  exchange_.reset();
  head_.body.Take();  // assigning would keep its room
  head_ = {};
}

void Gateway::RespondAndClose(const Response& response) {
  head_.closes = true;
  Respond(response);
}

std::string_view Gateway::output() const {
  if (reply_ && output_sent_ >= output_.size())
    return reply_->payload().substr(output_sent_ - output_.size());
  return std::string_view(output_).substr(output_sent_);
}

void Gateway::OnSent(size_t bytes) {
  output_sent_ += bytes;
  if (!output().empty()) return;
  DropOutput();
  ReadInput();
}

void Gateway::DropOutput() {
  EmptyBuffer(&output_);
  reply_ = {};
  output_sent_ = 0;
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

std::vector<shard::ReplyKey> Gateway::KeysFor(size_t entry) const {
  return exchange_ ? exchange_->KeysFor(entry) : std::vector<shard::ReplyKey>();
}

// Between requests a message is discarded.
void Gateway::Deliver(std::string_view topic, ParsedMessage* message) {
  if (!exchange_) return;
  if (const std::optional<Response> response = exchange_->OnMessage(topic, message))
    Respond(*response);
}

void Gateway::DeliverRetained(const mqtt::MessagePtr& message) {
  if (exchange_) exchange_->OnRetained(message);
}

void Gateway::EndRead() {
  if (!exchange_) return;
  if (const std::optional<Response> response = exchange_->OnReadEnded()) Respond(*response);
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

Gateway::Progress Gateway::Advance(TimeMs now) {
  using Next = Progress::Next;
  if (state_ == State::kOtherCaller) {
    from_broker_.clear();
    packets_.clear();
    packets_taken_ = 0;
    kept_ = {};
    max_body_bytes_ = 0;
    LogIn();
    return {Next::kAnotherClient};
  }
  if (rested_ != Rests()) deadline_ = kNever;
  if (deadline_ <= now) OnDeadline();
  const bool idle = state_ == State::kHead && input_.empty();
  if (idle && idle_until_ <= now) Enter(State::kClosing);
  rested_ = Rests();
  if (deadline_ == kNever) deadline_ = now + (rested_ ? kIdleMs : patience_ms_);
  if (state_ == State::kClosing) return {output_.empty() ? Next::kEnd : Next::kGoOn, deadline_};
  return {state_ == State::kParse ? Next::kParse : Next::kGoOn,
          idle ? std::min(deadline_, idle_until_) : deadline_, exchange_.has_value()};
}

void Gateway::OnDeadline() {
  if (state_ == State::kExchange) return Respond(exchange_->OnTimeout());
  if (state_ == State::kLogin) return OnClosed();
  if (state_ == State::kParse)
    return Respond(
        Refusal(head_.route, 503, "nothing was published: the body was not read in time"));
  if (output_.empty() && (state_ == State::kBody || !input_.empty()))
    return RespondAndClose(Refusal(head_.route, 408, "the request was not complete after 60 s"));
  DropOutput();  // the caller does not read
  Enter(State::kClosing);
}

}  // namespace skein::http
