#include "broker/access/tenants/registry.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/access/tenants/deletions.h"
#include "broker/access/tenants/tokens.h"
#include "broker/base/absl_view.h"

namespace skein::tenants {
namespace {

std::string JoinPrefix(const std::string& root, std::string_view name) {
  return absl::StrCat(root, root.empty() ? "" : "/", AsAbsl(name), "/");
}

// Returns the first user whose name begins with "TENANT:", or an empty string.
std::string FirstUserOf(const std::string& tenant, const catalog::Table& table) {
  std::string first;
  table.Scan(EntryKind::kUser, tenant + ":", {}, [&first](const catalog::Entry& entry) {
    first = entry.key;
    return false;
  });
  return first;
}

constexpr char kNotCaughtUp[] = "this node has not caught up with the tenants";
constexpr char kOfServiceAccount[] = "a tenant's user cannot have the name of a service account";

mqtt::Error NotAuthorized(const char* why) {
  return {mqtt::ReasonCode::kNotAuthorized, why};
}

}  // namespace

Registry::Registry(catalog::Catalog* catalog) : catalog_(catalog) {
  if (catalog == nullptr) return;
  catalog->AddKind(EntryKind::kTenant, std::bind_front(&Registry::Validate, this));
  catalog->AddKind(EntryKind::kDeletedTenant, [](const auto&...) { return absl::OkStatus(); });
  catalog->AddKind(EntryKind::kTenantToken,
                   [this](const auto& change, const auto& /*before*/, const auto& after) {
                     return ValidateToken(change, after);
                   });
  catalog->AddKind(EntryKind::kTenantWrite, [](const auto&...) { return absl::OkStatus(); });
  catalog->Watch([this](const catalog::Update& update) { OnUpdate(update); });
}

// --- which tenants exist ---

void Registry::Configure(Configured configured) {
  const MutexLock lock(mutex_);
  configured_ = std::move(configured);
  for (const auto& [name, spec] : configured_.listed)
    Provide(name);
  for (const std::string& name : configured_.of_listeners)
    Provide(name);
  for (const auto& [name, tenant] : tenants_)
    Refresh(name);
}

void Registry::OnUpdate(const catalog::Update& update) {
  std::set<std::string_view> changed;
  const auto add = [&changed](const auto& entry) {
    changed.insert(entry.key);
    return true;
  };
  for (const EntryKind kind : {EntryKind::kTenant, EntryKind::kDeletedTenant}) {
    for (const catalog::Write& write : update.writes) {
      if (write.kind == kind) add(write);
    }
    if (!update.replaced) continue;
    update.before.Scan(kind, {}, {}, add);
    update.after.Scan(kind, {}, {}, add);
  }
  const TimeMs now = catalog_->Now();
  const MutexLock lock(mutex_);
  table_ = update.after;
  if (changed.empty()) return;
  std::erase_if(tenants_, [&update](const auto& each) {
    const auto& [name, tenant] = each;
    return tenant->state() == State::kUnknown && tenant.use_count() == 1 &&
           DeletionOf(name, update.after) == 0;
  });
  for (const std::string_view name : changed) {
    if (const TimeMs at = DeletionOf(name, table_);
        at != 0 && at != DeletionOf(name, update.before)) {
      Provide(name)->NoteDeleted(now == 0 ? at : std::min(at, now));
      last_deletion_ = std::max(last_deletion_.load(), Provide(name)->deleted_at());
    }
    Refresh(name);
    auto inner = tenants_.lower_bound(std::string(name) + "/");
    for (; inner != tenants_.end() && Overlap(name, inner->first); ++inner)
      Refresh(inner->first);
  }
}

std::optional<Spec> Registry::SpecOf(std::string_view name, const catalog::Table& table) const {
  const bool of_listener = configured_.of_listeners.contains(name);
  if (configured_.root.empty() && !of_listener) return std::nullopt;
  // The configuration may have got "site/a" after the catalog got "site", which has its topics.
  const size_t slash = name.find('/');
  if (slash != name.npos && table.Find(EntryKind::kTenant, name.substr(0, slash)))
    return Spec{.name = std::string(name), .disabled = true, .note = "it is inside another tenant"};
  std::optional<Spec> spec;
  if (of_listener) spec = Spec{std::string(name)};
  if (const auto entry = table.Find(EntryKind::kTenant, name)) spec = Decode(name, entry->value);
  const auto listed = configured_.listed.find(name);
  if (listed != configured_.listed.end() && !(spec && spec->deleting)) spec = listed->second;
  return spec;
}

const std::shared_ptr<Tenant>& Registry::Provide(std::string_view name) {
  std::shared_ptr<Tenant>& tenant = tenants_[std::string(name)];
  if (tenant == nullptr)
    tenant = std::make_shared<Tenant>(std::string(name), JoinPrefix(configured_.root, name));
  return tenant;
}

void Registry::Refresh(std::string_view name) {
  const std::optional<Spec> spec = SpecOf(name, table_);
  if (spec) used_ = true;
  Provide(name)->Apply(spec ? &*spec : nullptr);
}

std::string Registry::PrefixOf(std::string_view name) const {
  const MutexLock lock(mutex_);
  return JoinPrefix(configured_.root, name);
}

std::shared_ptr<Tenant> Registry::Get(std::string_view name) {
  const MutexLock lock(mutex_);
  return Provide(name);
}

std::shared_ptr<const Tenant> Registry::OfTopic(std::string_view topic) const {
  if (!knows_any()) return nullptr;
  const MutexLock lock(mutex_);
  const size_t begin = configured_.root.empty() ? 0 : configured_.root.size() + 1;
  std::shared_ptr<const Tenant> known;
  // A name may have levels, and "site/a" may follow a deleted "site".
  for (size_t end = topic.find('/', begin); end <= begin + kMaxNameBytes;
       end = topic.find('/', end + 1)) {
    const auto found = tenants_.find(topic.substr(begin, end - begin));
    if (found == tenants_.end() || !topic.starts_with(found->second->prefix())) continue;
    known = found->second;
    if (known->state() != State::kUnknown) break;
  }
  return known;
}

bool Registry::WasDeleted(std::string_view topic, TimeMs since) const {
  if (since >= last_deletion_) return false;
  const std::shared_ptr<const Tenant> tenant = OfTopic(topic);
  return tenant != nullptr && since < tenant->deleted_at();
}

std::shared_ptr<const Tenant> Registry::About(std::string_view topic) const {
  if (!topic.starts_with('$')) return OfTopic(topic);
  // One level is the client id, with its slashes percent-encoded.
  constexpr std::string_view kLevel = "/$tenant%2F";
  const size_t level = topic.find(kLevel);
  if (level == topic.npos) return nullptr;
  topic.remove_prefix(level + kLevel.size());
  const std::string name =
      absl::StrReplaceAll(AsAbsl(topic.substr(0, topic.find(':'))), {{"%2F", "/"}});
  const MutexLock lock(mutex_);
  const auto found = tenants_.find(name);
  return found == tenants_.end() ? nullptr : found->second;
}

bool Registry::IsErased(std::string_view topic, TimeMs since) const {
  const std::shared_ptr<const Tenant> tenant = About(topic);
  return tenant != nullptr && tenant->IsErased(since);
}

std::vector<Registry::Row> Registry::List(std::string_view from, size_t limit) const {
  std::vector<Row> rows;
  {
    const MutexLock lock(mutex_);
    for (auto at = tenants_.lower_bound(from); at != tenants_.end() && rows.size() < limit; ++at) {
      const auto& [name, tenant] = *at;
      if (std::optional<Spec> spec = SpecOf(name, table_)) {
        rows.push_back({*std::move(spec), tenant->state(), tenant->prefix(),
                        configured_.listed.contains(name), tenant->figures()});
      }
    }
  }
  if (const auto bytes_of = retained_bytes_.Get()) {
    for (Row& row : rows)
      row.figures[kRetainedBytes] = bytes_of(IdPrefixOf(row.spec.name));
  }
  return rows;
}

std::optional<Registry::Row> Registry::Find(std::string_view name) const {
  std::vector<Row> rows = List(name, 1);
  if (rows.empty() || rows.front().spec.name != name) return std::nullopt;
  return std::move(rows.front());
}

// --- logins ---

std::optional<mqtt::Error> Registry::Judge(std::string_view tenant, std::string_view client_id,
                                           std::string_view user_name, TimeMs since) const {
  if (tenant.empty() && !used()) return std::nullopt;
  const bool current = IsCurrent();
  const MutexLock lock(mutex_);
  const auto found = tenants_.find(tenant.empty() ? TenantOfUser(user_name) : tenant);
  const State state = found == tenants_.end() ? State::kUnknown : found->second->state();
  if (tenant.empty()) {
    if (client_id.starts_with(kIdPrefix)) {
      return mqtt::Error{mqtt::ReasonCode::kClientIdentifierNotValid,
                         "client ids below $tenant/ are the broker's own"};
    }
    if (state == State::kUnknown && !user_name.starts_with(kIdPrefix)) return std::nullopt;
    return NotAuthorized("the user has no tenant, but the name of a tenant's user");
  }
  if (user_name.starts_with(kServiceAccountPrefix)) return NotAuthorized(kOfServiceAccount);
  if (found != tenants_.end() && since < found->second->deleted_at())
    return NotAuthorized("the tenant was deleted");
  switch (state) {
    case State::kEnabled:
      break;
    case State::kDisabled:
      return NotAuthorized("the tenant is disabled");
    case State::kDeleting:
      return NotAuthorized("the tenant is being deleted");
    case State::kUnknown:
      if (current) return NotAuthorized("there is no such tenant; see `skeinmqctl tenants add`");
      return mqtt::Error{mqtt::ReasonCode::kServerUnavailable, kNotCaughtUp};
  }
  return std::nullopt;
}

// --- rules ---

absl::Status Registry::CheckResult(std::string_view topic, std::string_view publisher,
                                   TimeMs received_at) const {
  const std::string_view name = TenantOfId(publisher);
  if (name.empty() && !knows_any()) return absl::OkStatus();
  const bool current = IsCurrent();
  const std::shared_ptr<const Tenant> tenant = OfTopic(topic);
  const State state = tenant == nullptr ? State::kUnknown : tenant->state();
  constexpr char kDeleted[] = "the tenant was deleted";
  if (tenant != nullptr && tenant->IsErased(received_at)) return absl::NotFoundError(kDeleted);
  if (state != State::kUnknown) return absl::OkStatus();
  // Without a root, the topics of a deleted tenant are everybody's again.
  const bool has_existed =
      (tenant != nullptr && tenant->is_deleted() && tenant->prefix() != tenant->name() + "/") ||
      (!name.empty() && topic.starts_with(PrefixOf(name)));
  if (!has_existed) return absl::OkStatus();
  return current ? absl::NotFoundError(kDeleted) : absl::UnavailableError(kNotCaughtUp);
}

// --- what the catalog's owner checks ---

absl::Status Registry::CheckUser(std::string_view user_name, std::string_view tenant,
                                 const catalog::Table& table) const {
  if (!tenant.empty() && user_name.starts_with(kServiceAccountPrefix))
    return absl::InvalidArgumentError(absl::StrCat("name: ", kOfServiceAccount));
  // A tenant's built-in users are listed and deleted by their prefix.
  const std::string named(tenant.empty() ? LeadingTenant(user_name) : tenant);
  if (named.empty()) return absl::OkStatus();
  const MutexLock lock(mutex_);
  const std::optional<Spec> spec = SpecOf(named, table);
  if (tenant.empty()) {
    if (!spec) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        "name: it begins with '", named, ":', so the user needs the tenant '", named, "'"));
  }
  if (!spec) {
    return absl::InvalidArgumentError(absl::StrCat("tenant: there is no tenant '", named,
                                                   "'; create it with `skeinmqctl tenants add`"));
  }
  if (spec->deleting) return absl::FailedPreconditionError("tenant: it is being deleted");
  return absl::OkStatus();
}

