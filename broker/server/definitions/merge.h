// The definitions of the files and of the catalog, as one configuration.
//
// Purpose: a name has one source, and the files win. An entry that this node cannot use affects no
// other. A connector without its target or secret still keeps its queue (Spec::flaw). Thread: any
// that may wait for files.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/server/config/config.h"
#include "broker/server/definitions/entry.h"
#include "broker/server/definitions/prepare.h"

namespace skein::definitions {

// Returns the Entry::key() of each definition that has a name.
std::set<std::string> KeysOfDefinitions(const config::Config& config);

struct Merged {
  config::Config config;
  std::vector<PreparedConnector> connectors = {};  // only those of the catalog
  std::map<std::string, std::string> flaws = {};   // by Entry::key()
};

// confirmed: the entries are known to be current.
Merged Merge(const config::Config& files, const std::vector<Entry>& entries, bool confirmed = true);
// Returns the stream of an entry of that kind, without its tenant. Returns nothing if it is
// unusable.
std::optional<DeclaredStream> StreamOf(const Entry& entry);

}  // namespace skein::definitions
