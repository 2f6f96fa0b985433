// The few queues of a shard that are nearest to a limit, for QueueForecast.
//
// Purpose: a part of the census. A queue can reach its own bounds in messages and bytes, its user's
// share, its tenants' quotas, and the quota of the node or of the connectors. At a quota, the
// largest queue of the holder who has most is full first. Thread: the shard's; the result on any.
// Limits: kKept queues for each kind of limit, and kKeptOfHolder of one holder at a quota.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "broker/shard/inspect/filling_queue.h"
#include "broker/shard/kernel/state.h"

namespace skein::shard::inspect {

// One queue at one of its limits, without `seconds_left`.
struct QueueLoad : FillingQueue {
  std::string holder = {};  // its user or tenant; a connector's queue is its own holder
  uint64_t part = 0;        // of `bytes`, what counts towards the limit
  // It is never announced, but it can be the queue that gives way in place of the others.
  bool silent = false;
  bool chosen = false;  // it refuses at a bound or a cap of its own, whatever the other queues hold
};

struct QueueLoads {
  void Merge(const QueueLoads& other);

  std::vector<QueueLoad> queues;
  std::map<std::string, uint64_t> held;  // bytes by holder, at the node's or the connectors' quota
  uint64_t placement = 0;                // changes when partitions come or go
  // By tenant: the bytes of its own declared queues. They are in `used`, but fill no other queue.
  std::map<std::string, uint64_t> exempt = {};
};

// Rounds down by an eighth at most. Queues of about one size thus keep their order as they grow.
uint64_t RoughSize(uint64_t size);

class FullestQueues {
 public:
  static constexpr size_t kKept = 12;
  static constexpr size_t kKeptOfHolder = 5;

  void Count(const session::Session& session, const ShardState& state);
  // After the last session.
  QueueLoads Take(const ShardState& state) const;

 private:
  // Clients without a user name have their own list, because their sum is known only at the end.
  enum List : uint8_t {
    kRefusing,
    kMessages,
    kBytes,
    kShares,
    kTenants,
    kUsers,
    kAnonymous,
    kConnectors
  };
  struct Entry {
    std::tuple<uint64_t, uint64_t, uint32_t> rank;  // the greatest first
    const void* holder = nullptr;
    SessionRef session;
    uint32_t seat = 0;  // only in kTenants
  };

  void CountForTenant(const session::Session& session, uint32_t seat, const ShardState& state);
  void Offer(List list, uint64_t urgency, const session::Session& session, const void* holder,
             uint32_t seat = 0);
  static QueueLoad LoadOf(List list, const session::Session& session, uint32_t seat,
                          const ShardState& state);

  std::array<std::vector<Entry>, kConnectors + 1> lists_;
  uint64_t anonymous_bytes_ = 0;
  std::map<std::string, uint64_t> exempt_;
};

}  // namespace skein::shard::inspect
