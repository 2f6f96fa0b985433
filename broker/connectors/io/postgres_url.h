// The servers that a connector's URL names, and what libpq is told about each.
//
// Purpose: only the configuration counts. Files in a home directory and PG* variables, which libpq
// would read, do not. Off the loopback the default is TLS with a verified certificate. Thread: any.
// Errors: they begin with the field, and never quote the URL, which may have a password.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/connectors/spec.h"

namespace skein::connectors {

// Connection parameters by libpq's keywords. `host` is one name, address or socket directory, and
// `port` is set.
using PostgresSettings = std::map<std::string, std::string>;

// Returns the settings for each host, in the URL's order.
absl::StatusOr<std::vector<PostgresSettings>> PostgresServersOf(const Spec& spec);
// Settings that protect less than they seem to.
std::vector<std::string> PostgresUrlWarnings(const Spec& spec);

// Removes the PG* variables from the environment, because libpq's parameters cannot override all of
// them. Call it before a second thread exists.
void RemoveLibpqVariables();

}  // namespace skein::connectors
