#include "cmd/skeinmq-bench/devices/sockets.h"

#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <span>
#include <utility>

namespace skein::bench::devices {
namespace {

constexpr size_t kBytesPerRead =
    64 * 1024;  // more than a TLS record, so OpenSSL keeps nothing back
constexpr int kMaxEvents = 256;

std::string LastError() {
  return errno == EPROTO ? TlsError() : std::strerror(errno);
}

const sockaddr* AddressOf(const Endpoint& endpoint) {
  return reinterpret_cast<const sockaddr*>(&endpoint.address);
}

}  // namespace

// The handler can close a socket in the middle of what was read from it.
struct Sockets::Sink {
  SocketHandler& handler;
  const Socket& socket;
  uint32_t slot;

  void OnPublish(const Delivery& delivery) {
    if (socket.fd >= 0) handler.OnPublish(slot, delivery);
  }
  void OnPacket(uint8_t type, std::string_view body) {
    if (socket.fd >= 0) handler.OnPacket(slot, type, body);
  }
};

Sockets::Sockets(Version version, TlsContext tls, SocketHandler& handler)
    : version_(version),
      tls_(std::move(tls)),
      handler_(handler),
      epoll_fd_(epoll_create1(EPOLL_CLOEXEC)),
      buffer_(Parser::kMaxHead + kBytesPerRead, '\0') {}

Sockets::~Sockets() {
  for (uint32_t slot = 0; slot < sockets_.size(); ++slot)
    Close(slot);
  close(epoll_fd_);
}

absl::Status Sockets::Open(uint32_t slot, const Endpoint& node, const Endpoint* source) {
  if (slot >= sockets_.size()) sockets_.resize(slot + 1);
  const int fd = socket(node.address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return absl::UnavailableError(LastError());
  sockets_[slot].fd = fd;
  sockets_[slot].parser = Parser(version_);
  const int on = 1;
  const linger reset{.l_onoff = 1, .l_linger = 0};
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  if (source != nullptr) {
    setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
    if (bind(fd, AddressOf(*source), source->address_bytes) != 0)
      return absl::UnavailableError("--source: " + LastError());
  }
  const bool begun = connect(fd, AddressOf(node), node.address_bytes) == 0 || errno == EINPROGRESS;
  if (!begun || !Watch(slot, EPOLL_CTL_ADD, true)) return absl::UnavailableError(LastError());
  return absl::OkStatus();
}

void Sockets::Send(uint32_t slot, std::string_view bytes) {
  Socket& socket = sockets_[slot];
  if (socket.out.empty() && !socket.waits_for_room) unflushed_.push_back(slot);
  socket.out.append(bytes);
}

void Sockets::Close(uint32_t slot) {
  Socket& socket = sockets_[slot];
  if (socket.fd < 0) return;
  socket.tls.reset();
  socket.out.clear();
  close(std::exchange(socket.fd, -1));
}

void Sockets::Turn(int wait_ms) {
  for (const uint32_t slot : std::exchange(unflushed_, {}))
    Flush(slot);
  std::array<epoll_event, kMaxEvents> events;
  const int count = epoll_wait(epoll_fd_, events.data(), kMaxEvents, wait_ms);
  if (count < 0) return;  // a signal
  for (const epoll_event& event : std::span(events).first(static_cast<size_t>(count))) {
    const uint32_t slot = event.data.u32;
    if (event.events != EPOLLOUT) Read(slot);
    Flush(slot);  // also after a read, which can complete a TLS handshake
  }
}

void Sockets::Read(uint32_t slot) {
  Socket& socket = sockets_[slot];
  if (socket.fd < 0) return;
  const size_t kept = socket.parser.carry().copy(buffer_.data(), Parser::kMaxHead);
  char* const room = buffer_.data() + kept;
  const ssize_t got = socket.tls == nullptr ? read(socket.fd, room, kBytesPerRead)
                                            : TlsRead(socket.tls.get(), room, kBytesPerRead);
  if (got < 0 && errno == EAGAIN) return;
  if (got <= 0) return handler_.OnBroken(slot, got == 0 ? "closed by the broker" : LastError());
  Sink sink{handler_, socket, slot};
  if (!socket.parser.Feed({buffer_.data(), kept + static_cast<size_t>(got)}, sink) &&
      socket.fd >= 0)
    handler_.OnBroken(slot, "malformed packet");
}

void Sockets::Flush(uint32_t slot) {
  Socket& socket = sockets_[slot];
  if (socket.fd < 0) return;
  // Not in Open(), so that an attempt at a node that is down costs no key exchange.
  if (tls_ != nullptr && socket.tls == nullptr) socket.tls = MakeTlsStream(tls_.get(), socket.fd);
  std::string& out = socket.out;
  while (!out.empty()) {
    const ssize_t put = socket.tls == nullptr
                            ? send(socket.fd, out.data(), out.size(), MSG_NOSIGNAL)
                            : TlsWrite(socket.tls.get(), out.data(), out.size());
    if (put < 0 && errno == EAGAIN) break;
    if (put < 0) return handler_.OnBroken(slot, LastError());
    out.erase(0, static_cast<size_t>(put));
  }
  const bool for_room = !out.empty() && (socket.tls == nullptr || TlsWantsRoom(socket.tls.get()));
  if (for_room != socket.waits_for_room) Watch(slot, EPOLL_CTL_MOD, for_room);
}

bool Sockets::Watch(uint32_t slot, int operation, bool for_room) {
  sockets_[slot].waits_for_room = for_room;
  epoll_event event{};
  event.events = for_room ? EPOLLIN | EPOLLOUT : EPOLLIN;
  event.data.u32 = slot;
  return epoll_ctl(epoll_fd_, operation, sockets_[slot].fd, &event) == 0;
}

}  // namespace skein::bench::devices
