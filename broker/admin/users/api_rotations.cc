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
#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/field_reader.h"
#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/clients/clients.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

constexpr char kRotationsPath[] = "/api/v1/user-rotations";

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

struct RotationQuery {
  std::string role = {};  // empty: any
  std::string prefix = {};
  std::string from = {};
  size_t limit = kMostRows;
  bool only_open = true;  // only users with two passwords
};

struct RotationPage {
  std::vector<users::User> users;
  std::string next;  // a cursor; empty on the last page
};

// A page fits into one batch of the catalog.
absl::StatusOr<RotationPage> FindRotationPage(const catalog::Table& table,
                                              const RotationQuery& query) {
  if (!query.role.empty() && !table.Find(EntryKind::kRole, query.role))
    return NoSuchEntry(EntryKind::kRole, query.role);
  RotationPage page;
  size_t bytes = 0;
  table.Scan(EntryKind::kUser, query.prefix, query.from, [&](const catalog::Entry& entry) {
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

Json RotationRow(const users::User& user, const PasswordSurvey& survey) {
  constexpr const char* kWords[] = {"unknown", "old", "new"};  // by PasswordInUse
  const auth::PasswordUse old_use = survey.UseOf(user, kOldPassword);
  const auth::PasswordUse new_use = survey.UseOf(user, kNewPassword);
  const PasswordInUse in_use = users::JudgeRotation(old_use, new_use, survey.silent_nodes.empty());
  return {{"name", user.name},
          {"uses", kWords[static_cast<size_t>(in_use)]},
          {"old_sessions", old_use.sessions},
          {"new_sessions", new_use.sessions},
          {"old_client_id", OrNull(old_use.client_id)},
          {"old_login_at", TimeOf(old_use.login_at)},
          {"new_login_at", TimeOf(new_use.login_at)}};
}

struct RotationOrder {
  RotationQuery query;
  std::string action;
  bool force = false;
};

absl::StatusOr<RotationOrder> ReadRotationOrder(const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  users::FieldReader fields(body);
  fields.Update(users::CheckFields(body, {"role", "action", "force", "cursor", "prefix"}));
  RotationOrder order;
  fields.Read("role", &order.query.role);
  if (order.query.role.empty()) fields.Refuse("role", "is missing");
  fields.Read("prefix", &order.query.prefix);
  fields.ReadWord("action", {"start", "finish", "cancel"}, &order.action);
  if (order.action.empty()) fields.Refuse("action", "is missing");
  order.query.only_open = order.action != "start";
  fields.Read("force", &order.force);
  if (order.force && order.action == "start") fields.Refuse("force", "goes with finish or cancel");
  std::string cursor;
  fields.Read("cursor", &cursor);
  if (!absl::WebSafeBase64Unescape(cursor, &order.query.from))
    fields.Refuse("cursor", "not one of this API's");
  if (!fields.status().ok()) return fields.status();
  return order;
}

// Gives each user with one password a second one, and removes the other users from *changed.
absl::Status StartRotations(std::vector<users::User>* changed, Json* passwords) {
  std::erase_if(*changed, [](const users::User& user) { return user.passwords.size() != 1; });
  for (users::User& user : *changed) {
    std::optional<auth::GeneratedPassword> made = auth::GeneratePassword();
    if (!made.has_value()) return absl::UnavailableError("there are no random numbers");
    user.passwords.insert(user.passwords.begin(), made->hash);
    passwords->push_back({{"name", user.name}, {"password", made->password}});
  }
  return absl::OkStatus();
}

// Leaves each user one password. Unless forced, first removes from *changed the users whose devices
// might be locked out by that.
absl::Status EndRotations(const RotationOrder& order,
                          absl::FunctionRef<absl::StatusOr<PasswordSurvey>()> survey,
                          std::vector<users::User>* changed) {
  const bool finish = order.action == "finish";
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

const char* AuditActionOf(const RotationOrder& order) {
  if (order.action == "start") return "user.rotate";
  return order.action == "finish" ? "user.finish_rotation" : "user.cancel_rotation";
}

absl::Status AddOwnPart(UserApi& api, auth::PasswordUses* uses) {
  for (auto& [password, use] : *uses)
    use.login_at = api.users->rotation_logins().LastLogin(password);
  return api.clients->CountPasswords(uses);
}

// Answers the GET of kRotationsPath that SurveyPasswords() sends from another node.
Response AnswerNode(UserApi& api, const Request& request) {
  auth::PasswordUses uses;
  if (!MergePasswordUses(request.body, &uses)) return Fail(400, "a list of passwords is expected");
  const absl::Status counted = AddOwnPart(api, &uses);
  return counted.ok() ? Ok(PasswordUsesJson(uses)) : Fail(counted);
}

// Asks all nodes how these users' passwords are used; `who` is the operator, for their logs. The
// question names each password, so the answer does not depend on how current a node's users are.
// A node that does not answer, or is of a release without this question, is silent.
absl::StatusOr<PasswordSurvey> SurveyPasswords(UserApi& api, const std::string& who,
                                               const std::vector<users::User>& users) {
  PasswordSurvey result;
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
  RETURN_IF_ERROR(AddOwnPart(api, &result.uses));
  if (api.peers == nullptr) return result;
  PeerAnswers others = api.peers->Ask(question);
  result.silent_nodes = std::move(others.silent);
  for (const PeerAnswer& each : others.answers) {
    if (each.response.status != 200 || !MergePasswordUses(each.response.body, &result.uses))
      result.silent_nodes.push_back(each.node);
  }
  return result;
}

Reply ListRotations(UserApi& api, const Request& request) {
  if (request.from_node) return AnswerNode(api, request);
  ASSIGN_OR_RETURN(const size_t limit, LimitOf(request, kMostRows));
  ASSIGN_OR_RETURN(const std::string from, PlaceOf(request));
  if (!api.users->WaitUntilCurrent()) return Fail(503, auth::kUsersUnsure);
  const RotationQuery query{ParameterOf(request, "role").value_or(""),
                            ParameterOf(request, "prefix").value_or(""), from, limit};
  ASSIGN_OR_RETURN(const auto page, FindRotationPage(api.users->catalog().table(), query));
  ASSIGN_OR_RETURN(const PasswordSurvey survey, SurveyPasswords(api, request.who, page.users));
  Json rows = Json::array();
  for (const users::User& user : page.users)
    rows.push_back(RotationRow(user, survey));
  return Ok({{"users", std::move(rows)},
             {"next", OrNull(page.next)},
             {"silent_nodes", survey.silent_nodes}});
}

Reply ChangeRotations(UserApi& api, const Request& request) {
  ASSIGN_OR_RETURN(const RotationOrder order, ReadRotationOrder(request));
  const bool start = order.action == "start";
  return api.writer.Write(
      request, [&](const catalog::Table& table, UserWriter::Plan* plan, Json* answer) {
        ASSIGN_OR_RETURN(const RotationPage page, FindRotationPage(table, order.query));
        std::vector<users::User> changed = page.users;
        Json passwords = Json::array();
        const auto survey = [&] { return SurveyPasswords(api, request.who, changed); };
        RETURN_IF_ERROR(start ? StartRotations(&changed, &passwords)
                              : EndRotations(order, survey, &changed));
        for (const users::User& user : changed) {
          plan->batch.changes.push_back({EntryKind::kUser, user.name, users::Encode(user),
                                         table.Find(EntryKind::kUser, user.name)->revision});
          plan->notes.push_back({AuditActionOf(order), user.name, DescribeUser(user)});
        }
        plan->batch.revokes = !start;
        *answer = {{"changed", changed.size()},
                   {"skipped", page.users.size() - changed.size()},
                   {"passwords", std::move(passwords)},
                   {"next", OrNull(page.next)}};
        return absl::OkStatus();
      });
}

}  // namespace

void AddRotationRoutes(UserApi& api, Router* router) {
  router->Add("GET", kRotationsPath, Role::kRead, {"prefix", "role", "limit", "cursor"}, &api,
              ListRotations);
  router->Add("POST", kRotationsPath, Role::kAdmin, {}, &api, ChangeRotations);
}

}  // namespace skein::admin
