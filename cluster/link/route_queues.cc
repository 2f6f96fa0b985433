#include "cluster/link/route_queues.h"

#include <utility>

namespace skein::cluster {

using shard::RouteBatch;

RouteQueues::RouteQueues(ShardId shards, ShardId peer_shards, Hooks hooks)
    : hooks_(std::move(hooks)), outgoing_(shards), incoming_(peer_shards) {}

void RouteQueues::Send(std::vector<RouteBatch>* batches) {
  bool wake = false;
  {
    const MutexLock lock(mutex_);
    if (!closed_) {
      for (RouteBatch& batch : *batches) {
        Outgoing& queue = outgoing_[batch.from];
        queue.bytes += batch.bytes;
        queue.batches.push_back(std::move(batch));
      }
      wake = std::exchange(frame_awaited_, false);
    }
  }
  batches->clear();
  if (wake) hooks_.wake_stream();
}

size_t RouteQueues::Unsent(ShardId from) const {
  const MutexLock lock(mutex_);
  return outgoing_[from].bytes;
}

std::optional<RouteBatch> RouteQueues::Take(ShardId from) {
  std::optional<RouteBatch> batch;
  bool wake = false;
  {
    const MutexLock lock(mutex_);
    if (from >= incoming_.size()) return std::nullopt;
    Incoming& queue = incoming_[from];
    queue.awaited = queue.batches.empty();
    if (queue.awaited) return std::nullopt;
    batch = std::move(queue.batches.front());
    queue.batches.pop_front();
    untaken_ -= batch->bytes;
    wake = untaken_ < kMostUntaken && std::exchange(room_awaited_, false);
  }
  if (wake) hooks_.wake_stream();
  return batch;
}

std::vector<RouteBatch> RouteQueues::NextFrame() {
  std::vector<RouteBatch> frame;
  size_t bytes = 0;
  const MutexLock lock(mutex_);
  for (size_t empty = 0; empty < outgoing_.size() && bytes < kFrameBytes;) {
    Outgoing& queue = outgoing_[next_sender_];
    next_sender_ = (next_sender_ + 1) % outgoing_.size();
    if (queue.batches.empty()) {
      ++empty;
      continue;
    }
    empty = 0;
    bytes += queue.batches.front().bytes;
    queue.bytes -= queue.batches.front().bytes;
    frame.push_back(std::move(queue.batches.front()));
    queue.batches.pop_front();
  }
  frame_awaited_ = frame.empty();
  return frame;
}

bool RouteQueues::HasRoom() {
  const MutexLock lock(mutex_);
  room_awaited_ = untaken_ >= kMostUntaken;
  return !room_awaited_;
}

bool RouteQueues::Add(RouteBatch batch) {
  const ShardId from = batch.from;
  bool wake = false;
  {
    const MutexLock lock(mutex_);
    if (from >= incoming_.size() || batch.to >= outgoing_.size()) return false;
    untaken_ += batch.bytes;
    incoming_[from].batches.push_back(std::move(batch));
    wake = std::exchange(incoming_[from].awaited, false);
  }
  if (wake) hooks_.wake_reader(from);
  return true;
}

void RouteQueues::Close() {
  std::vector<Outgoing> unsent;  // freed without the lock
  {
    const MutexLock lock(mutex_);
    if (std::exchange(closed_, true)) return;
    unsent = std::exchange(outgoing_, std::vector<Outgoing>(outgoing_.size()));
  }
  hooks_.wake_stream();
}

bool RouteQueues::closed() const {
  const MutexLock lock(mutex_);
  return closed_;
}

}  // namespace skein::cluster
