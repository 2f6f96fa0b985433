// What durable sessions may have on the disk.
//
// Purpose: counts the bytes of their messages, of all on this shard and of each user, and knows how
// near the whole node is to its quota. Clients without a user name count as one user, who has no
// share. Owner and thread: Quota, confined to the shard. Limits: Limits::max_total_queued_bytes for
// the node, raised by NodeQueues::extra(); Limits::UserQueuedBytes() for a user. Connectors have an
// instance of their own, with Limits::max_total_connector_bytes, which is never full() as a whole.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "broker/session/outbound.h"
#include "broker/shard/topology/node_queues.h"
#include "broker/shard/topology/options.h"

namespace skein::shard {

class QueueBudgets {
 public:
  // The node holds so much beyond its quota at least before all queues refuse. It is for short
  // queues, and for what arrives while a queue is being cut or its routes are being marked.
  static constexpr uint64_t kLeastOverdraft = uint64_t{64} << 20;

  enum class For : uint8_t { kClients, kConnectors };

  // node: null if this shard knows of no others. wake: see NodeQueues::SetWake().
  QueueBudgets(const ShardOptions& options, NodeQueues* node, std::function<void()> wake,
               For whom = For::kClients);

  // Under a lower quota, what is queued stays, as if it had been inherited.
  void SetLimits(const ShardOptions& options);

  const session::QueueBudget& all() const { return *all_; }
  session::QueueBudget& all() { return *all_; }
  NodeQueues& node() const { return node_; }
  bool of_connectors() const { return all_->of_connectors; }

  // Where a durable session of this user is counted.
  std::shared_ptr<session::QueueBudget> Of(std::string_view user);

  // A message of this size has come for a queue: the next one is expected to be like it.
  void NoteMessage(uint64_t cost) { message_bytes_ = cost; }
  // The other shards do not know yet what this one holds.
  bool untold() const { return all_->used != told_used_ || message_bytes_ != told_message_bytes_; }
  // It has grown so much that they must hear of it within this turn, as in a broadcast.
  bool has_grown() const { return all_->used > tell_at_; }
  // Tells them, and hears what they hold.
  void Exchange();

  // The node serves partitions of so many other nodes: it may use their quotas, too.
  void Borrow(size_t nodes) { node_.Borrow(nodes * own_quota_); }
  // Queues of so many bytes were just loaded with a partition: nothing gives way for them.
  void Inherit(uint64_t bytes);
  // The same for the bound of a user, one of whose sessions was just loaded.
  void InheritFor(std::string_view user);

  uint64_t quota() const { return quota_; }
  // Bytes of the whole node.
  uint64_t used() const { return all_->counted() + others_.bytes; }
  // Above this, the largest queues are full.
  uint64_t level() const { return level_; }
  bool over_level() const { return used() > level_; }
  // Returns true if a queue of `bytes` may have to give way, should the node hold `more`.
  bool Endangers(uint64_t bytes, uint64_t more) const;
  // Half of the overdraft is used up.
  bool far_over_quota() const { return used() > quota_ + (overdraft() / 2); }
  // Returns the size from which a queue is full, relative to the largest one. It falls from 1 at
  // level() to 1/64 at quota(), and to 0 beyond it.
  double FullFrom() const;
  // Messages that would have to wait are refused, until there is room for some.
  bool full() const { return full_; }

 private:
  uint64_t overdraft() const { return std::max(own_quota_ / 16, kLeastOverdraft); }
  // Those whose last session has gone.
  void Forget();
  // Returns what the other shards do not know yet, and notes that they do.
  NodeQueues::Usage Tell();
  void Judge();
  uint64_t MarginAt(uint64_t quota) const;
  static uint64_t LevelAt(uint64_t quota) { return quota - (quota / 16); }
  void SetUserMaximum(uint64_t bytes);
  // The maximum that leaves the user a little room above its queues.
  uint64_t JustAbove(const session::NodeAccount& user) const {
    return user.counted() + (own_user_maximum_ / 16);
  }
  // Raises the user's maximum to JustAbove(), but not beyond `at_most`.
  void Raise(const std::shared_ptr<session::NodeAccount>& user, uint64_t at_most);
  // A raised maximum falls as the user's queues shrink.
  void LowerRaised();

  static constexpr size_t kFew = 1'024;

  const std::unique_ptr<NodeQueues> alone_;
  NodeQueues& node_;
  const ShardId seat_;
  const uint64_t shards_;
  uint64_t own_quota_ = 0;  // NodeQueues::quota(), as of the last Judge()
  uint64_t own_user_maximum_ = 0;
  uint64_t quota_ = 0;
  uint64_t user_maximum_ = 0;
  uint64_t borrowed_ = 0;  // as user_maximum_ has it
  const std::shared_ptr<session::QueueBudget> all_ = std::make_shared<session::QueueBudget>();
  absl::flat_hash_map<std::string, std::weak_ptr<session::QueueBudget>> users_;
  absl::flat_hash_set<std::shared_ptr<session::NodeAccount>> raised_;  // by this shard
  size_t look_at_ = kFew;
  uint64_t message_bytes_ = 0;
  uint64_t told_used_ = 0;
  uint64_t tell_at_ = 0;
  uint64_t told_message_bytes_ = 0;
  NodeQueues::Usage others_;
  uint64_t level_ = 0;
  bool full_ = false;
};

}  // namespace skein::shard
