// Lets new connections in, or sheds them.
//
// Purpose: decides on each new connection, local or relayed, and counts and logs the refused ones.
// Thread: confined to the shard. Limits: those of Listeners; one line of log a second.
#pragma once

#include <cstdint>

#include "broker/shard/clients/listeners.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class LoadShedder : private Uses<Env, Quota, Diagnostics> {
 public:
  explicit LoadShedder(Uses uses) : Uses(uses), listeners_(*env_.ports.listeners) {}

  // Returns true if the connection is admitted. Its listener then counts it.
  bool Admit(const Accepted& accepted);
  // The same for a client of another node, which counts here only until it has logged in.
  bool AdmitRelayed(uint16_t listener);

  // Sheds all new connections after a turn that took longer than Limits::max_loop_lag_ms.
  void set_overloaded(bool overloaded) { overloaded_ = overloaded; }
  // A retired node sheds all new connections.
  void set_retired(bool retired) { retired_ = retired; }
  bool retired() const { return retired_; }
  // Sheds all new HTTP connections, because the node stops.
  void RefuseCallers() { refuses_callers_ = true; }

 private:
  Refusal Judge(const Accepted& accepted);
  void Shed(uint16_t listener, const Refusal& refusal);

  Listeners& listeners_;
  bool retired_ = false;
  bool refuses_callers_ = false;
  bool overloaded_ = false;
  TimeMs logged_at_ = 0;
  uint64_t shed_ = 0;  // connections shed since logged_at_
};

}  // namespace skein::shard::clients
