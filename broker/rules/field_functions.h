// The functions of a rule that read a field of JSON, such as as_number() (docs/reference/sql.md).
//
// Purpose: a field of another type gives NULL and a note. The conversions that AddMeanings() calls
// read numbers as as_number() does. Their user data is the MessageTable. Thread: that of the query.
#pragma once

#include <span>
#include <string_view>

#include "broker/rules/sql_values.h"

namespace skein::rules {

std::span<const OwnFunction> FieldFunctions();

// The second argument of skein_convert().
enum class Conversion : char {
  kNumber,       // a text without a number gives NULL and a note
  kCast,         // likewise, but a text that begins with a number stays
  kNumberIfAny,  // a text without a number stays
  kText,
};
// Returns true if as_number() reads a number in the text.
bool IsNumericText(std::string_view text);

bool IsFieldPath(std::string_view path);
inline constexpr const char* kPathHelp = "a path is written like a.b[0].\"PM2.5\"";

}  // namespace skein::rules
