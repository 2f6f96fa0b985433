// Finds out whether the process of a peer has ended.
//
// Purpose: after a link has ended, tries the port at which the peer listened, and watches the
// link's witness (see v1::Hello). The two give PeerLink::refused and PeerLink::hung_up. Owner and
// thread: LinkLoop. Life: from one link to the peer until the next. Limits: a probe waits 20 ms.
#pragma once

#include <cstdint>

#include "broker/net/connect.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

class ExitProbe {
 public:
  static constexpr TimeMs kIntervalMs = 200;  // between attempts
  enum class Port : uint8_t { kOpen, kRefused, kSilent };

  ExitProbe() = default;
  // connection: any of the new link.
  ExitProbe(const Member& member, const shard::PeerConnection& connection, net::Fd witness);

  TimeMs probe_at() const { return address_.known() ? probe_at_ : kNever; }
  Port ProbePort(TimeMs now);
  // Notes when the witness was closed. Call it once a second, also while the link is up.
  void WatchWitness(TimeMs now);
  // Whether the peer has closed the witness, and was not heard afterwards.
  bool HasHungUp(TimeMs heard_at) const;

 private:
  net::PeerAddress address_;
  TimeMs probe_at_ = 0;
  net::Fd witness_;
  TimeMs witness_closed_at_ = kNever;  // as first seen: a keepalive later resets the connection
};

}  // namespace skein::cluster
