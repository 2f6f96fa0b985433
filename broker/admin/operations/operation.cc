#include "broker/admin/operations/operation.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "broker/base/json_reader.h"

namespace skein::ops {
namespace {

std::string PlaceholderOf(const Field& parameter) {
  return "{" + std::string(parameter.name) + "}";
}

}  // namespace

std::string_view NameOf(Role role) {
  constexpr std::array<std::string_view, 4> kNames = {"open", "read", "operate", "admin"};
  return kNames[static_cast<size_t>(role)];
}

bool Endpoint::HasInPath(const Field& parameter) const {
  return path.find(PlaceholderOf(parameter)) != std::string_view::npos;
}

admin::Request MakeRequest(const Signature& operation, const void* parameters, const void* body) {
  admin::Request request;
  request.method = operation.endpoint.method;
  request.path = operation.endpoint.path;
  for (const Field& field : operation.parameters.fields) {
    const std::vector<std::string> texts = ParameterTexts(field, parameters);
    if (operation.endpoint.HasInPath(field)) {
      const std::string placeholder = PlaceholderOf(field);
      request.path.replace(request.path.find(placeholder), placeholder.size(),
                           EscapeSegment(texts.at(0)));
    } else if (!HasDefault(operation.parameters, field, parameters)) {
      for (const std::string& text : texts)
        request.query.emplace(field.name, text);
    }
  }
  if (&operation.body != &TypeOf<None>()) request.body = WriteLine(operation.body, body);
  return request;
}

absl::Status ReadParameters(const Signature& operation, const admin::Request& request,
                            const std::vector<std::string>& in_path, void* parameters) {
  const std::string_view path = operation.endpoint.path;
  for (const Field& field : operation.parameters.fields) {
    std::vector<std::string> texts;
    if (operation.endpoint.HasInPath(field)) {
      const auto earlier = std::ranges::count(path.substr(0, path.find(PlaceholderOf(field))), '{');
      texts.push_back(in_path.at(static_cast<size_t>(earlier)));
    }
    for (auto [each, end] = request.query.equal_range(std::string(field.name)); each != end; ++each)
      texts.push_back(each->second);
    RETURN_IF_ERROR(ReadParameter(field, texts, parameters));
  }
  return absl::OkStatus();
}

absl::Status ReadBody(const Signature& operation, const admin::Request& request, void* body) {
  if (&operation.body == &TypeOf<None>()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Any given, ReadFreeFormBody(request));
  return Read(operation.body, given.json(), body);
}

absl::StatusOr<Any> ReadFreeFormBody(const admin::Request& request) {
  constexpr JsonOptions kLimits{.subject = "the body", .max_values = 500'000};
  if (request.body.empty()) return Any(Json::object());
  const absl::StatusOr<nlohmann::json> json = ReadJson(request.body, kLimits);
  if (!json.ok()) return absl::InvalidArgumentError(json.status().message());
  if (!json->is_object()) return absl::InvalidArgumentError("the body is no JSON object");
  return Any(Json(*json));
}

std::string EscapeSegment(std::string_view text) {
  std::string escaped;
  for (const char each : text) {
    const auto byte = static_cast<unsigned char>(each);
    if (absl::ascii_isalnum(byte) || each == '-' || each == '_') {
      escaped += each;
    } else {
      absl::StrAppendFormat(&escaped, "%%%02X", byte);
    }
  }
  return escaped;
}

}  // namespace skein::ops
