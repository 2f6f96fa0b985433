// An HTTP connection as a transient MQTT 5 client (docs/adr/0072).
//
// Purpose: bytes of HTTP and of MQTT go in, and bytes of MQTT and of HTTP come out. The first
// request logs in. A request with other credentials begins another client. Owner: its transport.
// Thread: pure; the time comes with Advance(). Limits: one request at a time, with a body of at
// most limits.max_packet_size; kTransferMs for a request to arrive, and for a response to leave;
// kIdleMs between requests.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/server/http_listener/emqx_api.h"
#include "broker/server/http_listener/exchange.h"
#include "broker/shard/kernel/caller_transport.h"

namespace skein::http {

class Gateway {
 public:
  using Progress = shard::CallerTransport::Progress;

  static constexpr TimeMs kTransferMs = 60'000;
  // A load balancer must close first, or it may send a request into the close. Google's wait 600 s.
  static constexpr TimeMs kIdleMs = 620'000;
  static constexpr size_t kSmallJsonBytes = 1
                                            << 10;  // a larger body of EMQX's API waits for Parse()

  explicit Gateway(std::shared_ptr<const ListenerOptions> options) : options_(std::move(options)) {}
  Gateway(const Gateway&) = delete;

  void OnHttp(std::string_view bytes);
  void OnMqtt(std::string_view bytes);
  // The broker closes the connection. A request that is under way gets status 503.
  void OnClosed();

  // See shard::CallerTransport.
  Progress Advance(TimeMs now);
  std::vector<shard::ReplyKey> KeysFor(size_t entry) const;
  void Deliver(std::string_view topic, ParsedMessage* message);
  void DeliverRetained(const mqtt::MessagePtr& message);
  void EndRead();
  bool Parse(const shard::CallerFormats& formats, int64_t* budget);
  void EndAfterResponse(TimeMs idle_until) { idle_until_ = idle_until; }
  size_t buffered_bytes() const;

  // For the broker.
  bool has_packets() const { return !packets_.empty(); }
  size_t TakePackets(char* buffer, size_t size);
  // For the caller. More may follow after OnSent().
  std::string_view output() const;
  void OnSent(size_t bytes);

  // Of the request that has logged in.
  const std::string& forwarded_for() const { return login_.forwarded_for; }

 private:
  enum class State : uint8_t { kHead, kOtherCaller, kLogin, kBody, kParse, kExchange, kClosing };

  struct Login {
    bool operator==(const Login&) const = default;

    std::optional<std::string> user_name, password;
    std::string forwarded_for;
  };

  // Goes on with the input as far as the state allows.
  void ReadInput();
  void TakeHead();
  Login LoginOfRequest() const;
  void LogIn();
  void AwaitBody();
  void TakeBody();
  void OnPacket(const mqtt::Frame& frame);
  void OnConnack(const mqtt::Frame& frame);
  void OnDisconnect(const mqtt::Frame& frame);
  void OnDeadline();
  void Respond(const Response& response);
  void RespondAndClose(const Response& response);
  void DropOutput();
  void Enter(State state, TimeMs patience_ms = kTransferMs);
  bool Rests() const { return state_ == State::kHead && input_.empty() && output_.empty(); }
  bool InRequest() const { return state_ != State::kHead && state_ != State::kClosing; }

  const std::shared_ptr<const ListenerOptions> options_;
  std::string input_;
  std::string body_;  // in State::kParse
  std::unique_ptr<EmqxCallReader> emqx_reader_;
  std::string output_;
  mqtt::MessagePtr reply_;   // its payload follows output_, which is not empty then
  std::string from_broker_;  // an incomplete packet
  std::string packets_;
  size_t searched_ = 0;     // of input_, for the end of a head
  size_t output_sent_ = 0;  // of both
  size_t packets_taken_ = 0;
  Head head_;
  Login login_;
  KeptFilters kept_;
  std::optional<Exchange> exchange_;
  TimeMs patience_ms_ = kTransferMs;
  TimeMs deadline_ = kNever;     // kNever: patience_ms_ begins at the next Advance()
  TimeMs idle_until_ = kNever;   // kNever: the connection stays after a response
  uint32_t max_body_bytes_ = 0;  // 0: no client has logged in
  State state_ = State::kHead;
  bool rested_ = false;  // at the last Advance()
};

}  // namespace skein::http
