// The node's storage: on disk, or in memory if there is no data directory.
//
// Purpose: opens the store that the configuration asks for, and gives the broker its ports. Owner
// and thread: main. Life: Open() before the broker starts, Stop() after it has stopped.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "broker/base/backup_store.h"
#include "broker/shard/node/broker.h"
#include "cluster/transition/start_guard.h"
#include "cmd/skeinmqd/flags.h"
#include "storage/memory/retained_store.h"
#include "storage/rocksdb/store.h"

namespace skein {

class Stores {
 public:
  absl::Status Open(const config::Options& options, const shard::BrokerOptions& broker, Logger* log,
                    std::shared_ptr<rocksdb::FileSystem> file_system);
  void Connect(shard::BrokerPorts* ports);

  // Returns null if there is no data directory.
  BackupStore* backup() { return disk_ == nullptr ? nullptr : disk_->backups(); }
  absl::Status RaiseFormat(uint32_t version) {
    return disk_ == nullptr ? absl::OkStatus() : disk_->database()->RaiseFormat(version);
  }
  // Null: nothing is written to disk.
  storage::Store* disk() { return disk_.get(); }
  // The memory of the database's block cache and write buffers, in bytes. Any thread, until Stop().
  uint64_t memory() { return disk_ == nullptr ? 0 : disk_->database()->memory(); }
  // The most that a checkpoint takes now besides that.
  uint64_t checkpoint_memory() {
    return disk_ == nullptr ? 0 : disk_->database()->checkpoint_memory();
  }

  void Stop() {
    if (disk_ != nullptr) disk_->Stop();
  }

 private:
  std::unique_ptr<storage::MemoryRetainedStore> memory_;
  std::unique_ptr<storage::Store> disk_;
};

// The arguments have to outlive the guard.
std::unique_ptr<cluster::StartGuard> MakeStartGuard(const config::Options& options,
                                                    const shard::BrokerOptions& broker,
                                                    Logger* log);

}  // namespace skein
