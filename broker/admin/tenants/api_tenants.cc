// The admin API about tenants.
//
// Purpose: lists tenants with the figures of all nodes, and changes them in the catalog. A deletion
// marks the tenant, removes its users, empties every node, and erases the entry and the tokens
// last. Each step can be repeated, on any node. Thread: any of the API's. Limits: a DELETE makes up
// to kDeletePasses passes, and answers 202 if more is left. Errors: a status with {"error": ...}.
#include <nlohmann/json.hpp>
#include <set>

#include "broker/access/tenants/deletions.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/field_reader.h"
#include "broker/admin/api.h"
#include "broker/admin/gather.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

using TenantRow = tenants::Registry::Row;

constexpr int kDeletePasses = 3;
constexpr size_t kUsersADelete = 2'000;

Json SpecJson(const tenants::Spec& spec) {
  Json json = {{"name", spec.name}, {"disabled", spec.disabled}, {"note", spec.note}};
  for (const tenants::QuotaField& quota : tenants::kQuotas)
    json[quota.name] = spec.*quota.value;
  return json;
}

Json TenantJson(const TenantRow& row) {
  Json json = SpecJson(row.spec);
  json["state"] = tenants::kStateNames[static_cast<size_t>(row.state)];
  json["topic_prefix"] = row.prefix;
  json["configured"] = row.listed;
  for (size_t i = 0; i < row.figures.size(); ++i)
    json[tenants::kFigures[i].name] = row.figures[i];
  return json;
}

// Returns {"tenants": [...], "silent_nodes": [...]}, with the figures of the other nodes added.
Json WithAllNodes(UserApi& api, const Request& request, std::vector<TenantRow> rows) {
  Parts others = Gather(request, api.peers, api.node_name(), Ok(Json::object()));
  AddRefusals(&others);
  const auto name_of = [](const TenantRow& row) -> const std::string& { return row.spec.name; };
  for (const Json& other : RowsOf(&others, "tenants")) {
    const std::string name = StringOf(other, "name");
    const auto row = std::ranges::lower_bound(rows, name, {}, name_of);
    if (row == rows.end() || row->spec.name != name) continue;
    for (size_t i = 0; i < row->figures.size(); ++i) {
      if (i != tenants::kRetainedBytes)
        row->figures[i] += CountOf(other, tenants::kFigures[i].name);
    }
  }
  Json json = {{"tenants", Json::array()}, {"silent_nodes", others.silent}};
  for (const TenantRow& row : rows)
    json["tenants"].push_back(TenantJson(row));
  return json;
}

Reply ListTenants(UserApi& api, const Request& request) {
  ASSIGN_OR_RETURN(const size_t limit, LimitOf(request));
  ASSIGN_OR_RETURN(const std::string from, PlaceOf(request));
  const std::string prefix = ParameterOf(request, "prefix").value_or("");
  std::vector<TenantRow> rows = api.users->tenants().List(std::max(from, prefix), limit + 1);
  std::erase_if(rows,
                [&prefix](const TenantRow& row) { return !row.spec.name.starts_with(prefix); });
  Json next;
  if (rows.size() > limit) {
    next = CursorOf(rows.back().spec.name);
    rows.pop_back();
  }
  Json json = WithAllNodes(api, request, std::move(rows));
  json["next"] = std::move(next);
  return Ok(json);
}

Reply ShowTenant(UserApi& api, const Request& request, const std::string& name) {
  const std::optional<TenantRow> row = api.users->tenants().Find(name);
  if (!row) return NoSuchEntry(EntryKind::kTenant, name);
  Json list = WithAllNodes(api, request, {*row});
  if (request.from_node) return Ok(list);
  list["tenants"][0]["silent_nodes"] = list["silent_nodes"];
  return Ok(list["tenants"][0]);
}

absl::Status ReadSpec(const Json& body, tenants::Spec* spec) {
  std::vector<std::string_view> known = {"disabled", "note"};
  users::FieldReader fields(body);
  fields.Read("disabled", &spec->disabled);
  fields.Read("note", &spec->note);
  if (spec->note.size() > tenants::kMaxNoteBytes)
    fields.Refuse("note", absl::StrCat("allowed: at most ", tenants::kMaxNoteBytes, " bytes"));
  for (const tenants::QuotaField& quota : tenants::kQuotas) {
    known.emplace_back(quota.name);
    const Json* const value = fields.Find(quota.name);
    if (value == nullptr) continue;
    if (value->is_number_unsigned() && value->get<uint64_t>() <= quota.most) {
      spec->*quota.value = value->get<uint64_t>();
    } else {
      fields.Refuse(quota.name, absl::StrCat("allowed: an integer, 0..", quota.most));
    }
  }
  fields.Update(users::CheckFields(body, known));
  return fields.status();
}

void WarnOfRemains(const UserApi& api, const std::string& name, Json* answer) {
  if (!api.remains_of_tenant) return;
  for (const std::string& warning : api.remains_of_tenant(name))
    (*answer)["warnings"].push_back(warning);
}

