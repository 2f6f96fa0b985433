#include "broker/admin/users/user_batch.h"

#include <array>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/tenants/names.h"
#include "broker/access/users/user_json.h"
#include "broker/base/status.h"

namespace skein::admin {

absl::Status UserBatch::ReadItem(const ops::Json& json, Warn warn, Item* item) const {
  if (item->verb == Verb::kDisable || item->verb == Verb::kDelete) {
    if (!json.is_string()) return absl::InvalidArgumentError("the name of a user is expected");
    item->name =
        tenants::WholeUserName(tenant_, tenants::OwnUserName(tenant_, json.get<std::string>()));
    return absl::OkStatus();
  }
  if (item->verb == Verb::kPutRole) {
    if (!tenant_.empty()) return absl::PermissionDeniedError("only an operator can write roles");
    users::Role role;
    absl::Status read = users::ReadRole(json, {"name"}, &role);
    *item = {
        item->verb, role.name, users::Encode(role), {}, absl::StrCat("rules=", role.rules.size())};
    return read;
  }
  users::User user{.name = {}, .tenant = tenant_};
  RETURN_IF_ERROR(users::ReadUser(json, {"name"}, &user));
  if (!json.contains("password_hashes")) {
    std::optional<auth::GeneratedPassword> made = auth::GeneratePassword();
    if (!made.has_value()) return absl::UnavailableError("there are no random numbers");
    user.passwords = {made->hash};
    item->generated = made->password;
  }
  item->value = users::Encode(user);
  item->rights = DescribeRights(user);
  item->warning = warn(user);
  item->superuser = user.superuser;
  item->name = std::move(user.name);
  return absl::OkStatus();
}

absl::StatusOr<UserBatch> UserBatch::Read(const ops::UserChanges& body, const std::string& tenant,
                                          Warn warn) {
  // These are the body's first fields, in the order of Verb.
  const std::array lists = {&body.roles, &body.users, &body.disable, &body.erase};
  UserBatch batch;
  batch.tenant_ = tenant;
  batch.existing_ = body.existing;
  std::set<std::pair<bool, std::string>> seen;
  std::map<std::pair<std::string_view, std::string>, std::string> tied;  // users by field and tie
  size_t bytes = 0;
  for (size_t verb = 0; verb < lists.size(); ++verb) {
    if (!lists[verb]->has_value()) continue;
    const ops::Json& list = (*lists[verb])->json();
    const std::string field(ops::TypeOf<ops::UserChanges>().fields[verb].name);
    if (!list.is_array() || batch.items_.size() + list.size() > ops::kMostUserChanges) {
      return absl::InvalidArgumentError(absl::StrCat(
          field, ": allowed: a list; all lists together have at most ", ops::kMostUserChanges));
    }
    for (size_t i = 0; i < list.size(); ++i) {
      Item& item = batch.items_.emplace_back(Item{static_cast<Verb>(verb), {}});
      absl::Status read = batch.ReadItem(list[i], warn, &item);
      if (read.ok() && !seen.emplace(item.verb == Verb::kPutRole, item.name).second)
        read = absl::InvalidArgumentError(auth::Quoted(item.name) + " is given twice");
      for (const auto& [tie_of, tie_field] : users::kTieFields) {
        const std::string tie(item.verb == Verb::kPutUser ? tie_of(item.value) : "");
        if (!read.ok() || tie.empty()) continue;
        if (const auto [first, is_new] = tied.try_emplace({tie_field, tie}, item.name); !is_new)
          read = absl::InvalidArgumentError(users::SecondTieText(tie, first->second, tie_field));
      }
      // Aliases in rules can make a batch larger than its body.
      if (bytes += item.value.size(); bytes > catalog::kMaxBatchBytes) {
        read = absl::InvalidArgumentError(
            absl::StrCat("the batch has more than ", catalog::kMaxBatchBytes, " bytes; split it"));
      }
      if (!read.ok())
        return absl::Status(read.code(), absl::StrCat(field, "[", i, "]: ", read.message()));
    }
  }
  return batch;
}

// When a tenant's token replaces a user, the operator's tie to a certificate stays.
std::string UserBatch::ValueToWrite(const Item& item,
                                    const std::optional<catalog::Entry>& old) const {
  if (tenant_.empty() || !old) return item.value;
  std::optional<users::User> user = users::DecodeUser(item.name, item.value);
  if (!user || !user->certificate.empty()) return item.value;
  user->certificate = users::TiedCertificateOf(old->value);
  return users::Encode(*user);
}

void UserBatch::PlanRevocation(const Item& item, const catalog::Entry& entry,
                               UserWriter::Plan* plan) {
  std::optional<std::string> value;
  if (item.verb == Verb::kDisable) {
    users::User user = users::DecodeUser(entry.key, entry.value).value_or(users::User{item.name});
    user.disabled = true;
    value = users::Encode(user);
  }
  plan->notes.push_back({value ? "user.disable" : "user.delete", item.name});
  plan->batch.changes.push_back({EntryKind::kUser, item.name, std::move(value), entry.revision});
}

// Users with the same rights share an audit line, so that an import of a million does not push
// everything else out of the log. The line names each of its users. A superuser has a line of its
// own.
void UserBatch::NoteAdded(const std::vector<const Item*>& added, UserWriter::Plan* plan) {
  constexpr size_t kLoggedBytes = 256;  // of a value
  for (size_t first = 0, end = 0; first < added.size(); first = end) {
    const Item& item = *added[first];
    std::string others;
    for (++end; end < added.size() && !item.superuser && added[end]->rights == item.rights &&
                others.size() + added[end]->name.size() < kLoggedBytes;
         ++end)
      absl::StrAppend(&others, others.empty() ? "" : ",", added[end]->name);
    plan->notes.push_back(
        {"user.add_many", item.name,
         absl::StrCat("count=", end - first, " ", item.rights, " last=", added[end - 1]->name),
         std::move(others)});
  }
}

absl::Status UserBatch::Plan(const catalog::Table& table, UserWriter::Plan* plan,
                             ops::UserChangesDone* done) const {
  std::vector<const Item*> added;
  std::map<std::string, uint64_t> warned;
  plan->batch.revokes = true;
  for (const Item& item : items_) {
    const bool role = item.verb == Verb::kPutRole;
    const catalog::Kind kind = role ? EntryKind::kRole : EntryKind::kUser;
    const std::optional<catalog::Entry> entry = table.Find(kind, item.name);
    if (item.verb == Verb::kDisable || item.verb == Verb::kDelete) {
      ++(!entry ? done->missing : item.verb == Verb::kDelete ? done->deleted : done->disabled);
      // The catalog's owner checks that the user is missing: this node's table may be behind.
      entry ? PlanRevocation(item, *entry, plan)
            : plan->batch.changes.push_back({kind, item.name, std::nullopt, catalog::kAbsent});
      continue;
    }
    if (entry.has_value() && existing_ == ops::kFailIfExisting) {
      return absl::AlreadyExistsError(absl::StrCat(role ? "the role " : "the user ",
                                                   auth::Quoted(item.name),
                                                   " exists already; nothing has changed"));
    }
    const bool keep = entry.has_value() && existing_ == ops::kKeepExisting;
    if (!role) ++(keep ? done->kept : entry ? done->replaced : done->added);
    if (keep) continue;
    plan->batch.revokes = false;
    plan->batch.changes.push_back(
        {kind, item.name, ValueToWrite(item, entry), entry ? entry->revision : catalog::kAbsent});
    if (!item.warning.empty()) ++warned[item.warning];
    if (!item.generated.empty()) done->passwords.push_back({item.name, item.generated});
    if (role || entry.has_value()) {
      plan->notes.push_back({role ? "role.set" : "user.replace", item.name, item.rights});
    } else {
      added.push_back(&item);
    }
  }
  NoteAdded(added, plan);
  if (!warned.empty()) done->warnings.emplace();
  for (const auto& [warning, users] : warned)
    done->warnings->push_back(absl::StrCat(users, " of these users: ", warning));
  return absl::OkStatus();
}

}  // namespace skein::admin
