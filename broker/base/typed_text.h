// Text as editors, shells and templating tools save it.
//
// Purpose: the one place that knows byte order marks, UTF-16, line ends, blanks and the spellings
// of true and false. Every reader of a file that people write starts here. Thread: pure. Errors:
// INVALID_ARGUMENT with "FILE:LINE: cause".
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace skein {

// Warnings and notes about files that a parser accepts. Each list holds kMost entries, and then one
// that says that the rest are left out.
struct Remarks {
  static constexpr size_t kMost = 100;

  // The line has no effect, or not the one that it seems to have.
  void Warn(std::string_view where, std::string_view what);
  // The line is in order, but it may need a change after an upgrade from release 5ea6ad70.
  void Note(std::string_view where, std::string_view what);

  std::vector<std::string> warnings;
  std::vector<std::string> notes;
};

// Returns the text as UTF-8 without byte order marks, with LF for CRLF and CR. Lines keep their
// numbers. Bytes that are not UTF-8 stay, since they may be in a comment; a null character is
// refused.
absl::StatusOr<std::string> DecodeText(std::string_view file, std::string bytes);

// Returns a password or a key without a byte order mark and without the empty lines around it.
// Leading and trailing blanks stay, since they may be part of the secret. Binary data loses one
// line end at most.
std::string DecodeSecret(std::string_view bytes);

// Takes the first line off `text`; without its line end.
std::string_view TakeLine(std::string_view* text);

// Removes the text up to and including the next separator. Returns it without the separator.
std::string_view TakeField(std::string_view* text, char separator);

// Decimal digits and nothing else, as in a port.
std::optional<uint64_t> ParseDigits(std::string_view text);

std::string_view WithoutBlanks(std::string_view text);

// true, yes, on, y, 1 and their opposites, in any case.
std::optional<bool> ParseBool(std::string_view text);

// The enumerator with that name. `names` is in the order of the enumeration.
template <typename Enum>
std::optional<Enum> ParseEnum(std::string_view name, const auto& names) {
  const auto found = std::find(names.begin(), names.end(), name);
  if (found == names.end()) return std::nullopt;
  return static_cast<Enum>(found - names.begin());
}

// The first "${NAME}", "{{ NAME }}" or "<no value>" that a templating tool has left; empty: none.
std::string_view FindPlaceholder(std::string_view text);

}  // namespace skein
