// The routes of one link, between the shards and the thread that runs its gRPC stream.
//
// Purpose: one queue for each sending shard, in each direction, so that no shard's routes wait for
// another shard's whole table. Owner: shared by the link, its stream and the shards. Thread: as the
// sections say; hooks are called on the caller's thread, without the lock. Life: one incarnation of
// a link. Limits: shards limit what they send (Unsent()). At kMostUntaken the stream is not read,
// and gRPC's flow control holds the peer back. That cannot deadlock: a connection waits only while
// its queue is empty, so the connections whose batches fill the queues go on and make room.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/shard/topology/route_stream.h"

namespace skein::cluster {

class RouteQueues final : public shard::RouteStream {
 public:
  // A frame ends with the batch that takes it to this size.
  static constexpr size_t kFrameBytes = size_t{256} << 10;
  static constexpr size_t kMostUntaken = size_t{4} << 20;

  struct Hooks {
    // Called when a frame is ready after NextFrame() returned none, when there is room after
    // HasRoom() returned false, and when the queues are closed.
    std::function<void()> wake_stream;
    // Called when a batch arrives from a shard for which Take() last returned nothing.
    std::function<void(ShardId from)> wake_reader;
  };
  RouteQueues(ShardId shards, ShardId peer_shards, Hooks hooks);

  // --- the shards' threads
  void Send(std::vector<shard::RouteBatch>* batches) override;
  size_t Unsent(ShardId from) const override;
  std::optional<shard::RouteBatch> Take(ShardId from) override;

  // --- the stream's thread
  // A batch of each shard in turn. Empty: there is nothing to send.
  std::vector<shard::RouteBatch> NextFrame();
  bool HasRoom();
  // Returns false if the batch names a shard that one of the nodes does not have.
  bool Add(shard::RouteBatch batch);

  // --- any thread
  // The link has ended: nothing more is sent. What has arrived can still be taken.
  void Close();
  bool closed() const;

 private:
  struct Outgoing {
    std::deque<shard::RouteBatch> batches;
    size_t bytes = 0;
  };
  struct Incoming {
    std::deque<shard::RouteBatch> batches;
    bool awaited = false;
  };

  const Hooks hooks_;
  mutable Mutex mutex_;
  std::vector<Outgoing> outgoing_ ABSL_GUARDED_BY(mutex_);  // by this node's shard
  std::vector<Incoming> incoming_ ABSL_GUARDED_BY(mutex_);  // by the peer's shard
  size_t next_sender_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t untaken_ ABSL_GUARDED_BY(mutex_) = 0;
  bool frame_awaited_ ABSL_GUARDED_BY(mutex_) = false;
  bool room_awaited_ ABSL_GUARDED_BY(mutex_) = false;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::cluster
