// The admin API about the password rotations of many users.
//
// Purpose: starts, finishes or cancels the rotation of a role, and shows who still uses the old
// password. Thread: any of the API's. Limits: kMostRows users a request; a cursor
// leads to the next ones. Errors: a status with {"error": ...}.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_join.h"
#include "broker/access/users/directory.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/operations/users_bulk.h"
#include "broker/admin/users/routes.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

using users::PasswordInUse;

// Indexes into User::passwords during a rotation.
constexpr size_t kNewPassword = 0;
constexpr size_t kOldPassword = 1;

struct PasswordSurvey {
  // `index` is that of the password in user.passwords.
  auth::PasswordUse UseOf(const users::User& user, size_t index) const {
    const auto found =
        uses.find(auth::PasswordKey(user.name, users::DigestOf(user.passwords[index])));
    return found == uses.end() ? auth::PasswordUse() : found->second;
  }

  auth::PasswordUses uses;
  std::vector<std::string> silent_nodes;
};

// The body and the answer of ops::CountPasswordUses.
ops::Any PasswordUseRows(const auth::PasswordUses& uses) {
  ops::Json rows = ops::Json::array();
  for (const auto& [password, use] : uses)
    rows.push_back(ops::Json::array(
        {password.first, password.second, use.sessions, use.client_id, use.login_at}));
  return ops::Any(std::move(rows));
}

// Returns false if the text is no such list.
bool MergePasswordUses(const std::string& text, auth::PasswordUses* uses) {
  const ops::Json rows = ops::Json::parse(text, nullptr, false);
  if (!rows.is_array()) return false;
  for (const ops::Json& row : rows) {
    if (!row.is_array() || row.size() < 5 || !row[0].is_string() || !row[1].is_number_unsigned() ||
        !row[2].is_number_unsigned() || !row[3].is_string() || !row[4].is_number_integer())
      return false;
    const auth::PasswordKey password(row[0].get<std::string>(), row[1].get<uint64_t>());
    (*uses)[password].Merge(
        {row[2].get<uint64_t>(), row[3].get<std::string>(), row[4].get<TimeMs>()});
  }
  return true;
}

struct RotationQuery {
  std::string role = {};  // empty: any
  std::string prefix = {};
  std::string cursor = {};
  size_t limit = kMostRows;
  bool only_open = true;  // only users with two passwords
};

struct RotationPage {
  std::vector<users::User> users;
  ops::Nullable<std::string> next;
};

// A page fits into one batch of the catalog.
absl::StatusOr<RotationPage> FindRotationPage(const catalog::Table& table,
                                              const RotationQuery& query) {
  ASSIGN_OR_RETURN(const std::string from, PlaceOf(query.cursor));
  if (!query.role.empty() && !table.Find(EntryKind::kRole, query.role))
    return NoSuchEntry(EntryKind::kRole, query.role);
  RotationPage page;
  size_t bytes = 0;
  table.Scan(EntryKind::kUser, query.prefix, from, [&](const catalog::Entry& entry) {
    if (entry.value.find(query.role) == entry.value.npos) return true;  // saves decoding
    std::optional<users::User> user = users::DecodeUser(entry.key, entry.value);
    if (!user || (query.only_open && user->passwords.size() != users::kMaxPasswords)) return true;
    if (!query.role.empty() && std::ranges::count(user->roles, query.role) == 0) return true;
    if (page.users.size() == query.limit || bytes > catalog::kMaxBatchBytes / 4) {
      page.next = CursorOf(entry.key);
      return false;
    }
    bytes += entry.key.size() + entry.value.size();
    page.users.push_back(*std::move(user));
    return true;
  });
  return page;
}

ops::OpenRotation RotationRow(const users::User& user, const PasswordSurvey& survey) {
  const auth::PasswordUse old_use = survey.UseOf(user, kOldPassword);
  const auth::PasswordUse new_use = survey.UseOf(user, kNewPassword);
  const PasswordInUse in_use = users::JudgeRotation(old_use, new_use, survey.silent_nodes.empty());
  return {.name = user.name,
          .uses = std::string(ops::kPasswordsInUse[static_cast<size_t>(in_use)]),
          .old_sessions = old_use.sessions,
          .new_sessions = new_use.sessions,
          .old_client_id = ops::OrNull(old_use.client_id),
          .old_login_at = ops::TimeOrNull(old_use.login_at),
          .new_login_at = ops::TimeOrNull(new_use.login_at)};
}

// Gives each user with one password a second one, and removes the other users from *changed.
absl::Status StartRotations(std::vector<users::User>* changed,
                            std::vector<ops::GeneratedPassword>* passwords) {
  std::erase_if(*changed, [](const users::User& user) { return user.passwords.size() != 1; });
  for (users::User& user : *changed) {
    std::optional<auth::GeneratedPassword> made = auth::GeneratePassword();
    if (!made.has_value()) return absl::UnavailableError("there are no random numbers");
    user.passwords.insert(user.passwords.begin(), made->hash);
    passwords->push_back({user.name, made->password});
  }
  return absl::OkStatus();
}

