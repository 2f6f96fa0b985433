// The socket of a Client, with or without TLS.
//
// Thread: the connector's; no call waits. Errors: they end the client's connection.
#pragma once

#include <memory>

#include "broker/connectors/client.h"
#include "broker/net/event_loop.h"
#include "broker/net/transport.h"

namespace skein::connectors {

class Stream {
 public:
  // tls: null for none.
  Stream(net::EventLoop* loop, net::Fd fd, std::unique_ptr<net::Transport> tls = nullptr)
      : loop_(*loop), fd_(std::move(fd)), tls_(std::move(tls)) {}
  Stream(const Stream&) = delete;
  ~Stream() { Watch(0); }

  // As those of Link.
  bool Read(Client* client, TimeMs now, bool wanted = true);
  void Write(Client* client);

 private:
  void Watch(uint32_t events);
  void Fail(Client* client, const net::IoResult& result) const;

  net::EventLoop& loop_;
  const net::Fd fd_;
  const std::unique_ptr<net::Transport> tls_;
  uint32_t watched_ = 0;
  bool reading_ = true;
};

}  // namespace skein::connectors
