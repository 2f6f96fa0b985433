// The admin API about tenants.
//
// Purpose: lists tenants with the figures of all nodes, and changes them in the catalog. A deletion
// marks the tenant, removes its users, empties every node, and erases the entry and the tokens
// last. Each step can be repeated, on any node. Thread: any of the API's. Limits: a DELETE makes up
// to kDeletePasses passes, and answers 202 if more is left. Errors: a status with {"error": ...}.
#include "broker/admin/tenants/tenants.h"
#include "broker/admin/stored/erasure.h"

#include <nlohmann/json.hpp>
#include <set>

#include "broker/access/tenants/deletions.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/base/json_text.h"

namespace skein::admin {
namespace {

constexpr int kDeletePasses = 3;
constexpr size_t kUsersADelete = 2'000;

// By tenants::Figure.
constexpr std::array kFigureFields = {
    &ops::Tenant::messages_received, &ops::Tenant::received_bytes,   &ops::Tenant::messages_sent,
    &ops::Tenant::sent_bytes,        &ops::Tenant::messages_dropped, &ops::Tenant::quota_hits,
    &ops::Tenant::connections,       &ops::Tenant::sessions,         &ops::Tenant::queued_bytes,
    &ops::Tenant::retained_bytes};
static_assert(kFigureFields.size() == tenants::kFigures.size());

ops::TenantSpec DescribeSpec(const tenants::Spec& spec) {
  ops::TenantSpec described{{}, spec.name, spec.disabled, spec.note};
  for (size_t i = 0; i < tenants::kQuotas.size(); ++i)
    described.*ops::kQuotaFields[i] = spec.*tenants::kQuotas[i].value;
  return described;
}

ops::TenantState StateOfTenant(tenants::State state) {
  if (state == tenants::State::kEnabled) return ops::TenantState::kEnabled;
  return state == tenants::State::kDisabled ? ops::TenantState::kDisabled
                                            : ops::TenantState::kDeleting;
}

ops::Tenant DescribeTenant(const tenants::Registry::Row& row) {
  ops::Tenant tenant{DescribeSpec(row.spec), StateOfTenant(row.state), row.prefix, row.listed};
  for (size_t i = 0; i < row.figures.size(); ++i)
    tenant.*kFigureFields[i] = row.figures[i];
  return tenant;
}

// The rows of *own are sorted by name. All nodes have the same retained bytes.
template <class Op>
void AddFiguresOfOthers(UserApi& api, const Call<Op>& call, ops::TenantRows* own) {
  NodeAnswers<ops::TenantRows> others(AskPeers(api.peers, call.request, {call.request.who}));
  others.CountRefusalsAsSilent();
  own->silent_nodes = others.silent;
  for (const ops::Tenant& other : others.TakeRows(&ops::TenantRows::tenants)) {
    const auto row = std::ranges::lower_bound(own->tenants, other.name, {}, &ops::Tenant::name);
    if (row == own->tenants.end() || row->name != other.name) continue;
    for (const auto figure : kFigureFields) {
      if (figure != &ops::Tenant::retained_bytes) *row.*figure += other.*figure;
    }
  }
}

Result<ops::Tenants> ListOwnTenants(UserApi& api, const Call<ops::ListTenants>& call) {
  const ops::ListTenants::Parameters& asked = call.parameters;
  ASSIGN_OR_RETURN(const std::string from, PlaceOf(asked.cursor));
  ops::Tenants page;
  for (const auto& row : api.users->tenants().List(std::max(from, asked.prefix), asked.limit + 1)) {
    if (row.spec.name.starts_with(asked.prefix)) page.tenants.push_back(DescribeTenant(row));
  }
  if (page.tenants.size() > asked.limit) {
    page.next = CursorOf(page.tenants.back().name);
    page.tenants.pop_back();
  }
  return page;
}

Result<ops::Tenants> ListTenants(UserApi& api, const Call<ops::ListTenants>& call) {
  Result<ops::Tenants> page = ListOwnTenants(api, call);
  if (page.has_value()) AddFiguresOfOthers(api, call, &*page);
  return page;
}

Result<ops::TenantRows> ShowOwnTenant(UserApi& api, const Call<ops::GetTenant>& call) {
  const auto row = api.users->tenants().Find(call.parameters.name);
  if (!row) return NoSuchEntry(EntryKind::kTenant, call.parameters.name);
  return ops::TenantRows{.tenants = {DescribeTenant(*row)}};
}

Result<ops::ShownTenant> ShowTenant(UserApi& api, const Call<ops::GetTenant>& call) {
  Result<ops::TenantRows> rows = ShowOwnTenant(api, call);
  if (!rows.has_value()) return rows.ToResponse();
  AddFiguresOfOthers(api, call, &*rows);
  return ops::ShownTenant{rows->tenants[0], {rows->silent_nodes}};
}

absl::Status ChangeSpec(const ops::TenantFields& fields, tenants::Spec* spec) {
  spec->disabled = fields.disabled.value_or(spec->disabled);
  for (size_t i = 0; i < tenants::kQuotas.size(); ++i) {
    if (const auto& quota = fields.*ops::kQuotaChangeFields[i])
      spec->*tenants::kQuotas[i].value = *quota;
  }
  ASSIGN_OR_RETURN(spec->note, CheckedNote(fields.note.value_or(spec->note)));
  return absl::OkStatus();
}

std::optional<ops::Texts> WarningsOfRemains(const UserApi& api, const std::string& name) {
  return api.remains_of_tenant ? ops::UnlessEmpty(api.remains_of_tenant(name)) : std::nullopt;
}

// PutTenant replaces the tenant, and UpdateTenant changes the given fields. Both create it.
template <class Op>
Result<ops::ChangedTenant> SetTenant(UserApi& api, const Call<Op>& call) {
  const Request& request = call.request;
  const std::string& name = call.parameters.name;
  if (const auto row = api.users->tenants().Find(name); row && row->listed)
    return Fail(409, "the tenant is in tenants.list; change it in the configuration");
  const nlohmann::json sorted_body = ops::ToAny(call.body).json();
  return api.writer.Change<ops::ChangedTenant>(
      request, [&](const catalog::Table& table, UserWriter::Plan* plan, auto* answer) {
        const auto entry = EntryToChange(request, table, EntryKind::kTenant, name);
        if (!entry.ok() && !MayCreate(request, entry.status()))
          return absl::AbortedError(entry.status().message());
        tenants::Spec spec = tenants::Decode(name, entry.ok() ? entry->value : "");
        if (spec.deleting)
          return absl::FailedPreconditionError(
              "the tenant is being deleted; repeat its deletion first");
        if (std::is_same_v<Op, ops::PutTenant>) spec = {.name = name};
        RETURN_IF_ERROR(ChangeSpec(call.body, &spec));
        plan->batch.changes.push_back({EntryKind::kTenant, name, tenants::Encode(spec),
                                       entry.ok() ? entry->revision : catalog::kAbsent});
        // A tenant that has left the configuration may have left tokens.
        if (!entry.ok() && !api.users->tenants().Find(name))
          tenants::EraseTokens(name, table, &plan->batch);
        plan->batch.revokes = entry.ok();
        plan->notes.push_back({"tenant.set", name, JsonText(sorted_body)});
        *answer = {DescribeSpec(spec)};
        if (!entry.ok() && tenants::DeletionOf(name, table) != 0)
          answer->warnings = WarningsOfRemains(api, name);
        return absl::OkStatus();
      });
}

// --- deleting ---

// Marks the tenant, and removes some of its users. Status 200: no node admits its clients any more.
Result<ops::StoredChange> CloseTenant(UserApi& api, const Request& request,
                                      const std::string& name) {
  return api.writer.Commit(request, [&](const catalog::Table& table, UserWriter::Plan* plan) {
    const auto entry = table.Find(EntryKind::kTenant, name);
    if (!entry && !api.users->tenants().Find(name)) return NoSuchEntry(EntryKind::kTenant, name);
    std::vector<catalog::Change>& changes = plan->batch.changes;
    tenants::Spec spec = tenants::Decode(name, entry ? entry->value : "");
    if (!std::exchange(spec.deleting, true)) {
      changes.push_back({EntryKind::kTenant, name, tenants::Encode(spec),
                         entry ? entry->revision : catalog::kAbsent});
      plan->notes.push_back({"tenant.close", name});
    }
    table.Scan(EntryKind::kUser, name + ":", {}, [&changes](const catalog::Entry& user) {
      changes.push_back({EntryKind::kUser, std::string(user.key), std::nullopt, user.revision});
      return changes.size() < kUsersADelete;
    });
    plan->batch.revokes = true;
    if (changes.size() == kUsersADelete) plan->status = 202;
    return absl::OkStatus();
  });
}

Result<ops::DeleteTenant::Part> PurgeHere(UserApi& api, const Call<ops::DeleteTenant>& call) {
  const auto row = api.users->tenants().Find(call.parameters.name);
  if (!row || !row->spec.deleting) return Fail(503, "this node has not heard of the deletion");
  ASSIGN_OR_RETURN(const tenants::Purged purged, api.purge_tenant(call.parameters.name));
  return ops::DeleteTenant::Part{purged.found, purged.covered, purged.partitions};
}

// Returns what the deletion still waits for, or null. A node without partitions may be silent: it
// has no session, and hears of the removed retained messages when it is back.
const char* PurgeEverywhere(UserApi& api, const Call<ops::DeleteTenant>& call) {
  std::set<uint32_t> covered;
  uint32_t partitions = 1;
  for (const auto& each : GatherParts(api, call, PurgeHere(api, call)).answers) {
    if (!each.value) continue;
    if (each.value->found > 0)
      return "its sessions, unacknowledged jobs, dead letters, history and retained messages, or "
             "messages "
             "in a node's outbox";
    partitions = std::max(partitions, each.value->partitions);
    covered.insert(each.value->covered.begin(), each.value->covered.end());
  }
  return covered.size() < partitions ? "partitions that are offline, moving or busy" : nullptr;
}

Result<ops::DeletedTenant> EraseTenant(UserApi& api, const Request& request,
                                       const std::string& name, catalog::Revision marked) {
  ASSIGN_OR_RETURN(const uint32_t version, ClusterVersionOf(api));
  return api.writer.Change<ops::DeletedTenant>(
      request, [&](const catalog::Table& table, UserWriter::Plan* plan, auto* answer) {
        // Another request may have finished the deletion, and the name may have a new tenant.
        if (const auto entry = table.Find(EntryKind::kTenant, name);
            entry && entry->revision == marked) {
          plan->batch.changes.push_back({EntryKind::kTenant, name, std::nullopt, marked});
          tenants::EraseTokens(name, table, &plan->batch);
          tenants::AddDeletion(name, api.users->catalog().Now(), table, &plan->batch);
          if (version >= kErasureVersion) AddScrubOrder(&plan->batch);
          plan->notes.push_back({"tenant.delete", name});
        }
        *answer = {.deleted = true, .warnings = WarningsOfRemains(api, name)};
        if (version < kErasureVersion) {
          if (!answer->warnings) answer->warnings.emplace();
          answer->warnings->emplace_back(
              "before cluster version 6, its messages in shared streams are only hidden, and no "
              "disk is scrubbed");
        }
        return absl::OkStatus();
      });
}

Result<ops::DeletedTenant> DeleteTenant(UserApi& api, const Call<ops::DeleteTenant>& call) {
  const std::string& name = call.parameters.name;
  const Result<ops::StoredChange> closed = CloseTenant(api, call.request, name);
  if (!closed.has_value()) return closed.ToResponse();
  const auto marked = api.users->catalog().table().Find(EntryKind::kTenant, name);
  const char* left = "its users, or a node that has not heard of the deletion";
  for (int step = 0; step < kDeletePasses && closed.status() == 200 && marked; ++step) {
    left = PurgeEverywhere(api, call);
    // During the first pass, news of a client that has just left may still be on its way.
    if (left == nullptr && step > 0) return EraseTenant(api, call.request, name, marked->revision);
  }
  return {{.deleted = false, .waits_for = left}, 202};
}

}  // namespace

absl::StatusOr<std::string> CheckedNote(const ops::Nullable<std::string>& note) {
  if (!note || note->size() <= tenants::kMaxNoteBytes) return note.value_or("");
  return absl::InvalidArgumentError(
      absl::StrCat("note: allowed: at most ", tenants::kMaxNoteBytes, " bytes"));
}

void AddTenantRoutes(UserApi& api, Router* router) {
  router->Add<ops::ListTenants>(&api, IfTenantsExist(ListOwnTenants), IfTenantsExist(ListTenants));
  router->Add<ops::GetTenant>(&api, IfTenantsExist(ShowOwnTenant), IfTenantsExist(ShowTenant));
  router->Add<ops::PutTenant>(&api, IfTenantsExist(SetTenant<ops::PutTenant>));
  router->Add<ops::UpdateTenant>(&api, IfTenantsExist(SetTenant<ops::UpdateTenant>));
  router->Add<ops::DeleteTenant>(&api, IfTenantsExist(PurgeHere), IfTenantsExist(DeleteTenant));
  AddTenantTokenRoutes(api, router);
}

}  // namespace skein::admin
