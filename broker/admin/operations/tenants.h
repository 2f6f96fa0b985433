// The operations about tenants and their tokens. Thread: values.
#pragma once

#include <array>

#include "broker/access/tenants/spec.h"
#include "broker/admin/operations/roles.h"

namespace skein::ops {

enum class TenantState : uint8_t { kEnabled, kDisabled, kDeleting };
constexpr auto NamesOf(TenantState /*value*/) {
  return std::to_array<std::string_view>({"enabled", "disabled", "deleting"});
}

inline constexpr char kRemainsOfTenant[] =
    "Connectors, queues, checks and token files that have outlived a deleted tenant of this name.";

template <size_t kIndex>
FieldRules RulesOfQuota() {
  constexpr tenants::QuotaField kQuota = tenants::kQuotas[kIndex];
  static const std::string problem =
      std::string(kQuota.name) + ": allowed: an integer, 0.." + std::to_string(kQuota.most);
  return {.most = static_cast<int64_t>(kQuota.most), .problem = problem};
}

struct TenantQuotas {
  SKEIN_OBJECT(TenantQuotas);
  SKEIN_FIELD(uint64_t, max_connections, tenants::kQuotas[0].help, RulesOfQuota<0>());
  SKEIN_FIELD(uint64_t, max_sessions, tenants::kQuotas[1].help, RulesOfQuota<1>());
  SKEIN_FIELD(uint64_t, publish_rate, tenants::kQuotas[2].help, RulesOfQuota<2>());
  SKEIN_FIELD(uint64_t, publish_bytes, tenants::kQuotas[3].help, RulesOfQuota<3>());
  SKEIN_FIELD(uint64_t, max_queued_bytes, tenants::kQuotas[4].help, RulesOfQuota<4>());
  SKEIN_FIELD(uint64_t, max_retained_bytes, tenants::kQuotas[5].help, RulesOfQuota<5>());
  SKEIN_FIELD(uint64_t, max_users, tenants::kQuotas[6].help, RulesOfQuota<6>());
};
// By tenants::Quota.
inline constexpr std::array kQuotaFields = {
    &TenantQuotas::max_connections,  &TenantQuotas::max_sessions,
    &TenantQuotas::publish_rate,     &TenantQuotas::publish_bytes,
    &TenantQuotas::max_queued_bytes, &TenantQuotas::max_retained_bytes,
    &TenantQuotas::max_users};
static_assert(kQuotaFields.size() == tenants::kQuotas.size());

struct TenantSpec : TenantQuotas {
  SKEIN_OBJECT(TenantSpec);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(bool, disabled);
  SKEIN_FIELD(std::string, note);
  SKEIN_INHERIT(TenantQuotas);
};

struct Tenant : TenantSpec {
  SKEIN_OBJECT(Tenant, "A tenant, with the figures of all nodes.");
  SKEIN_INHERIT(TenantSpec);
  SKEIN_FIELD(TenantState, state);
  SKEIN_FIELD(std::string, topic_prefix);
  SKEIN_FIELD(bool, configured, "It is in tenants.list.");
  SKEIN_FIELD(uint64_t, messages_received);
  SKEIN_FIELD(uint64_t, received_bytes);
  SKEIN_FIELD(uint64_t, messages_sent);
  SKEIN_FIELD(uint64_t, sent_bytes);
  SKEIN_FIELD(uint64_t, messages_dropped);
  SKEIN_FIELD(uint64_t, quota_hits);
  SKEIN_FIELD(uint64_t, connections);
  SKEIN_FIELD(uint64_t, sessions);
  SKEIN_FIELD(uint64_t, queued_bytes);
  SKEIN_FIELD(uint64_t, retained_bytes);
};

struct TenantRows : FromAllNodes {
  SKEIN_OBJECT(TenantRows);
  SKEIN_FIELD(std::vector<Tenant>, tenants);
  SKEIN_INHERIT(FromAllNodes);
};

struct Tenants : TenantRows, Page {
  SKEIN_OBJECT(Tenants);
  SKEIN_INHERIT(TenantRows, Page);
};

struct ListTenants : Operation {
  SKEIN_OPERATION(ListTenants, .method = "GET", .path = "/api/v1/tenants", .tag = "users",
                  .summary = "Tenants, by name");
  struct Parameters : PageQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, prefix, "Only names that begin with it.");
    SKEIN_INHERIT(PageQuery);
  };
  using Nodes = PartsOf<Tenants>;
  using Answer = Tenants;
};

