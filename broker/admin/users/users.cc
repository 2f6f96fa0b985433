// The admin API about built-in users and their roles.
//
// Purpose: reads users and roles from this node's catalog, and changes them for the whole cluster.
// Only the export contains password hashes. A generated password appears only in the answer that
// creates it. Thread: any of the API's. Limits: kMostRows a page, and those of
// UserWriter and user_batch.h. Errors: a status with {"error": ...}.
#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/rights.h"
#include "broker/access/users/user_json.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/users/routes.h"
#include "broker/admin/users/user_batch.h"
#include "broker/admin/users/user_values.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

constexpr size_t kExportPageBytes = 1 << 20;

using WritePlan = UserWriter::Plan;

// A damaged entry is shown, so that it can be deleted; it lets nobody in.
users::User UserOfEntry(const catalog::Entry& entry) {
  if (std::optional<users::User> user = users::DecodeUser(entry.key, entry.value))
    return *std::move(user);
  return {.name = std::string(entry.key), .disabled = true, .note = "the entry is damaged"};
}

users::Role RoleOfEntry(const catalog::Entry& entry) {
  return users::DecodeRole(entry.key, entry.value)
      .value_or(users::Role{std::string(entry.key), {}, "the entry is damaged"});
}

ops::UserRole ShownRole(UserApi& api, const users::Role& role) {
  ops::UserRole shown;
  shown.name = role.name;
  shown.rules = DeclaredRules(role.rules);
  shown.note = role.note;
  shown.users = api.users->census().UsersOfRole(role.name);
  return shown;
}

// A tenant's token names its users with or without the tenant.
std::string UserNameOf(const auto& call) {
  const std::string& tenant = call.request.tenant;
  return tenants::WholeUserName(tenant, tenants::OwnUserName(tenant, call.parameters.name));
}

// Fills one page of users or roles, and returns its `next`. row(entry) returns nothing for an entry
// to leave out.
template <class Row>
absl::StatusOr<ops::Nullable<std::string>> ScanEntries(const catalog::Table& table,
                                                       catalog::Kind kind, const auto& query,
                                                       auto row, std::vector<Row>* rows) {
  ASSIGN_OR_RETURN(const std::string from, PlaceOf(query.cursor));
  ops::Nullable<std::string> next;
  size_t bytes = 0;
  table.Scan(kind, query.prefix, from, [&](const catalog::Entry& entry) {
    std::optional<Row> shown = row(entry);
    if (!shown) return true;
    if (rows->size() == query.limit || bytes > kExportPageBytes) {
      next = CursorOf(entry.key);
      return false;
    }
    shown->revision = entry.revision;
    rows->push_back(*std::move(shown));
    bytes += entry.value.size();
    return true;
  });
  return next;
}

void WarnAboutUser(UserApi& api, const users::User& user, ops::User* answer) {
  if (std::string warning = api.users->WarningAbout(user); !warning.empty())
    answer->warnings = ops::Texts{std::move(warning)};
}

struct NewPassword {
  auth::PasswordHash hash;
  std::optional<std::string> generated;  // nothing: the caller chose the password
};

// Hashes a chosen password with a slow hash. Without one, generates a password and hashes it with a
// quick hash.
absl::StatusOr<NewPassword> NewPasswordOf(const std::optional<std::string>& chosen) {
  if (!chosen) {
    std::optional<auth::GeneratedPassword> made = auth::GeneratePassword();
    if (!made.has_value()) return absl::UnavailableError("there are no random numbers");
    return NewPassword{std::move(made->hash), std::move(made->password)};
  }
  if (chosen->empty() || chosen->size() > UINT16_MAX)
    return absl::InvalidArgumentError(ops::kAllowedPassword);
  std::optional<auth::PasswordHash> hash =
      auth::PasswordHash::Parse(auth::PasswordHash::Make(*chosen).value_or(""));
  if (!hash.has_value()) return absl::UnavailableError("the password cannot be hashed");
  return NewPassword{*std::move(hash), {}};
}

void PlanUserWrite(const char* action, const users::User& user, catalog::Revision expect,
                   WritePlan* plan, ops::User* answer) {
  plan->batch.changes.push_back({EntryKind::kUser, user.name, users::Encode(user), expect});
  // Any change of a user may take rights away, and takes little room.
  plan->batch.revokes = expect != catalog::kAbsent;
  plan->notes.push_back({action, user.name, DescribeUser(user)});
  *answer = ShownUser(user);
}

