#include "broker/admin/messages/payload_numbers.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "absl/strings/ascii.h"
#include "broker/base/json_reader.h"

namespace skein::admin {
namespace {

constexpr double kLargestExactNumber = 9'007'199'254'740'991;

bool IsUnitOfNumber(std::string_view text) {
  constexpr size_t kLongestUnit = 12;  // bytes
  return (text.starts_with(' ') || text.starts_with('%') || text.starts_with("°")) &&
         text.size() <= kLongestUnit && std::ranges::none_of(text, absl::ascii_isdigit);
}

std::optional<double> NumberInText(std::string text) {
  absl::StripAsciiWhitespace(&text);
  const bool negative = text.starts_with('-');
  const char* const digits = text.c_str() + (negative || text.starts_with('+') ? 1 : 0);
  if (!absl::ascii_isdigit(static_cast<unsigned char>(*digits))) return std::nullopt;
  double number = 0;
  const char* const end = text.c_str() + text.size();
  const auto [unit, error] = std::from_chars(digits, end, number);
  if (error != std::errc() || (unit != end && !IsUnitOfNumber({unit, end}))) return std::nullopt;
  return negative ? -number : number;
}

void VisitNumber(std::string_view field, std::optional<double> number, NumberVisitor visit) {
  if (number && std::abs(*number) <= kLargestExactNumber)
    visit(field.empty() ? "value" : field, *number);
}

// ReadJson() bounds the depth.
void VisitJsonNumbers(const nlohmann::json& value, std::string* path, NumberVisitor visit) {
  if (value.is_number()) return VisitNumber(*path, value.get<double>(), visit);
  if (value.is_string()) return VisitNumber(*path, NumberInText(value.get<std::string>()), visit);
  if (!value.is_structured()) return;
  const size_t length = path->size();
  for (const auto& member : value.items()) {
    path->append(length == 0 ? "" : ".").append(member.key());
    VisitJsonNumbers(member.value(), path, visit);
    path->resize(length);
  }
}

void VisitSparkplugNumbers(const nlohmann::json& message, NumberVisitor visit) {
  for (const nlohmann::json& metric : message.value("metrics", nlohmann::json::array())) {
    if (!metric.is_object()) continue;
    std::string name = TextMember(metric, "name");
    if (name.empty()) name = "alias " + ExactJsonText(metric.value("alias", nlohmann::json()));
    VisitJsonNumbers(metric.value("number", nlohmann::json()), &name, visit);
  }
}

}  // namespace

void ForEachNumber(const mqtt::Message& message, const rules::Formats& formats,
                   NumberVisitor visit) {
  const rules::Format* const format = formats.Of(message.ToInit());
  const std::string decoded = format ? format->Decode(message.topic(), message.payload()).json : "";
  const std::string_view text = format ? std::string_view(decoded) : message.payload();
  const absl::StatusOr<nlohmann::json> json =
      ReadJson(text, {.subject = "the payload", .max_values = kMostPayloadValues, .payload = true});
  if (!json.ok()) return VisitNumber("", NumberInText(std::string(text)), visit);
  if (format && format->spec().type == rules::FormatType::kSparkplug && json->is_object())
    return VisitSparkplugNumbers(*json, visit);
  std::string path;
  VisitJsonNumbers(*json, &path, visit);
}

}  // namespace skein::admin
