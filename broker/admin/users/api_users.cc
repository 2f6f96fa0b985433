// The admin API about built-in users and their roles.
//
// Purpose: reads users and roles from this node's catalog, and changes them for the whole cluster.
// Only the export contains password hashes. A generated password appears only in the answer that
// creates it. Thread: any of the API's. Limits: kMostRows a page, and those of
// UserWriter and user_batch.h. Errors: a status with {"error": ...}.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/field_reader.h"
#include "broker/access/users/rights.h"
#include "broker/access/users/user_json.h"
#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/users/user_batch.h"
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

Json ShownRole(const users::Role& role, users::Census* census) {
  Json json = users::RoleJson(role);
  json["users"] = census->UseOf(role.name).users;
  return json;
}

std::string TenantAskedFor(const Request& request) {
  return request.tenant.empty() ? ParameterOf(request, "tenant").value_or("") : request.tenant;
}

uint64_t CountUsersOf(const std::string& tenant, const catalog::Table& table) {
  uint64_t count = 0;
  table.Scan(EntryKind::kUser, tenant + ":", {}, [&count](const catalog::Entry&) {
    ++count;
    return true;
  });
  return count;
}

// Below that version a batch can only be guarded by the revision of the whole catalog, so any busy
// writer can make it fail.
bool HasNarrowGuards(UserApi& api) {
  const absl::StatusOr<ClusterStatus> cluster = api.node->Cluster();
  return cluster.ok() && cluster->cluster_version.current >= kTenantTokensVersion;
}

absl::Status CheckRoomOfTenant(UserApi& api, const std::string& tenant, const catalog::Table& table,
                               WritePlan* plan) {
  const auto row = api.users->tenants().Find(tenant);
  if (!row || row->spec.max_users == 0) return absl::OkStatus();
  if (HasNarrowGuards(api)) {
    tenants::OrderWrite(tenant, table, &plan->batch);
  } else {
    plan->batch.expect = table.revision();
  }
  if (CountUsersOf(tenant, table) < row->spec.max_users) return absl::OkStatus();
  api.log->Log(LogLevel::kWarn, "tenant.quota_reached",
               {{"tenant", tenant}, {"quota", "max_users"}, {"value", row->spec.max_users}});
  return absl::ResourceExhaustedError(
      absl::StrCat("the tenant's max_users (", row->spec.max_users, ") is reached"));
}

// A tenant's token names its users with or without the tenant.
void OpenToTenants(Route* route) {
  route->for_tenants = true;
  route->handle = [handle = route->handle](const Request& request, Values names) {
    for (std::string& name : names)
      name = tenants::WholeUserName(request.tenant, tenants::OwnUserName(request.tenant, name));
    return handle(request, names);
  };
}

// Returns one page of users or roles as {"users" or "roles": [...], "next": ...}. row() returns
// null for an entry to leave out. `json` holds further fields of the answer.
Reply PageOfEntries(const Request& request, const catalog::Table& table, catalog::Kind kind,
                    size_t usual_rows, const std::function<Json(const catalog::Entry&)>& row,
                    Json json = {}) {
  ASSIGN_OR_RETURN(const size_t limit, LimitOf(request, usual_rows));
  ASSIGN_OR_RETURN(const std::string from, PlaceOf(request));
  Json rows = Json::array();
  Json next;
  size_t bytes = 0;
  std::string prefix = ParameterOf(request, "prefix").value_or("");
  if (const std::string tenant = TenantAskedFor(request); !tenant.empty())
    prefix = tenant + ":" + std::string(tenants::OwnUserName(tenant, prefix));
  table.Scan(kind, prefix, from, [&](const catalog::Entry& entry) {
    Json shown = row(entry);
    if (shown.is_null()) return true;
    if (rows.size() == limit || bytes > kExportPageBytes) {
      next = CursorOf(entry.key);
      return false;
    }
    shown["revision"] = entry.revision;
    rows.push_back(std::move(shown));
    bytes += entry.value.size();
    return true;
  });
  json[kind == EntryKind::kUser ? "users" : "roles"] = std::move(rows);
  json["next"] = std::move(next);
  json["total"] = request.tenant.empty() ? table.count(kind) : CountUsersOf(request.tenant, table);
  return Ok(json);
}

