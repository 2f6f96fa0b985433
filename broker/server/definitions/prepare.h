// Makes connectors ready to run.
//
// Purpose: reads their secrets and certificates, and compiles their SQL. Nothing is sent to a
// target. Thread: any that may wait for files. Limits: kMaxConnectors.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/pem_texts.h"
#include "broker/server/config/loader.h"

namespace skein::definitions {

inline constexpr size_t kMaxConnectors = 100;

struct PreparedConnector {
  connectors::Spec spec;  // with its secrets
  std::string target;     // without them
  TlsExpiry expiry = {};
};

// An error begins with the field.
absl::StatusOr<PreparedConnector> PrepareConnector(connectors::Spec spec,
                                                   const std::string& secrets_dir);
// The same for all connectors of the files. It also tests `targets`, `checks` and `formats`. An
// error names the file, the line and the field.
absl::StatusOr<std::vector<PreparedConnector>> PrepareConnectors(const config::Config& config,
                                                                 const std::string& config_file,
                                                                 const config::Origins& origins);

// Returns the secrets and certificates of a connector or a target.
std::vector<std::string> FilesOfConnector(connectors::Spec spec, const std::string& secrets_dir);

}  // namespace skein::definitions
