// The steps of a node of a cluster between SIGTERM and the end of its shards.
//
// Purpose: first the node hands over its partitions, for as long as StopPlan says. Then it
// disconnects the clients that other nodes can serve, at cluster.drain_rate. In this order no
// client is disconnected twice. The runner calls Step() until over(), gives each event to all
// shards, and intent() to the membership core. Thread: confined; no I/O and no clock. Source of the
// rules: docs/adr/0028.
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/coordinator/stop_plan.h"

namespace skein::cluster {

// Fits the rate at which clients are disconnected into half of the time until `deadline`.
shard::DrainBegun DrainPaceEvent(TimeMs now, TimeMs deadline, bool refuse_clients);

class NodeDrain {
 public:
  struct Seen {
    std::optional<CoordinatorView> view;  // none: the cluster is a fixed list
    bool linked = false;                  // with any other node
    bool serving = false;                 // the shards let clients in
    bool emptied = false;                 // the shards have disconnected their clients
  };

  // now: when the signal came.
  NodeDrain(const StopOptions& options, TimeMs now) : log_(*options.log), plan_(options, now) {}

  void OnScale(const absl::StatusOr<Scale>& scale, TimeMs now) { plan_.OnScale(scale, now); }
  std::optional<shard::ClusterEvent> Step(const Seen& seen, TimeMs now);
  // A second signal has come. Does nothing if the drain is over.
  void Abort(const Seen& seen);

  Intent intent() const { return plan_.intent(); }
  bool over() const { return phase_ == Phase::kOver; }

 private:
  enum class Phase : uint8_t { kBegin, kPartitions, kClients, kOver };

  void LogHandOver(const Seen& seen);

  Logger& log_;
  StopPlan plan_;
  Phase phase_ = Phase::kBegin;
  bool hands_over_ = false;
};

}  // namespace skein::cluster
