// An HTTP connection as a transient MQTT 5 client (docs/adr/0072).
//
// Purpose: bytes of HTTP and of MQTT go in, and bytes of MQTT and of HTTP come out. The first
// request logs in. A request with other credentials begins another client. Owner: its transport.
// Thread: pure; the time comes with Advance(). Limits: one request at a time, with a body of at
// most limits.max_packet_size; kIdleMs for a request to arrive, and for a response to leave.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/net/transport.h"
#include "broker/server/http_listener/exchange.h"

namespace skein::http {

class Gateway {
 public:
  static constexpr TimeMs kIdleMs = 60'000;

  explicit Gateway(std::shared_ptr<const ListenerOptions> options) : options_(std::move(options)) {}
  Gateway(const Gateway&) = delete;

  void OnHttp(std::string_view bytes);
  void OnMqtt(std::string_view bytes);
  // The broker closes the connection. A request that is under way gets status 503.
  void OnClosed();
  // See net::Transport.
  net::Transport::Progress Advance(TimeMs now);

  // For the broker.
  bool has_packets() const { return !packets_.empty(); }
  size_t TakePackets(char* buffer, size_t size);
  // For the caller.
  std::string_view output() const { return std::string_view(output_).substr(output_sent_); }
  void OnSent(size_t bytes);

  // Of the request that has logged in.
  const std::string& forwarded_for() const { return login_.forwarded_for; }
  size_t buffered_bytes() const { return input_.size() + output_.size() + from_broker_.size(); }

 private:
  enum class State : uint8_t { kHead, kOtherCaller, kLogin, kBody, kExchange, kClosing };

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
  void OnPublish(const mqtt::Frame& frame);
  void OnDisconnect(const mqtt::Frame& frame);
  void OnDeadline();
  void Respond(const Response& response);
  void RespondAndClose(const Response& response);
  void Enter(State state, TimeMs patience_ms = kIdleMs);
  bool InRequest() const { return state_ != State::kHead && state_ != State::kClosing; }

  const std::shared_ptr<const ListenerOptions> options_;
  std::string input_;
  std::string output_;
  std::string from_broker_;  // an incomplete packet
  std::string packets_;
  size_t searched_ = 0;  // of input_, for the end of a head
  size_t output_sent_ = 0;
  size_t packets_taken_ = 0;
  Head head_;
  Login login_;
  KeptFilters kept_;
  std::optional<Exchange> exchange_;
  TimeMs patience_ms_ = kIdleMs;
  TimeMs deadline_ = kNever;     // kNever: patience_ms_ begins at the next Advance()
  uint32_t max_body_bytes_ = 0;  // 0: no client has logged in
  State state_ = State::kHead;
};

}  // namespace skein::http
