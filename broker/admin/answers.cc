#include "broker/admin/answers.h"

#include <ctime>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/time_text.h"

namespace skein::admin {
namespace {

constexpr JsonOptions kBodyJson{.subject = "the body", .max_values = 500'000};

}  // namespace

std::string TextOf(const Json& json) {
  return JsonText(json) + "\n";
}

Response Ok(const Json& json, int status) {
  return {status, TextOf(json)};
}

Response Fail(int status, const std::string& why) {
  return {status, ops::Encode(ops::Error{why})};
}

Response Fail(const absl::Status& status) {
  const std::string why(status.message());
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
      return Fail(400, why);
    case absl::StatusCode::kPermissionDenied:
      return Fail(403, why);
    case absl::StatusCode::kNotFound:
      return Fail(404, why);
    case absl::StatusCode::kFailedPrecondition:
      return Fail(409, why);
    default:
      return Fail(503, why);
  }
}

Response ResponseOf(Reply reply) {
  return reply.ok() ? *std::move(reply) : Fail(reply.status());
}

std::string ErrorOf(const Response& response) {
  const absl::StatusOr<ops::Error> error = ops::Decode<ops::Error>(response.body);
  return error.ok() ? error->error : absl::StrCat("status ", response.status);
}

std::optional<std::string> ParameterOf(const Request& request, const char* name) {
  const auto found = request.query.find(name);
  return found == request.query.end() ? std::nullopt : std::optional(found->second);
}

absl::StatusOr<size_t> LimitOf(const Request& request, size_t usual, size_t most) {
  const auto text = ParameterOf(request, "limit");
  if (!text) return usual;
  uint32_t rows = 0;
  if (!absl::SimpleAtoi(*text, &rows) || rows == 0 || rows > most)
    return absl::InvalidArgumentError(absl::StrCat("limit: a number from 1 to ", most));
  return rows;
}

absl::StatusOr<std::optional<bool>> FlagOf(const Request& request, const char* name) {
  const auto text = ParameterOf(request, name);
  if (!text) return std::optional<bool>();
  if (*text != "true" && *text != "false")
    return absl::InvalidArgumentError(absl::StrCat(name, ": true or false"));
  return std::optional(*text == "true");
}

absl::StatusOr<Json> BodyOf(const Request& request) {
  if (request.body.empty()) return Json::object();
  const absl::StatusOr<nlohmann::json> json = ReadJson(request.body, kBodyJson);
  if (!json.ok()) return absl::InvalidArgumentError(json.status().message());
  if (!json->is_object()) return absl::InvalidArgumentError("the body is no JSON object");
  return Json(*json);
}

std::string CursorOf(std::string_view place) {
  return absl::WebSafeBase64Escape(AsAbsl(place));
}

absl::StatusOr<std::string> PlaceOf(const std::string& cursor) {
  std::string place;
  if (!absl::WebSafeBase64Unescape(cursor, &place))
    return absl::InvalidArgumentError("cursor: not one of this API's");
  return place;
}

absl::StatusOr<std::string> PlaceOf(const Request& request) {
  return PlaceOf(ParameterOf(request, "cursor").value_or(""));
}

absl::StatusOr<std::map<std::string, uint64_t>> AfterOf(const Request& request) {
  std::map<std::string, uint64_t> after;
  const std::string text = ParameterOf(request, "after").value_or("");
  for (const absl::string_view part : absl::StrSplit(text, ',', absl::SkipEmpty())) {
    const size_t colon = part.rfind(':');
    uint64_t number = 0;
    if (colon == part.npos || colon == 0 || !absl::SimpleAtoi(part.substr(colon + 1), &number))
      return absl::InvalidArgumentError("after: is 'last' of the answer before");
    after[std::string(part.substr(0, colon))] = number;
  }
  return after;
}

std::string AfterText(const std::map<std::string, uint64_t>& last) {
  return absl::StrJoin(last, ",", absl::PairFormatter(":"));
}

Json OrNull(const std::string& text) {
  return text.empty() ? Json() : Json(text);
}

Json TimeOf(TimeMs time) {
  if (time <= 0 || time >= kNever / 2) return {};
  return TimeText(time);
}

}  // namespace skein::admin