Result<ops::Users> ListUsers(UserApi& api, const Call<ops::ListUsers>& call) {
  ops::ListUsers::Parameters query = call.parameters;
  const std::string& own = call.request.tenant;
  if (const std::string tenant = own.empty() ? query.tenant.value_or("") : own; !tenant.empty())
    query.prefix = tenant + ":" + std::string(tenants::OwnUserName(tenant, query.prefix));
  const auto row = [&](const catalog::Entry& entry) -> std::optional<ops::User> {
    if (!MaySee(call.request, entry)) return std::nullopt;
    if (query.role && entry.value.find(*query.role) == entry.value.npos) return std::nullopt;
    const std::string_view id = users::TiedIdOf(entry.value);
    if (query.client_id_prefix && (id.empty() || !id.starts_with(*query.client_id_prefix)))
      return std::nullopt;
    const users::User user = UserOfEntry(entry);
    if (query.role && std::ranges::count(user.roles, *query.role) == 0) return std::nullopt;
    return ShownUser(user);
  };
  const catalog::Table table = api.users->catalog().table();
  ops::Users page;
  ASSIGN_OR_RETURN(page.next, ScanEntries(table, EntryKind::kUser, query, row, &page.users));
  page.total = own.empty() ? table.count(EntryKind::kUser) : CountUsersOf(own, table);
  if (!own.empty()) return page;
  const users::UserRoom room = users::RoomOf(table, api.users->limits());
  page.room = {.users = room.users, .roles = room.roles, .bytes = room.bytes};
  page.has_tenants = !api.users->tenants().List({}, 1).empty();
  page.open_without_role = api.users->access_config().OpenTo({"any-user"});
  return page;
}

Result<ops::User> ShowUser(UserApi& api, const Call<ops::GetUser>& call) {
  const std::string name = UserNameOf(call);
  const catalog::Table table = api.users->catalog().table();
  const std::optional<catalog::Entry> entry = table.Find(EntryKind::kUser, name);
  if (!entry.has_value() || !MaySee(call.request, *entry))
    return NoSuchEntry(EntryKind::kUser, name);
  return WithRevision(ShownUser(UserOfEntry(*entry)), entry->revision);
}

Result<ops::User> AddUser(UserApi& api, const Call<ops::CreateUser>& call) {
  const ops::NewUser& body = call.body;
  const std::string& own = call.request.tenant;
  if (body.tenant == "") return Fail(400, users::kEmptyTenant);
  users::User user{.name = body.name, .tenant = body.tenant.value_or(own)};
  RETURN_IF_ERROR(ApplyFields(body, &user));
  if (!own.empty() && user.tenant != own)
    return Fail(403, "tenant: this token manages only the users of " + auth::Quoted(own));
  std::optional<std::string> generated;
  if (!body.password_hashes) {
    ASSIGN_OR_RETURN(NewPassword password, NewPasswordOf(body.password));
    user.passwords = {password.hash};
    generated = password.generated;
  } else if (body.password) {
    return Fail(400, "password: either this or password_hashes");
  }
  const auto planner = [&](const catalog::Table& table, WritePlan* plan, ops::User* answer) {
    if (table.Find(EntryKind::kUser, user.name).has_value())
      return absl::AlreadyExistsError("the user " + auth::Quoted(user.name) + " exists already");
    PlanUserWrite("user.add", user, catalog::kAbsent, plan, answer);
    answer->password = generated;
    WarnAboutUser(api, user, answer);
    plan->status = 201;
    return absl::OkStatus();
  };
  return api.writer.Change<ops::User>(call.request, planner);
}

Result<ops::User> ChangeUser(UserApi& api, const Call<ops::UpdateUser>& call) {
  const std::string name = UserNameOf(call);
  const auto planner = [&](const catalog::Table& table, WritePlan* plan, ops::User* answer) {
    ASSIGN_OR_RETURN(const auto entry, EntryToChange(call.request, table, EntryKind::kUser, name));
    users::User user = UserOfEntry(entry);
    const bool was_disabled = user.disabled;
    RETURN_IF_ERROR(ApplyFields(call.body, &user));
    const char* const switched = user.disabled ? "user.disable" : "user.enable";
    const char* const action = user.disabled == was_disabled ? "user.change" : switched;
    PlanUserWrite(action, user, entry.revision, plan, answer);
    if (!user.disabled) WarnAboutUser(api, user, answer);
    return absl::OkStatus();
  };
  return api.writer.Change<ops::User>(call.request, planner);
}

