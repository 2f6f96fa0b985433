// From mosquitto's listeners, with their certificates, passwords and rules, to ours.
//
// Purpose: where options have a counterpart only together. What SkeinMQ cannot guard as mosquitto
// did is closed, never open: such a listener is left out, or refuses anonymous clients. Thread:
// pure functions.
#pragma once

#include <string>
#include <vector>

#include "broker/server/mosquitto/conf.h"

namespace skein::mosquitto {

// An entry of `listeners`, `authentication` or `connectors`.
struct YamlField {
  std::string name;
  std::vector<std::string> values;
  bool list = false;
};
using YamlRecord = std::vector<YamlField>;

struct ImportedListeners {
  std::vector<YamlRecord> listeners;
  std::vector<YamlRecord> authentication;
};

// Sets the keys of `authorization`, too.
ImportedListeners ImportListeners(const MosquittoConf& conf, MosquittoResult* result);

}  // namespace skein::mosquitto
