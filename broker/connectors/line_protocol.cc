#include "broker/connectors/line_protocol.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "broker/base/absl_view.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/utf8.h"

namespace skein::connectors {
namespace {

// Accepts JSON's number syntax, which every version of InfluxDB reads.
bool IsDecimalNumber(std::string_view text) {
  const auto take_one_of = [&text](std::string_view these) {
    const bool there = !text.empty() && these.find(text.front()) != these.npos;
    if (there) text.remove_prefix(1);
    return there;
  };
  const auto take_digits = [&text] {
    const size_t count = std::min(text.find_first_not_of("0123456789"), text.size());
    text.remove_prefix(count);
    return count > 0;
  };
  take_one_of("-");
  const bool zero = take_one_of("0");
  if (!zero && !take_digits()) return false;
  if (take_one_of(".") && !take_digits()) return false;
  if (!take_one_of("eE")) return text.empty();
  take_one_of("+-");
  return take_digits() && text.empty();
}

// One line, with its escapes and quotes as they were written.
struct LinePoint {
  struct Pair {
    std::string key;
    std::string value;
  };

  std::string measurement;
  std::vector<Pair> tags;
  std::vector<Pair> fields;
  std::string timestamp;
  bool open = false;  // the line ends inside a string or after a backslash
};

LinePoint ParsePoint(std::string_view line) {
  LinePoint point;
  LinePlace place;
  std::string* piece = &point.measurement;
  for (const char c : WithoutBlanks(line)) {
    const bool literal = place.escaped() || place.in_string() || place.in_timestamp();
    place.Pass({&c, 1});
    std::vector<LinePoint::Pair>& pairs = place.in_series() ? point.tags : point.fields;
    if (!literal && c == ' ') {
      if (!place.in_series() && pairs.empty()) piece = &pairs.emplace_back().key;
      if (place.in_timestamp()) piece = &point.timestamp;
    } else if (!literal && c == ',') {
      piece = &pairs.emplace_back().key;
    } else if (!literal && c == '=' && !pairs.empty() && piece == &pairs.back().key) {
      piece = &pairs.back().value;
    } else {
      *piece += c;
    }
  }
  point.timestamp = std::string(WithoutBlanks(point.timestamp));
  point.open = place.escaped() || place.in_string();
  return point;
}

// Calls `visit` for each line that is not empty.
template <typename Visit>
void ForEachPoint(std::string_view lines, Visit visit) {
  for (const absl::string_view line : absl::StrSplit(AsAbsl(lines), '\n', absl::SkipWhitespace()))
    visit(ParsePoint({line.data(), line.size()}));
}

void AppendPoint(const LinePoint& point, std::string* lines) {
  absl::StrAppend(lines, lines->empty() ? "" : "\n", point.measurement);
  for (const auto& [key, value] : point.tags)
    absl::StrAppend(lines, ",", key, "=", value);
  const char* separator = " ";
  for (const auto& [key, value] : point.fields)
    absl::StrAppend(lines, std::exchange(separator, ","), key, "=", value);
  if (!point.timestamp.empty()) absl::StrAppend(lines, " ", point.timestamp);
}

// Parsers disagree about a quote or an '=' outside a string, and some then read past the line.
bool IsPlainField(const LinePoint::Pair& field) {
  const std::string& value = field.value;
  if (field.key.empty() || field.key.find('"') != field.key.npos || value.empty()) return false;
  if (value[0] != '"') return value.find_first_of("\"=\\") == value.npos;
  size_t end = 1;
  while (end < value.size() && value[end] != '"')
    end += value[end] == '\\' ? 2U : 1U;
  return end + 1 == value.size();
}

bool IsWholePoint(const LinePoint& point) {
  return !point.open && !point.measurement.empty() && !point.fields.empty() &&
         absl::c_all_of(point.fields, IsPlainField) &&
         point.timestamp.find_first_not_of("-0123456789") == point.timestamp.npos;
}

bool IsAbsentText(std::string_view text) {
  return text.find_first_not_of(kAbsentValue) == text.npos;
}

// What the template puts around an absent number, such as the suffix `i`, is no value.
bool IsAbsentNumber(std::string_view text) {
  return !text.starts_with('"') && text.find(kAbsentValue) != text.npos;
}

// The template has written the quotes itself, as it must for |hex.
bool IsAbsentString(std::string_view text) {
  return text.size() > 2 && text.starts_with('"') && IsAbsentText(text.substr(1, text.size() - 2));
}

}  // namespace

absl::StatusOr<std::string> LineTag(std::string_view text) {
  constexpr std::string_view kSeparators = ", =";
  if (!mqtt::IsUtf8(text) || absl::c_any_of(text, absl::ascii_iscntrl))
    return absl::InvalidArgumentError("has a line break, a control character or is not UTF-8");
  std::string tag;
  for (size_t i = 0; i < text.size(); ++i) {
    // Versions of InfluxDB differ in whether a backslash escapes another one.
    const char next = i + 1 < text.size() ? text[i + 1] : ' ';
    if (text[i] == '\\' && (next == '\\' || kSeparators.find(next) != kSeparators.npos))
      return absl::InvalidArgumentError("has a backslash that line protocol cannot express");
    if (kSeparators.find(text[i]) != kSeparators.npos) tag += '\\';
    tag += text[i];
  }
  return tag;
}

absl::StatusOr<std::string> LineString(std::string_view text) {
  if (!mqtt::IsUtf8(text) || text.find_first_of("\r\n") != text.npos)
    return absl::InvalidArgumentError("has a line break or is not UTF-8");
  return '"' + absl::StrReplaceAll(AsAbsl(text), {{"\"", "\\\""}, {"\\", "\\\\"}}) + '"';
}

absl::StatusOr<std::string> LineNumber(std::string_view text) {
  std::string number(WithoutBlanks(text));  // a payload often ends with a line break
  if (!IsDecimalNumber(number)) return absl::InvalidArgumentError("is not a number");
  return number;
}

absl::StatusOr<std::string> LineInteger(std::string_view text) {
  absl::StatusOr<std::string> number = LineNumber(text);
  if (!number.ok()) return number;
  const size_t end = std::min(number->find_first_of(".eE"), number->size());
  if (number->find_first_not_of(".0", end) != std::string::npos)
    return absl::InvalidArgumentError("is not an integer");
  number->resize(end);
  return number;
}

absl::StatusOr<std::string> LineBool(std::string_view text) {
  std::string word(WithoutBlanks(text));
  if (word != "true" && word != "false")
    return absl::InvalidArgumentError("is neither true nor false");
  return word;
}

absl::StatusOr<std::string> WholeLines(std::string_view text) {
  if (!mqtt::IsUtf8(text)) return absl::InvalidArgumentError("is not UTF-8");
  std::string lines;
  bool whole = true;
  ForEachPoint(text, [&](const LinePoint& point) {
    if (point.measurement.starts_with('#')) return;
    whole = whole && IsWholePoint(point);
    AppendPoint(point, &lines);
  });
  if (whole && !lines.empty()) return lines;
  return absl::InvalidArgumentError(
      "is not line protocol: each line needs a measurement and complete fields");
}

bool IsOnePointALine(std::string_view lines) {
  while (!lines.empty()) {
    const LinePoint point = ParsePoint(TakeLine(&lines));
    if (!IsWholePoint(point) || point.measurement.starts_with('#')) return false;
  }
  return true;
}

std::string WithTimestamps(std::string_view lines, std::string_view timestamp) {
  std::string stamped;
  ForEachPoint(lines, [&](LinePoint point) {
    if (point.timestamp.empty()) point.timestamp = timestamp;
    AppendPoint(point, &stamped);
  });
  return stamped;
}

bool HasTimestamps(std::string_view lines) {
  bool all = true;
  ForEachPoint(lines, [&all](const LinePoint& point) { all &= !point.timestamp.empty(); });
  return all;
}

std::string WithoutAbsentValues(std::string_view lines) {
  std::string kept;
  ForEachPoint(lines, [&kept](LinePoint point) {
    std::erase_if(point.tags, [](const LinePoint::Pair& tag) {
      return IsAbsentText(tag.key) || IsAbsentText(tag.value);
    });
    std::erase_if(point.fields, [](const LinePoint::Pair& field) {
      return IsAbsentText(field.key) || IsAbsentNumber(field.value) || IsAbsentString(field.value);
    });
    if (IsAbsentNumber(point.timestamp)) point.timestamp.clear();
    if (!point.fields.empty()) AppendPoint(point, &kept);
  });
  std::erase(kept, kAbsentValue);
  return kept;
}

void LinePlace::Pass(std::string_view text) {
  for (const char c : text) {
    const bool literal = std::exchange(escaped_, !escaped_ && c == '\\');
    part_ = After(literal ? 'x' : c);
  }
}

LinePlace::Part LinePlace::After(char c) const {
  if (c == '\n' && part_ != Part::kString) return Part::kBeforeLine;
  switch (part_) {
    case Part::kBeforeLine:
      return c == ' ' || c == '\t' ? part_ : Part::kSeries;
    case Part::kSeries:
      return c == ' ' ? Part::kBeforeFields : part_;
    case Part::kBeforeFields:
      if (c == ' ') return part_;
      [[fallthrough]];
    case Part::kFieldKey:
      return c == '=' ? Part::kBeforeValue : c == ' ' ? Part::kTime : Part::kFieldKey;
    case Part::kBeforeValue:
    case Part::kValue:
      if (c == '"') return Part::kString;
      return c == ',' ? Part::kFieldKey : c == ' ' ? Part::kTime : Part::kValue;
    case Part::kString:
      return c == '"' ? Part::kValue : part_;
    case Part::kTime:
      break;
  }
  return part_;
}

}  // namespace skein::connectors
