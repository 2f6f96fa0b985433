#include "broker/admin/password_survey.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "broker/admin/answers.h"
#include "broker/users/directory.h"

namespace skein::admin {
namespace {

// Question and answer are both a list of [user, digest, sessions, client id, time of login].
Json PasswordUsesJson(const auth::PasswordUses& uses) {
  Json rows = Json::array();
  for (const auto& [password, use] : uses)
    rows.push_back(
        Json::array({password.first, password.second, use.sessions, use.client_id, use.login_at}));
  return rows;
}

// Returns false if the text is no such list.
bool MergePasswordUses(const std::string& text, auth::PasswordUses* uses) {
  const Json rows = Json::parse(text, nullptr, false);
  if (!rows.is_array()) return false;
  for (const Json& row : rows) {
    if (!row.is_array() || row.size() < 5 || !row[0].is_string() || !row[1].is_number_unsigned() ||
        !row[2].is_number_unsigned() || !row[3].is_string() || !row[4].is_number_integer())
      return false;
    const auth::PasswordKey password(row[0].get<std::string>(), row[1].get<uint64_t>());
    (*uses)[password].Merge(
        {row[2].get<uint64_t>(), row[3].get<std::string>(), row[4].get<TimeMs>()});
  }
  return true;
}

}  // namespace

auth::PasswordUse PasswordSurvey::Result::UseOf(const users::User& user, size_t index) const {
  const auto found =
      uses.find(auth::PasswordKey(user.name, users::DigestOf(user.passwords[index])));
  return found == uses.end() ? auth::PasswordUse() : found->second;
}

absl::Status PasswordSurvey::AddOwnPart(auth::PasswordUses* uses) {
  for (auto& [password, use] : *uses)
    use.login_at = directory_->rotation_logins().LastLogin(password);
  return clients_->CountPasswords(uses);
}

Response PasswordSurvey::AnswerNode(const Request& request) {
  auth::PasswordUses uses;
  if (!MergePasswordUses(request.body, &uses)) return Fail(400, "a list of passwords is expected");
  const absl::Status counted = AddOwnPart(&uses);
  return counted.ok() ? Ok(PasswordUsesJson(uses)) : Fail(counted);
}

absl::StatusOr<PasswordSurvey::Result> PasswordSurvey::Run(const std::string& who,
                                                           const std::vector<users::User>& users) {
  Result result;
  if (users.empty()) return result;
  for (const users::User& user : users) {
    for (const auth::PasswordHash& hash : user.passwords)
      result.uses.try_emplace(auth::PasswordKey(user.name, users::DigestOf(hash)));
  }
  Request question;
  question.method = "GET";
  question.path = kRotationsPath;
  question.body = TextOf(PasswordUsesJson(result.uses));
  question.who = who;
  if (absl::Status counted = AddOwnPart(&result.uses); !counted.ok()) return counted;
  if (peers_ == nullptr) return result;
  PeerAnswers others = peers_->Ask(question);
  result.silent_nodes = std::move(others.silent);
  for (const PeerAnswer& each : others.answers) {
    if (each.response.status != 200 || !MergePasswordUses(each.response.body, &result.uses))
      result.silent_nodes.push_back(each.node);
  }
  return result;
}

}  // namespace skein::admin
