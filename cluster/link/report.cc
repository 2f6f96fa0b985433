#include "cluster/link/report.h"

#include <algorithm>

namespace skein::cluster {

v1::Report ToWire(const NodeReport& report) {
  v1::Report wire;
  wire.set_lease_ms(report.lease_ms);
  wire.set_ailing(report.ailing);
  wire.set_ready(report.ready);
  wire.set_aside(report.aside);
  wire.set_queued_bytes(report.queues.used);
  wire.set_queue_quota(report.queues.quota);
  wire.mutable_largest_partitions()->insert(report.queues.largest_partitions.begin(),
                                            report.queues.largest_partitions.end());
  wire.set_copy_problem(report.copy_problem);
  wire.mutable_logs()->insert(report.logs.begin(), report.logs.end());
  for (const auto& [node, clog] : report.clogs)
    (*wire.mutable_clogs())[node] = static_cast<uint32_t>(clog);
  return wire;
}

NodeReport FromWire(const v1::Report& wire, uint32_t partitions) {
  constexpr TimeMs kLongestLeaseMs = 3'600'000;
  constexpr size_t kLongestProblem = 1'024;
  NodeReport report{std::clamp<TimeMs>(wire.lease_ms(), 0, kLongestLeaseMs), wire.ailing(),
                    wire.ready(), wire.aside()};
  report.queues = {wire.queued_bytes(), wire.queue_quota()};
  for (const auto& [partition, bytes] : wire.largest_partitions()) {
    if (partition < partitions) report.queues.largest_partitions[partition] = bytes;
  }
  if (wire.copy_problem().size() <= kLongestProblem) report.copy_problem = wire.copy_problem();
  for (const auto& [partition, end] : wire.logs()) {
    if (partition < partitions) report.logs[partition] = end;
  }
  for (const auto& [node, clog] : wire.clogs()) {
    if (node < shard::kMaxNodes && clog > 0 && clog <= static_cast<uint32_t>(Clog::kLasting))
      report.clogs[static_cast<shard::NodeNumber>(node)] = static_cast<Clog>(clog);
  }
  return report;
}

}  // namespace skein::cluster
