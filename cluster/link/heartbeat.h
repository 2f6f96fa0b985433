// The pings on the stream to one peer.
//
// Purpose: decides when a ping is sent, answers the peer's pings, and measures the round trip and
// the offset of the peer's clock. Owner and thread: LinkLoop. Life: from the peer's hello to the
// end of the stream. Limits: one ping at a time awaits its answer.
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/link/clock_offset.h"
#include "cluster/link/peer_table.h"

namespace skein::cluster {

class Heartbeat {
 public:
  Heartbeat(const PeerNetOptions* options, PeerTable* table, shard::NodeNumber node,
            const v1::Hello& hello);

  // Makes the next ping due at once, unless one awaits its answer.
  void PingSoon() { sent_at_ = pinging_ ? sent_at_ : 0; }
  // Puts a ping into the frame. Returns false if there is nothing to send.
  bool Write(v1::Frame* frame);
  void Read(v1::Ping* ping);

 private:
  int64_t Micros() const;

  const PeerNetOptions& options_;
  PeerTable& table_;
  const shard::NodeNumber node_;
  const bool timed_;  // both ends take timed publishes
  ClockOffset offset_;
  uint64_t ping_ = 0;     // the number of the last ping
  bool pinging_ = false;  // the last ping awaits its answer
  TimeMs sent_at_ = 0;
  int64_t sent_at_micros_ = 0;
  uint64_t pong_ = 0;     // the peer's ping that is to be answered; 0: none
  uint64_t version_ = 0;  // of the cluster's state, as the peer has it or was sent it
  std::vector<shard::NodeNumber> hears_;  // as the peer was told
};

}  // namespace skein::cluster
