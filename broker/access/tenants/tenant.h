// One tenant on one node: its state, its quotas, and what it uses of them.
//
// Purpose: all shards share a tenant's quotas, so a tenant with one busy client gets the whole of
// each. Owner: Registry, and the shards that have sessions of the tenant. Thread: any; counting a
// message takes no lock.
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <string>

#include "broker/access/tenants/spec.h"
#include "broker/base/counter.h"
#include "broker/base/mutex.h"
#include "broker/base/rate.h"
#include "broker/base/types.h"

namespace skein::tenants {

// kUnknown: it was deleted, or its sessions were loaded before the catalog.
enum class State : uint8_t { kUnknown, kEnabled, kDisabled, kDeleting };

// Indexes of Figures. The first kCounters only grow.
enum Figure : uint8_t {
  kMessagesIn,
  kBytesIn,
  kMessagesOut,
  kBytesOut,
  kDropped,
  kQuotaHits,
  kConnections,
  kSessions,
  kQueuedBytes,
  kRetainedBytes,
};
inline constexpr size_t kCounters = kConnections;

struct FigureField {
  const char* name;
  const char* help;
};
inline constexpr auto kFigures = std::to_array<FigureField>({
    {"messages_received", "PUBLISH from the tenant's clients."},
    {"received_bytes", "Payload bytes from the tenant's clients."},
    {"messages_sent", "PUBLISH to the tenant's clients."},
    {"sent_bytes", "Payload bytes to the tenant's clients."},
    {"messages_dropped", "The tenant's messages that queues have lost at a bound."},
    {"quota_hits", "Times that a quota of the tenant has acted."},
    {"connections", "Connected clients of the tenant that this node serves."},
    {"sessions", "Sessions of the tenant."},
    {"queued_bytes", "Bytes of the tenant's messages in durable queues, and of its streams."},
    {"retained_bytes", "Bytes that the tenant's clients have retained; the same on all nodes."},
});
using Figures = std::array<uint64_t, kFigures.size()>;

class Tenant {
 public:
  struct alignas(64) Counters : std::array<Counter, kCounters> {
    void CountPublish(size_t payload_bytes) {
      (*this)[kMessagesIn].Add();
      (*this)[kBytesIn].Add(payload_bytes);
    }
  };

  Tenant(std::string name, std::string prefix)
      : name_(std::move(name)), prefix_(std::move(prefix)) {}

  const std::string& name() const { return name_; }
  const std::string& prefix() const { return prefix_; }  // of its topics
  State state() const { return state_; }
  uint64_t quota(Quota which) const { return quotas_[static_cast<size_t>(which)]; }
  bool has_rate() const { return quota(Quota::kPublishRate) + quota(Quota::kPublishBytes) > 0; }
  // When the name's last deletion ended, or 0. Older logins, wills and messages are void.
  TimeMs deleted_at() const { return deleted_at_; }
  // Returns true if the tenant is being deleted, or has been deleted since that time.
  bool IsErased(TimeMs since) const { return state_ == State::kDeleting || since < deleted_at_; }
  bool is_deleted() const { return state_ == State::kUnknown && deleted_at_ != 0; }

  // spec: null if the tenant does not exist.
  void Apply(const Spec* spec);
  void NoteDeleted(TimeMs at);

  // Only that shard may add to them. They live as long as the tenant.
  Counters* CountersOf(ShardId shard);
  // Without kRetainedBytes, which the retained store knows.
  Figures figures() const;

  struct Queues {
    uint64_t excess = 0;     // bytes that the node has to free; 0: the quota holds
    bool roomy = true;       // an eighth of the quota is free
    bool overdrawn = false;  // the queues that can be cut hold more than quota and overdraft()
  };
  // Cutting a queue takes a moment, in which the queues may grow by so many bytes.
  uint64_t overdraft() const { return std::max(quota(Quota::kQueuedBytes) / 4, uint64_t{2} << 20); }
  // Takes the bytes that a shard's queues hold. `inherited` of them have come with a partition
  // since the last call. Those count only as far as there is room, so a change of owner cuts no
  // queue.
  Queues ReportQueues(ShardId shard, uint64_t bytes, uint64_t inherited);
  // Takes the bytes of a shard's streams, which get only the room that the queues leave. Returns
  // how many of them that shard has to free.
  uint64_t ReportStreams(ShardId shard, uint64_t bytes);
  // Returns true if the node would still be roomy with so many bytes in that shard's queues.
  bool StaysRoomy(ShardId shard, uint64_t bytes) const;
  uint64_t stream_bytes() const;
  struct Survey {
    uint64_t largest = UINT64_MAX;  // of the queues, each counted up to its cap
    uint64_t beyond_caps = 0;
  };
  // Takes a shard's survey. Returns that of all other shards, whose `largest` is an upper bound.
  Survey ReportSurvey(ShardId shard, Survey own);

  std::atomic<uint64_t> connections{0};
  std::atomic<uint64_t> sessions{0};
  SharedRates published;

 private:
  struct Part {
    Counters counters;
    uint64_t queued = 0;
    uint64_t in_streams = 0;
    uint64_t exempt = 0;  // of `queued`
    Survey survey;        // known only while the tenant is over its quota
  };

  const std::string name_;
  const std::string prefix_;
  std::atomic<State> state_{State::kUnknown};
  std::array<std::atomic<uint64_t>, kQuotas.size()> quotas_{};
  std::atomic<TimeMs> deleted_at_{0};
  mutable Mutex mutex_;
  std::map<ShardId, Part> parts_ ABSL_GUARDED_BY(mutex_);
  Figures before_deletion_ ABSL_GUARDED_BY(mutex_) = {};
};

}  // namespace skein::tenants
