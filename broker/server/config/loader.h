// Layers the sources of configuration.
//
// Purpose: defaults < file < definitions_file < environment < --set < dedicated flags. Every source
// is told by name in errors. Reads those two files and tenants.file, and nothing else from outside.
// Thread: any.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "broker/server/config/config.h"
#include "broker/server/config/problems.h"

namespace skein::config {

// One `key = value` from outside the file, and where it was said ("--set", "SKEINMQ_SHARDS").
struct Assignment {
  std::string origin;
  std::string key;
  std::string value;
};

struct Sources {
  std::string file;                      // empty: none
  std::vector<std::string> environment;  // "NAME=value", all of it
  std::vector<Assignment> sets;          // --set, in order
  std::vector<Assignment> flags;         // dedicated flags
  std::vector<std::string> listen;       // --listen, replaces configured listeners
  bool last_good = false;                // read LastGoodFileOf() instead of definitions_file
};

// Where a node keeps the text of the last definitions_file that it has accepted. Needs data_dir.
inline std::string LastGoodFileOf(const Config& config) {
  return config.data_dir + "/last-good-definitions.yaml";
}

// Where the value of a key comes from, by its name: "file:LINE", "definitions_file:LINE",
// "environment" or "flag". A key that has its default is not there.
using Origins = std::map<std::string, std::string>;

// The configuration that follows. With problems->errors not empty it must not be used. origins: may
// be null.
Config Load(const Sources& sources, Problems* problems, Origins* origins = nullptr);

// For a start: an empty authorization.file is an error where it leaves clients without any
// restriction, and the configuration does not say so. A reload compares with the running keys
// instead.
void RefuseEmptyRulesFile(const Config& config, const Origins& origins, Problems* problems);

// The part of Load() that looks at how the keys fit together.
void Check(const Config& config, const Origins& origins, Problems* problems);

}  // namespace skein::config
