// One connection of the admin listener: one request and its answer.
//
// Purpose: reads and writes as far as the descriptor allows, with or without TLS, and never waits.
// Owner and thread: HttpServer's. Life: the stages in their order; each has its time. Limits: no
// more is read than the head, and then than the body that its owner asks for. Errors: kClosed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "broker/admin/http/http.h"
#include "broker/base/types.h"
#include "broker/net/http_body.h"
#include "broker/net/listener.h"
#include "broker/net/socket.h"
#include "broker/net/tls_context.h"
#include "broker/net/transport.h"

namespace skein::admin {

class HttpConnection {
 public:
  static constexpr TimeMs kRequestMs = 5'000;   // for the whole request, and again for its answer
  static constexpr TimeMs kFarewellMs = 2'000;  // for the client to read to the end

  enum class Stage : uint8_t { kHead, kBody, kHandled, kAnswer, kFarewell, kClosed };

  // tls: null for plain HTTP.
  HttpConnection(net::Fd fd, const net::PeerAddress& peer,
                 std::shared_ptr<const net::TlsContext> tls, TimeMs now);

  Stage stage() const { return stage_; }
  int fd() const { return fd_.get(); }
  const net::PeerAddress& peer() const { return peer_; }
  // The common name of a verified client certificate; empty: there is none.
  std::string certificate() const;
  bool overdue(TimeMs now) const { return stage_ != Stage::kHandled && now >= deadline_; }
  // Which readiness it waits for, as of epoll.
  uint32_t events() const;

  // kHead: true when the head is there, or has grown too long; then `*head` is empty.
  bool ReadHead(std::string_view* head);
  // After a head. asks_first: the client waits for a word before it sends the body.
  void ExpectBody(net::HttpBody body, bool asks_first);
  // kBody: reads what has come of body(). The stage is kHandled once it is complete.
  void ReadBody();
  net::HttpBody& body() { return body_; }
  // without_body: HEAD was asked.
  void Answer(Response response, bool without_body, TimeMs now);
  // kAnswer: goes on writing. Closing with input that was not read would take the answer back, so
  // what still comes is read and dropped for a while.
  void Write(TimeMs now);
  // kFarewell.
  void Drain();

 private:
  bool Fill(size_t bytes);
  net::IoResult Send(std::string_view first, std::string_view then);

  const net::Fd fd_;
  const net::PeerAddress peer_;
  std::unique_ptr<net::Transport> tls_;  // null: plain
  Stage stage_ = Stage::kHead;
  TimeMs deadline_;
  std::string input_;
  size_t head_bytes_ = 0;
  net::HttpBody body_;
  std::string answer_head_;
  Response answer_;
  std::string_view answer_body_;
  size_t written_ = 0;
};

}  // namespace skein::admin
