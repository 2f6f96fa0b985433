// See log_format.h.
#include "broker/server/config/log_format.h"

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "broker/base/time_text.h"

namespace skein::config {
namespace {

constexpr std::string_view kUpper[] = {"TRACE", "DEBUG", "INFO", "WARN", "ERROR"};
constexpr std::string_view kLower[] = {"trace", "debug", "info", "warn", "error"};

std::string FormatTime(LogTime time) {
  return TimeText(absl::ToUnixMillis(absl::FromChrono(time)));
}

// What of a value is written. Clients choose most of what is told below a warning; a character of
// more than one byte stays whole.
std::string_view Cut(std::string_view value, LogLevel level) {
  size_t size = level < LogLevel::kWarn ? kLogValueBytes : kLogWarningValueBytes;
  if (value.size() <= size) return value;
  for (int i = 0; i < 3 && (static_cast<uint8_t>(value[size]) & 0xC0) == 0x80; ++i)
    --size;
  return value.substr(0, size);
}

bool IsPlain(char c) {
  return c > ' ' && c < 0x7f && c != '"' && c != '\\' && c != '=';
}

// The value as it is when it is one plain word, else quoted, with everything but printable ASCII
// escaped.
void AppendText(std::string_view value, std::string* line) {
  if (!value.empty() && std::all_of(value.begin(), value.end(), IsPlain)) {
    line->append(value);
    return;
  }
  line->push_back('"');
  for (const char c : value) {
    if (c == '"' || c == '\\') {
      line->push_back('\\');
      line->push_back(c);
    } else if (c >= ' ' && c < 0x7f) {
      line->push_back(c);
    } else {
      char escaped[5];
      std::snprintf(escaped, sizeof escaped, "\\x%02x", static_cast<unsigned char>(c));
      line->append(escaped);
    }
  }
  line->push_back('"');
}

}  // namespace

std::string FormatTextLine(LogTime time, LogLevel level, std::string_view event,
                           std::initializer_list<LogField> fields) {
  std::string line = FormatTime(time);
  line.append(" ").append(kUpper[static_cast<size_t>(level)]).append(" ").append(event);
  for (const LogField& field : fields) {
    line.append(" ").append(field.key).append("=");
    if (const auto* number = std::get_if<int64_t>(&field.value)) {
      line.append(std::to_string(*number));
    } else {
      const std::string_view value = std::get<std::string_view>(field.value);
      const std::string_view shown = Cut(value, level);
      AppendText(shown, &line);
      if (shown.size() < value.size()) line.append("...");
    }
  }
  return line;
}

std::string FormatJsonLine(LogTime time, LogLevel level, std::string_view event,
                           std::initializer_list<LogField> fields) {
  nlohmann::ordered_json object;
  object["time"] = FormatTime(time);
  object["level"] = kLower[static_cast<size_t>(level)];
  object["event"] = event;
  for (const LogField& field : fields) {
    std::string key(field.key);
    if (key == "time" || key == "level" || key == "event") key += "_";
    if (const auto* number = std::get_if<int64_t>(&field.value)) {
      object[key] = *number;
    } else {
      const std::string_view value = std::get<std::string_view>(field.value);
      const std::string_view shown = Cut(value, level);
      object[key] = shown.size() < value.size() ? std::string(shown) + "..." : std::string(shown);
    }
  }
  // ASCII only, so that no terminal or collector sees a control or line separator in any encoding.
  return object.dump(-1, ' ', true, nlohmann::ordered_json::error_handler_t::replace);
}

}  // namespace skein::config
