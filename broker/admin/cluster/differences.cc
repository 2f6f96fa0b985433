#include "broker/admin/cluster/differences.h"

#include <utility>
#include <vector>

namespace skein::admin {

ops::DifferingSettings FindDifferingSettings(
    const std::map<std::string, config::Digests>& by_node) {
  std::vector<ops::DifferingSetting> settings;
  for (const config::Difference& each : config::FindDifferences(by_node))
    settings.push_back({each.key, each.nodes});
  return ops::UnlessEmpty(std::move(settings));
}

}  // namespace skein::admin