Json RoomJson(const catalog::Table& table, const users::UserLimits& limits) {
  const users::UserRoom room = users::RoomOf(table, limits);
  return {{"users", room.users}, {"roles", room.roles}, {"bytes", room.bytes}};
}

void AddWarning(const std::string& warning, Json* answer) {
  if (!warning.empty()) (*answer)["warnings"].push_back(warning);
}

struct NewPassword {
  auth::PasswordHash hash;
  std::string generated;  // empty: the caller chose the password
};

// Hashes the body's "password" with a slow hash. Without that field, generates a password and
// hashes it with a quick hash.
absl::StatusOr<NewPassword> NewPasswordOf(const Json& body) {
  const auto chosen = body.find("password");
  if (chosen == body.end()) {
    std::optional<auth::GeneratedPassword> made = auth::GeneratePassword();
    if (!made.has_value()) return absl::UnavailableError("there are no random numbers");
    return NewPassword{std::move(made->hash), std::move(made->password)};
  }
  if (!chosen->is_string() || chosen->get_ref<const std::string&>().empty() ||
      chosen->get_ref<const std::string&>().size() > UINT16_MAX)
    return absl::InvalidArgumentError("password: 1 to 65535 bytes; leave it out to get one");
  std::optional<auth::PasswordHash> hash =
      auth::PasswordHash::Parse(auth::PasswordHash::Make(chosen->get<std::string>()).value_or(""));
  if (!hash.has_value()) return absl::UnavailableError("the password cannot be hashed");
  return NewPassword{*std::move(hash), {}};
}

void PlanUserWrite(const char* action, const users::User& user, catalog::Revision expect,
                   WritePlan* plan, Json* answer) {
  plan->batch.changes.push_back({EntryKind::kUser, user.name, users::Encode(user), expect});
  // Any change of a user may take rights away, and takes little room.
  plan->batch.revokes = expect != catalog::kAbsent;
  plan->notes.push_back({action, user.name, DescribeUser(user)});
  *answer = users::UserJson(user);
}

Reply ListUsers(UserApi& api, const Request& request) {
  const std::optional<std::string> role = ParameterOf(request, "role");
  const std::optional<std::string> id_prefix = ParameterOf(request, "client_id_prefix");
  const auto row = [&](const catalog::Entry& entry) {
    if (!MaySee(request, entry)) return Json();
    if (role && entry.value.find(*role) == entry.value.npos) return Json();
    const std::string_view id = users::TiedIdOf(entry.value);
    if (id_prefix && (id.empty() || !id.starts_with(*id_prefix))) return Json();
    const users::User user = UserOfEntry(entry);
    const bool wanted = !role || std::ranges::count(user.roles, *role) > 0;
    return wanted ? users::UserJson(user) : Json();
  };
  const catalog::Table table = api.users->catalog().table();
  if (!request.tenant.empty())
    return PageOfEntries(request, table, EntryKind::kUser, kDefaultRows, row);
  return PageOfEntries(request, table, EntryKind::kUser, kDefaultRows, row,
                       {{"room", RoomJson(table, api.users->limits())},
                        {"has_tenants", !api.users->tenants().List({}, 1).empty()},
                        {"open_without_role", api.users->access_config().OpenTo({"any-user"})}});
}

Response ShowUser(UserApi& api, const Request& request, const std::string& name) {
  const catalog::Table table = api.users->catalog().table();
  const std::optional<catalog::Entry> entry = table.Find(EntryKind::kUser, name);
  if (!entry.has_value() || !MaySee(request, *entry))
    return Fail(NoSuchEntry(EntryKind::kUser, name));
  return OkWithRevision(users::UserJson(UserOfEntry(*entry)), entry->revision);
}

