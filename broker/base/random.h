// Unpredictable numbers from the kernel.
//
// Purpose: what must not be guessed, such as the client ids the broker assigns.
// Thread: any.
#pragma once

#include <cstdint>
#include <string>

namespace skein {

uint64_t RandomUint64();

// Names a publish, as its Correlation Data: 16 hexadecimal digits.
std::string NewPublishId();

}  // namespace skein
