// Files of users: a line each, NAME:REST.
//
// Thread: pure. Comments (#) and empty lines are skipped. Errors name file and line.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace skein::auth {

inline constexpr size_t kMaxUsersOfFile = 1'000'000;
// Room for so many, with long names.
inline constexpr size_t kLargestUserFile = size_t{512} << 20;

// What is wrong with a user's line; null: it was taken.
using TakeUser = absl::FunctionRef<const char*(std::string_view name, std::string_view rest)>;

// `form` is said of a line without a name. Stops at the first error.
absl::Status ForEachUser(const std::string& file, std::string_view text, const char* form,
                         TakeUser take);

}  // namespace skein::auth
