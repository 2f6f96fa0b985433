// When the transports of a shard's HTTP connections need a turn.
//
// Purpose: a connection's own timer belongs to MQTT. A deadline may come early, so one that only
// moves later costs nothing. Owner: ClientIo. Thread: confined to the shard. Limits: one deadline a
// connection.
#pragma once

#include <set>
#include <utility>

#include "broker/shard/kernel/per_connection.h"

namespace skein::shard::clients {

class TransportDeadlines {
 public:
  void Set(const Connection& connection, TimeMs deadline) {
    TimeMs& known = by_connection_[connection].at;
    if (known <= deadline) return;
    by_time_.erase({known, &connection});
    known = deadline;
    by_time_.emplace(deadline, &connection);
  }
  void Forget(const Connection& connection) {
    by_time_.erase({std::exchange(by_connection_[connection].at, kNever), &connection});
  }

  TimeMs next() const { return by_time_.empty() ? kNever : by_time_.begin()->first; }
  // Removes the first deadline, which must exist.
  ConnectionSlot TakeNext() {
    const Connection& connection = *by_time_.begin()->second;
    Forget(connection);
    return connection.slot;
  }

 private:
  struct Deadline {
    TimeMs at = kNever;
  };

  std::set<std::pair<TimeMs, const Connection*>> by_time_;
  PerConnection<Deadline> by_connection_;
};

}  // namespace skein::shard::clients
