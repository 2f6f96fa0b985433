// Lets new connections in, or sheds them.
//
// Purpose: decides for each new connection, also for one that another node relays, and counts and
// logs those that are shed. Thread: confined to the shard. Limits: those of Listeners; one line of
// log a second.
#pragma once

#include <cstdint>

#include "broker/clients/listeners.h"
#include "broker/shard/services.h"

namespace skein::shard::clients {

class LoadShedder : private Uses<Env, Quota, Diagnostics> {
 public:
  explicit LoadShedder(Uses uses) : Uses(uses), listeners_(*env_.ports.listeners) {}

  // True: the connection counts at its listener.
  bool Admit(const Accepted& accepted);
  // True: a client that is connected to another node counts here, until it has logged in.
  bool AdmitRelayed(uint16_t listener);

  // The last turn took longer than Limits::max_loop_lag_ms: until the next one all are shed.
  void set_overloaded(bool overloaded) { overloaded_ = overloaded; }
  // All new connections are shed, or not any more.
  void set_retired(bool retired) { retired_ = retired; }
  bool retired() const { return retired_; }

 private:
  Refusal Judge(const Accepted& accepted);
  void Shed(uint16_t listener, const Refusal& refusal);

  Listeners& listeners_;
  bool retired_ = false;
  bool overloaded_ = false;
  TimeMs logged_at_ = 0;
  uint64_t shed_ = 0;  // since then
};

}  // namespace skein::shard::clients
