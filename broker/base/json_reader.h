// The reader of JSON that people, clients or other programs have written.
//
// Purpose: one pass that stops at the first limit, so time and memory grow with the text alone.
// Thread: pure. Limits: the constants below, and JsonOptions. Errors: INVALID_ARGUMENT if the text
// is not JSON; OUT_OF_RANGE at a limit or a repeated key. Errors never quote a value from the text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein {

inline constexpr size_t kMaxJsonDepth = 32;    // the library copies and prints by recursion
inline constexpr size_t kMaxJsonKeys = 1'000;  // of one object

struct JsonOptions {
  const char* subject = nullptr;  // begins each error, as in "the body"; null: the line number does
  size_t max_bytes = SIZE_MAX;
  size_t max_values = SIZE_MAX;  // each takes up to 100 bytes of memory
  // Relaxes the checks for a device's payload, which decides no access rights. An object may have
  // any number of keys, the last of duplicate keys counts, and U+0000 ends the text. An integer
  // beyond 64 bits becomes a binary value that holds its digits; print it with ExactJsonText().
  bool payload = false;
  // So does every number that would be printed with other characters, such as 1.50.
  bool keeps_digits = false;
};

absl::StatusOr<nlohmann::json> ReadJson(std::string_view text, const JsonOptions& options = {});

// ReadJson() in slices, for a thread that has other work. It needs JsonOptions::subject.
class SlicedJsonReader {
 public:
  // `text` outlives the reader.
  SlicedJsonReader(std::string_view text, const JsonOptions& options);
  ~SlicedJsonReader();

  // Reads until `budget` is used up, in units of the work for a byte of text. Returns the value,
  // which belongs to the reader, or null while more is left.
  absl::StatusOr<nlohmann::json*> Read(int64_t* budget);
  // Estimates the memory of what was read so far.
  size_t bytes() const;

 private:
  class Parser;
  const std::unique_ptr<Parser> parser_;
};

// Like dump(), for a value that was read with JsonOptions::payload.
std::string ExactJsonText(const nlohmann::json& value);
// Checks the syntax and the depth of the text, and keeps none of its values in memory.
absl::Status CheckJson(std::string_view text, const JsonOptions& options);

// True if the text is exactly one JSON value of at most kMaxJsonDepth levels, so that it can be
// embedded in other JSON unchanged.
bool IsJson(std::string_view text);

// Empty if the object has no such member, or one that is no string.
std::string TextMember(const nlohmann::json& object, const std::string& name);

}  // namespace skein
