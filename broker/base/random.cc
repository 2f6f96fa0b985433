#include "broker/base/random.h"

#include <sys/random.h>

#include "absl/strings/str_cat.h"
#include "broker/base/check.h"

namespace skein {

uint64_t RandomUint64() {
  uint64_t value = 0;
  SKEIN_CHECK(getrandom(&value, sizeof value, 0) == static_cast<ssize_t>(sizeof value));
  return value;
}

std::string NewPublishId() {
  return absl::StrCat(absl::Hex(RandomUint64(), absl::kZeroPad16));
}

}  // namespace skein
