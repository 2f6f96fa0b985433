#include "broker/rules/time_formats.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/time/civil_time.h"
#include "broker/base/absl_view.h"

namespace skein::rules {
namespace {

// Each conversion becomes % and one letter: %f stands for %E3S.
std::string WithShortConversions(std::string_view format) {
  return absl::StrReplaceAll(
      AsAbsl(format),
      {{"%%", "%%"}, {"%F", "%Y-%m-%d"}, {"%T", "%H:%M:%S"}, {"%E3S", "%f"}, {"%Ez", "%z"}});
}

bool BeginsWithDigits(std::string_view format) {
  if (!format.starts_with('%')) return !format.empty() && absl::ascii_isdigit(format[0]);
  return format[1] != '%' && format[1] != 'z';
}

class TimeReader {
 public:
  explicit TimeReader(std::string_view text) : rest_(text) {}

  std::optional<absl::Time> Read(std::string_view format, absl::TimeZone zone) {
    SkipSpace();
    for (; !format.empty(); format.remove_prefix(1)) {
      if (format[0] == '%') {
        format.remove_prefix(1);
        ReadConversion(format[0], BeginsWithDigits(format.substr(1)));
      } else if (absl::ascii_isspace(format[0])) {
        SkipSpace();
      } else {
        fits_ &= Skip(format[0]);
      }
    }
    SkipSpace();
    return fits_ && rest_.empty() ? TimeIn(zone) : std::nullopt;
  }

 private:
  bool AtDigit() const { return !rest_.empty() && absl::ascii_isdigit(rest_[0]); }

  bool Skip(char c) {
    const bool found = rest_.starts_with(c);
    if (found) rest_.remove_prefix(1);
    return found;
  }

  void SkipSpace() {
    while (!rest_.empty() && absl::ascii_isspace(rest_[0]))
      rest_.remove_prefix(1);
  }

  int64_t TakeNumber(int most_digits, int64_t most) {
    int64_t number = 0;
    fits_ &= AtDigit();
    for (; most_digits > 0 && AtDigit(); --most_digits, rest_.remove_prefix(1))
      number = (number * 10) + (rest_[0] - '0');
    fits_ &= number <= most;
    return number;
  }

  // Devices send any number of decimals.
  void ReadMillis(bool digits_follow) {
    if (!Skip('.')) return;
    const size_t before = rest_.size();
    millis_ = TakeNumber(3, 999);
    for (size_t digits = before - rest_.size(); digits < 3; ++digits)
      millis_ *= 10;
    while (!digits_follow && AtDigit())
      rest_.remove_prefix(1);
  }

  // Z, +02, +0200 or +02:00.
  void ReadOffset() {
    offset_ = absl::ZeroDuration();
    if (Skip('Z') || Skip('z')) return;
    const bool west = Skip('-');
    fits_ &= west || Skip('+');
    offset_ = absl::Hours(TakeNumber(2, 23));
    if (Skip(':') || AtDigit()) *offset_ += absl::Minutes(TakeNumber(2, 59));
    if (west) offset_ = -*offset_;
  }

  void ReadConversion(char letter, bool digits_follow) {
    constexpr int kDigitsOfSeconds = 12;
    if (letter == '%') fits_ &= Skip('%');
    if (letter == 'Y') year_ = TakeNumber(4, 9'999);
    if (letter == 'm') month_ = TakeNumber(2, 12);
    if (letter == 'd') day_ = TakeNumber(2, 31);
    if (letter == 'j') day_of_year_ = TakeNumber(3, 366);
    if (letter == 'u' || letter == 'w') TakeNumber(1, 7);
    if (letter == 'H') hour_ = TakeNumber(2, 23);
    if (letter == 'M') minute_ = TakeNumber(2, 59);
    if (letter == 'S' || letter == 'f') second_ = TakeNumber(2, 60);
    if (letter == 'f') ReadMillis(digits_follow);
    if (letter == 'z') ReadOffset();
    if (letter != 's') return;
    const int64_t sign = Skip('-') ? -1 : 1;
    unix_seconds_ = sign * TakeNumber(kDigitsOfSeconds, INT64_MAX);
  }

  std::optional<absl::Time> TimeIn(absl::TimeZone zone) const {
    if (unix_seconds_) return absl::FromUnixSeconds(*unix_seconds_) + absl::Milliseconds(millis_);
    const absl::CivilDay day = day_of_year_
                                   ? absl::CivilDay(year_, 1, *day_of_year_)
                                   : absl::CivilDay(year_, month_.value_or(1), day_.value_or(1));
    if (day.year() != year_ || day.month() != month_.value_or(day_of_year_ ? day.month() : 1) ||
        day.day() != day_.value_or(day.day()))
      return std::nullopt;
    const absl::CivilSecond local(year_, day.month(), day.day(), hour_, minute_, second_);
    const absl::Time time = offset_ ? absl::FromCivil(local, absl::UTCTimeZone()) - *offset_
                                    : absl::FromCivil(local, zone);
    return time + absl::Milliseconds(millis_);
  }

  std::string_view rest_;
  bool fits_ = true;
  int64_t year_ = 1'970;
  std::optional<int64_t> month_;
  std::optional<int64_t> day_;
  std::optional<int64_t> day_of_year_;
  int64_t hour_ = 0;
  int64_t minute_ = 0;
  int64_t second_ = 0;
  int64_t millis_ = 0;
  std::optional<absl::Duration> offset_;
  std::optional<int64_t> unix_seconds_;
};

}  // namespace

// The C library would take widths such as %999999Y, and the names of its locale.
bool IsTimeFormat(std::string_view format) {
  if (format.size() > kLongestTimeText) return false;
  for (size_t at = format.find('%'); at != std::string_view::npos; at = format.find('%', at + 2)) {
    const std::string_view rest = format.substr(at + 1);
    if (!rest.starts_with("E3S") && !rest.starts_with("Ez") &&
        rest.find_first_of("YmdHMSFTuwjsz%") != 0)
      return false;
  }
  return true;
}

const char* FlawOfTimeFormatToRead(std::string_view format) {
  if (!IsTimeFormat(format)) return kWrongTimeFormat;
  const std::string text = WithShortConversions(format);
  std::string letters;
  for (size_t at = text.find('%'); at != std::string::npos; at = text.find('%', at + 2)) {
    letters += text[at + 1];
    if (letters.back() == 's' && BeginsWithDigits(text.substr(at + 2)))
      return "parse_time cannot tell where %s ends; put a separator behind it";
  }
  if (letters.find_first_of("uw") != std::string::npos &&
      letters.find_first_of("djs") == std::string::npos)
    return "parse_time finds no date in a weekday; the format also needs %d or %j";
  return nullptr;
}

bool ReadTime(std::string_view format, std::string_view text, absl::TimeZone zone,
              absl::Time* time) {
  constexpr size_t kWidestConversion = 6;  // two bytes of a format write up to 12
  if (text.size() > kWidestConversion * kLongestTimeText) return false;
  const std::optional<absl::Time> read = TimeReader(text).Read(WithShortConversions(format), zone);
  *time = read.value_or(*time);
  return read.has_value();
}

}  // namespace skein::rules
