// The port to the network connections of a shard's clients.
//
// Purpose: all that a shard's core needs of the operating system. The runner implements it with
// sockets and epoll, the simulator with strings. Thread: one instance a shard, confined to it; a
// descriptor may move to another shard once it is unwatched. No call blocks. Events are
// level-triggered, and reach Clients::OnEvent() with the descriptor's tag.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/base/types.h"
#include "broker/net/listener.h"
#include "broker/net/socket.h"
#include "broker/net/transport.h"

namespace skein::shard::clients {

struct SocketEvents {
  bool readable = false;
  bool writable = false;
  bool hung_up = false;  // reported whether it was asked for or not
};

class Sockets {
 public:
  virtual ~Sockets() = default;

  // As the functions of broker/net/socket.h.
  virtual net::IoResult Read(int fd, char* buffer, size_t size) = 0;
  virtual net::IoResult Write(int fd, const iovec* parts, int count) = 0;
  virtual void ShutdownWrite(int fd) = 0;
  virtual void Close(int fd) = 0;
  virtual net::PeerAddress PeerOf(int fd) = 0;
  // As in broker/net/tcp_options.h.
  virtual void TolerateSilence(int /*fd*/, TimeMs /*ms*/) {}

  // Watches for input. tag: see EventTag(). Returns false if the system cannot watch more.
  virtual bool Watch(int fd, uint64_t tag) = 0;
  virtual void Rewatch(int fd, uint64_t tag, bool read, bool write) = 0;
  virtual void Unwatch(int fd) = 0;
};

// A client's connection: its transport, or the descriptor itself if the transport is null.
struct ClientSocket {
  net::IoResult Read(char* buffer, size_t size) const {
    return transport == nullptr ? sockets.Read(fd, buffer, size) : transport->Read(buffer, size);
  }
  net::IoResult Write(const iovec* parts, int count) const {
    return transport == nullptr ? sockets.Write(fd, parts, count) : transport->Write(parts, count);
  }
  void ShutdownWrite() const {
    transport == nullptr ? sockets.ShutdownWrite(fd) : transport->Shutdown();
  }
  // Returns the client's address from the PROXY header, or else from the socket.
  net::PeerAddress Address() const {
    const net::PeerAddress* const told = transport == nullptr ? nullptr : transport->peer();
    return told != nullptr ? *told : sockets.PeerOf(fd);
  }

  Sockets& sockets;
  int fd;
  net::Transport* transport;
};

}  // namespace skein::shard::clients
