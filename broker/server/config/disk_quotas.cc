#include "broker/server/config/disk_quotas.h"

#include <algorithm>

namespace skein::config {

void DeriveQuotas(const Disk& disk, Limits* limits) {
  if (disk.bytes == 0) return;
  const auto derive = [&disk](uint64_t eighths, uint64_t* limit) {
    constexpr uint64_t kLeast = uint64_t{1} << 20;
    // In whole MiB, so that the figure is easy to read.
    const uint64_t part = disk.bytes / 8 * eighths / disk.copies / kLeast * kLeast;
    *limit = std::clamp(part, disk.had_fixed_quotas ? *limit : kLeast, Limits::kAnyBytes);
  };
  if (limits->derives_total_queued_bytes) derive(3, &limits->max_total_queued_bytes);
  if (limits->derives_outbox_bytes) derive(1, &limits->max_outbox_bytes);
  // The connectors' quota must not undercut the limit that an operator has given each of them.
  if (!limits->derives_connector_queued_bytes) return;
  if (limits->derives_total_connector_bytes) derive(1, &limits->max_total_connector_bytes);
  // One connector may fill the quota, and beyond that keep what a failover or a reload has brought.
  uint64_t& one = limits->max_connector_queued_bytes;
  if (limits->max_total_connector_bytes == Limits::kAnyBytes) {
    derive(1, &one);
  } else {
    one = std::max(one, limits->max_total_connector_bytes);
  }
}

}  // namespace skein::config
