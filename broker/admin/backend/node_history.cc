#include "broker/admin/backend/node_history.h"

#include <algorithm>
#include <utility>

namespace skein::admin {
namespace {

// What was observed between two readings of a histogram.
ops::Latency LatencyBetween(const LatencyHistogram& before, const LatencyHistogram& after) {
  constexpr double kMicroseconds = 1e-6;
  LatencyHistogram gained;
  for (size_t i = 0; i < LatencyHistogram::kBuckets; ++i) {
    // Two that ask at the same time may come in the wrong order.
    const uint64_t times = std::max(after.bucket(i), before.bucket(i)) - before.bucket(i);
    // The last bucket has no bound: any greater value belongs there.
    const bool last = i + 1 == LatencyHistogram::kBuckets;
    const double value = last ? 2 * LatencyHistogram::BoundOf(i - 1) : LatencyHistogram::BoundOf(i);
    if (times > 0) gained.Observe(static_cast<uint64_t>(value), times);
  }
  if (gained.count() == 0) return {};
  return {gained.Quantile(0.5) * kMicroseconds, gained.Quantile(0.99) * kMicroseconds};
}

}  // namespace

void NodeHistory::Add(Sample sample) {
  MutexLock lock(mutex_);
  sample.figures = WithLatencies(sample);
  if (minutes_.empty() || sample.figures.time / 60'000 != minutes_.back().time / 60'000) {
    ops::NodeFigures& minute = minutes_.emplace_back(sample.figures);
    minute.latency.publish_ack = LatencyBetween(last_minute_.ack, sample.ack);
    minute.latency.publish_deliver = LatencyBetween(last_minute_.deliver, sample.deliver);
    last_minute_ = sample;
    if (minutes_.size() > kMinutes) minutes_.pop_front();
  }
  samples_.push_back(std::move(sample));
  if (samples_.size() > kSamples) samples_.pop_front();
}

ops::NodeFigures NodeHistory::FiguresOf(const Sample& sample) const {
  MutexLock lock(mutex_);
  return WithLatencies(sample);
}

std::vector<ops::NodeFigures> NodeHistory::All() const {
  MutexLock lock(mutex_);
  std::vector<ops::NodeFigures> all;
  for (const Sample& sample : samples_)
    all.push_back(sample.figures);
  return all;
}

std::vector<ops::NodeFigures> NodeHistory::Minutes() const {
  MutexLock lock(mutex_);
  return {minutes_.begin(), minutes_.end()};
}

ops::NodeFigures NodeHistory::WithLatencies(const Sample& sample) const {
  static const Sample kStart{};
  const Sample& before =
      samples_.empty() ? kStart
                       : samples_[samples_.size() - std::min(samples_.size(), kLatencySamples)];
  ops::NodeFigures figures = sample.figures;
  figures.latency.publish_ack = LatencyBetween(before.ack, sample.ack);
  figures.latency.publish_deliver = LatencyBetween(before.deliver, sample.deliver);
  return figures;
}

}  // namespace skein::admin
