#include "broker/access/users/import/preview.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/directory.h"

namespace skein::users {
namespace {

// Roles belong to the whole cluster, so an import into one tenant writes none.
void KeepRolesInsideTenant(const Preview& cluster, Import* import, Remarks* remarks) {
  std::set<std::string> inlined;
  for (const auto& [name, role] : import->roles()) {
    const auto stored = cluster.roles.find(name);
    const bool is_new = stored == cluster.roles.end();
    if (!is_new && !stored->second.differs) continue;
    inlined.insert(name);
    std::vector<std::string>& lines = is_new ? remarks->notes : remarks->warnings;
    lines.push_back(absl::StrCat("the role ", auth::Quoted(name),
                                 is_new ? " is not in the cluster" : " differs from the cluster's",
                                 "; an import into a tenant writes no role, so its users get the "
                                 "file's rules as their own"));
  }
  import->InlineRoles(inlined);
}

void CheckImportRoles(const Preview& cluster, bool overwrite, Import* import, Remarks* remarks) {
  if (!import->settings().tenant.empty()) KeepRolesInsideTenant(cluster, import, remarks);
  for (const auto& [name, role] : cluster.roles) {
    if (!role.differs || !import->roles().contains(name)) continue;
    const std::string clash =
        absl::StrCat("the cluster has a role ", auth::Quoted(name), " with other rules, and ",
                     role.users, " users with that role");
    if (overwrite) {
      remarks->warnings.push_back(clash + "; they get the file's rules");
    } else {
      import->Refuse(
          0, clash + "; --overwrite gives them the file's rules, and replaces the file's users");
    }
  }
  for (const auto& [name, line] : import->named_roles()) {
    if (import->roles().contains(name) || cluster.roles.contains(name)) continue;
    import->Refuse(
        line, "there is no role " + auth::Quoted(name) + "; create it with `skeinmqctl roles set`");
  }
}

void CheckImportUsers(const Preview& cluster, bool overwrite, Import* import, Remarks* remarks) {
  size_t without_role = 0;
  for (const ImportedUser& each : import->users()) {
    const std::optional<User> user = DecodeUser(each.name, each.value);
    if (!user || (!overwrite && cluster.Has(each.name))) continue;
    const auto holder = cluster.tied_users.find(user->client_id);
    if (holder != cluster.tied_users.end() && holder->second != user->name)
      import->Refuse(each.line, SecondTieText(user->client_id, holder->second));
    if (user->roles.empty() && user->rules.empty() && !user->superuser) ++without_role;
  }
  if (without_role == 0) return;
  const std::string fact =
      absl::StrCat(without_role, " users have no role and no rule, so the node's rules decide; ");
  cluster.open_without_role ? remarks->warnings.push_back(fact + kOpenWithoutRole)
                            : remarks->notes.push_back(fact + "see --role");
}

void CheckImportTenants(const Preview& cluster, Import* import, Remarks* remarks) {
  for (const auto& [name, line] : import->named_tenants()) {
    if (!cluster.tenants.has_value()) {
      remarks->warnings.emplace_back(
          "the tenants cannot be listed; the import breaks off if one of them does not exist");
      return;
    }
    const std::string missing = "there is no tenant " + auth::Quoted(name);
    if (const auto found = cluster.tenants->find(name); found != cluster.tenants->end()) {
      if (found->second.deleting)
        import->Refuse(line, "the tenant " + auth::Quoted(name) +
                                 " is being deleted; finish that with `skeinmqctl tenants delete`");
    } else if (!tenants::IsName(name)) {
      import->Refuse(line, missing + "; allowed for a new one: " + tenants::kNameAllowed);
    } else if (!cluster.creates_tenants) {
      import->Refuse(line, missing + "; create it with `skeinmqctl tenants add`");
    }
  }
}

// Import::Finish() has judged a file that mixes users with and without a tenant.
void CheckUsersWithoutTenant(const Preview& cluster, Import* import, Remarks* remarks) {
  for (const ImportedUser& user : import->users()) {
    const std::string prefix(tenants::LeadingTenant(user.name));
    if (prefix.empty() || !TenantOf(user.value).empty()) continue;
    if (import->named_tenants().contains(prefix) ||
        (cluster.tenants && cluster.tenants->contains(prefix))) {
      import->Refuse(user.line, absl::StrCat("the name ", auth::Quoted(user.name),
                                             " begins with a tenant, so the user needs the tenant ",
                                             auth::Quoted(prefix)));
    }
  }
  if (!cluster.has_tenants || !import->named_tenants().empty()) return;
  if (import->has_tenant_column()) return import->RequireTenants();
  if (import->settings().allow_no_tenant || import->users().empty()) return;
  remarks->warnings.push_back(
      absl::StrCat(import->users().size(),
                   " users have no tenant, so their rules could reach the topics of all tenants; "
                   "give --tenant, or --allow-no-tenant if that is meant"));
}

// The estimate of the bytes is slightly below what the node will count.
void CheckImportRoom(const Preview& cluster, Import* import) {
  constexpr size_t kLeastHashBytes = 48;
  constexpr size_t kLeastEntryBytes = 4;
  const std::optional<auth::PasswordHash> quick = auth::QuickHash("any");
  const size_t quick_bytes = quick ? Encode(User{{}, {*quick}}).size() : kLeastHashBytes;
  uint64_t bytes = 0;
  for (const ImportedUser& user : import->users()) {
    if (cluster.Has(user.name)) continue;
    bytes += kLeastEntryBytes + user.name.size() + user.value.size();
    if (!user.password.empty())
      bytes += import->NeedsSlowHash(user) ? kLeastHashBytes : quick_bytes;
  }
  uint64_t new_roles = 0;
  for (const auto& [name, role] : import->roles()) {
    if (cluster.roles.contains(name)) continue;
    ++new_roles;
    bytes += kLeastEntryBytes + name.size() + Encode(role).size();
  }
  const auto check = [&](const char* what, uint64_t needed, uint64_t left, const char* limit) {
    if (needed <= left) return;
    import->Refuse(0, absl::StrCat("it would add ", needed, " ", what, ", but ", limit,
                                   " leaves room for ", left, "; raise it on all nodes"));
  };
  check("users", import->users().size() - cluster.existing.size(), cluster.room.users,
        "limits.max_users");
  check("roles", new_roles, cluster.room.roles, "limits.max_users");
  check("bytes", bytes, cluster.room.bytes, "limits.max_user_bytes");
}

}  // namespace

Preview PreviewOf(const Import& import, Directory* directory) {
  const catalog::Table table = directory->catalog().table();
  Preview preview;
  preview.total = table.count(EntryKind::kUser);
  preview.room = RoomOf(table, directory->limits());
  preview.open_without_role = directory->access_config().OpenTo({"any-user"});
  preview.tenants.emplace();
  for (const tenants::Registry::Row& row : directory->tenants().List({}, SIZE_MAX))
    (*preview.tenants)[row.spec.name] = {row.spec.deleting};
  preview.has_tenants = !preview.tenants->empty();
  for (const ImportedUser& user : import.users()) {
    if (table.Find(EntryKind::kUser, user.name)) preview.existing.push_back(user.name);
    const std::string id(TiedIdOf(user.value));
    const std::string holder = id.empty() ? "" : directory->ties().OtherUser(table, user.name, id);
    if (!holder.empty()) preview.tied_users[id] = holder;
  }
  for (const auto& [name, line] : import.named_roles()) {
    if (table.Find(EntryKind::kRole, name)) preview.roles[name] = {};
  }
  for (const auto& [name, role] : import.roles()) {
    const std::optional<catalog::Entry> entry = table.Find(EntryKind::kRole, name);
    if (!entry.has_value()) continue;
    Role stored = DecodeRole(name, entry->value).value_or(Role{name});
    stored.note = role.note;  // only the rules count
    preview.roles[name] = {static_cast<uint64_t>(directory->census().UsersOfRole(name)),
                           Encode(stored) != Encode(role)};
  }
  return preview;
}

Remarks CheckImport(const Preview& cluster, bool overwrite, Import* import) {
  Remarks remarks;
  CheckImportRoles(cluster, overwrite, import, &remarks);
  CheckImportUsers(cluster, overwrite, import, &remarks);
  CheckImportTenants(cluster, import, &remarks);
  CheckUsersWithoutTenant(cluster, import, &remarks);
  CheckImportRoom(cluster, import);
  return remarks;
}

}  // namespace skein::users
