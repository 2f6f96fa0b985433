#include "cmd/skeinmqd/stores.h"

#include <utility>

#include "broker/base/status.h"
#include "broker/net/clock.h"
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

std::unique_ptr<cluster::StartGuard> MakeStartGuard(const config::Options& options,
                                                    const shard::BrokerOptions& broker,
                                                    Logger* log) {
  const config::Config& config = options.config;
  cluster::StartGuard::Options guard;
  guard.data_dir = config.data_dir;
  guard.node = config.node_id;
  for (const config::ClusterPeer& peer : config.cluster_peers)
    guard.peers.push_back(peer.node);
  guard.has_coordinator = config.coordinator() != nullptr;
  guard.has_queues =
      !config.connectors.empty() || !config.queues.empty() || !config.streams.empty();
  guard.lose_sessions = config.cluster_lose_sessions;
  guard.partitions = broker.partitions;
  guard.now = net::Clock::Wall();
  guard.with_store = [&options, &broker, log](const cluster::StartGuard::StoreTask& task) {
    Stores stores;
    const absl::Status opened = stores.Open(options, broker, log, nullptr);
    return opened.ok() ? task(stores.disk()) : opened;
  };
  guard.log = log;
  return std::make_unique<cluster::StartGuard>(std::move(guard));
}

}  // namespace skein
