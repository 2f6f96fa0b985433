#include "cluster/coordinator/user_secrets.h"

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/base/write_file.h"

namespace skein::cluster {
namespace {

constexpr int kSecretsRefreshSeconds = 30;
constexpr int kSecretsRetrySeconds = 5;
// Authenticators skip names that begin with a dot.
constexpr const char* kOwnMark = "/.user-secrets";
constexpr const char* kFilledMark = "/.filled";
constexpr const char* kPasswordDraft = "/.draft";

bool IsObjectName(const std::string& text) {
  return std::all_of(text.begin(), text.end(), [](char each) {
    return absl::ascii_isalnum(static_cast<unsigned char>(each)) || each == '-' || each == '.' ||
           each == '_';
  });
}

// Writes the file only if it is missing: each change in the folder triggers a reload.
absl::Status PutMark(const std::string& file) {
  return ReadFile(file).ok() ? absl::OkStatus() : WriteFile(file, 0600, "");
}

absl::Status CannotChange(const std::string& path, const std::error_code& error) {
  if (!error) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(path, ": cannot be changed: ", error.message()));
}

}  // namespace

absl::StatusOr<std::unique_ptr<UserSecrets>> UserSecrets::Start(Options options, Logger* log) {
  std::error_code unreadable;
  if (!ReadFile(options.folder + kOwnMark).ok() &&
      !std::filesystem::is_empty(options.folder, unreadable)) {
    return absl::FailedPreconditionError(
        absl::StrCat("user_secrets.dir: ", options.folder, " must be an empty folder at first"));
  }
  RETURN_IF_ERROR(PutMark(options.folder + kOwnMark));
  std::unique_ptr<UserSecrets> made(new UserSecrets(std::move(options), log));
  const absl::Status filled = made->Refresh();
  if (!filled.ok() && !ReadFile(made->options_.folder + kFilledMark).ok()) return filled;
  if (!filled.ok()) made->Report(std::string(filled.message()));
  made->thread_ = std::thread([self = made.get()] { self->Run(); });
  return made;
}

UserSecrets::~UserSecrets() {
  stop_.Notify();
  session_.Cancel();
  if (thread_.joinable()) thread_.join();
}

void UserSecrets::Run() {
  int seconds_left = kSecretsRetrySeconds;
  while (!stop_.WaitForNotificationWithTimeout(absl::Seconds(1))) {
    if (--seconds_left > 0 && ReadList().value_or(users_) == users_) continue;
    const absl::Status status = Refresh();
    if (!status.ok() && !stop_.HasBeenNotified()) Report(std::string(status.message()));
    seconds_left = status.ok() ? kSecretsRefreshSeconds : kSecretsRetrySeconds;
  }
}

absl::StatusOr<std::vector<UserSecrets::User>> UserSecrets::ReadList() const {
  ASSIGN_OR_RETURN(const std::string text, ReadText(options_.list));
  std::vector<User> users;
  int number = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    const std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar(" \t"), absl::SkipEmpty());
    if (words.empty() || words[0].starts_with('#')) continue;
    if (words.size() != 3 || words[0].starts_with('.') ||
        words[0].find_first_of("/:") != std::string::npos || !IsObjectName(words[1]) ||
        !IsObjectName(words[2])) {
      return absl::InvalidArgumentError(absl::StrCat(
          options_.list, ":", number,
          ": expected USER SECRET KEY; a user has no / or :, and does not begin with a dot"));
    }
    users.push_back({words[0], words[1], words[2]});
  }
  return users;
}

absl::Status UserSecrets::Refresh() {
  ASSIGN_OR_RETURN(users_, ReadList());
  // First, since it needs no API server.
  absl::Status status = RemoveAllBut(users_);
  std::vector<std::string> missing;
  for (const User& user : users_) {
    const absl::StatusOr<std::optional<std::string>> password = Fetch(user);
    status.Update(password.ok() ? Store(user, *password) : password.status());
    // A refusal concerns one Secret, so the loop goes on. Other errors end it, since each user
    // might cost a timeout.
    if (!password.ok() && !absl::IsPermissionDenied(password.status())) break;
    if (password.ok() && !password->has_value()) {
      missing.push_back(absl::StrCat("user ", user.name, " cannot log in: there is no Secret ",
                                     user.secret, " with the key ", user.key));
    }
  }
  if (!status.ok()) return status;
  Report(absl::StrJoin(missing, "; "));
  return PutMark(options_.folder + kFilledMark);
}

absl::Status UserSecrets::RemoveAllBut(const std::vector<User>& users) const {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(options_.folder, error)) {
    const std::string name = entry.path().filename();
    const auto named = [&name](const User& user) { return user.name == name; };
    if (name.starts_with('.') || std::any_of(users.begin(), users.end(), named)) continue;
    if (!std::filesystem::remove(entry.path(), error) && error) break;
  }
  return CannotChange(options_.folder, error);
}

absl::StatusOr<std::optional<std::string>> UserSecrets::Fetch(const User& user) {
  if (api_.empty()) {
    return absl::FailedPreconditionError(
        "user_secrets.file: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set");
  }
  ASSIGN_OR_RETURN(const std::string space, ReadLine(options_.account + "/namespace"));
  ASSIGN_OR_RETURN(const auto call,
                   KubernetesCall(options_.account, absl::StrCat(api_, "/api/v1/namespaces/", space,
                                                                 "/secrets/", user.secret)));
  const std::string where = absl::StrCat("Secret ", user.secret, " at ", api_, ": ");
  const absl::StatusOr<net::HttpReply> reply = session_.Perform(call);
  if (!reply.ok()) return absl::UnavailableError(absl::StrCat(where, reply.status().message()));
  const nlohmann::json answer = nlohmann::json::parse(reply->body, nullptr, false);
  // Not the 404 of a proxy, or of a server that has not all its routes yet.
  if (reply->status == 404 && TextAt(answer, "/details/name") == user.secret) return std::nullopt;
  std::string password;
  if (reply->status != 200 || TextAt(answer, "/metadata/name") != user.secret ||
      !absl::Base64Unescape(TextAt(answer, ("/data/" + user.key).c_str()), &password)) {
    return absl::Status(
        IsRefusal(*reply) ? absl::StatusCode::kPermissionDenied : absl::StatusCode::kUnavailable,
        absl::StrCat(where, "status ", reply->status, " ", TextAt(answer, "/message")));
  }
  if (password.empty()) return std::nullopt;
  return password;
}

absl::Status UserSecrets::Store(const User& user,
                                const std::optional<std::string>& password) const {
  const std::string file = absl::StrCat(options_.folder, "/", user.name);
  std::error_code error;
  if (!password.has_value()) {
    std::filesystem::remove(file, error);
  } else if (ReadFile(file).value_or("") != *password) {  // each change of a file is a reload
    const std::string draft = options_.folder + kPasswordDraft;
    RETURN_IF_ERROR(WriteFile(draft, 0600, *password));
    std::filesystem::rename(draft, file, error);
  }
  return CannotChange(file, error);
}

void UserSecrets::Report(const std::string& problem) {
  if (problem != reported_ && !problem.empty())
    log_.Log(LogLevel::kWarn, "auth.user_secrets", {{"error", problem}});
  reported_ = problem;
}

}  // namespace skein::cluster
