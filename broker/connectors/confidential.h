// Keeps a webhook's secrets out of the reasons that operators read.
//
// Purpose: a server may quote the request in its answer, whole, cut short or escaped. Thread: pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "broker/connectors/spec.h"

namespace skein::connectors {

// Returns the first `most` bytes of `answer`, with confidential text replaced by "***".
// Confidential are the spec's secrets, its header values, and the login, path and query of its URL.
// Any eight consecutive bytes of these are hidden; a shorter secret is hidden where it appears
// whole.
std::string WithoutSecrets(std::string_view answer, size_t most, const Spec& spec);

}  // namespace skein::connectors
