// Keeps a webhook's secrets out of the reasons that operators read.
//
// Purpose: a server may quote the request in its answer, whole, cut short or escaped. Thread: pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "broker/connectors/spec.h"

namespace skein::connectors {

// The first `most` bytes of `answer`, with "***" for what is also in the spec's secrets, in the
// values of its headers, or in its URL beside the host: any eight bytes, or a shorter one whole.
std::string WithoutSecrets(std::string_view answer, size_t most, const Spec& spec);

}  // namespace skein::connectors
