#include "broker/shard/topology/node_queues.h"

#include <algorithm>
#include <utility>

namespace skein::shard {
namespace {

class LockedPayloads final : public session::NodePayloads {
 public:
  void Add(const session::QueuedPayload& payload) override {
    const MutexLock lock(mutex_);
    counts_.Add(payload);
    bytes_.store(counts_.bytes(), std::memory_order_relaxed);
  }
  void Remove(const session::QueuedPayload& payload) override {
    const MutexLock lock(mutex_);
    counts_.Remove(payload);
    bytes_.store(counts_.bytes(), std::memory_order_relaxed);
  }
  uint32_t holders(uint64_t key) const override {
    const MutexLock lock(mutex_);
    return counts_.holders(key);
  }
  uint64_t bytes() const override { return bytes_.load(std::memory_order_relaxed); }

 private:
  mutable Mutex mutex_;
  session::PayloadCounts counts_ ABSL_GUARDED_BY(mutex_);
  std::atomic<uint64_t> bytes_{0};
};

std::shared_ptr<session::NodeAccount> MakeNodeAccount() {
  auto account = std::make_shared<session::NodeAccount>();
  account->payloads = std::make_unique<LockedPayloads>();
  return account;
}

}  // namespace

NodeQueues::NodeQueues(ShardId shards)
    : seats_(shards), payloads_(std::make_shared<LockedPayloads>()), outbox_(MakeNodeAccount()) {}

std::shared_ptr<session::NodeAccount> NodeQueues::AccountOf(const std::string& user) {
  const MutexLock lock(mutex_);
  if (accounts_.size() > tidy_accounts_at_) {
    absl::erase_if(accounts_, [](const auto& each) { return each.second.expired(); });
    tidy_accounts_at_ = 2 * accounts_.size();
  }
  std::weak_ptr<session::NodeAccount>& known = accounts_[user];
  std::shared_ptr<session::NodeAccount> account = known.lock();
  if (account == nullptr) known = account = MakeNodeAccount();
  return account;
}

void NodeQueues::Publish(ShardId shard, const Usage& usage) {
  seats_[shard].bytes.store(usage.bytes, std::memory_order_release);
  seats_[shard].message_bytes.store(usage.message_bytes, std::memory_order_relaxed);
}

NodeQueues::Usage NodeQueues::OthersThan(ShardId shard) const {
  Usage sum;
  for (size_t other = 0; other < seats_.size(); ++other) {
    if (other == shard) continue;
    const Seat& seat = seats_[other];
    sum.bytes += seat.bytes.load(std::memory_order_acquire);
    sum.message_bytes =
        std::max(sum.message_bytes, seat.message_bytes.load(std::memory_order_relaxed));
  }
  return sum;
}

void NodeQueues::PublishStreams(ShardId shard, const Streams& streams) {
  seats_[shard].stream_bytes.store(streams.bytes, std::memory_order_relaxed);
  seats_[shard].largest_stream.store(streams.largest, std::memory_order_relaxed);
}

NodeQueues::Streams NodeQueues::streams() const {
  Streams all;
  for (const Seat& seat : seats_) {
    all.bytes += seat.stream_bytes.load(std::memory_order_relaxed);
    all.largest = std::max(all.largest, seat.largest_stream.load(std::memory_order_relaxed));
  }
  return all;
}

std::map<uint32_t, uint64_t> NodeQueues::largest_partitions() const {
  const MutexLock lock(mutex_);
  return largest_partitions_;
}

void NodeQueues::NotePartitions(std::vector<uint64_t> bytes_by_partition) {
  std::map<uint32_t, uint64_t> largest;
  while (largest.size() < kLargestPartitions) {
    const auto most = std::max_element(bytes_by_partition.begin(), bytes_by_partition.end());
    if (most == bytes_by_partition.end() || *most == 0) break;
    largest[static_cast<uint32_t>(most - bytes_by_partition.begin())] = std::exchange(*most, 0);
  }
  const MutexLock lock(mutex_);
  largest_partitions_ = std::move(largest);
}

// The room comes first, so that no shard sees the lower quota without it.
void NodeQueues::SetQuota(uint64_t bytes) {
  const MutexLock lock(mutex_);
  extra_.fetch_add(quota() - std::min(quota(), bytes), std::memory_order_release);
  quota_.store(bytes, std::memory_order_release);
}

void NodeQueues::Borrow(uint64_t bytes) {
  if (bytes == borrowed()) return;
  {
    const MutexLock lock(mutex_);
    borrowed_.store(bytes, std::memory_order_relaxed);
    extra_.store(std::max(extra(), bytes), std::memory_order_release);
  }
  WakeAll();
}

// One step under the mutex, so that GiveBack() never sees the room without the queues.
void NodeQueues::Inherit(ShardId shard, const Usage& usage, uint64_t bytes) {
  const MutexLock lock(mutex_);
  extra_.fetch_add(bytes, std::memory_order_release);
  Publish(shard, usage);
  Signal();
}

void NodeQueues::GiveBack(absl::FunctionRef<uint64_t(uint64_t used)> needed) {
  const MutexLock lock(mutex_);
  extra_.store(std::max(borrowed(), std::min(extra(), needed(used()))), std::memory_order_release);
}

void NodeQueues::WakeAll() {
  Signal();
  for (const Seat& seat : seats_) {
    if (seat.wake) seat.wake();
  }
}

void NodeQueues::OpenRound() {
  {
    const MutexLock lock(mutex_);
    if (awaited_ > 0) return;
    awaited_ = seats_.size();
    round_.fetch_add(1, std::memory_order_release);
  }
  WakeAll();
}

void NodeQueues::Report(const Holdings& holdings) {
  {
    const MutexLock lock(mutex_);
    sum_.Add(holdings);
    if (--awaited_ > 0) return;
    result_ = std::make_shared<const Holdings>(std::exchange(sum_, {}));
    closed_ = round();
  }
  WakeAll();
}

std::shared_ptr<const Holdings> NodeQueues::ResultOf(uint64_t round) const {
  const MutexLock lock(mutex_);
  return closed_ == round ? result_ : nullptr;
}

}  // namespace skein::shard