Reply AddUser(UserApi& api, const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  users::User user;
  user.tenant = request.tenant;
  RETURN_IF_ERROR(users::ReadUser(body, {"name", "password"}, &user));
  if (!request.tenant.empty() && user.tenant != request.tenant)
    return Fail(403,
                "tenant: this token manages only the users of " + auth::Quoted(request.tenant));
  std::string generated;
  if (!body.contains("password_hashes")) {
    ASSIGN_OR_RETURN(NewPassword password, NewPasswordOf(body));
    user.passwords = {password.hash};
    generated = password.generated;
  } else if (body.contains("password")) {
    return Fail(400, "password: either this or password_hashes");
  }
  return api.writer.Write(request, [&](const catalog::Table& table, WritePlan* plan, Json* answer) {
    if (table.Find(EntryKind::kUser, user.name).has_value())
      return absl::AlreadyExistsError("the user " + auth::Quoted(user.name) + " exists already");
    if (!request.tenant.empty()) RETURN_IF_ERROR(CheckRoomOfTenant(api, user.tenant, table, plan));
    PlanUserWrite("user.add", user, catalog::kAbsent, plan, answer);
    if (!generated.empty()) (*answer)["password"] = generated;
    AddWarning(api.users->WarningAbout(user), answer);
    plan->status = 201;
    return absl::OkStatus();
  });
}

Reply ChangeUser(UserApi& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  return api.writer.Write(request, [&](const catalog::Table& table, WritePlan* plan, Json* answer) {
    ASSIGN_OR_RETURN(const auto entry, EntryToChange(request, table, EntryKind::kUser, name));
    users::User user = UserOfEntry(entry);
    const bool was_disabled = user.disabled;
    const absl::Status read = users::ReadUser(body, {}, &user);
    const char* const switched = user.disabled ? "user.disable" : "user.enable";
    const char* const action = user.disabled == was_disabled ? "user.change" : switched;
    if (!read.ok()) return read;
    PlanUserWrite(action, user, entry.revision, plan, answer);
    if (!user.disabled) AddWarning(api.users->WarningAbout(user), answer);
    return read;
  });
}

Reply RotatePassword(UserApi& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  users::FieldReader fields(body);
  fields.Update(users::CheckFields(body, {"password", "keep_old", "finish"}));
  bool keep_old = false;
  bool finish = false;
  fields.Read("keep_old", &keep_old);
  fields.Read("finish", &finish);
  if (finish && (keep_old || body.contains("password")))
    fields.Refuse("finish", "goes with neither password nor keep_old");
  if (!fields.status().ok()) return Fail(fields.status());
  ASSIGN_OR_RETURN(const NewPassword password, NewPasswordOf(body));
  return api.writer.Write(request, [&](const catalog::Table& table, WritePlan* plan, Json* answer) {
    ASSIGN_OR_RETURN(const auto entry, EntryToChange(request, table, EntryKind::kUser, name));
    users::User user = UserOfEntry(entry);
    std::vector<auth::PasswordHash>& hashes = user.passwords;
    // Dropping either password could lock the device out.
    if (keep_old && hashes.size() == users::kMaxPasswords) {
      return absl::FailedPreconditionError(
          "the user has two passwords already; finish that rotation first");
    }
    if (!finish) hashes.insert(hashes.begin(), password.hash);
    if (!keep_old && !hashes.empty()) hashes.erase(hashes.begin() + 1, hashes.end());
    PlanUserWrite(finish ? "user.finish_rotation" : "user.rotate", user, entry.revision, plan,
                  answer);
    if (!finish && !password.generated.empty()) (*answer)["password"] = password.generated;
    return absl::OkStatus();
  });
}

