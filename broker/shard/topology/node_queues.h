// What the durable sessions of all shards of a node hold.
//
// Purpose: all shards share the node's quota, so each publishes here how many bytes it holds. Near
// a bound a shard opens a round: every shard reports its heaviest users, and all get the sum. A
// node that takes over partitions gets extra room for their queues (docs/adr/0022). Thread: any;
// Publish(), Inherit() and Report() of a shard only on its own. Life cycle: SetWake() for each
// shard before any of them runs. Limits: one round at a time; what a shard reads of the others is
// as old as their last turn.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"
#include "broker/session/queue_budget.h"
#include "broker/shard/topology/holdings.h"

namespace skein::shard {

class NodeQueues {
 public:
  struct Usage {
    uint64_t bytes = 0;          // without large payloads
    uint64_t message_bytes = 0;  // size of the last message for a queue; over shards the maximum
  };

  static constexpr size_t kLargestPartitions = 32;

  explicit NodeQueues(ShardId shards);

  // wake: any thread; the shard takes a turn.
  void SetWake(ShardId shard, std::function<void()> wake) { seats_[shard].wake = std::move(wake); }

  void Publish(ShardId shard, const Usage& usage);
  Usage OthersThan(ShardId shard) const;
  // Bytes of the whole node, as its shards have published them.
  uint64_t used() const { return OthersThan(kNoSeat).bytes + payloads_->bytes(); }
  const std::shared_ptr<session::NodePayloads>& payloads() const { return payloads_; }

  // What streams can give up for the quota. They do so before any queue is cut.
  struct Streams {
    uint64_t bytes = 0;
    uint64_t largest = 0;
  };
  void PublishStreams(ShardId shard, const Streams& streams);
  Streams streams() const;

  // What a user holds on all shards. The account lasts while a shard refers to it.
  std::shared_ptr<session::NodeAccount> AccountOf(const std::string& user);
  // What the outboxes of all shards hold.
  const std::shared_ptr<session::NodeAccount>& outbox() const { return outbox_; }

  // The bytes of the kLargestPartitions largest partitions, as the last census has found them.
  std::map<uint32_t, uint64_t> largest_partitions() const;
  void NotePartitions(std::vector<uint64_t> bytes_by_partition);

  // The configured quota. A lower one raises extra() by the difference, so nothing gives way.
  void SetQuota(uint64_t bytes);
  uint64_t quota() const { return quota_.load(std::memory_order_acquire); }
  // Bytes by which the node's quota is raised. Read it after quota(), and after the usage.
  uint64_t extra() const { return extra_.load(std::memory_order_acquire); }
  // The part of extra() that is the quotas of the nodes whose partitions this node serves.
  uint64_t borrowed() const { return borrowed_.load(std::memory_order_relaxed); }
  void Borrow(uint64_t bytes);
  // Like Publish(), after the shard has loaded queues of `bytes`. Raises extra() by `bytes`.
  void Inherit(ShardId shard, const Usage& usage, uint64_t bytes);
  // Lowers extra() to what `needed(used())` says, but not below borrowed().
  void GiveBack(absl::FunctionRef<uint64_t(uint64_t used)> needed);

  // A counter that changes when every shard should check its quota again.
  uint64_t signal() const { return signal_.load(std::memory_order_acquire); }
  void Signal() { signal_.fetch_add(1, std::memory_order_release); }
  // Like Signal(), and also wakes sleeping shards.
  void WakeAll();

  // The number of the last round that was opened, from 1.
  uint64_t round() const { return round_.load(std::memory_order_acquire); }
  // Does nothing while a round waits for reports.
  void OpenRound();
  // Each shard calls this once a round.
  void Report(const Holdings& holdings);
  // Returns null if some shard has not reported yet.
  std::shared_ptr<const Holdings> ResultOf(uint64_t round) const;

 private:
  static constexpr ShardId kNoSeat = std::numeric_limits<ShardId>::max();

  struct alignas(64) Seat {
    std::atomic<uint64_t> bytes{0};
    std::atomic<uint64_t> message_bytes{0};
    std::atomic<uint64_t> stream_bytes{0};
    std::atomic<uint64_t> largest_stream{0};
    std::function<void()> wake;
  };

  std::vector<Seat> seats_;
  const std::shared_ptr<session::NodePayloads> payloads_;
  const std::shared_ptr<session::NodeAccount> outbox_;
  std::atomic<uint64_t> signal_{0};
  std::atomic<uint64_t> round_{0};     // written under the mutex
  std::atomic<uint64_t> quota_{0};     // likewise
  std::atomic<uint64_t> extra_{0};     // likewise
  std::atomic<uint64_t> borrowed_{0};  // likewise
  mutable Mutex mutex_;
  std::map<uint32_t, uint64_t> largest_partitions_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<std::string, std::weak_ptr<session::NodeAccount>> accounts_
      ABSL_GUARDED_BY(mutex_);
  size_t tidy_accounts_at_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t awaited_ ABSL_GUARDED_BY(mutex_) = 0;
  Holdings sum_ ABSL_GUARDED_BY(mutex_);
  uint64_t closed_ ABSL_GUARDED_BY(mutex_) = 0;
  std::shared_ptr<const Holdings> result_ ABSL_GUARDED_BY(mutex_);  // of round closed_
};

}  // namespace skein::shard