Result<ops::User> RotatePassword(UserApi& api, const Call<ops::RotatePassword>& call) {
  const ops::Rotation& body = call.body;
  if (body.finish && (body.keep_old || body.password))
    return Fail(400, "finish: goes with neither password nor keep_old");
  ASSIGN_OR_RETURN(const NewPassword password, NewPasswordOf(body.password));
  const std::string name = UserNameOf(call);
  const auto planner = [&](const catalog::Table& table, WritePlan* plan, ops::User* answer) {
    ASSIGN_OR_RETURN(const auto entry, EntryToChange(call.request, table, EntryKind::kUser, name));
    users::User user = UserOfEntry(entry);
    std::vector<auth::PasswordHash>& hashes = user.passwords;
    // Dropping either password could lock the device out.
    if (body.keep_old && hashes.size() == users::kMaxPasswords) {
      return absl::FailedPreconditionError(
          "the user has two passwords already; finish that rotation first");
    }
    if (!body.finish) hashes.insert(hashes.begin(), password.hash);
    if (!body.keep_old && !hashes.empty()) hashes.erase(hashes.begin() + 1, hashes.end());
    PlanUserWrite(body.finish ? "user.finish_rotation" : "user.rotate", user, entry.revision, plan,
                  answer);
    if (!body.finish) answer->password = password.generated;
    return absl::OkStatus();
  };
  return api.writer.Change<ops::User>(call.request, planner);
}

Result<ops::DeletedEntry> DeleteUser(UserApi& api, const Call<ops::DeleteUser>& call) {
  const std::string name = UserNameOf(call);
  const auto planner = [&](const catalog::Table& table, WritePlan* plan, ops::DeletedEntry* done) {
    ASSIGN_OR_RETURN(const auto entry, EntryToChange(call.request, table, EntryKind::kUser, name));
    plan->batch.changes.push_back({EntryKind::kUser, name, std::nullopt, entry.revision});
    plan->notes.push_back({"user.delete", name});
    done->deleted = true;
    return absl::OkStatus();
  };
  return api.writer.Change<ops::DeletedEntry>(call.request, planner);
}

Result<ops::Roles> ListRoles(UserApi& api, const Call<ops::ListRoles>& call) {
  const auto row = [&](const catalog::Entry& entry) { return ShownRole(api, RoleOfEntry(entry)); };
  const catalog::Table table = api.users->catalog().table();
  ops::Roles page;
  ASSIGN_OR_RETURN(page.next,
                   ScanEntries(table, EntryKind::kRole, call.parameters, row, &page.roles));
  page.total = table.count(EntryKind::kRole);
  return page;
}

Result<ops::UserRole> ShowRole(UserApi& api, const Call<ops::GetRole>& call) {
  const catalog::Table table = api.users->catalog().table();
  const std::optional<catalog::Entry> entry = table.Find(EntryKind::kRole, call.parameters.name);
  if (!entry.has_value()) return NoSuchEntry(EntryKind::kRole, call.parameters.name);
  return WithRevision(ShownRole(api, RoleOfEntry(*entry)), entry->revision);
}

// The answer of a dry run: the role, and the rights that the stored role would lose.
Result<ops::UserRole> PreviewRole(UserApi& api, const users::Role& role) {
  constexpr size_t kMostComparedBytes = 4 << 10;  // of each role; see rights.h
  const catalog::Table table = api.users->catalog().table();
  const std::optional<catalog::Entry> stored = table.Find(EntryKind::kRole, role.name);
  ops::UserRole shown = ShownRole(api, role);
  ops::Nullable<ops::Texts>& lost = shown.lost.emplace();
  if (!stored.has_value()) {
    lost.emplace();
  } else if (std::max(stored->value.size(), users::Encode(role).size()) <= kMostComparedBytes) {
    lost = users::LostRights(RoleOfEntry(*stored).rules, role.rules);
  }
  return WithRevision(std::move(shown), stored ? stored->revision : 0);
}

Result<ops::UserRole> SetRole(UserApi& api, const Call<ops::PutRole>& call) {
  const std::string& name = call.parameters.name;
  users::Role role{name};
  RETURN_IF_ERROR(ApplyFields(call.body, &role));
  if (call.parameters.dry_run) return PreviewRole(api, role);
  const auto planner = [&](const catalog::Table& table, WritePlan* plan, ops::UserRole* answer) {
    const auto entry = EntryToChange(call.request, table, EntryKind::kRole, name);
    if (!entry.ok() && !MayCreate(call.request, entry.status()))
      return absl::AbortedError(entry.status().message());
    plan->batch.changes.push_back({EntryKind::kRole, name, users::Encode(role),
                                   entry.ok() ? entry->revision : catalog::kAbsent});
    plan->batch.revokes = entry.ok();
    plan->notes.push_back({"role.set", name, absl::StrCat("rules=", role.rules.size())});
    *answer = ShownRole(api, role);
    return absl::OkStatus();
  };
  return api.writer.Change<ops::UserRole>(call.request, planner);
}