Response DeleteUser(UserApi& api, const Request& request, const std::string& name) {
  return api.writer.Write(request, [&](const catalog::Table& table, WritePlan* plan, Json* answer) {
    ASSIGN_OR_RETURN(const auto entry, EntryToChange(request, table, EntryKind::kUser, name));
    plan->batch.changes.push_back({EntryKind::kUser, name, std::nullopt, entry.revision});
    plan->notes.push_back({"user.delete", name});
    (*answer)["deleted"] = true;
    return absl::OkStatus();
  });
}

Reply ListRoles(UserApi& api, const Request& request) {
  return PageOfEntries(request, api.users->catalog().table(), EntryKind::kRole, kMostRows,
                       [&](const catalog::Entry& entry) {
                         return ShownRole(RoleOfEntry(entry), &api.users->census());
                       });
}

Response ShowRole(UserApi& api, const Request& /*request*/, const std::string& name) {
  const catalog::Table table = api.users->catalog().table();
  const std::optional<catalog::Entry> entry = table.Find(EntryKind::kRole, name);
  if (!entry.has_value()) return Fail(NoSuchEntry(EntryKind::kRole, name));
  return OkWithRevision(ShownRole(RoleOfEntry(*entry), &api.users->census()), entry->revision);
}

// The answer of a dry run: the role, and the rights that the stored role would lose.
Reply PreviewRole(UserApi& api, const users::Role& role) {
  constexpr size_t kMostComparedBytes = 4 << 10;  // of each role; see rights.h
  const catalog::Table table = api.users->catalog().table();
  const std::optional<catalog::Entry> stored = table.Find(EntryKind::kRole, role.name);
  Json json = ShownRole(role, &api.users->census());
  json["lost"] = Json::array();
  if (!stored.has_value()) return OkWithRevision(std::move(json), 0);
  const bool small =
      std::max(stored->value.size(), users::Encode(role).size()) <= kMostComparedBytes;
  json["lost"] = small ? Json(users::LostRights(RoleOfEntry(*stored).rules, role.rules)) : Json();
  return OkWithRevision(std::move(json), stored->revision);
}

Reply SetRole(UserApi& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  users::Role role{name};
  RETURN_IF_ERROR(users::ReadRole(body, {}, &role));
  ASSIGN_OR_RETURN(const auto dry_run, FlagOf(request, "dry_run"));
  if (dry_run.value_or(false)) return PreviewRole(api, role);
  return api.writer.Write(request, [&](const catalog::Table& table, WritePlan* plan, Json* answer) {
    const auto entry = EntryToChange(request, table, EntryKind::kRole, name);
    if (!entry.ok() && !MayCreate(request, entry.status()))
      return absl::AbortedError(entry.status().message());
    plan->batch.changes.push_back({EntryKind::kRole, name, users::Encode(role),
                                   entry.ok() ? entry->revision : catalog::kAbsent});
    plan->batch.revokes = entry.ok();
    plan->notes.push_back({"role.set", name, absl::StrCat("rules=", role.rules.size())});
    *answer = ShownRole(role, &api.users->census());
    return absl::OkStatus();
  });
}

Response DeleteRole(UserApi& api, const Request& request, const std::string& name) {
  return api.writer.Write(request, [&](const catalog::Table& table, WritePlan* plan, Json* answer) {
    ASSIGN_OR_RETURN(const auto entry, EntryToChange(request, table, EntryKind::kRole, name));
    const users::Census::RoleUse use = api.users->census().UseOf(name);
    RETURN_IF_ERROR(users::CheckRoleUnused(name, use.users));
    plan->batch.changes.push_back({EntryKind::kRole, name, std::nullopt, entry.revision});
    // Fails if a user may have got the role meanwhile.
    if (!HasNarrowGuards(api)) plan->batch.expect = use.revision;
    plan->notes.push_back({"role.delete", name});
    (*answer)["deleted"] = true;
    return absl::OkStatus();
  });
}

Reply ChangeMany(UserApi& api, const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  const absl::StatusOr<UserBatch> batch = UserBatch::Read(
      body, [&api](const users::User& user) { return api.users->WarningAbout(user); });
  if (!batch.ok()) return batch.status();
  return api.writer.Write(request, [&](const catalog::Table& table, WritePlan* plan, Json* answer) {
    return batch->Plan(table, plan, answer);
  });
}

