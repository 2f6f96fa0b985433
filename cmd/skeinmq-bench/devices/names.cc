#include "cmd/skeinmq-bench/devices/names.h"

#include "absl/strings/str_cat.h"

namespace skein::bench::devices {

std::string Names::DeviceId(uint32_t device) const {
  return absl::StrCat(options_.id, options_.devices.first() + device);
}

std::string Names::ServiceId(std::string_view service, uint32_t number) const {
  return absl::StrCat(options_.id, std::string(service), "-", options_.devices.generator_index, "-",
                      number);
}

std::vector<std::string> Names::DeviceFilters(uint32_t device) const {
  return {Topic(device, "config"), Topic(device, "firmware"), Topic(device, "cmd") + "/#"};
}

std::string Names::CommandTopic(uint32_t device, uint32_t turn) const {
  if (turn % 3 == 0) return Topic(device, "cmd") + "/run";
  return Topic(device, turn % 3 == 1 ? "config" : "firmware");
}

std::string Names::TelemetryTopic(uint32_t device) const {
  return TelemetryPrefix() + Level(device);
}

std::string Names::WorkerFilter() const {
  return absl::StrCat("$share/workers/", TelemetryPrefix(), "#");
}

std::string Names::Level(uint32_t device) const {
  if (options_.devices.naming != Naming::kSerial) return DeviceId(device);
  constexpr uint64_t kScatter = 0x9e3779b97f4a7c15;  // odd, so no two products are equal
  return absl::StrCat(
      absl::Hex((options_.devices.first() + device + 1) * kScatter, absl::kZeroPad16));
}

std::string Names::Topic(uint32_t device, const char* subject) const {
  if (options_.devices.naming == Naming::kIdLast)
    return absl::StrCat(options_.topic, "/", subject, "/", Level(device));
  return absl::StrCat(options_.topic, "/", Level(device), "/", subject);
}

std::string Names::TelemetryPrefix() const {
  return absl::StrCat(options_.topic, "/telemetry/", options_.id, options_.devices.generator_index,
                      "/");
}

}  // namespace skein::bench::devices
