// What the handlers of the admin API share: errors, and the places at which lists go on.
//
// Thread: pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "broker/admin/http/http.h"
#include "broker/admin/operations/common.h"
#include "broker/base/typed_text.h"

namespace skein::admin {

using ops::kDefaultRows;
using ops::kMostRows;

Response Fail(int status, const std::string& why);
// InvalidArgument: 400; NotFound: 404; FailedPrecondition: 409; PermissionDenied: 403; others: 503.
Response Fail(const absl::Status& status);
// "error" of an answer, or its status.
std::string ErrorOf(const Response& response);

// Where a list goes on, as text that means nothing to others, and back.
std::string CursorOf(std::string_view place);
absl::StatusOr<std::string> PlaceOf(const std::string& cursor);

// "after" of a list that goes on: the last number of each node, as the answer before had it in its
// "last", "a:12,b:7".
absl::StatusOr<std::map<std::string, uint64_t>> AfterOf(const std::string& text);
std::string AfterText(const std::map<std::string, uint64_t>& last);

}  // namespace skein::admin
