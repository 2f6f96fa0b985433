#include "cmd/skeinmqd/stores.h"

#include <utility>

#include "broker/base/status.h"
#include "broker/net/file_limit.h"
#include "storage/memory/session_store.h"

namespace skein {

absl::Status Stores::Open(const config::Options& options, const shard::BrokerOptions& broker,
                          Logger* log, std::shared_ptr<rocksdb::FileSystem> file_system) {
  const config::Config& config = options.config;
  if (config.data_dir.empty()) {
    log->Log(
        LogLevel::kWarn, "store.none",
        {{"text", "data_dir is not set: sessions and retained messages end with the process"}});
    memory_ = std::make_unique<storage::MemoryRetainedStore>(broker.limits);
    return absl::OkStatus();
  }
  storage::StoreOptions store;
  store.database.data_dir = config.data_dir;
  store.database.block_cache_bytes = config.storage_block_cache_bytes;
  store.database.write_buffer_bytes = config.storage_write_buffer_bytes;
  store.database.max_open_files = static_cast<int>(net::StoreFiles(net::RaiseFileLimit()));
  store.database.repair = options.repair;
  store.database.file_system = std::move(file_system);
  store.database.log = log;
  store.shards = broker.shards;
  store.durability = static_cast<storage::Durability>(config.durability);
  store.checkpoint_bytes = config.storage_checkpoint_bytes;
  store.database.reserve_bytes = config.storage_reserve_bytes;
  store.limits = broker.limits;
  store.shared = !broker.rows.empty();
  ASSIGN_OR_RETURN(disk_, storage::Store::Open(store));
  return absl::OkStatus();
}

void Stores::Connect(shard::BrokerPorts* ports) {
  if (disk_ == nullptr) {
    ports->retained = memory_.get();
    ports->make_store = [](ShardId, std::function<void()> wake) {
      return std::make_unique<storage::MemorySessionStore>(std::move(wake));
    };
    return;
  }
  ports->retained = disk_->retained();
  ports->make_store = [disk = disk_.get()](ShardId shard, std::function<void()> wake) {
    return disk->MakeSessionStore(shard, std::move(wake));
  };
}

}  // namespace skein
