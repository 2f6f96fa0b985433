// Values of a message in InfluxDB's line protocol.
//
// Purpose: the encodings of templates that keep a client's text inside one tag or field, and where
// in a line each of them may stand. Thread: pure. Errors: INVALID_ARGUMENT says why the text has no
// such form, as the end of a sentence about it; it never quotes the text.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein::connectors {

// A measurement, a key, or the value of a tag.
absl::StatusOr<std::string> LineTag(std::string_view text);
// The value of a field; a string with its quotes.
absl::StatusOr<std::string> LineString(std::string_view text);
absl::StatusOr<std::string> LineNumber(std::string_view text);
// Without its suffix. Firmware often writes a whole number as 21.0.
absl::StatusOr<std::string> LineInteger(std::string_view text);
absl::StatusOr<std::string> LineBool(std::string_view text);
// Line protocol that a client has written, without its comments and empty lines. Each line must be
// complete, so that it cannot run into a line of another client.
absl::StatusOr<std::string> WholeLines(std::string_view text);
// False if a line is empty, a comment or incomplete, so that a parser may count lines differently.
bool IsOnePointALine(std::string_view lines);

// Adds the timestamp to each line that has none.
std::string WithTimestamps(std::string_view lines, std::string_view timestamp);
bool HasTimestamps(std::string_view lines);

// Stands for a value that the message lacks. No encoding above writes this character.
inline constexpr char kAbsentValue = '\0';
// Leaves out the tags, fields and timestamps whose value is absent, and then the lines that have no
// field left.
std::string WithoutAbsentValues(std::string_view lines);

// Tracks which part of a line a parser of line protocol is in after the text given to Pass().
class LinePlace {
 public:
  void Pass(std::string_view text);

  bool escaped() const { return escaped_; }
  bool takes_name() const { return part_ <= Part::kFieldKey; }
  bool begins_field_value() const { return part_ == Part::kBeforeValue; }
  bool in_string() const { return part_ == Part::kString; }
  bool in_series() const { return part_ <= Part::kSeries; }
  bool in_timestamp() const { return part_ == Part::kTime; }

 private:
  enum class Part : uint8_t {
    kBeforeLine,
    kSeries,  // measurement and tags
    kBeforeFields,
    kFieldKey,
    kBeforeValue,
    kValue,
    kString,
    kTime,
  };

  Part After(char c) const;

  Part part_ = Part::kBeforeLine;
  bool escaped_ = false;
};

}  // namespace skein::connectors
