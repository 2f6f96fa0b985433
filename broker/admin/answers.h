// What the handlers of the admin API share: reading parameters, writing answers.
//
// Purpose: one way to say what is wrong, to page through a list and to write a time. Thread: pure.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/admin/http/http.h"
#include "broker/admin/operations/common.h"
#include "broker/base/typed_text.h"
#include "broker/base/types.h"

namespace skein::admin {

using Json = nlohmann::ordered_json;

using ops::kDefaultRows;
using ops::kMostRows;
inline constexpr size_t kShownPayload = 1'024;  // bytes of a payload that an answer has

// Bytes that are no UTF-8 are replaced.
std::string TextOf(const Json& json);
Response Ok(const Json& json, int status = 200);
Response Fail(int status, const std::string& why);
// InvalidArgument: 400; NotFound: 404; FailedPrecondition: 409; PermissionDenied: 403; others: 503.
Response Fail(const absl::Status& status);
// An answer, or the error that Fail() turns into one.
using Reply = absl::StatusOr<Response>;
Response ResponseOf(Reply reply);
// "error" of an answer, or its status.
std::string ErrorOf(const Response& response);

// Of the query; nothing: it is not there.
std::optional<std::string> ParameterOf(const Request& request, const char* name);
// "limit", from 1 to `most`.
absl::StatusOr<size_t> LimitOf(const Request& request, size_t usual = kDefaultRows,
                               size_t most = kMostRows);
// true or false; nothing: it is not there.
absl::StatusOr<std::optional<bool>> FlagOf(const Request& request, const char* name);
// The value of a parameter, which is one of the names of an enumeration.
template <typename Enum, size_t N>
absl::StatusOr<std::optional<Enum>> ChoiceOf(const Request& request, const char* parameter,
                                             const std::array<std::string_view, N>& names) {
  const auto text = ParameterOf(request, parameter);
  if (!text) return std::optional<Enum>();
  if (const auto choice = ParseEnum<Enum>(*text, names)) return choice;
  return absl::InvalidArgumentError(
      absl::StrCat(parameter, ": one of ", absl::StrJoin(names, ", ", absl::StreamFormatter())));
}
// The body as an object; an empty one counts as {}. The limits are those of json_reader.h.
absl::StatusOr<Json> BodyOf(const Request& request);

// Where a list goes on, as text that means nothing to others, and back.
std::string CursorOf(std::string_view place);
absl::StatusOr<std::string> PlaceOf(const std::string& cursor);
absl::StatusOr<std::string> PlaceOf(const Request& request);

// "after" of a list that goes on: the last number of each node, as the answer before had it in its
// "last", "a:12,b:7".
absl::StatusOr<std::map<std::string, uint64_t>> AfterOf(const Request& request);
std::string AfterText(const std::map<std::string, uint64_t>& last);

// "2026-11-28T17:03:47.123Z" of milliseconds since 1970; null for kNever and 0.
Json TimeOf(TimeMs time);

Json OrNull(const std::string& text);

}  // namespace skein::admin