// Roles come first, so that an import can follow the order. The cursor holds 'r' (role) or 'u'
// (user), followed by the next name.
Reply ExportUsers(UserApi& api, const Request& request) {
  ASSIGN_OR_RETURN(const std::string place, PlaceOf(request));
  // An export from an old table would bring revoked users back.
  if (!api.users->catalog().IsCurrent()) return Fail(503, auth::kUsersUnsure);
  const catalog::Table table = api.users->catalog().table();
  Json json = {{"roles", Json::array()}, {"users", Json::array()}, {"next", nullptr}};
  size_t bytes = 0;
  const auto add = [&](catalog::Kind kind, const char* list) {
    const std::string from = place.starts_with(list[0]) ? place.substr(1) : "";
    table.Scan(kind, {}, from, [&](const catalog::Entry& entry) {
      if (bytes >= kExportPageBytes) {
        json["next"] = CursorOf(list[0] + std::string(entry.key));
        return false;
      }
      bytes += entry.key.size() + entry.value.size() + 100;  // 100 for field names
      json[list].push_back(kind == EntryKind::kRole ? users::RoleJson(RoleOfEntry(entry))
                                                    : users::ExportJson(UserOfEntry(entry)));
      return true;
    });
  };
  if (!place.starts_with('u')) add(EntryKind::kRole, "roles");
  if (json["next"].is_null()) add(EntryKind::kUser, "users");
  json["revision"] = table.revision();
  api.log->Log(LogLevel::kAudit, "users.exported",
               {{"operator", request.who},
                {"peer", request.peer},
                {"users", uint64_t{json["users"].size()}}});
  return Ok(json);
}

}  // namespace

void AddUserRoutes(UserApi& api, Router* router) {
  Router own(&api);
  own.Add("GET", "/api/v1/users", Role::kRead,
          {"prefix", "role", "client_id_prefix", "tenant", "limit", "cursor"}, &api, ListUsers);
  own.Add("POST", "/api/v1/users", Role::kAdmin, {}, &api, AddUser);
  own.Add("GET", "/api/v1/users/{name}", Role::kRead, {}, &api, ShowUser);
  own.Add("PATCH", "/api/v1/users/{name}", Role::kAdmin, {}, &api, ChangeUser);
  own.Add("DELETE", "/api/v1/users/{name}", Role::kAdmin, {}, &api, DeleteUser);
  own.Add("POST", "/api/v1/users/{name}/rotate", Role::kAdmin, {}, &api, RotatePassword);
  own.Add("GET", "/api/v1/roles", Role::kRead, {"prefix", "limit", "cursor"}, &api, ListRoles);
  own.Add("GET", "/api/v1/roles/{name}", Role::kRead, {}, &api, ShowRole);
  own.Add("PUT", "/api/v1/roles/{name}", Role::kAdmin, {"dry_run"}, &api, SetRole);
  own.Add("DELETE", "/api/v1/roles/{name}", Role::kAdmin, {}, &api, DeleteRole);
  own.Add("POST", "/api/v1/user-changes", Role::kAdmin, {}, &api, ChangeMany);
  own.Add("POST", "/api/v1/user-import", Role::kAdmin, {}, &api, ImportUsers);
  AddRotationRoutes(api, &own);
  constexpr char kExport[] = "/api/v1/user-export";
  own.Add("GET", kExport, Role::kAdmin, {"cursor"}, &api, ExportUsers);
  for (Route route : own.routes()) {
    route.for_users = route.path != kExport;  // the export contains password hashes
    route.writes_catalog = route.method != "GET";
    if (route.path.starts_with("/api/v1/users")) OpenToTenants(&route);
    if (api.users == nullptr)
      route.handle = [](auto&&...) { return Fail(409, "this node has no built-in users"); };
    router->Add(std::move(route));
  }
}

}  // namespace skein::admin
