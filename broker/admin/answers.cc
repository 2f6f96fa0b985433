#include "broker/admin/answers.h"

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "broker/base/absl_view.h"

namespace skein::admin {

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

std::string ErrorOf(const Response& response) {
  const absl::StatusOr<ops::Error> error = ops::Decode<ops::Error>(response.body);
  return error.ok() ? error->error : absl::StrCat("status ", response.status);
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

absl::StatusOr<std::map<std::string, uint64_t>> AfterOf(const std::string& text) {
  std::map<std::string, uint64_t> after;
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

}  // namespace skein::admin
