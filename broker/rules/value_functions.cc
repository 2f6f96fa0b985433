#include "broker/rules/value_functions.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/time/time.h"
#include "broker/base/absl_view.h"
#include "broker/base/base64.h"
#include "broker/base/time_text.h"
#include "broker/rules/letter_case.h"
#include "broker/rules/time_formats.h"

namespace skein::rules {
namespace {

using SqlArguments = std::span<sqlite3_value* const>;
using SqlFault = const char*;  // null: the result is set

// The years 0 to 9999, which RFC 3339 can write.
constexpr int64_t kFirstSqlTimeMs = -62'167'219'200'000;
constexpr int64_t kLastSqlTimeMs = 253'402'300'799'999;
constexpr size_t kStepsOfTime = 20;

template <SqlFault (*kFunction)(sqlite3_context*, SqlArguments)>
void CallUnlessNull(sqlite3_context* call, int count, sqlite3_value** values) {
  const SqlArguments arguments(values, static_cast<size_t>(count));
  const auto is_null = [](sqlite3_value* each) { return sqlite3_value_type(each) == SQLITE_NULL; };
  if (std::ranges::any_of(arguments, is_null)) return;
  if (const SqlFault fault = kFunction(call, arguments)) sqlite3_result_error(call, fault, -1);
}

void SetBytes(sqlite3_context* call, const std::string& bytes) {
  sqlite3_result_blob64(call, bytes.data(), bytes.size(), SQLITE_TRANSIENT);
}

// --- numbers ---

bool IsIntegerValue(sqlite3_value* value) {
  return sqlite3_value_numeric_type(value) == SQLITE_INTEGER;
}

bool IsNumericValue(sqlite3_value* value) {
  return IsIntegerValue(value) || sqlite3_value_type(value) == SQLITE_FLOAT;
}

// As an integer if one can hold it, so that its text has no decimal point.
void SetWhole(sqlite3_context* call, double whole) {
  std::abs(whole) < 0x1p63 ? sqlite3_result_int64(call, static_cast<int64_t>(whole))
                           : sqlite3_result_double(call, whole);
}

// An exact quotient of two integers is an integer.
SqlFault DivideNumbers(sqlite3_context* call, SqlArguments arguments) {
  if (std::ranges::all_of(arguments, IsIntegerValue)) {
    const int64_t dividend = sqlite3_value_int64(arguments[0]);
    const int64_t divisor = sqlite3_value_int64(arguments[1]);
    if (divisor != 0 && dividend != INT64_MIN && dividend % divisor == 0) {
      sqlite3_result_int64(call, dividend / divisor);
      return nullptr;
    }
  }
  if (const double divisor = sqlite3_value_double(arguments[1]); divisor != 0)
    sqlite3_result_double(call, sqlite3_value_double(arguments[0]) / divisor);
  return nullptr;
}

SqlFault TakeRemainder(sqlite3_context* call, SqlArguments arguments) {
  if (std::ranges::all_of(arguments, IsIntegerValue)) {
    if (const int64_t divisor = sqlite3_value_int64(arguments[1]); divisor != 0)
      sqlite3_result_int64(call, divisor == -1 ? 0 : sqlite3_value_int64(arguments[0]) % divisor);
  } else if (std::ranges::all_of(arguments, IsNumericValue)) {
    sqlite3_result_double(  // SQLite makes NULL of a NaN
        call, std::fmod(sqlite3_value_double(arguments[0]), sqlite3_value_double(arguments[1])));
  }
  return nullptr;
}

template <double (*kRound)(double)>
SqlFault RoundToWhole(sqlite3_context* call, SqlArguments arguments) {
  if (IsIntegerValue(arguments[0])) {
    sqlite3_result_value(call, arguments[0]);
  } else if (IsNumericValue(arguments[0])) {
    SetWhole(call, kRound(sqlite3_value_double(arguments[0])));
  }
  return nullptr;
}

// SQLite 3.40 rounds 27.95 up, and 3.46 down.
SqlFault RoundToDigits(sqlite3_context* call, SqlArguments arguments) {
  const int digits = arguments.size() > 1 ? std::clamp(sqlite3_value_int(arguments[1]), 0, 15) : 0;
  const double scale = std::pow(10.0, digits);
  const double value = sqlite3_value_double(arguments[0]);
  const double rounded = std::round(value * scale) / scale;
  digits == 0 ? SetWhole(call, rounded)
              : sqlite3_result_double(call, std::isfinite(rounded) ? rounded : value);
  return nullptr;
}

// --- texts ---

template <std::string (*kChange)(std::string_view)>
SqlFault ChangeCase(sqlite3_context* call, SqlArguments arguments) {
  const std::string_view text = TextOf(arguments[0]);
  // A letter beyond ASCII is looked up in a table.
  const size_t lookups = std::ranges::count_if(text, [](char c) { return (c & 0xC0) == 0xC0; });
  if (ChargeResult(call, lookups)) SetText(call, kChange(text));
  return nullptr;
}

// SQLite's own removes only blanks, and devices end their lines with CR and LF.
template <bool kLeft, bool kRight>
SqlFault TrimWhiteSpace(sqlite3_context* call, SqlArguments arguments) {
  const absl::string_view whole = AsAbsl(TextOf(arguments[0]));
  absl::string_view text = kLeft ? absl::StripLeadingAsciiWhitespace(whole) : whole;
  if (kRight) text = absl::StripTrailingAsciiWhitespace(text);
  sqlite3_result_text64(call, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
  return nullptr;
}

// --- bytes ---

SqlFault EncodeBase64(sqlite3_context* call, SqlArguments arguments) {
  SetText(call, Base64(BytesOfValue(arguments[0])));
  return nullptr;
}

// Devices leave the padding out, or use the alphabet of URLs.
SqlFault DecodeBase64(sqlite3_context* call, SqlArguments arguments) {
  const absl::string_view text = AsAbsl(TextOf(arguments[0]));
  if (!ChargeResult(call, text.size() / Budget::kBytesPerStep)) return nullptr;
  std::string bytes;
  if (!absl::Base64Unescape(text, &bytes) && !absl::WebSafeBase64Unescape(text, &bytes))
    return "unbase64: the text is not base64";
  SetBytes(call, bytes);
  return nullptr;
}

SqlFault DecodeHexDigits(sqlite3_context* call, SqlArguments arguments) {
  const std::string_view text = TextOf(arguments[0]);
  if (!ChargeResult(call, text.size() / Budget::kBytesPerStep)) return nullptr;
  const auto is_digit = [](char c) { return absl::ascii_isxdigit(static_cast<unsigned char>(c)); };
  if (text.size() % 2 != 0 || !std::ranges::all_of(text, is_digit))
    return "unhex: the text is not pairs of hexadecimal digits";
  SetBytes(call, absl::HexStringToBytes(AsAbsl(text)));
  return nullptr;
}

enum class PackedAs : uint8_t { kUnsigned, kSigned, kFloat };

// The arguments are the bytes, the position of the first one from 1, and their number.
template <PackedAs kAs, std::endian kOrder>
SqlFault Unpack(sqlite3_context* call, SqlArguments arguments) {
  if (sqlite3_value_type(arguments[0]) != SQLITE_BLOB)
    return "a number is read from bytes: pass payload_bytes, unhex(...) or unbase64(...)";
  const std::string_view bytes = BytesOfValue(arguments[0]);
  const int64_t first = sqlite3_value_int64(arguments[1]);
  const int64_t size = sqlite3_value_int64(arguments[2]);
  if (kAs == PackedAs::kFloat ? size != 4 && size != 8 : size < 1 || size > 8)
    return "an integer has 1 to 8 bytes, and a float has 4 or 8";
  if (first < 1) return "the first byte has the position 1";
  if (first - 1 > std::ssize(bytes) - size) return "the bytes end before the number does";
  std::string field(bytes.substr(first - 1, size));
  if (kOrder == std::endian::little) std::ranges::reverse(field);
  const bool negative = kAs == PackedAs::kSigned && static_cast<uint8_t>(field.front()) > INT8_MAX;
  uint64_t bits = negative ? UINT64_MAX : 0;
  for (const char byte : field)
    bits = (bits << 8U) | static_cast<uint8_t>(byte);
  if (kAs == PackedAs::kFloat) {
    const double value =
        size == 4 ? std::bit_cast<float>(static_cast<uint32_t>(bits)) : std::bit_cast<double>(bits);
    if (!std::isfinite(value)) return "the bytes are no finite number";
    sqlite3_result_double(call, value);
  } else if (kAs == PackedAs::kUnsigned && bits > INT64_MAX) {
    sqlite3_result_double(call, static_cast<double>(bits));
  } else {
    sqlite3_result_int64(call, static_cast<int64_t>(bits));
  }
  return nullptr;
}

// --- times ---

// Only offsets, because the rules of named zones differ between machines.
std::optional<absl::TimeZone> ZoneOfOffset(SqlArguments arguments) {
  if (arguments.size() < 3) return absl::UTCTimeZone();
  const std::string_view text = TextOf(arguments[2]);
  absl::Time epoch;
  if (text.size() > kLongestTimeText || text.find_first_of("+-Z") != 0 ||
      !absl::ParseTime("%Ez", AsAbsl(text), &epoch, nullptr))
    return std::nullopt;
  const auto seconds = static_cast<int>(-absl::ToUnixSeconds(epoch));
  constexpr int kQuarterHour = 900;  // Abseil keeps each zone that it has made
  return seconds % kQuarterHour == 0 ? std::optional(absl::FixedTimeZone(seconds)) : std::nullopt;
}

constexpr SqlFault kWrongOffset = "an offset from UTC is written like '+02:00' or '-03:30'";

SqlFault FormatMillis(sqlite3_context* call, SqlArguments arguments) {
  const int type = sqlite3_value_type(arguments[0]);
  const int64_t millis = sqlite3_value_int64(arguments[0]);
  if ((type != SQLITE_INTEGER && type != SQLITE_FLOAT) || millis < kFirstSqlTimeMs ||
      millis > kLastSqlTimeMs)
    return "format_time: pass a number of milliseconds since 1970, up to the year 9999";
  if (!ChargeResult(call, kStepsOfTime)) return nullptr;
  if (arguments.size() == 1) {
    SetText(call, TimeText(millis));
    return nullptr;
  }
  const std::optional<absl::TimeZone> zone = ZoneOfOffset(arguments);
  if (!zone) return kWrongOffset;
  const std::string_view format = TextOf(arguments[1]);
  if (!IsTimeFormat(format)) return kWrongTimeFormat;
  SetText(call, absl::FormatTime(AsAbsl(format), absl::FromUnixMillis(millis), *zone));
  return nullptr;
}

SqlFault ParseMillis(sqlite3_context* call, SqlArguments arguments) {
  const std::optional<absl::TimeZone> zone = ZoneOfOffset(arguments);
  if (!zone) return kWrongOffset;
  const std::string_view format = arguments.size() > 1 ? TextOf(arguments[1]) : "";
  if (const SqlFault flaw = FlawOfTimeFormatToRead(format)) return flaw;
  if (!ChargeResult(call, kStepsOfTime)) return nullptr;
  const std::string_view text = TextOf(arguments[0]);
  absl::Time time;
  const bool fits = arguments.size() > 1
                        ? ReadTime(format, text, *zone, &time)
                        : text.size() <= kLongestTimeText &&
                              absl::ParseTime(absl::RFC3339_full, AsAbsl(text), &time, nullptr);
  if (!fits || absl::ToUnixMillis(time) < kFirstSqlTimeMs ||
      absl::ToUnixMillis(time) > kLastSqlTimeMs)
    return "parse_time: the text does not fit the format, which is RFC 3339 by default";
  sqlite3_result_int64(call, absl::ToUnixMillis(time));
  return nullptr;
}

// SQLite's own functions read the clock, and their formats and modifiers depend on its version.
std::optional<absl::Time> TimeAsInSqlite(SqlArguments arguments) {
  absl::Time time = absl::InfiniteFuture();
  if (arguments.size() == 2 && TextOf(arguments[1]) == "unixepoch") {
    const int type = sqlite3_value_numeric_type(arguments[0]);
    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT)
      time = absl::UnixEpoch() +
             absl::Milliseconds(std::round(sqlite3_value_double(arguments[0]) * 1'000));
  } else if (arguments.size() == 1 && TextOf(arguments[0]).size() <= kLongestTimeText) {
    for (const char* const format :
         {"%Y-%m-%dT%H:%M:%E*S%Ez", "%Y-%m-%dT%H:%M:%E*S", "%Y-%m-%d %H:%M:%E*S", "%Y-%m-%d"}) {
      if (absl::ParseTime(format, AsAbsl(TextOf(arguments[0])), &time, nullptr)) break;
    }
  }
  const int64_t millis = absl::ToUnixMillis(time);
  return millis < kFirstSqlTimeMs || millis > kLastSqlTimeMs ? std::nullopt : std::optional(time);
}

template <bool kFormats>
SqlFault ConvertTime(sqlite3_context* call, SqlArguments arguments) {
  if (!ChargeResult(call, kStepsOfTime)) return nullptr;
  const std::optional<absl::Time> time =
      TimeAsInSqlite(arguments.subspan(kFormats && !arguments.empty() ? 1 : 0));
  if (!time)
    return "strftime, unixepoch: pass an ISO 8601 text such as `time`, or seconds and 'unixepoch'";
  if (kFormats && !IsTimeFormat(TextOf(arguments[0]))) return kWrongTimeFormat;
  kFormats
      ? SetText(call, absl::FormatTime(AsAbsl(TextOf(arguments[0])), *time, absl::UTCTimeZone()))
      : sqlite3_result_int64(call, absl::ToUnixSeconds(*time));
  return nullptr;
}

constexpr auto kValueFunctions = std::to_array<OwnFunction>({
    {"skein_divide", 2, CallUnlessNull<DivideNumbers>},
    {"mod", 2, CallUnlessNull<TakeRemainder>},
    {"ceil", 1, CallUnlessNull<RoundToWhole<::ceil>>},
    {"floor", 1, CallUnlessNull<RoundToWhole<::floor>>},
    {"trunc", 1, CallUnlessNull<RoundToWhole<::trunc>>},
    {"round", 1, CallUnlessNull<RoundToDigits>},
    {"round", 2, CallUnlessNull<RoundToDigits>},
    {"upper", 1, CallUnlessNull<ChangeCase<InUpperCase>>},
    {"lower", 1, CallUnlessNull<ChangeCase<InLowerCase>>},
    {"trim", 1, CallUnlessNull<TrimWhiteSpace<true, true>>},
    {"ltrim", 1, CallUnlessNull<TrimWhiteSpace<true, false>>},
    {"rtrim", 1, CallUnlessNull<TrimWhiteSpace<false, true>>},
    {"base64", 1, CallUnlessNull<EncodeBase64>},
    {"unbase64", 1, CallUnlessNull<DecodeBase64>},
    {"unhex", 1, CallUnlessNull<DecodeHexDigits>},
    {"uint_be", 3, CallUnlessNull<Unpack<PackedAs::kUnsigned, std::endian::big>>},
    {"uint_le", 3, CallUnlessNull<Unpack<PackedAs::kUnsigned, std::endian::little>>},
    {"int_be", 3, CallUnlessNull<Unpack<PackedAs::kSigned, std::endian::big>>},
    {"int_le", 3, CallUnlessNull<Unpack<PackedAs::kSigned, std::endian::little>>},
    {"float_be", 3, CallUnlessNull<Unpack<PackedAs::kFloat, std::endian::big>>},
    {"float_le", 3, CallUnlessNull<Unpack<PackedAs::kFloat, std::endian::little>>},
    {"format_time", 1, CallUnlessNull<FormatMillis>},
    {"format_time", 2, CallUnlessNull<FormatMillis>},
    {"format_time", 3, CallUnlessNull<FormatMillis>},
    {"parse_time", 1, CallUnlessNull<ParseMillis>},
    {"parse_time", 2, CallUnlessNull<ParseMillis>},
    {"parse_time", 3, CallUnlessNull<ParseMillis>},
    {"strftime", -1, CallUnlessNull<ConvertTime<true>>},
    {"unixepoch", -1, CallUnlessNull<ConvertTime<false>>},
});

}  // namespace

std::span<const OwnFunction> ValueFunctions() {
  return kValueFunctions;
}

}  // namespace skein::rules
