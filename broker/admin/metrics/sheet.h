// The figures of one scrape, and their text.
//
// Purpose: families of metrics as Prometheus has them, filled by who knows the figures. A family
// that has no value now is named all the same, so that what there is can be looked up on any node.
// Owner: whoever answers a scrape; made anew for each. Thread: confined to it. Limits: the callers'
// labels, which have few values.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/base/counter.h"
#include "prometheus/metric_family.h"

namespace skein::metrics {

using Labels = std::vector<std::pair<std::string, std::string>>;

// The value of a metric, which any number, counter or gauge converts to.
struct Figure {
  // NOLINTBEGIN(google-explicit-constructor)
  Figure(auto value) : number(static_cast<double>(value)) {}
  Figure(const Counter& counter) : Figure(counter.value()) {}
  Figure(const Gauge& gauge) : Figure(gauge.value()) {}
  // NOLINTEND(google-explicit-constructor)

  double number;
};

// One family that is being filled; as long as its sheet, until the next one is begun.
class Family {
 public:
  explicit Family(prometheus::MetricFamily* family) : family_(*family) {}

  Family& Set(Figure value) { return Set({}, value); }
  Family& Set(const Labels& labels, Figure value);
  // unit: what one of the histogram's units is in the base unit of the metric.
  template <int kFirst, int kLast>
  Family& Set(const Labels& labels, const Histogram<kFirst, kLast>& histogram, double unit) {
    prometheus::ClientMetric::Histogram& shown = Add(labels).histogram;
    for (size_t i = 0; i < histogram.kBuckets; ++i) {
      shown.sample_count += histogram.bucket(i);
      // The last count has no bound: the serializer adds that bucket.
      if (i + 1 < histogram.kBuckets)
        shown.bucket.push_back({shown.sample_count, histogram.BoundOf(i) * unit});
    }
    shown.sample_sum = static_cast<double>(histogram.sum()) * unit;
    return *this;
  }

 private:
  prometheus::ClientMetric& Add(const Labels& labels);

  prometheus::MetricFamily& family_;
};

class Sheet {
 public:
  Family Counter(std::string_view name, std::string_view help) {
    return Begin(name, help, prometheus::MetricType::Counter);
  }
  Family Gauge(std::string_view name, std::string_view help) {
    return Begin(name, help, prometheus::MetricType::Gauge);
  }
  Family Histogram(std::string_view name, std::string_view help) {
    return Begin(name, help, prometheus::MetricType::Histogram);
  }

  // With one value, and no labels.
  void Counter(std::string_view name, std::string_view help, Figure value) {
    Counter(name, help).Set(value);
  }
  void Gauge(std::string_view name, std::string_view help, Figure value) {
    Gauge(name, help).Set(value);
  }

  std::vector<prometheus::MetricFamily> Take() { return std::move(families_); }

 private:
  Family Begin(std::string_view name, std::string_view help, prometheus::MetricType type);

  std::vector<prometheus::MetricFamily> families_;
};

inline constexpr double kMicro = 1e-6;
inline constexpr double kMilli = 1e-3;

std::string TextOf(const std::vector<prometheus::MetricFamily>& families);

}  // namespace skein::metrics
