#include "broker/admin/cluster/slow_disks.h"

#include <algorithm>

#include "absl/algorithm/container.h"

namespace skein::admin {
namespace {

constexpr uint64_t kSlowSyncMicros = 20'000;
constexpr double kSlowSyncFactor = 5;

template <class Number>
Number MedianOf(std::vector<Number> values) {
  absl::c_sort(values);
  return (values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2;
}

}  // namespace

void SyncTimes::Add(uint64_t syncs, uint64_t micros) {
  const MutexLock lock(mutex_);
  samples_.push_back({syncs, micros});
  if (samples_.size() > kSamples) samples_.pop_front();
}

std::optional<uint64_t> SyncTimes::TypicalMicros() {
  const MutexLock lock(mutex_);
  std::vector<uint64_t> means;
  for (size_t i = 1; i < samples_.size(); ++i) {
    const uint64_t syncs = samples_[i].syncs - samples_[i - 1].syncs;
    if (syncs > 0) means.push_back((samples_[i].micros - samples_[i - 1].micros) / syncs);
  }
  if (means.size() < kLeastBusySamples) return std::nullopt;
  return MedianOf(means);
}

// The median is taken of speeds, so that the faster of two nodes sets it.
void MarkSlowDisks(std::vector<ops::Member>* members) {
  std::vector<double> speeds;
  for (const ops::Member& member : *members) {
    if (member.sync_micros)
      speeds.push_back(1 / std::max(static_cast<double>(*member.sync_micros), 1.0));
  }
  if (speeds.empty()) return;
  const double usual_micros = 1 / MedianOf(speeds);
  for (ops::Member& member : *members) {
    const uint64_t micros = member.sync_micros.value_or(0);
    if (micros > kSlowSyncMicros && static_cast<double>(micros) > kSlowSyncFactor * usual_micros)
      member.slow_disk = true;
  }
}

}  // namespace skein::admin
