#include "broker/access/users/import/read.h"

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/user_lines.h"
#include "broker/access/users/import/passwords.h"
#include "broker/access/users/user_json.h"
#include "broker/base/json_reader.h"
#include "broker/base/typed_text.h"

namespace skein::users {
namespace {

// More than the largest role takes.
constexpr JsonOptions kLineJson{.subject = "the line", .max_bytes = size_t{2} << 20};

// Calls take(number, line) for each line that is neither empty nor a comment.
template <typename Take>
void ForEachFilledLine(std::string_view text, Take take) {
  for (size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = WithoutBlanks(TakeLine(&text));
    if (!line.empty() && !line.starts_with('#')) take(number, line);
  }
}

// Reads the lines as a node reads a password file, but a line that a node would skip is an error.
void ReadPasswordLines(std::string_view text, Import* import) {
  ForEachFilledLine(text, [&](size_t number, std::string_view line) {
    User user{std::string(auth::UserOfLine(line))};
    if (user.name.empty()) return import->Refuse(number, "not of the form user:hash");
    const std::string_view rest = line.substr(line.find(':') + 1);
    std::optional<auth::PasswordHash> hash =
        auth::PasswordHash::Parse(WithoutBlanks(rest.substr(0, rest.find(':'))));
    if (!hash.has_value()) {
      return import->Refuse(
          number, absl::StrCat(auth::kNoKnownHash,
                               "; `mosquitto_passwd -U` hashes passwords that are in the clear"));
    }
    user.passwords.push_back(*std::move(hash));
    import->AddUser(number, std::move(user));
  });
}

void ReadUserLine(size_t number, const Json& json, Import* import) {
  User user;
  if (const absl::Status read = ReadUser(json, {"name", "password", "type"}, &user); !read.ok())
    return import->Refuse(number, std::string(read.message()));
  const auto password = json.find("password");
  if (password == json.end()) {
    if (!json.contains("password_hashes") &&
        import->settings().passwords == ImportSettings::Passwords::kInFile) {
      return import->Refuse(number,
                            "the user has neither password nor password_hashes; [] means none");
    }
    return import->AddUser(number, std::move(user));
  }
  if (!password->is_string() || password->get<std::string>().empty() || !user.passwords.empty())
    return import->Refuse(number, "password: allowed: a text, and then no password_hashes");
  TableRow row;
  row[kPasswordColumn] = password->get<std::string>();
  std::string clear;
  const std::string flaw =
      ReadPassword(row, /*has_hash_column=*/false, import->settings(), &user, &clear);
  flaw.empty() ? import->AddUser(number, std::move(user), std::move(clear))
               : import->Refuse(number, flaw);
}

// An export has no header. But each of its users has a list of hashes, and has its tenant in its
// name, too.
bool HasFormOfExport(const nlohmann::json& user) {
  const std::string tenant = TextMember(user, "tenant");
  return user.contains("password_hashes") && !user.contains("password") &&
         (tenant.empty() || TextMember(user, "name").starts_with(tenant + ":"));
}

void ReadJsonLines(std::string_view text, Import* import) {
  bool exported = true;
  ForEachFilledLine(text, [&](size_t number, std::string_view line) {
    const absl::StatusOr<nlohmann::json> object = ReadJson(line, kLineJson);
    if (absl::IsOutOfRange(object.status()))
      return import->Refuse(number, std::string(object.status().message()));
    if (!object.ok() || !object->is_object())
      return import->Refuse(number, "not a JSON object; JSON Lines has a whole one on each line");
    const Json json(*object);
    const auto type = json.find("type");
    if (type == json.end() || *type == "user") {
      exported &= HasFormOfExport(*object);
      return ReadUserLine(number, json, import);
    }
    if (*type != "role") return import->Refuse(number, "type: allowed: user or role");
    Role role;
    const absl::Status read = ReadRole(json, {"name", "type"}, &role);
    read.ok() ? import->AddRole(number, std::move(role))
              : import->Refuse(number, std::string(read.message()));
  });
  if (exported) import->set_exported();
}

bool IsForTables(const ImportSettings& settings) {
  return (!settings.hash.empty() && settings.hash != "plain") || !settings.emqx_rules.empty();
}

ImportFormat FormatOf(std::string_view text, const ImportSettings& settings) {
  if (settings.format.has_value()) return *settings.format;
  if (IsForTables(settings)) return ImportFormat::kEmqx;
  const std::string_view first = TakeContentLine(&text);
  if (first.starts_with('{')) {
    const absl::StatusOr<nlohmann::json> json = ReadJson(first, kLineJson);
    if (json.ok()) return json->contains("clients") ? ImportFormat::kDynsec : ImportFormat::kJsonl;
    // A document of several lines or of a long one, or JSON Lines whose first line is broken.
    const bool broken = first.find("\"clients\"") == first.npos &&
                        (absl::IsOutOfRange(json.status()) ||
                         ReadJson(TakeLine(&text), kLineJson).value_or(nullptr).is_object());
    return broken ? ImportFormat::kJsonl : ImportFormat::kDynsec;
  }
  return first.find(":$") != first.npos ? ImportFormat::kPasswd : ImportFormat::kCsv;
}

}  // namespace

std::string_view TakeContentLine(std::string_view* text) {
  std::string_view line;
  while ((line.empty() || line.starts_with('#') || line.starts_with("//")) && !text->empty())
    line = WithoutBlanks(TakeLine(text));
  return line;
}

Import ReadUsers(const SourceFile& file, const ImportSettings& settings) {
  Import import(file.name, settings);
  const ImportFormat format = FormatOf(file.text, settings);
  if (const std::string flaw = FlawOfHashSettings(settings); !flaw.empty()) {
    import.Refuse(0, flaw);
  } else if (WithoutBlanks(file.text).empty()) {
    import.Refuse(0, "it has no users: the file is empty");
  } else if (file.text.starts_with("```")) {
    import.Refuse(1, "the file has Markdown's fences (```); remove those lines");
  } else if (format != ImportFormat::kEmqx && format != ImportFormat::kCsv &&
             IsForTables(settings)) {
    import.Refuse(0, "--hash and --rules are for --format emqx or csv");
  } else if (format == ImportFormat::kPasswd) {
    ReadPasswordLines(file.text, &import);
  } else if (format == ImportFormat::kDynsec) {
    ReadDynsec(file.text, &import);
  } else if (format == ImportFormat::kJsonl) {
    ReadJsonLines(file.text, &import);
  } else {
    ReadTable(file.text, &import);
  }
  import.Finish();
  return import;
}

}  // namespace skein::users
