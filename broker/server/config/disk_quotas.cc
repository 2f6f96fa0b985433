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
  uint64_t& all = limits->max_total_connector_bytes;
  uint64_t& one = limits->max_connector_queued_bytes;
  if (limits->derives_total_connector_bytes) derive(1, &all);
  if (!limits->derives_connector_queued_bytes) {
    // The quota must not undercut what an operator has given to a queue and to its dead letters.
    if (limits->derives_total_connector_bytes) all = std::clamp(2 * one, all, Limits::kAnyBytes);
  } else if (all == Limits::kAnyBytes) {
    derive(1, &one);
  } else {
    // One connector may fill the quota, and beyond that keep what a failover or a reload has
    // brought.
    one = std::max(one, all);
  }
}

}  // namespace skein::config
