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
absl::StatusOr<std::string> LineBool(std::string_view text);

// Tracks which part of a line a parser of line protocol is in after the text given to Pass().
class LinePlace {
 public:
  void Pass(std::string_view text);

  bool escaped() const { return escaped_; }
  bool takes_name() const { return part_ <= Part::kFieldKey; }
  bool begins_field_value() const { return part_ == Part::kBeforeValue; }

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
