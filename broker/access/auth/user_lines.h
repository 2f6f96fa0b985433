// Files of users: a line each, NAME:REST.
//
// Thread: pure. Comments (#), empty lines and blanks around both parts are skipped.
// Errors name file and line.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "broker/base/typed_text.h"

namespace skein::auth {

inline constexpr size_t kMaxUsersOfFile = 1'000'000;
// Room for so many, with long names.
inline constexpr size_t kLargestUserFile = size_t{512} << 20;

// What is wrong with a user's line; null: it was taken.
using TakeUser = absl::FunctionRef<const char*(std::string_view name, std::string_view rest)>;

// Empty: the line names no user.
std::string_view UserOfLine(std::string_view line);

// `form` is said of a line without a name. With `remarks` a wrong line is a warning, as in
// mosquitto; without, it is the error.
absl::Status ForEachUser(const std::string& file, std::string_view text, const char* form,
                         TakeUser take, Remarks* remarks = nullptr);

}  // namespace skein::auth
