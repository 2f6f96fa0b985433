// Settings in which nodes differ, as JSON.
//
// Purpose: nodes send each other config::Digests in the field "settings". An operator's answer has
// only the differences. Thread: pure.
#pragma once

#include <vector>

#include "broker/admin/answers.h"
#include "broker/server/config/agreement.h"

namespace skein::admin {

inline constexpr const char* kDigestsField = "settings";

// Returns none for the answer of an older release.
config::Digests DigestsIn(const Json& answer);
Json DifferencesJson(const std::vector<config::Difference>& differences);

}  // namespace skein::admin