// Leaves each user one password. Unless forced, first removes from *changed the users whose devices
// might be locked out by that.
absl::Status EndRotations(const ops::RoleRotation& order,
                          absl::FunctionRef<absl::StatusOr<PasswordSurvey>()> survey,
                          std::vector<users::User>* changed) {
  const bool finish = order.action == ops::kFinishRotation;
  if (!order.force) {
    ASSIGN_OR_RETURN(const PasswordSurvey result, survey());
    if (!result.silent_nodes.empty()) {
      return absl::UnavailableError("these nodes do not say which passwords their clients use: " +
                                    absl::StrJoin(result.silent_nodes, ", ") +
                                    "; nothing has changed; try again, or force it");
    }
    std::erase_if(*changed, [&](const users::User& user) {
      const auth::PasswordUse old_use = result.UseOf(user, kOldPassword);
      const auth::PasswordUse new_use = result.UseOf(user, kNewPassword);
      if (!finish) return new_use.seen() || !old_use.seen();
      return users::JudgeRotation(old_use, new_use, /*all_nodes=*/true) != PasswordInUse::kNew;
    });
  }
  for (users::User& user : *changed)
    user.passwords = {user.passwords[finish ? kNewPassword : kOldPassword]};
  return absl::OkStatus();
}

const char* AuditActionOf(const ops::RoleRotation& order) {
  if (order.action == ops::kStartRotation) return "user.rotate";
  return order.action == ops::kFinishRotation ? "user.finish_rotation" : "user.cancel_rotation";
}

absl::Status AddOwnPasswordUses(UserApi& api, auth::PasswordUses* uses) {
  for (auto& [password, use] : *uses)
    use.login_at = api.users->rotation_logins().LastLogin(password);
  return api.clients->CountPasswords(uses);
}

Result<ops::Any> CountPasswordUses(UserApi& api, const Call<ops::CountPasswordUses>& call) {
  auth::PasswordUses uses;
  if (!MergePasswordUses(call.request.body, &uses))
    return Fail(400, "a list of passwords is expected");
  RETURN_IF_ERROR(AddOwnPasswordUses(api, &uses));
  return PasswordUseRows(uses);
}

// Asks all nodes how these users' passwords are used; `who` is the operator, for their logs. The
// question names each password, so the answer does not depend on how current a node's users are.
// A node that does not answer is silent.
absl::StatusOr<PasswordSurvey> SurveyPasswords(UserApi& api, const std::string& who,
                                               const std::vector<users::User>& users) {
  PasswordSurvey result;
  if (users.empty()) return result;
  for (const users::User& user : users) {
    for (const auth::PasswordHash& hash : user.passwords)
      result.uses.try_emplace(auth::PasswordKey(user.name, users::DigestOf(hash)));
  }
  Request question = ops::RequestOf<ops::CountPasswordUses>();
  question.body = ops::Encode(PasswordUseRows(result.uses));
  RETURN_IF_ERROR(AddOwnPasswordUses(api, &result.uses));
  PeerAnswers others = AskPeers(api.peers, std::move(question), {.who = who});
  result.silent_nodes = std::move(others.silent);
  for (const PeerAnswer& each : others.answers) {
    if (each.response.status != 200 || !MergePasswordUses(each.response.body, &result.uses))
      result.silent_nodes.push_back(each.node);
  }
  return result;
}

Result<ops::Rotations> ListRotations(UserApi& api, const Call<ops::ListRotations>& call) {
  const ops::ListRotations::Parameters& asked = call.parameters;
  if (!api.users->WaitUntilCurrent()) return Fail(503, auth::kUsersUnsure);
  const RotationQuery query{asked.role, asked.prefix, asked.cursor, asked.limit};
  ASSIGN_OR_RETURN(const auto page, FindRotationPage(api.users->catalog().table(), query));
  ASSIGN_OR_RETURN(const PasswordSurvey survey, SurveyPasswords(api, call.request.who, page.users));
  ops::Rotations answer;
  for (const users::User& user : page.users)
    answer.users.push_back(RotationRow(user, survey));
  answer.next = page.next;
  answer.silent_nodes = survey.silent_nodes;
  return answer;
}

Result<ops::RoleRotationDone> ChangeRotations(UserApi& api,
                                              const Call<ops::ChangeRotations>& call) {
  const ops::RoleRotation& order = call.body;
  const bool start = order.action == ops::kStartRotation;
  if (order.role.empty()) return Fail(400, "role: is missing");
  if (order.force && start) return Fail(400, "force: goes with finish or cancel");
  const RotationQuery query{order.role, order.prefix.value_or(""), order.cursor.value_or(""),
                            kMostRows, /*only_open=*/!start};
  const auto planner = [&](const catalog::Table& table, UserWriter::Plan* plan,
                           ops::RoleRotationDone* done) {
    ASSIGN_OR_RETURN(const RotationPage page, FindRotationPage(table, query));
    std::vector<users::User> changed = page.users;
    const auto survey = [&] { return SurveyPasswords(api, call.request.who, changed); };
    RETURN_IF_ERROR(start ? StartRotations(&changed, &done->passwords)
                          : EndRotations(order, survey, &changed));
    for (const users::User& user : changed) {
      plan->batch.changes.push_back({EntryKind::kUser, user.name, users::Encode(user),
                                     table.Find(EntryKind::kUser, user.name)->revision});
      plan->notes.push_back({AuditActionOf(order), user.name, DescribeUser(user)});
    }
    plan->batch.revokes = !start;
    done->changed = changed.size();
    done->skipped = page.users.size() - changed.size();
    done->next = page.next;
    return absl::OkStatus();
  };
  return api.writer.Change<ops::RoleRotationDone>(call.request, planner);
}

}  // namespace

void AddUserRotationRoutes(UserApi& api, Router* router) {
  AddUserRoute<ops::ListRotations>(api, router, ListRotations);
  AddUserRoute<ops::CountPasswordUses>(api, router, CountPasswordUses);
  AddUserRoute<ops::ChangeRotations>(api, router, ChangeRotations);
}

}  // namespace skein::admin
