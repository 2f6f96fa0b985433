// A count of what a shard has, session by session.
//
// Purpose: the figures that nobody keeps, since keeping them would cost something with every
// message: how many sessions of each kind, what waits in their queues, what is in flight, and how
// many routes each node has told. Asked as a Question, it looks at kSlice sessions a slice. Thread:
// Step() on the shard's, Take() on the asker's when the question is answered. Errors: sessions that
// come or go meanwhile may be missed.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include <string>
#include "broker/shard/inspect/dropping_client.h"
#include "broker/shard/inspect/fullest_queues.h"
#include "broker/shard/inspect/work_queue_scan.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/kernel/undeclared.h"
#include "broker/shard/streams/streams.h"

namespace skein::shard::inspect {

struct CensusFigures {
  struct Kind {
    uint64_t connected = 0;
    uint64_t offline = 0;
    uint64_t subscriptions = 0;
  };
  WorkQueueReport work;
  std::vector<streams::Figures> streams;
  std::map<Undeclared, uint64_t> undeclared;  // their messages and dead letters
  Kind transient;
  Kind durable;
  uint64_t shared_subscriptions = 0;  // of those
  uint64_t queued_messages = 0;
  uint64_t dead_letters = 0;  // of those
  uint64_t queued_bytes = 0;
  uint64_t quota_bytes = 0;               // of the node, as it is configured
  uint64_t quota_used_bytes = 0;          // shard 0 counts the node's large payloads
  std::vector<uint64_t> partition_bytes;  // by partition: its part of quota_used_bytes
  uint64_t connector_quota_bytes = 0;
  uint64_t connector_quota_used_bytes = 0;
  uint64_t inflight_messages = 0;
  // Since when the longest of the queues has not been empty; kNever: all are.
  TimeMs queued_since = kNever;
  std::vector<DroppingClient> dropping;  // who has lost most first
  QueueLoads fullest;
  std::vector<FillingQueue> filling;  // what QueueForecast makes of them; only for a whole node
  // Filters that somebody has subscribed to, on any node; of shard 0 only, as are routes.
  uint64_t filters = 0;
  uint64_t route_bytes = 0;
  // Filters that each node has subscribers for.
  std::map<NodeNumber, uint64_t> routes;
  // Changes of this node's routes that a node has not applied yet; the greatest of its shards.
  std::map<NodeNumber, uint64_t> lag;

  // Dead letters wait for an operator, and for no client.
  uint64_t backlog() const { return queued_messages - dead_letters; }
  void Merge(const CensusFigures& other);
  void Add(DroppingClient client);
};

class Census {
 public:
  static constexpr size_t kSlice = 2'000;

  // True: that was all.
  bool Step(const ShardState& state, const JobKeepers& keepers);
  void set_streams(std::vector<streams::Figures> all) { figures_.streams = std::move(all); }
  const CensusFigures& figures() const { return figures_; }

 private:
  void Count(const session::Session& session, const ShardState& state);
  void CountRoutes(const ShardState& state);

  SessionSlot next_ = 0;
  WorkQueueScan work_;
  FullestQueues fullest_;
  CensusFigures figures_;
};

}  // namespace skein::shard::inspect