struct ShownTenant : Tenant, FromAllNodes {
  SKEIN_OBJECT(ShownTenant);
  SKEIN_INHERIT(Tenant, FromAllNodes);
};

struct GetTenant : Operation {
  SKEIN_OPERATION(GetTenant, .method = "GET", .path = "/api/v1/tenants/{name}", .tag = "users",
                  .summary = "One tenant", .statuses = {{404}});
  using Parameters = OfEntry;
  using Nodes = PartsOf<TenantRows>;
  using Answer = ShownTenant;
};

// A request has only the quotas that it changes.
struct QuotaChanges {
  SKEIN_REQUEST(QuotaChanges);
  SKEIN_FIELD(std::optional<uint64_t>, max_connections, tenants::kQuotas[0].help,
              RulesOfQuota<0>());
  SKEIN_FIELD(std::optional<uint64_t>, max_sessions, tenants::kQuotas[1].help, RulesOfQuota<1>());
  SKEIN_FIELD(std::optional<uint64_t>, publish_rate, tenants::kQuotas[2].help, RulesOfQuota<2>());
  SKEIN_FIELD(std::optional<uint64_t>, publish_bytes, tenants::kQuotas[3].help, RulesOfQuota<3>());
  SKEIN_FIELD(std::optional<uint64_t>, max_queued_bytes, tenants::kQuotas[4].help,
              RulesOfQuota<4>());
  SKEIN_FIELD(std::optional<uint64_t>, max_retained_bytes, tenants::kQuotas[5].help,
              RulesOfQuota<5>());
  SKEIN_FIELD(std::optional<uint64_t>, max_users, tenants::kQuotas[6].help, RulesOfQuota<6>());
};
// By tenants::Quota.
inline constexpr std::array kQuotaChangeFields = {
    &QuotaChanges::max_connections,  &QuotaChanges::max_sessions,
    &QuotaChanges::publish_rate,     &QuotaChanges::publish_bytes,
    &QuotaChanges::max_queued_bytes, &QuotaChanges::max_retained_bytes,
    &QuotaChanges::max_users};
static_assert(kQuotaChangeFields.size() == tenants::kQuotas.size());

struct TenantFields : QuotaChanges {
  SKEIN_STRICT_REQUEST(TenantFields);
  SKEIN_FIELD(std::optional<bool>, disabled);
  SKEIN_FIELD(std::optional<Nullable<std::string>>, note, "At most 1,024 bytes.");
  SKEIN_INHERIT(QuotaChanges);
};

struct ChangedTenant : TenantSpec, StoredChange {
  SKEIN_OBJECT(ChangedTenant);
  SKEIN_INHERIT(TenantSpec, StoredChange);
  SKEIN_FIELD(std::optional<Texts>, warnings, kRemainsOfTenant);
};

struct PutTenant : Operation {
  SKEIN_OPERATION(PutTenant, .method = "PUT", .path = "/api/v1/tenants/{name}",
                  .role = Role::kAdmin, .tag = "users", .summary = "Add or replace a tenant",
                  .statuses = StatusesOfChange({{412}}), .takes_if_match = true,
                  .writes_catalog = true);
  using Parameters = OfEntry;
  using Body = TenantFields;
  using Answer = ChangedTenant;
};

struct UpdateTenant : PutTenant {
  SKEIN_OPERATION(UpdateTenant, .method = "PATCH", .path = "/api/v1/tenants/{name}",
                  .role = Role::kAdmin, .tag = "users",
                  .summary = "Add a tenant, or change the given fields",
                  .statuses = StatusesOfChange({{412}}), .takes_if_match = true,
                  .writes_catalog = true);
};

