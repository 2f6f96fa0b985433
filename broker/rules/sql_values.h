// Arguments and results of the functions that we add to SQLite. A result that is not set is NULL.
// Thread: that of the query.
#pragma once

#include <sqlite3.h>

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "broker/rules/budget.h"

namespace skein::rules {

struct OwnFunction {
  const char* name;
  int arguments;
  void (*call)(sqlite3_context*, int, sqlite3_value**);
};

// Returns false if the budget is exhausted. The statement then ends.
inline bool ChargeResult(sqlite3_context* result, size_t steps) {
  if (Budget::Charge(steps)) return true;
  sqlite3_result_error_code(result, SQLITE_INTERRUPT);
  return false;
}

inline void SetText(sqlite3_context* result, std::string_view text) {
  if (!ChargeResult(result, text.size() / Budget::kBytesPerStep)) return;
  sqlite3_result_text64(result, text.empty() ? "" : text.data(), text.size(), SQLITE_TRANSIENT,
                        SQLITE_UTF8);
}

inline void SetError(sqlite3_context* result, const absl::Status& status) {
  sqlite3_result_error(result, std::string(status.message()).c_str(), -1);
  if (absl::IsOutOfRange(status))
    sqlite3_result_error_code(result, SQLITE_TOOBIG);  // keeps the text
}

inline std::string_view TextOf(sqlite3_value* value) {
  const auto* const text = reinterpret_cast<const char*>(sqlite3_value_text(value));
  return text == nullptr ? "" : std::string_view(text, sqlite3_value_bytes(value));
}

inline std::string_view BytesOfValue(sqlite3_value* value) {
  const auto* const bytes = static_cast<const char*>(sqlite3_value_blob(value));
  return bytes == nullptr ? "" : std::string_view(bytes, sqlite3_value_bytes(value));
}

}  // namespace skein::rules
