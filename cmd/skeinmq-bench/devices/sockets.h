// Numbered TCP or TLS connections on one epoll loop, each of which can fail by itself.
//
// Output is gathered and written once a turn. The handler is called only from Turn(); it may send
// and close, but not open. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "cmd/skeinmq-bench/endpoint.h"
#include "cmd/skeinmq-bench/parser.h"
#include "cmd/skeinmq-bench/tls.h"

namespace skein::bench::devices {

class SocketHandler {
 public:
  virtual ~SocketHandler() = default;
  virtual void OnPacket(uint32_t slot, uint8_t type, std::string_view body) = 0;
  virtual void OnPublish(uint32_t slot, const Delivery& delivery) = 0;
  // The handler has to close the socket.
  virtual void OnBroken(uint32_t slot, const std::string& why) = 0;
};

class Sockets {
 public:
  // `tls` is null for plain TCP.
  Sockets(Version version, TlsContext tls, SocketHandler& handler);
  ~Sockets();
  Sockets(const Sockets&) = delete;
  Sockets& operator=(const Sockets&) = delete;

  // `source` can be null. After an error, too, the caller has to close the socket.
  absl::Status Open(uint32_t slot, const Endpoint& node, const Endpoint* source);
  void Send(uint32_t slot, std::string_view bytes);
  // Resets the connection, so that neither side keeps its port for a minute.
  void Close(uint32_t slot);
  void Turn(int wait_ms);

 private:
  struct Sink;
  struct Socket {
    int fd = -1;
    bool waits_for_room = false;  // EPOLLOUT is armed
    TlsStream tls;
    std::string out;
    Parser parser;
  };

  void Read(uint32_t slot);
  void Flush(uint32_t slot);
  bool Watch(uint32_t slot, int operation, bool for_room);

  const Version version_;
  const TlsContext tls_;
  SocketHandler& handler_;
  const int epoll_fd_;
  std::deque<Socket> sockets_;
  std::vector<uint32_t> unflushed_;
  std::string buffer_;
};

}  // namespace skein::bench::devices
