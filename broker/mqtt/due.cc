#include "broker/mqtt/due.h"

#include <cmath>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/time/time.h"
#include "broker/base/number_text.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/codec.h"

namespace skein::mqtt {
namespace {

constexpr size_t kLongestDueText = 40;

// The ranges of the three meanings lie far apart, so a number has at most one that is allowed.
double DueOfNumber(double number, TimeMs now) {
  constexpr double kLeastUnixSeconds = 1e9;
  constexpr double kLeastUnixMs = 1e11;
  if (number < kLeastUnixSeconds) return static_cast<double>(now) + (number * 1'000);
  return number < kLeastUnixMs ? number * 1'000 : number;
}

std::optional<double> DueOfText(const std::string& text, TimeMs now) {
  if (text.size() > 1 && text[0] == '0' && absl::ascii_isdigit(static_cast<unsigned char>(text[1])))
    return std::nullopt;  // as 0200, which means a time of day
  if (double number = 0; text.find_first_not_of("0123456789.") == std::string::npos)
    return absl::SimpleAtod(text, &number) ? std::optional(DueOfNumber(number, now)) : std::nullopt;
  if (text[0] < '0' || text[0] > '9') return std::nullopt;
  if (absl::Time time; absl::ParseTime(absl::RFC3339_full, text, &time, nullptr))
    return static_cast<double>(absl::ToUnixMicros(time)) / 1'000;
  const std::optional<uint64_t> delay = ParseNumber(text, Unit::kMilliseconds);
  if (!delay || !absl::ascii_isalpha(static_cast<unsigned char>(text.back()))) return std::nullopt;
  return static_cast<double>(now) + static_cast<double>(*delay);
}

}  // namespace

bool HasDueProperty(std::string_view properties) {
  for (std::string_view name, value; NextUserProperty(&properties, &name, &value);) {
    if (IsDueProperty(name)) return true;
  }
  return false;
}

std::string_view FinalTopicOf(std::string_view topic) {
  if (!topic.starts_with(kDelayedPrefix)) return topic;
  topic.remove_prefix(kDelayedPrefix.size());
  TakeField(&topic, '/');
  return topic;
}

Due ParseDue(std::string_view text, TimeMs now) {
  const std::optional<double> due =
      text.size() <= kLongestDueText ? DueOfText(std::string(text), now) : std::nullopt;
  if (!due) {
    return WrongDue(
        "the due time is neither seconds, a delay such as 5m, a Unix time, nor a time with its "
        "zone such as 2027-03-01T02:00:00Z");
  }
  const double ahead = *due - static_cast<double>(now);
  if (std::abs(ahead) <= static_cast<double>(kFurthestDueMs))
    return {static_cast<TimeMs>(std::ceil(*due))};
  return WrongDue(ahead > 0 ? "the due time is more than a year ahead"
                            : "the due time is more than a year ago");
}

Due ReadDue(std::string_view topic, std::string_view properties, TimeMs now) {
  std::vector<std::string_view> texts;
  if (topic.starts_with(kDelayedPrefix)) {
    topic.remove_prefix(kDelayedPrefix.size());
    texts.push_back(TakeField(&topic, '/'));
    if (topic.empty()) return WrongDue("the topic is not $delayed/SECONDS/TOPIC");
    if (topic.starts_with(kDelayedPrefix)) texts.emplace_back();
  }
  for (std::string_view name, value; NextUserProperty(&properties, &name, &value);) {
    if (name == kDueProperty) texts.push_back(value);
  }
  if (texts.size() == 1) return ParseDue(texts.front(), now);
  return WrongDue(texts.empty() ? "skeinmq-due-id needs a due time"
                                : "the message has more than one due time");
}

}  // namespace skein::mqtt