Result<ops::DeletedEntry> DeleteRole(UserApi& api, const Call<ops::DeleteRole>& call) {
  const std::string& name = call.parameters.name;
  const auto planner = [&](const catalog::Table& table, WritePlan* plan, ops::DeletedEntry* done) {
    ASSIGN_OR_RETURN(const auto entry, EntryToChange(call.request, table, EntryKind::kRole, name));
    RETURN_IF_ERROR(users::CheckRoleUnused(name, api.users->census().UsersOfRole(name)));
    plan->batch.changes.push_back({EntryKind::kRole, name, std::nullopt, entry.revision});
    plan->notes.push_back({"role.delete", name});
    done->deleted = true;
    return absl::OkStatus();
  };
  return api.writer.Change<ops::DeletedEntry>(call.request, planner);
}

Result<ops::UserChangesDone> ChangeManyUsers(UserApi& api, const Call<ops::ChangeUsers>& call) {
  const auto warn = [&api](const users::User& user) { return api.users->WarningAbout(user); };
  ASSIGN_OR_RETURN(const UserBatch batch, UserBatch::Read(call.body, call.request.tenant, warn));
  return api.writer.Change<ops::UserChangesDone>(call.request,
                                                 std::bind_front(&UserBatch::Plan, &batch));
}

// Roles come first, so that an import can follow the order. The cursor holds 'r' (role) or 'u'
// (user), followed by the next name.
Result<ops::UserExport> ExportUsers(UserApi& api, const Call<ops::ExportUsers>& call) {
  ASSIGN_OR_RETURN(const std::string place, PlaceOf(call.parameters.cursor));
  // An export from an old table would bring revoked users back.
  if (!api.users->catalog().IsCurrent()) return Fail(503, auth::kUsersUnsure);
  const catalog::Table table = api.users->catalog().table();
  ops::UserExport page;
  size_t bytes = 0;
  const auto add = [&](catalog::Kind kind, char mark, auto decode, auto* rows) {
    const std::string from = place.starts_with(mark) ? place.substr(1) : "";
    table.Scan(kind, {}, from, [&](const catalog::Entry& entry) {
      if (bytes >= kExportPageBytes) {
        page.next = CursorOf(mark + std::string(entry.key));
        return false;
      }
      bytes += entry.key.size() + entry.value.size() + 100;  // 100 for field names
      rows->push_back(ExportOf(decode(entry)));
      return true;
    });
  };
  if (!place.starts_with('u')) add(EntryKind::kRole, 'r', RoleOfEntry, &page.roles);
  if (!page.next) add(EntryKind::kUser, 'u', UserOfEntry, &page.users);
  page.revision = table.revision();
  api.log->Log(LogLevel::kAudit, "users.exported",
               {{"operator", call.request.who},
                {"peer", call.request.peer},
                {"users", uint64_t{page.users.size()}}});
  return page;
}

}  // namespace

void AddUserRoutes(UserApi& api, Router* router) {
  AddUserRoute<ops::ListUsers>(api, router, ListUsers);
  AddUserRoute<ops::CreateUser>(api, router, AddUser);
  AddUserRoute<ops::GetUser>(api, router, ShowUser);
  AddUserRoute<ops::UpdateUser>(api, router, ChangeUser);
  AddUserRoute<ops::DeleteUser>(api, router, DeleteUser);
  AddUserRoute<ops::RotatePassword>(api, router, RotatePassword);
  AddUserRoute<ops::ListRoles>(api, router, ListRoles);
  AddUserRoute<ops::GetRole>(api, router, ShowRole);
  AddUserRoute<ops::PutRole>(api, router, SetRole);
  AddUserRoute<ops::DeleteRole>(api, router, DeleteRole);
  AddUserRoute<ops::ChangeUsers>(api, router, ChangeManyUsers);
  AddUserImportRoute(api, router);
  AddUserRotationRoutes(api, router);
  AddUserRoute<ops::ExportUsers>(api, router, ExportUsers);
}

}  // namespace skein::admin
