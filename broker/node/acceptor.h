// Lets clients in, or sheds them.
//
// Purpose: accepts what waits at the node's listeners and opens a connection for those that may
// come in; counts and logs the others. Out of descriptors, it pauses. Owner: Shard. Thread:
// confined to the shard. Limits: kAcceptsATurn a listener and turn; one line of log a second about
// shed connections; those of Listeners.
#pragma once

#include <cstdint>

#include "broker/net/event_loop.h"
#include "broker/node/client_io.h"
#include "broker/node/listeners.h"
#include "broker/shard/state.h"

namespace skein::shard {

class Acceptor {
 public:
  Acceptor(ShardState* state, net::EventLoop* loop, Listeners* listeners, ClientIo* clients)
      : state_(*state), loop_(*loop), listeners_(*listeners), clients_(*clients) {}

  void Start() { Watch(true); }
  void Stop() {
    Watch(false);
    resume_at_ = kNever;
  }
  // Once a turn: ends a pause that is over.
  void Tick() {
    if (state_.now >= resume_at_) Watch(true);
  }
  TimeMs resume_at() const { return resume_at_; }  // kNever: there is no pause

  // Somebody waits at the listener.
  void OnEvent(uint16_t listener);

  // A client that is connected to another node counts here until it has logged in. False: it is
  // shed.
  bool AdmitRelayed(uint16_t listener);

  // The last turn took longer than Limits::max_loop_lag_ms: until the next one all are shed.
  void set_overloaded(bool overloaded) { overloaded_ = overloaded; }
  // All are shed, or not any more.
  void Retire(bool retired = true) { retired_ = retired; }

 private:
  static constexpr int kAcceptsATurn = 64;

  void Watch(bool on);
  void Pause(uint16_t listener, int error);
  // Refused: nothing is counted.
  Refusal Admit(uint16_t listener, const net::AcceptResult& accepted);
  void Shed(uint16_t listener, const Refusal& refusal);
  void LogShed(uint16_t listener, const char* why);

  ShardState& state_;
  net::EventLoop& loop_;
  Listeners& listeners_;
  ClientIo& clients_;
  bool watching_ = false;
  bool retired_ = false;
  bool overloaded_ = false;
  TimeMs resume_at_ = kNever;
  TimeMs shed_logged_at_ = 0;
  uint64_t shed_ = 0;  // since then
};

}  // namespace skein::shard
