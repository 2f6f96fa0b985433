#include "broker/admin/http/http_connection.h"

#include <sys/epoll.h>

#include <algorithm>
#include <utility>

#include "broker/admin/http/http_text.h"
#include "broker/net/http_head.h"
#include "broker/net/tls_transport.h"

namespace skein::admin {

using net::IoStatus;

HttpConnection::HttpConnection(net::Fd fd, const net::PeerAddress& peer,
                               std::shared_ptr<const net::TlsContext> tls, TimeMs now)
    : fd_(std::move(fd)), peer_(peer), deadline_(now + kRequestMs) {
  if (tls == nullptr) return;
  tls_ = net::MakeTlsTransport(std::move(tls), nullptr, fd_.get());
  if (tls_ == nullptr) stage_ = Stage::kClosed;
}

std::string HttpConnection::certificate() const {
  const bool shown = tls_ != nullptr && tls_->certificate() != nullptr;
  return shown ? tls_->certificate()->common_name : "";
}

uint32_t HttpConnection::events() const {
  switch (stage_) {
    case Stage::kHead:
    case Stage::kBody:
      return EPOLLIN | (tls_ != nullptr && tls_->wants_write() ? EPOLLOUT : 0u);
    case Stage::kAnswer:
      return EPOLLOUT;
    case Stage::kFarewell:
      return EPOLLIN;
    case Stage::kHandled:
    case Stage::kClosed:
      break;
  }
  return 0;
}

// Until there are so many bytes; false: there are fewer yet.
bool HttpConnection::Fill(size_t bytes) {
  char piece[4096];
  while (input_.size() < bytes) {
    const net::IoResult got = tls_ != nullptr ? tls_->Read(piece, sizeof piece)
                                              : net::Read(fd_.get(), piece, sizeof piece);
    if (got.status != IoStatus::kOk) {
      if (got.status != IoStatus::kWouldBlock) stage_ = Stage::kClosed;
      return false;
    }
    input_.append(piece, got.bytes);
  }
  return true;
}

bool HttpConnection::ReadHead(std::string_view* head) {
  while (head_bytes_ == 0 && input_.size() <= kMaxHeadBytes) {
    const size_t seen = input_.size();
    if (!Fill(seen + 1)) return false;
    head_bytes_ = net::HttpHeadSize(input_, seen);
  }
  if (head_bytes_ <= kMaxHeadBytes) *head = std::string_view(input_).substr(0, head_bytes_);
  return true;
}

void HttpConnection::ExpectBody(net::HttpBody body, bool asks_first) {
  stage_ = Stage::kBody;
  body_ = std::move(body);
  input_.erase(0, head_bytes_);
  // A client that does not hear it sends the body after a while.
  if (asks_first && input_.empty() && !body_.complete()) Send("HTTP/1.1 100 Continue\r\n\r\n", {});
}

void HttpConnection::ReadBody() {
  while (!body_.complete()) {
    if (body_.flaw() || !Fill(1)) return;
    body_.Read(input_);
    input_.clear();
  }
  input_ = std::string();
  stage_ = Stage::kHandled;
}

void HttpConnection::Answer(Response response, bool without_body, TimeMs now) {
  body_.Take();
  answer_ = std::move(response);
  answer_head_ = FormatHead(answer_);
  if (!without_body && answer_.status != 304) answer_body_ = BytesOf(answer_);
  stage_ = Stage::kAnswer;
  deadline_ = now + kRequestMs;
}

net::IoResult HttpConnection::Send(std::string_view first, std::string_view then) {
  const iovec parts[] = {{const_cast<char*>(first.data()), first.size()},
                         {const_cast<char*>(then.data()), then.size()}};
  return tls_ != nullptr ? tls_->Write(parts, 2) : net::Writev(fd_.get(), parts, 2);
}

void HttpConnection::Write(TimeMs now) {
  net::IoResult put{IoStatus::kOk};
  while (put.status == IoStatus::kOk && written_ < answer_head_.size() + answer_body_.size()) {
    const size_t of_head = std::min(written_, answer_head_.size());
    put = Send(std::string_view(answer_head_).substr(of_head),
               answer_body_.substr(written_ - of_head));
    written_ += put.bytes;
  }
  if (put.status == IoStatus::kOk && tls_ != nullptr && tls_->wants_write()) put = tls_->Flush();
  if (put.status == IoStatus::kWouldBlock) return;
  if (put.status != IoStatus::kOk) {
    stage_ = Stage::kClosed;
    return;
  }
  if (tls_ != nullptr) {
    tls_->Shutdown();
  } else {
    net::ShutdownWrite(fd_.get());
  }
  stage_ = Stage::kFarewell;
  deadline_ = now + kFarewellMs;
}

void HttpConnection::Drain() {
  char piece[4096];
  const IoStatus status = net::Read(fd_.get(), piece, sizeof piece).status;
  if (status != IoStatus::kOk && status != IoStatus::kWouldBlock) stage_ = Stage::kClosed;
}

}  // namespace skein::admin
