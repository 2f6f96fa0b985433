// The key `formats`: its fields, and how formats fit other definitions. Thread: any.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "broker/rules/formats/formats.h"
#include "broker/server/config/loader.h"

namespace skein::config {

// Compiles each schema. An error names the file, the line and the cause.
absl::Status ValidateFormats(const Config& config, const std::string& file, const Origins& origins);
// before: has formats that need not be compiled again.
rules::Formats FormatsOf(const Config& config, const rules::Formats& before = {});
// Of formats that never apply.
std::vector<std::string> WarningsOfFormats(const Config& config);

}  // namespace skein::config
