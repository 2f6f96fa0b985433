#include "broker/admin/cluster/differences.h"

#include <nlohmann/json.hpp>

namespace skein::admin {

config::Digests DigestsIn(const Json& answer) {
  config::Digests digests;
  const auto found = answer.find(kDigestsField);
  if (found == answer.end() || !found->is_object()) return digests;
  for (const auto& [key, digest] : found->items()) {
    if (digest.is_string()) digests[key] = digest.get<std::string>();
  }
  return digests;
}

Json DifferencesJson(const std::vector<config::Difference>& differences) {
  Json json = Json::array();
  for (const config::Difference& each : differences)
    json.push_back({{"key", each.key}, {"nodes", each.nodes}});
  return json;
}

}  // namespace skein::admin
