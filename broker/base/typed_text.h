// Text as editors, shells and templating tools save it.
//
// Purpose: the one place that knows byte order marks, UTF-16, line ends, blanks and the spellings
// of true and false. Every reader of a file that people write starts here. Thread: pure. Errors:
// INVALID_ARGUMENT with "FILE:LINE: cause".
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace skein {

// What a reader has to say about files that it accepts. Each list ends after kMost entries, with
// one that says so.
struct Remarks {
  static constexpr size_t kMost = 100;

  // The line has no effect, or not the one that it seems to have.
  void Warn(std::string_view where, std::string_view what);
  // The line is in order, but release 8d1647b read it differently.
  void Note(std::string_view where, std::string_view what);

  std::vector<std::string> warnings;
  std::vector<std::string> notes;
};

// UTF-8 without byte order marks, with LF for CRLF and CR. Lines keep their numbers. Bytes that are
// not UTF-8 stay, since they may be in a comment; a null character is refused.
absl::StatusOr<std::string> DecodeText(std::string_view file, std::string bytes);

// A password or a key: without a byte order mark and the empty lines around it. Blanks beside it
// stay, since they may be part of it. Binary data loses one line end at most.
std::string DecodeSecret(std::string_view bytes);

// Takes the first line off `text`; without its line end.
std::string_view TakeLine(std::string_view* text);

std::string_view WithoutBlanks(std::string_view text);

// true, yes, on, y, 1 and their opposites, in any case.
std::optional<bool> ParseBool(std::string_view text);

// The first "${NAME}", "{{ NAME }}" or "<no value>" that a templating tool has left; empty: none.
std::string_view FindPlaceholder(std::string_view text);

}  // namespace skein
