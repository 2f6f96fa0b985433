#include "cmd/skeinmqd/broker_options.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <utility>

#include "broker/access/users/validators.h"
#include "broker/base/cache_bytes.h"
#include "broker/server/config/checks.h"
#include "broker/server/config/disk_quotas.h"
#include "broker/server/process/process_limits.h"
#include "storage/rocksdb/data_dir.h"

namespace skein {
namespace {

shard::ListenerInfo InfoOf(const config::Listener& listener) {
  shard::ListenerInfo info;
  info.name = listener.name;
  info.allow_anonymous = listener.allow_anonymous;
  info.max_connections = listener.max_connections;
  info.tenant = listener.tenant;
  info.http = listener.http();
  info.mounts_response_topic = listener.mount_response_topic;
  info.max_handshakes = listener.max_handshakes;
  info.tcp_keep_alive = listener.tcp_keep_alive;
  info.publish_rate = listener.publish_rate;
  info.publish_bytes = listener.publish_bytes;
  info.publish_patience_ms = TimeMs{listener.publish_patience} * 1'000;
  info.total_publish_rate = listener.total_publish_rate;
  info.total_publish_bytes = listener.total_publish_bytes;
  if (info.total_publish_rate > 0 || info.total_publish_bytes > 0)
    info.total = std::make_shared<SharedRates>();
  return info;
}

// Without a disk queues and retained messages are in the memory that clients may use, too, and are
// not to fill it.
void FitToMemory(bool on_disk, Limits* limits) {
  limits->max_client_memory = ClientMemoryOf(limits->max_client_memory, process::MemoryLimit());
  if (on_disk) return;
  const uint64_t part = limits->max_client_memory / 4;
  limits->max_total_queued_bytes = std::min(limits->max_total_queued_bytes, part);
  limits->max_connector_queued_bytes = std::min(limits->max_connector_queued_bytes, part / 2);
  limits->max_retained_bytes = std::min(limits->max_retained_bytes, part);
}

// The folder may not exist yet. Returns 0 if the size is not known.
uint64_t DiskSizeAt(const std::string& folder) {
  std::error_code error;
  std::filesystem::path path = std::filesystem::absolute(folder, error);
  while (path.has_relative_path() && !std::filesystem::exists(path, error))
    path = path.parent_path();
  const std::filesystem::space_info disk = std::filesystem::space(path, error);
  return error ? 0 : disk.capacity;
}

config::Disk DiskOf(const config::Config& config) {
  if (config.data_dir.empty()) return {};
  const absl::StatusOr<storage::Format> format = storage::ReadFormat(config.data_dir);
  const uint32_t copies = config.cluster_copies != 0 ? config.cluster_copies : kDefaultCopies;
  return {DiskSizeAt(config.data_dir), config.coordinator() != nullptr ? copies : 1,
          format.ok() && !format->quotas_from_disk};
}

// Both grow in whole multiples of their defaults, so that similar machines get the same limits.
void GrowRetainedLimits(const std::string& data_dir, Limits* limits) {
  constexpr uint64_t kMemoryAMessage = 500;  // the index takes a quarter; half with expiries
  const auto grow = [](uint64_t room, uint64_t* limit) {
    *limit *= std::max<uint64_t>(room / *limit, 1);
  };
  if (limits->derives_retained_messages)
    grow(limits->max_client_memory / kMemoryAMessage, &limits->max_retained_messages);
  if (limits->derives_retained_bytes) grow(DiskSizeAt(data_dir) / 8, &limits->max_retained_bytes);
}

Limits LimitsInUse(const config::Config& config) {
  Limits limits = config.limits;
  FitToMemory(!config.data_dir.empty(), &limits);
  GrowRetainedLimits(config.data_dir, &limits);
  config::DeriveQuotas(DiskOf(config), &limits);
  return limits;
}

}  // namespace

config::Config WithDerivedValues(config::Config config, const shard::BrokerOptions& running) {
  const users::UserLimits of_users =
      users::FitToMemory({config.max_users, config.max_user_bytes}, process::MemoryLimit());
  config.limits = LimitsInUse(config);
  config.max_users = of_users.max_users;
  config.max_user_bytes = of_users.max_bytes;
  config.shards = running.shards;
  return config;
}

shard::Definitions MakeDefinitions(const config::Config& config) {
  shard::Definitions made;
  made.limits = LimitsInUse(config);
  made.queues = config.queues;
  made.auto_subscribe = config.auto_subscribe;
  made.queue_rules = connectors::WithConnectorRules(config.queue_rules, config.connectors);
  made.origin_filters = connectors::OriginFilters(config.connectors);
  made.connectors.emplace();
  for (const connectors::Spec& spec : config.connectors)
    made.connectors->insert(spec.name);
  made.streams = config.streams;
  for (const DeclaredStream& stream : config.streams)
    made.origin_filters.insert(made.origin_filters.end(), stream.from.begin(), stream.from.end());
  made.checks = config::ChecksOf(config);
  made.presence = config.presence_events;
  for (const config::ReceiptRule& rule : config.receipts)
    made.receipt_filters.insert(made.receipt_filters.end(), rule.topics.begin(), rule.topics.end());
  for (const config::StampRule& rule : config.stamps)
    made.stamps.push_back({rule.topics, stamps::Stamps(rule.with)});
  for (const config::TopicLimit& limit : config.topic_limits)
    made.topic_limits.push_back({limit.filter, limit.publish_rate, limit.publish_bytes});
  for (const config::TopicMetric& metric : config.topic_metrics)
    made.topic_meters.push_back({metric.filter});
  made.has_users = !config.authentication.empty();
  for (const config::Listener& listener : config.listeners)
    made.has_users |= !listener.tenant.empty();
  return made;
}

shard::BrokerOptions MakeBrokerOptions(const config::Config& config, security::Security* security) {
  shard::BrokerOptions options;
  static_cast<shard::Definitions&>(options) = MakeDefinitions(config);
  const unsigned cores = process::CpuLimit();
  options.shards = static_cast<ShardId>(config.shards != 0 ? config.shards : cores);
  options.node_name = config.node_id;
  options.client_events = config.sys_client_events;
  options.queue_prefix = config.queue_prefix;
  options.move_wait_ms = config.cluster_move_wait_ms;
  options.qos0_after_ms = TimeMs{config.share_qos0_after} * 1'000;
  options.shares.usual = config.share_strategy;
  options.shares.groups.insert(config.share_groups.begin(), config.share_groups.end());
  for (size_t i = 0; i < config.listeners.size(); ++i) {
    const config::Listener& listener = config.listeners[i];
    shard::BrokerListener made;
    made.endpoint = {listener.address.host, listener.address.port};
    made.info = InfoOf(listener);
    made.make_transport = security->TransportOf(i);
    options.listeners.push_back(std::move(made));
  }
  return options;
}

}  // namespace skein
