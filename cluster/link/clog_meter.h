// The evidence that a link is too slow to serve clients, or drops large packets.
//
// Purpose: pings are small and pass such a link, so the meter looks at the bytes of mail that wait
// for it. A connection is *late* if the bytes that were queued kLateMs ago are still unsent, and
// the link has carried less than kEnoughBytes since. So a link that is merely busy is never late.
// Late time accumulates, also across reconnects to the same peer. Time without lateness is
// subtracted from it. Thread: confined; no I/O and no clock. Source of the rules: docs/adr/0026.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "broker/base/types.h"
#include "broker/net/socket.h"
#include "broker/shard/topology/peers.h"

namespace skein::cluster {

// The values go over the wire.
enum class Clog : uint8_t {
  kNone,
  kBrief,    // a connection is late, or was a moment ago
  kSuspect,  // a connection is late, and has been for half of cluster.evict_after
  kLong,     // late for all of cluster.evict_after; if the connection is dead, a new link helps
  kLasting,  // late for a second more, although the connection carries bytes or was reopened
};

class ClogMeter {
 public:
  // Below a second, since an idle shard measures only once a second.
  static constexpr TimeMs kLateMs = 900;
  // About 2 Mbit/s.
  static constexpr uint64_t kEnoughBytes = 225'000;
  static_assert(shard::kProbeBytes > kEnoughBytes);

  // evict_ms: cluster.evict_after.
  explicit ClogMeter(TimeMs evict_ms = 0) : evict_ms_(evict_ms) {}

  // Call it at least once a second for each connection. `epoch` identifies the link's incarnation.
  void Add(uint32_t epoch, ShardId connection, net::SendQueue queue, TimeMs now);
  Clog Judge(TimeMs now) const;

 private:
  // The end of a connection's queue at some time.
  struct Mark {
    TimeMs at = 0;
    uint64_t bytes = 0;
    uint64_t link_carried = 0;
    bool late = false;
  };
  // The link's epoch, and the bytes that one connection has carried in that epoch.
  using Position = std::pair<uint32_t, uint64_t>;
  struct Connection {
    Position position;
    TimeMs measured_at = 0;
    Mark mark;
    std::optional<Position> late_position;  // where it was last late; cleared when late_ms_ is 0
  };

  void CountLate(TimeMs from, TimeMs to);

  TimeMs evict_ms_;
  std::map<ShardId, Connection> connections_;
  uint64_t carried_ = 0;  // bytes, by all connections
  TimeMs late_ms_ = 0;    // as of counted_until_
  TimeMs counted_until_ = 0;
  TimeMs late_at_ = -kNever / 2;
  bool late_twice_ = false;  // one connection was late at two different positions
};

}  // namespace skein::cluster
