// The reader of JSON that people, clients or other programs have written.
//
// Purpose: one pass that stops at the first limit, so time and memory grow with the text alone.
// Thread: pure. Limits: the constants below, and JsonOptions. Errors: INVALID_ARGUMENT if the text
// is not JSON; OUT_OF_RANGE at a limit or a repeated key. No error has a value of the text in it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein {

inline constexpr size_t kMaxJsonDepth = 32;    // the library copies and prints by recursion
inline constexpr size_t kMaxJsonKeys = 1'000;  // of one object

struct JsonOptions {
  const char* subject = nullptr;  // of an error, such as "the body"; null: "line 7"
  size_t max_bytes = SIZE_MAX;
  size_t max_values = SIZE_MAX;  // each takes up to 100 bytes of memory
  // For a device's payload, which decides no rights: an object has any number of keys, the last of
  // equal keys counts, and U+0000 ends the text.
  bool payload = false;
};

absl::StatusOr<nlohmann::json> ReadJson(std::string_view text, const JsonOptions& options = {});

// One JSON value of at most kMaxJsonDepth levels, which can stand in other JSON as it is.
bool IsJson(std::string_view text);

// Empty if the object has no such member, or one that is no string.
std::string TextMember(const nlohmann::json& object, const std::string& name);

}  // namespace skein
