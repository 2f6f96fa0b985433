#include "broker/access/auth/user_lines.h"

#include "absl/strings/str_cat.h"

namespace skein::auth {

std::string_view UserOfLine(std::string_view line) {
  const size_t colon = line.find(':');
  const std::string_view name = WithoutBlanks(line.substr(0, colon));
  return colon == line.npos || name.starts_with('#') ? std::string_view() : name;
}

absl::Status ForEachUser(const std::string& file, std::string_view text, const char* form,
                         TakeUser take, Remarks* remarks) {
  size_t users = 0;
  for (size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = WithoutBlanks(TakeLine(&text));
    if (line.empty() || line.front() == '#') continue;
    const auto where = [&] { return absl::StrCat(file, ":", number); };
    const std::string_view name = UserOfLine(line);
    if (!name.empty() && ++users > kMaxUsersOfFile)
      return absl::InvalidArgumentError(where() + ": more than 1000000 users");
    const char* const wrong =
        name.empty() ? form : take(name, WithoutBlanks(line.substr(line.find(':') + 1)));
    if (wrong == nullptr) continue;
    if (remarks == nullptr) return absl::InvalidArgumentError(absl::StrCat(where(), ": ", wrong));
    remarks->Warn(where(), wrong);
  }
  return absl::OkStatus();
}

}  // namespace skein::auth
