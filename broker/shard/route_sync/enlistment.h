// Keeps the clients of other nodes from waiting for a node that starts.
//
// Purpose: a starting node publishes nothing, so it tells its peers that their SUBACKs and retained
// PUBACKs may skip it. Once it has their tables it enlists: each peer waits for it again, and
// confirms that behind all the changes that skipped it. Only then does the node publish and serve
// (docs/adr/0054). This module has both sides. Thread: confined to the shard; Startup joins the
// shards of a node.
#pragma once

#include <cstdint>
#include <set>

#include "broker/shard/kernel/services.h"

namespace skein::shard::routes {

class Enlistment final : public Module, private Uses<Env, ClusterMap, Postbox> {
 public:
  explicit Enlistment(Uses uses) : Uses(uses) {}

  // Asks the peers to wait for this node from now on.
  void Begin();
  // No shard whose partner this is skips the node.
  bool confirmed() const { return skipping_.empty(); }
  // All shards of the node are confirmed.
  void Finish();

  void OnPeerUp(NodeNumber peer) override;
  void OnPeerDown(NodeNumber peer) override;
  void OnMail(ShardAddress from, const RouteEnlistment& mail);

 private:
  using Step = RouteEnlistment::Step;

  bool begun_ = false;
  std::set<ShardAddress> skipping_;
};

}  // namespace skein::shard::routes
