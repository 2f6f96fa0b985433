#include "broker/connectors/line_protocol.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "broker/base/absl_view.h"
#include "broker/mqtt/utf8.h"

namespace skein::connectors {
namespace {

// A payload that is one value often ends with a line break.
std::string WithoutSpaceAround(std::string_view text) {
  return std::string(absl::StripAsciiWhitespace(AsAbsl(text)));
}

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
  std::string quoted = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return quoted + '"';
}

absl::StatusOr<std::string> LineNumber(std::string_view text) {
  std::string number = WithoutSpaceAround(text);
  if (!IsDecimalNumber(number)) return absl::InvalidArgumentError("is not a number");
  return number;
}

absl::StatusOr<std::string> LineBool(std::string_view text) {
  std::string word = WithoutSpaceAround(text);
  if (word != "true" && word != "false")
    return absl::InvalidArgumentError("is neither true nor false");
  return word;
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
