// A hash of texts for which no client can find a second text: the first 64 bits of SHA-256.
#pragma once

#include <cstdint>
#include <string_view>

namespace skein {

uint64_t StrongHash(std::string_view bytes);

}  // namespace skein