struct DeletedTenant {
  SKEIN_OBJECT(DeletedTenant);
  SKEIN_FIELD(bool, deleted);
  SKEIN_FIELD(std::optional<std::string>, waits_for);
  SKEIN_FIELD(std::optional<Texts>, warnings, kRemainsOfTenant);
  SKEIN_FIELD(std::optional<Texts>, silent_nodes);
  SKEIN_FIELD(std::optional<uint64_t>, revision);
};

struct DeleteTenant : Operation {
  SKEIN_OPERATION(DeleteTenant, .method = "DELETE", .path = "/api/v1/tenants/{name}",
                  .role = Role::kAdmin, .tag = "users",
                  .summary =
                      "Delete a tenant with its users, tokens, sessions, retained messages, "
                      "history and dead letters",
                  .statuses = StatusesOfChange(
                      {{202, "Begun. Repeat the request, on any node, until `deleted` is true."},
                       {404}}),
                  .writes_catalog = true);
  struct Part {  // see tenants::Purged
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(uint64_t, found);
    SKEIN_FIELD(std::vector<uint32_t>, covered);
    SKEIN_FIELD(uint32_t, partitions);
  };
  using Parameters = OfEntry;
  using Nodes = PartsOf<Part>;
  using Answer = DeletedTenant;
};

// Only the node that has sealed a cursor for a tenant's token can open it. The others answer 404.
struct OpenTenantCursor : Operation {
  SKEIN_OPERATION(OpenTenantCursor, .method = "GET", .path = "/api/v1/tenants/{name}/cursor",
                  .between_nodes = true);
  struct Parameters : OfEntry {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfEntry);
    SKEIN_FIELD(std::string, sealed);
  };
  struct Answer {
    SKEIN_OBJECT(Answer);
    SKEIN_FIELD(std::string, cursor);
  };
};

// --- tokens ---

struct TenantToken {
  SKEIN_OBJECT(TenantToken);
  SKEIN_FIELD(std::string, id);
  SKEIN_FIELD(Nullable<Time>, created_at);
  SKEIN_FIELD(std::string, note);
};

struct TenantTokens {
  SKEIN_OBJECT(TenantTokens);
  SKEIN_FIELD(std::vector<TenantToken>, tokens);
};

struct ListTenantTokens : Operation {
  SKEIN_OPERATION(ListTenantTokens, .method = "GET", .path = "/api/v1/tenants/{name}/tokens",
                  .tag = "users",
                  .summary = "The tokens that the admin API has made for a tenant, oldest first",
                  .statuses = {{404}});
  using Parameters = OfEntry;
  using Answer = TenantTokens;
};

struct TenantTokenFields {
  SKEIN_STRICT_REQUEST(TenantTokenFields);
  SKEIN_FIELD(Nullable<std::string>, note, "At most 1,024 bytes.");
};

struct NewTenantToken : TenantToken, StoredChange {
  SKEIN_OBJECT(NewTenantToken);
  SKEIN_INHERIT(TenantToken, StoredChange);
  SKEIN_FIELD(std::string, token, "Only this answer has it. Send it as a bearer token.");
  SKEIN_FIELD(Texts, warnings);
};

struct CreateTenantToken : Operation {
  SKEIN_OPERATION(
      CreateTenantToken, .method = "POST", .path = "/api/v1/tenants/{name}/tokens",
      .role = Role::kAdmin, .tag = "users",
      .summary = "Make a token that manages the tenant's users, and reads only its data",
      .statuses = StatusesOfChange({{404}, {409, "The tenant has 16 tokens or is being deleted."}},
                                   201),
      .writes_catalog = true);
  using Parameters = OfEntry;
  using Body = TenantTokenFields;
  using Answer = NewTenantToken;
};

struct DeleteTenantToken : Operation {
  SKEIN_OPERATION(DeleteTenantToken, .method = "DELETE",
                  .path = "/api/v1/tenants/{name}/tokens/{id}", .role = Role::kAdmin,
                  .tag = "users", .summary = "Revoke a tenant's token",
                  .statuses = StatusesOfChange({{404}}), .writes_catalog = true);
  struct Parameters : OfEntry {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfEntry);
    SKEIN_FIELD(std::string, id);
  };
  using Answer = DeletedEntry;
};

}  // namespace skein::ops
