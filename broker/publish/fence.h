// The shards that a publisher's QoS 0 messages may not have reached yet.
//
// Purpose: nobody answers QoS 0. Before the publisher's messages take another path,
// Dispatcher::SendFence() sends each of these shards a publish for no subscriber. Mail keeps its
// order, so the answer proves that the earlier messages have arrived (docs/adr/0044). Thread:
// confined to the shard. Limits: one entry for each shard of the cluster.
#pragma once

#include <vector>

#include "absl/algorithm/container.h"
#include "broker/topology/mail.h"

namespace skein::shard::publish {

struct Fence {
  void Add(ShardAddress shard) {
    if (!absl::c_linear_search(shards, shard)) shards.push_back(shard);
  }
  bool due() const { return !shards.empty() && !awaited; }

  std::vector<ShardAddress> shards;
  bool awaited = false;  // from SendFence() until its caller has handled the answer
};

}  // namespace skein::shard::publish
