#include "broker/admin/metrics/sheet.h"

#include "prometheus/text_serializer.h"

namespace skein::metrics {

prometheus::ClientMetric& Family::Add(const Labels& labels) {
  prometheus::ClientMetric& metric = family_.metric.emplace_back();
  for (const auto& [name, value] : labels)
    metric.label.push_back({name, value});
  return metric;
}

Family& Family::Set(const Labels& labels, Figure value) {
  prometheus::ClientMetric& metric = Add(labels);
  if (family_.type == prometheus::MetricType::Counter) {
    metric.counter.value = value.number;
  } else {
    metric.gauge.value = value.number;
  }
  return *this;
}

Family Sheet::Begin(std::string_view name, std::string_view help, prometheus::MetricType type) {
  prometheus::MetricFamily& family = families_.emplace_back();
  family.name = name;
  family.help = help;
  family.type = type;
  return Family(&family);
}

std::string TextOf(const std::vector<prometheus::MetricFamily>& families) {
  return prometheus::TextSerializer().Serialize(families);
}

}  // namespace skein::metrics
