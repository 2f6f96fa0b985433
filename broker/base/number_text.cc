#include "broker/base/number_text.h"

#include <algorithm>
#include <span>

#include "absl/algorithm/container.h"
#include "absl/numeric/int128.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "broker/base/typed_text.h"

namespace skein {
namespace {

// Of bytes or of milliseconds.
struct Suffix {
  std::string_view text;  // as it is printed; empty: it is only read
  const char* spellings;  // in lower case
  uint64_t factor;
};

// Largest first.
constexpr Suffix kBytes[] = {{"", "tib ti", uint64_t{1} << 40},
                             {"GiB", "gib gi", 1 << 30},
                             {"MiB", "mib mi", 1 << 20},
                             {"KiB", "kib ki", 1 << 10},
                             {"", "tb t", 1'000'000'000'000},
                             {"", "gb g", 1'000'000'000},
                             {"", "mb m", 1'000'000},
                             {"", "kb k", 1'000},
                             {"", "b byte bytes", 1}};
constexpr Suffix kDurations[] = {
    {"", "w week weeks", 604'800'000},         {"", "d day days", 86'400'000},
    {"h", "h hr hrs hour hours", 3'600'000},   {"m", "m min mins minute minutes", 60'000},
    {"s", "s sec secs second seconds", 1'000}, {"ms", "ms msec millisecond milliseconds", 1}};

std::span<const Suffix> Suffixes(Unit unit) {
  if (unit == Unit::kCount) return {};
  if (unit == Unit::kBytes) return kBytes;
  return kDurations;
}

constexpr uint64_t kMillisASecond = 1'000;
constexpr uint64_t kRadix = 10;
constexpr size_t kMostDigits = 19;  // that always fit into 64 bits
constexpr size_t kGroupDigits = 3;

// Of a bare number.
uint64_t FactorOf(Unit unit) {
  return unit == Unit::kSeconds ? kMillisASecond : 1;
}

std::optional<uint64_t> FactorOf(std::string_view suffix, Unit unit) {
  // Months or minutes; milli, as Kubernetes has it, or mega.
  if (suffix == (unit == Unit::kBytes ? "m" : "M")) return std::nullopt;
  const std::string word = absl::AsciiStrToLower(std::string(suffix));
  for (const Suffix& known : Suffixes(unit)) {
    if (absl::c_linear_search(absl::StrSplit(known.spellings, ' '), word)) return known.factor;
  }
  return std::nullopt;
}

// Takes the characters of that kind off the front of `text`.
std::string_view TakeAll(bool (*is)(unsigned char), std::string_view* text) {
  const std::string_view taken(text->begin(), std::find_if_not(text->begin(), text->end(), is));
  text->remove_prefix(taken.size());
  return taken;
}

bool TakePrefix(std::string_view prefix, std::string_view* text) {
  const bool there = text->starts_with(prefix);
  if (there) text->remove_prefix(prefix.size());
  return there;
}

// Takes one number with its suffix off `text`: "90", "1.5 GiB", "10_000", "1e+06".
std::optional<absl::uint128> TakeTerm(Unit unit, bool first, std::string_view* text) {
  std::string digits(TakeAll(absl::ascii_isdigit, text));
  if (digits.empty()) return std::nullopt;
  while (TakePrefix("_", text))
    digits += TakeAll(absl::ascii_isdigit, text);
  const bool grouped = digits.size() <= kGroupDigits && digits != "0";
  const std::string_view fraction = TakePrefix(".", text) ? TakeAll(absl::ascii_isdigit, text) : "";
  std::optional<uint64_t> exponent = 0;
  if (TakePrefix("e", text) || TakePrefix("E", text)) {
    TakePrefix("+", text);
    exponent = ParseDigits(TakeAll(absl::ascii_isdigit, text));
  } else if (grouped && fraction.size() == kGroupDigits) {
    return std::nullopt;  // "1.000" is a thousand in much of the world
  }
  TakeAll(absl::ascii_isblank, text);
  const std::string_view suffix = TakeAll(absl::ascii_isalpha, text);
  TakeAll(absl::ascii_isblank, text);
  if (suffix.empty() && (!first || !text->empty())) return std::nullopt;
  const std::optional<uint64_t> factor = suffix.empty() ? FactorOf(unit) : FactorOf(suffix, unit);
  if (!factor || !exponent || *exponent > kMostDigits || fraction.size() > kMostDigits)
    return std::nullopt;
  digits += fraction;
  if (*exponent > fraction.size()) digits.append(*exponent - fraction.size(), '0');
  const std::optional<uint64_t> number = ParseDigits(digits);
  if (!number) return std::nullopt;
  absl::uint128 value = absl::uint128(*number) * *factor;
  for (size_t place = *exponent; place < fraction.size(); ++place) {
    if (value % kRadix != 0) return std::nullopt;
    value /= kRadix;
  }
  return value;
}

}  // namespace

std::optional<uint64_t> ParseNumber(std::string_view text, Unit unit) {
  text = WithoutBlanks(text);
  const bool duration = unit == Unit::kMilliseconds || unit == Unit::kSeconds;
  const absl::uint128 most = absl::uint128(UINT64_MAX) * FactorOf(unit);
  std::optional<absl::uint128> sum = TakeTerm(unit, /*first=*/true, &text);
  while (duration && sum && *sum <= most && !text.empty()) {
    const std::optional<absl::uint128> term = TakeTerm(unit, /*first=*/false, &text);
    if (!term) return std::nullopt;
    *sum += *term;
  }
  if (!sum || !text.empty() || *sum > most || *sum % FactorOf(unit) != 0) return std::nullopt;
  return static_cast<uint64_t>(*sum / FactorOf(unit));
}

std::string FormatNumber(uint64_t value, Unit unit) {
  for (const Suffix& suffix : Suffixes(unit)) {
    const uint64_t factor = suffix.factor / FactorOf(unit);
    if (suffix.text.empty() || factor == 0 || value % factor != 0) continue;
    if (value != 0 || factor == 1) return std::to_string(value / factor).append(suffix.text);
  }
  return std::to_string(value);
}

}  // namespace skein