// PUT replaces the tenant, and PATCH changes the given fields. Both create it.
Reply SetTenant(UserApi& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  if (const auto row = api.users->tenants().Find(name); row && row->listed)
    return Fail(409, "the tenant is in tenants.list; change it in the configuration");
  return api.writer.Write(
      request, [&](const catalog::Table& table, UserWriter::Plan* plan, Json* answer) {
        const auto entry = EntryToChange(request, table, EntryKind::kTenant, name);
        if (!entry.ok() && !MayCreate(request, entry.status()))
          return absl::AbortedError(entry.status().message());
        tenants::Spec spec = tenants::Decode(name, entry.ok() ? entry->value : "");
        if (spec.deleting)
          return absl::FailedPreconditionError(
              "the tenant is being deleted; repeat its deletion first");
        if (request.method == "PUT") spec = {.name = name};
        RETURN_IF_ERROR(ReadSpec(body, &spec));
        plan->batch.changes.push_back({EntryKind::kTenant, name, tenants::Encode(spec),
                                       entry.ok() ? entry->revision : catalog::kAbsent});
        // A tenant that has left the configuration may have left tokens.
        if (!entry.ok() && !api.users->tenants().Find(name))
          tenants::EraseTokens(name, table, &plan->batch);
        plan->batch.revokes = entry.ok();
        plan->notes.push_back({"tenant.set", name, body.dump()});
        *answer = SpecJson(spec);
        if (!entry.ok() && tenants::DeletionOf(name, table) != 0) WarnOfRemains(api, name, answer);
        return absl::OkStatus();
      });
}

// --- deleting ---

// Marks the tenant, and removes some of its users. Status 200: no node admits its clients any more.
Response CloseTenant(UserApi& api, const Request& request, const std::string& name) {
  return api.writer.Write(request, [&](const catalog::Table& table, UserWriter::Plan* plan, Json*) {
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

Reply PurgeHere(UserApi& api, const std::string& name) {
  const auto row = api.users->tenants().Find(name);
  if (!row || !row->spec.deleting) return Fail(503, "this node has not heard of the deletion");
  ASSIGN_OR_RETURN(const tenants::Purged purged, api.purge_tenant(name));
  return Ok(
      {{"found", purged.found}, {"covered", purged.covered}, {"partitions", purged.partitions}});
}

// Returns what the deletion still waits for, or null. A node without partitions may be silent: it
// has no session, and hears of the removed retained messages when it is back.
const char* PurgeEverywhere(UserApi& api, const Request& request, const std::string& name) {
  const Parts all = Gather(request, api.peers, api.node_name(), ResponseOf(PurgeHere(api, name)));
  std::set<Json> covered;
  uint64_t partitions = 1;
  for (const Part& part : all.parts) {
    if (CountOf(*part.json, "found") > 0)
      return "its sessions, unacknowledged jobs, dead letters and retained messages, or messages "
             "in a node's outbox";
    partitions = std::max(partitions, CountOf(*part.json, "partitions"));
    for (const Json& partition : part.json->value("covered", Json::array()))
      covered.insert(partition);
  }
  return covered.size() < partitions ? "partitions that are offline, moving or busy" : nullptr;
}

Response EraseTenant(UserApi& api, const Request& request, const std::string& name,
                     catalog::Revision marked) {
  return api.writer.Write(
      request, [&](const catalog::Table& table, UserWriter::Plan* plan, Json* answer) {
        // Another request may have finished the deletion, and the name may have a new tenant.
        if (const auto entry = table.Find(EntryKind::kTenant, name);
            entry && entry->revision == marked) {
          plan->batch.changes.push_back({EntryKind::kTenant, name, std::nullopt, marked});
          tenants::EraseTokens(name, table, &plan->batch);
          tenants::AddDeletion(name, api.users->catalog().Now(), table, &plan->batch);
          plan->notes.push_back({"tenant.delete", name});
        }
        (*answer)["deleted"] = true;
        WarnOfRemains(api, name, answer);
        return absl::OkStatus();
      });
}

Reply DeleteTenant(UserApi& api, const Request& request, const std::string& name) {
  if (request.from_node) return PurgeHere(api, name);
  Response closed = CloseTenant(api, request, name);
  if (closed.status >= 300) return closed;
  const auto marked = api.users->catalog().table().Find(EntryKind::kTenant, name);
  const char* left = "its users, or a node that has not heard of the deletion";
  for (int step = 0; step < kDeletePasses && closed.status == 200 && marked; ++step) {
    left = PurgeEverywhere(api, request, name);
    // During the first pass, news of a client that has just left may still be on its way.
    if (left == nullptr && step > 0) return EraseTenant(api, request, name, marked->revision);
  }
  return Ok({{"deleted", false}, {"waits_for", left}}, 202);
}

}  // namespace

void AddTenantRoutes(UserApi& api, Router* router) {
  constexpr char kOne[] = "/api/v1/tenants/{name}";
  Router own(&api);
  own.Add("GET", "/api/v1/tenants", Role::kRead, {"prefix", "limit", "cursor"}, &api, ListTenants);
  own.Add("GET", kOne, Role::kRead, {}, &api, ShowTenant);
  own.Add("PUT", kOne, Role::kAdmin, {}, &api, SetTenant);
  own.Add("PATCH", kOne, Role::kAdmin, {}, &api, SetTenant);
  own.Add("DELETE", kOne, Role::kAdmin, {}, &api, DeleteTenant);
  AddTenantTokenRoutes(api, &own);
  for (Route route : own.routes()) {
    route.writes_catalog = route.method != "GET";
    if (api.users == nullptr)
      route.handle = [](auto&&...) { return Fail(409, "this node has no tenants"); };
    router->Add(std::move(route));
  }
}

}  // namespace skein::admin
