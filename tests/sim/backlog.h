// Offline sessions whose queues fill every node of a simulated cluster to 80 % of its quota.
//
// Purpose: such a cluster has room for all that its other clients publish, so no fault and no
// planned step may drop a message. The books judge what arrives in the end. Thread: confined to the
// run.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "tests/sim/client.h"

namespace skein::sim {

class Backlog {
 public:
  static constexpr uint64_t kQuota = 2'000'000;  // for Limits::max_total_queued_bytes

  // queues: for each node. pass: lets the cluster run for a moment.
  Backlog(shard::Node* node, Books* books, int queues, uint32_t session_expiry_s,
          std::function<void()> pass);

  // Once the cluster is whole: the sessions' clients connect, take what is there, and leave.
  void Collect(ShardId at);

 private:
  // Until the condition holds, or for too long.
  void PassUntil(const std::function<bool()>& condition);

  shard::Node& node_;
  Books& books_;
  const std::function<void()> pass_;
  std::vector<std::unique_ptr<Client>> clients_;
};

}  // namespace skein::sim
