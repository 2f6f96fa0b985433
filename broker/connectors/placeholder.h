// One ${...} of a template: which value it names, its default and its encoding.
//
// Purpose: the syntax that docs/connectors.md describes. Template finds the values. Thread: pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace skein::connectors {

struct Placeholder {
  enum class Encoding : uint8_t {
    kNone,
    kJson,
    kBase64,
    kHex,
    kTag,
    kQuoted,
    kNumber,
    kBool,
    kLines,
  };

  // `*rest` begins after "${". Removes the placeholder and its '}' from `*rest`.
  static absl::StatusOr<Placeholder> Parse(std::string_view* rest);

  // INVALID_ARGUMENT says why the value has no such form, as the end of a sentence about it.
  absl::StatusOr<std::string> Encode(std::string value) const;
  bool EncodesBytes() const;  // not text
  bool ComesFromClient() const;

  std::string text;  // "payload.a[0]"
  std::string name;  // "payload"
  std::vector<std::string> path;
  size_t level = 0;                     // of the topic, from 1
  std::optional<std::string> fallback;  // the default, already encoded
  Encoding encoding = Encoding::kNone;
};

// Returns the text in quotes. Bytes that are not UTF-8 are replaced.
std::string JsonString(std::string_view text);

}  // namespace skein::connectors
