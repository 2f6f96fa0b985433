// The Sockets port of one shard, on the system's sockets and the shard's event loop.
//
// Owner: Shard. Thread: confined to the shard.
#pragma once

#include "broker/net/event_loop.h"
#include "broker/net/tcp_options.h"
#include "broker/shard/kernel/sockets.h"

namespace skein::shard {

class SystemSockets final : public clients::Sockets {
 public:
  explicit SystemSockets(net::EventLoop* loop) : loop_(*loop) {}

  static clients::SocketEvents EventsOf(uint32_t epoll) {
    return {(epoll & EPOLLIN) != 0, (epoll & EPOLLOUT) != 0, (epoll & (EPOLLHUP | EPOLLERR)) != 0};
  }

  net::IoResult Read(int fd, char* buffer, size_t size) override {
    return net::Read(fd, buffer, size);
  }
  net::IoResult Write(int fd, const iovec* parts, int count) override {
    return net::Writev(fd, parts, count);
  }
  void ShutdownWrite(int fd) override { net::ShutdownWrite(fd); }
  void Close(int fd) override { net::Close(fd); }
  net::PeerAddress PeerOf(int fd) override { return net::PeerAddress::Of(fd); }
  void TolerateSilence(int fd, TimeMs ms) override { net::TolerateSilence(fd, ms); }

  bool Watch(int fd, uint64_t tag) override { return loop_.Add(fd, EPOLLIN, tag); }
  void Rewatch(int fd, uint64_t tag, bool read, bool write) override {
    loop_.Modify(fd, (read ? uint32_t{EPOLLIN} : 0u) | (write ? uint32_t{EPOLLOUT} : 0u), tag);
  }
  void Unwatch(int fd) override { loop_.Remove(fd); }

 private:
  net::EventLoop& loop_;
};

}  // namespace skein::shard