absl::Status Registry::ValidateToken(const catalog::Change& change,
                                     const catalog::Table& after) const {
  const std::string name(TenantOfTokenKey(change.key));
  if (name.empty() || !change.value.has_value()) return absl::OkStatus();
  const MutexLock lock(mutex_);
  const std::optional<Spec> spec = SpecOf(name, after);
  if (!spec) return absl::NotFoundError("there is no such tenant");
  if (spec->deleting) return absl::FailedPreconditionError("the tenant is being deleted");
  if (TokensOf(name, after).size() <= kMaxTokens) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the tenant has ", kMaxTokens, " tokens already; revoke one first"));
}

absl::Status Registry::Validate(const catalog::Change& change, const catalog::Table& before,
                                const catalog::Table& after) const {
  const std::string& name = change.key;
  const std::string user = FirstUserOf(name, after);
  if (!change.value.has_value())
    return user.empty() ? absl::OkStatus() : absl::FailedPreconditionError("it still has users");
  const MutexLock lock(mutex_);
  if (before.Find(change.kind, name) || configured_.Has(name)) return absl::OkStatus();
  if (!IsName(name)) return absl::InvalidArgumentError(absl::StrCat("allowed: ", kNameAllowed));
  if (configured_.root.empty())
    return absl::FailedPreconditionError("tenants.root is empty, so only listeners name tenants");
  if (after.count(change.kind) > kMaxTenants)
    return absl::ResourceExhaustedError(
        absl::StrCat("there are ", kMaxTenants, " tenants already"));
  auto below = tenants_.lower_bound(name + "/");
  for (; below != tenants_.end() && Overlap(name, below->first); ++below) {
    if (!below->second->is_deleted())
      return absl::FailedPreconditionError("it would get the topics of '" + below->first + "'");
  }
  if (user.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError("the user '" + user +
                                       "' would pass for one of its users; delete that user first");
}

}  // namespace skein::tenants
