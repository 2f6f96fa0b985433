// Sends a shard's whole route table to its partners, a slice at a time.
//
// Purpose: a peer needs the table when its link comes up, and for a repair. Route changes and other
// mail travel between the slices. The receiver asks for each next slice, so no mail waits behind
// more than one. Thread: confined to the shard. Limits: a slice has about ShardOptions::table_slice
// routes.
#pragma once

#include <cstdint>
#include <map>

#include "broker/shard/kernel/services.h"

namespace skein::shard::routes {

class TableSender final : public Module, private Uses<Env, ClusterMap, Postbox> {
 public:
  explicit TableSender(Uses uses) : Uses(uses) {}

  void OnPeerUp(NodeNumber peer) override;
  void OnPeerDown(NodeNumber peer) override { transfers_.erase(peer); }
  bool OnTurn() override { return !transfers_.empty() && SendSlices(); }

  void OnMail(ShardAddress from, const RouteAsk& ask);
  void OnMail(ShardAddress from, const RoutePace& pace);

 private:
  struct Transfer {
    routing::RouteTable::Cursor cursor;
    PartitionSet complete;  // the shard has known all routes of these since the transfer began
    uint64_t moves = 0;     // ClusterMap::moves() at that time
    bool paused = false;    // until the receiver asks for the next slice
  };

  void Begin(NodeNumber peer);
  // Returns true if a further slice need not wait.
  bool SendSlices();
  // Returns true if that was the last slice.
  bool SendSlice(NodeNumber peer, Transfer* transfer);
  bool KnowsAllOf(session::PartitionId partition) const;
  void DropIncomplete(Transfer* transfer) const;

  std::map<NodeNumber, Transfer> transfers_;
};

}  // namespace skein::shard::routes
