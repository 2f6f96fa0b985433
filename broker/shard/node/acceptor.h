// Accepts the connections that wait at the node's listeners.
//
// Purpose: opens a connection for each one that LoadShedder admits. Out of descriptors, it pauses.
// Owner: Shard. Thread: confined to the shard. Limits: kAcceptsATurn a listener and turn.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/net/event_loop.h"
#include "broker/net/listener.h"
#include "broker/shard/clients/clients.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard {

class Acceptor : private Uses<Env> {
 public:
  // sockets: in the order of Listeners.
  Acceptor(Uses uses, net::EventLoop* loop, std::vector<net::Listener>* sockets,
           clients::Clients* clients)
      : Uses(uses), loop_(*loop), sockets_(*sockets), clients_(*clients) {}

  // Once a turn. wanted: see Core::listens().
  void Listen(bool wanted) {
    const bool on = wanted && env_.now >= paused_until_;
    if (on != watching_) Watch(on);
  }
  // kNever: there is no pause.
  TimeMs resume_at() const { return paused_until_ > env_.now ? paused_until_ : kNever; }

  // Somebody waits at the listener.
  void OnEvent(uint16_t listener);

 private:
  static constexpr int kAcceptsATurn = 64;

  void Watch(bool on);
  void Pause(uint16_t listener, int error);

  net::EventLoop& loop_;
  std::vector<net::Listener>& sockets_;
  clients::Clients& clients_;
  bool watching_ = false;
  TimeMs paused_until_ = 0;
};

}  // namespace skein::shard
