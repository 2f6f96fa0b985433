// Reads pages of queues and of sessions for the shards.
//
// Purpose: a read may have to wait for the disk, so it is done on a thread of its own. A shard's
// requests of a kind are answered in their order, each when the state shows what the shard had
// recorded up to request.after. Sessions are read at a snapshot: the committer takes one when it
// has written all that it applied, so a page is a view of one moment. Thread: Ask() any; Applied()
// and NoteWanted() the committer's. Life: a request that is open at the destruction is never
// answered. Limits: a session asks for one page at a time, a shard for one a partition. Errors: a
// read that fails aborts the process.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/base/log.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"
#include "broker/session/store.h"
#include "broker/shard/replication/logs.h"
#include "broker/shard/replication/payloads.h"
#include "storage/rocksdb/signal.h"

namespace rocksdb {
class ManagedSnapshot;
}

namespace skein::storage {

class Database;
class PartitionStates;
class ShardLink;
class SharedLogs;
struct StoreStats;

class StateReader {
 public:
  using Snapshot = std::shared_ptr<rocksdb::ManagedSnapshot>;

  struct Parts {  // all outlive it
    Database* database = nullptr;
    PartitionStates* states = nullptr;
    const SharedLogs* shared = nullptr;
    std::vector<std::unique_ptr<ShardLink>>* links = nullptr;
    StoreStats* stats = nullptr;
  };
  explicit StateReader(const Parts& parts);
  ~StateReader();

  void Ask(ShardId shard, const session::QueueRead& request);
  void Ask(ShardId shard, const replication::PayloadRead& request);
  void Ask(ShardId shard, const replication::FramesRead& request);
  // The committer has to be woken for it.
  void Ask(ShardId shard, const session::SessionRead& request);
  void Ask(ShardId shard, const session::EntryRead& request);

  // The committer has to be woken for it. Later parts show the moment of the first one.
  void Ask(ShardId shard, const replication::StateRead& request);

  // A request was not taken up yet.
  bool waiting() const { return waiting_.load(std::memory_order_relaxed) > 0; }
  // True: Applied() needs a snapshot, for what has been asked for by now.
  bool NoteWanted();
  // ShardLink::applied() of a shard moved. The snapshot, if there is one, shows all of it.
  void Applied(const Snapshot& snapshot);

 private:
  template <class Request>
  struct AtOnce {
    Request request;
    Snapshot snapshot;   // null: it waits for one
    bool noted = false;  // the next snapshot is for it
  };
  struct Asked {
    std::deque<session::QueueRead> queues;
    // Those that wait for no record. Behind the others they would wait for copies, and a node that
    // starts links with its copies only when it has read its partitions.
    std::deque<session::QueueRead> old_queues;
    std::deque<AtOnce<session::SessionRead>> sessions;
    std::deque<AtOnce<session::EntryRead>> entries;
    std::deque<AtOnce<replication::StateRead>> states;
    std::vector<replication::PayloadRead> payloads;
    std::vector<replication::FramesRead> frames;
    Snapshot copied;  // of the state that is read part by part
  };

  void Run();
  bool ServeSome();
  Asked TakeReady(size_t shard);
  void Serve(const std::deque<session::QueueRead>& asked, ShardLink* link);
  void Serve(const AtOnce<replication::StateRead>& asked, size_t shard);

  const Parts parts_;
  mutable Mutex mutex_;
  std::vector<Asked> asked_ ABSL_GUARDED_BY(mutex_);  // by shard
  std::atomic<uint64_t> waiting_{0};
  std::atomic<bool> stop_{false};
  Signal signal_;
  std::thread thread_;
};

}  // namespace skein::storage
