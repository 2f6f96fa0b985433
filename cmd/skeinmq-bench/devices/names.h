// The client ids and topics of one generator. No two generators of a fleet share any.
//
// `device` counts from 0 in each generator.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cmd/skeinmq-bench/options.h"

namespace skein::bench::devices {

class Names {
 public:
  // `options` outlives this.
  explicit Names(const Options& options) : options_(options) {}

  std::string DeviceId(uint32_t device) const;
  // Of a client that is no device, such as "worker".
  std::string ServiceId(std::string_view service, uint32_t number) const;

  std::vector<std::string> DeviceFilters(uint32_t device) const;
  // Successive values of `turn` match each of the device's filters in turn.
  std::string CommandTopic(uint32_t device, uint32_t turn) const;
  std::string StatusTopic(uint32_t device) const { return Topic(device, "status"); }
  std::string TelemetryTopic(uint32_t device) const;
  std::string WorkerFilter() const;

 private:
  // The level that stands for the device in its topics.
  std::string Level(uint32_t device) const;
  std::string Topic(uint32_t device, const char* subject) const;
  std::string TelemetryPrefix() const;

  const Options& options_;
};

}  // namespace skein::bench::devices
