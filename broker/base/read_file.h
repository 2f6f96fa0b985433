// Files that are read whole: users, rules, keys, certificates.
//
// Thread: any. Errors: "FILE: cannot be read: REASON", or "FILE: is larger than N MiB".
#pragma once

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"

namespace skein {

struct Remarks;

inline constexpr size_t kLargestFile = 16u << 20;

absl::StatusOr<std::string> ReadFile(const std::string& file, size_t max_bytes = kLargestFile);
// A file that people write, see DecodeText().
absl::StatusOr<std::string> ReadText(const std::string& file, size_t max_bytes = kLargestFile);
// A password or a key, see DecodeSecret(). remarks: may be null.
absl::StatusOr<std::string> ReadLine(const std::string& file, Remarks* remarks = nullptr);

}  // namespace skein
