#include "broker/rules/portable_functions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "broker/base/json_reader.h"
#include "broker/rules/message_table.h"
#include "broker/rules/sql_values.h"

namespace skein::rules {
namespace {

// --- guards ---

// Newer versions also read JSON5, and take bytes for their binary form of JSON.
void JsonGuard(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const Budget::Waiver waiver;
  sqlite3_value* const value = arguments[0];
  if (sqlite3_value_type(value) == SQLITE_NULL) return;
  const bool known = sqlite3_value_subtype(value) == kJsonSubtype;
  const std::string_view whole = TextOf(value);
  const std::string_view text = whole.substr(0, whole.find('\0'));
  if (!known && !IsJson(text)) return sqlite3_result_error(call, "malformed JSON", -1);
  SetText(call, known ? std::string(text) : WithPlainEscapes(text));
}

void ValueGuard(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const Budget::Waiver waiver;
  if (sqlite3_value_type(arguments[0]) != SQLITE_BLOB)
    return sqlite3_result_value(call, arguments[0]);
  sqlite3_result_error(call, "JSON cannot hold bytes; use base64() or hex()", -1);
}

template <bool kOfKey>
void PathGuard(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const Budget::Waiver waiver;
  const int type = sqlite3_value_type(arguments[0]);
  if (type == SQLITE_NULL) return;
  std::string path(TextOf(arguments[0]));
  if (kOfKey && type == SQLITE_INTEGER)
    path = absl::StrCat(path.starts_with('-') ? "[#" : "[", path, "]");
  if (kOfKey) path = PathOfKey(path);
  IsPortablePath(path) ? SetText(call, path) : sqlite3_result_error(call, kJsonPathHelp, -1);
}

// --- numbers ---

// With SQLite 3.40, log10(1000) is less than 3.
template <int kBase>
void Logarithm(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const int type = sqlite3_value_numeric_type(arguments[0]);
  const double value = sqlite3_value_double(arguments[0]);
  if ((type == SQLITE_INTEGER || type == SQLITE_FLOAT) && value > 0)
    sqlite3_result_double(call, kBase == 2 ? std::log2(value) : std::log10(value));
}

// Neumaier's compensated sum. SQLite allocates it filled with zeros.
struct SqlSum {
  double rounded;
  double error;
  int64_t whole;
  int64_t count;
  bool fractional;
  bool overflowed;
};

// kSign is -1 for a row that leaves a window.
template <int kSign>
void AddToSum(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  auto* const sum = static_cast<SqlSum*>(sqlite3_aggregate_context(call, sizeof(SqlSum)));
  const int type = sqlite3_value_numeric_type(arguments[0]);
  if (sum == nullptr || type == SQLITE_NULL) return;
  const int64_t whole = sqlite3_value_int64(arguments[0]);
  sum->count += kSign;
  sum->fractional |= type != SQLITE_INTEGER;
  sum->overflowed |= kSign > 0 ? __builtin_add_overflow(sum->whole, whole, &sum->whole)
                               : __builtin_sub_overflow(sum->whole, whole, &sum->whole);
  const double value = kSign * sqlite3_value_double(arguments[0]);
  const double old = sum->rounded;
  sum->rounded += value;
  if (std::isfinite(sum->rounded))
    sum->error +=
        std::abs(old) > std::abs(value) ? old - sum->rounded + value : value - sum->rounded + old;
}

enum class SumAs : uint8_t { kSum, kTotal, kAverage };

template <SumAs kAs>
void SetSum(sqlite3_context* call) {
  const auto* const made = static_cast<SqlSum*>(sqlite3_aggregate_context(call, 0));
  const SqlSum sum = made == nullptr ? SqlSum() : *made;
  if (sum.count == 0 && kAs != SumAs::kTotal) return;
  const double divisor = kAs == SumAs::kAverage ? static_cast<double>(sum.count) : 1;
  if (kAs != SumAs::kSum || sum.fractional)
    return sqlite3_result_double(call, (sum.rounded + sum.error) / divisor);
  sum.overflowed ? sqlite3_result_error(call, "integer overflow", -1)
                 : sqlite3_result_int64(call, sum.whole);
}

constexpr auto kPortableFunctions = std::to_array<OwnFunction>({
    {"skein_json", 1, JsonGuard},
    {"skein_value", 1, ValueGuard},
    {"skein_key", 1, PathGuard<true>},
    {"skein_path", 1, PathGuard<false>},
    {"log2", 1, Logarithm<2>},
    {"log10", 1, Logarithm<10>},
});

bool IsListIndex(std::string_view text) {
  constexpr size_t kMostDigits = 9;
  if (text == "#") return true;
  if (text.starts_with("#-")) text.remove_prefix(2);
  return !text.empty() && text.size() <= kMostDigits &&
         text.find_first_not_of("0123456789") == std::string_view::npos;
}

}  // namespace

bool AddPortableFunctions(sqlite3* database) {
  constexpr int kFlags = SQLITE_UTF8 | SQLITE_DETERMINISTIC;
  const auto add = [database](const OwnFunction& each) {
    return sqlite3_create_function(database, each.name, each.arguments, kFlags, nullptr, each.call,
                                   nullptr, nullptr) == SQLITE_OK;
  };
  const auto add_sum = [database](const char* name, void (*set)(sqlite3_context*)) {
    return sqlite3_create_window_function(database, name, 1, kFlags, nullptr, AddToSum<1>, set, set,
                                          AddToSum<-1>, nullptr) == SQLITE_OK;
  };
  return std::ranges::all_of(kPortableFunctions, add) && add_sum("sum", SetSum<SumAs::kSum>) &&
         add_sum("total", SetSum<SumAs::kTotal>) && add_sum("avg", SetSum<SumAs::kAverage>);
}

std::string PathOfKey(std::string_view key) {
  std::string text(key);
  if (key.starts_with('$')) return text;
  if (key.starts_with('[') && key.ends_with(']')) return "$" + text;
  return key.starts_with('"') ? "$." + text : "$.\"" + text + '"';
}

bool IsPortablePath(std::string_view path) {
  const auto is_escaped = [](unsigned char c) { return c < ' ' || c == '\\'; };
  if (!path.starts_with('$') || std::ranges::any_of(path, is_escaped)) return false;
  for (path.remove_prefix(1); !path.empty();) {
    size_t size = 0;  // of the next step; npos + 1 is 0, too
    if (path.starts_with(".\"")) {
      size = path.find('"', 2) + 1;
    } else if (path.starts_with('.')) {
      size = std::min(path.find_first_of(".[\"", 1), path.size());
    } else if (path.starts_with('[') && IsListIndex(path.substr(1, path.find(']') - 1))) {
      size = path.find(']') + 1;
    }
    if (size < 2) return false;
    path.remove_prefix(size);
  }
  return true;
}

}  // namespace skein::rules
