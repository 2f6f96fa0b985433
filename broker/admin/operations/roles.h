// The operations about roles, and what all changes of the catalog answer. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/operations/common.h"

namespace skein::ops {

// A base of the answers to changes of the catalog.
struct StoredChange {
  SKEIN_OBJECT(StoredChange);
  SKEIN_FIELD(Texts, silent_nodes, "Nodes that have not confirmed the change.");
  SKEIN_FIELD(uint64_t, revision);
};

// The same for an answer that a GET has, too.
struct CatalogEntry {
  SKEIN_OBJECT(CatalogEntry);
  SKEIN_FIELD(std::optional<Texts>, silent_nodes,
              "Only in the answer to a change: nodes that have not confirmed it.");
  SKEIN_FIELD(uint64_t, revision);
};

struct DeletedEntry : StoredChange {
  SKEIN_OBJECT(DeletedEntry);
  SKEIN_FIELD(bool, deleted);
  SKEIN_INHERIT(StoredChange);
};

inline std::vector<HttpStatus> StatusesOfChange(const std::vector<HttpStatus>& others = {},
                                                int success = 200) {
  std::vector<HttpStatus> all = {
      {success, "All nodes have applied it."},
      {202, "Stored, but silent_nodes may lack it; an empty POST /api/v1/user-changes asks again."},
      {409, "It exists or is in use, or a limit is reached."},
      {503, "Not now. The text says whether the change may have been stored."}};
  all.insert(all.end(), others.begin(), others.end());
  return all;
}

struct OfEntry {
  SKEIN_REQUEST(OfEntry);
  SKEIN_FIELD(std::string, name, "Percent-encoded.");
};

// As PageQuery, for lists whose pages are as long as possible.
struct LongPageQuery {
  SKEIN_REQUEST(LongPageQuery);
  SKEIN_FIELD_OR(size_t, limit, kMostRows, "Rows of a page.", {.least = 1, .most = kMostRows});
  SKEIN_FIELD(std::string, cursor, "`next` of the page before.");
};

inline constexpr std::string_view kRuleActions[] = {"publish", "retain",  "will", "subscribe",
                                                    "share",   "receive", "all",  "history"};

// It is strict also in an answer: a rule that lost an unknown condition would allow more.
struct Rule {
  SKEIN_STRICT_REQUEST(Rule);
  SKEIN_FIELD(std::optional<Texts>, allow, "", {.one_of = kRuleActions});
  SKEIN_FIELD(std::optional<Texts>, deny, "", {.one_of = kRuleActions});
  SKEIN_FIELD(Texts, topics);
  SKEIN_FIELD(Texts, groups,
              "The rule applies only to the shared groups and declared queues of these names.");
  SKEIN_FIELD(bool, literal);
  SKEIN_FIELD(bool, wildcards_only,
              "The denial applies only to subscriptions whose filter has + or #.");
  SKEIN_FIELD(Texts, users);
  SKEIN_FIELD(Texts, clients);
  SKEIN_FIELD(Texts, from);
};

// What users::ReadRules() takes.
inline constexpr std::string_view kGivenRulesSchema = R"({"anyOf": [
    {"type": "array", "items": {"$ref": "#/components/schemas/Rule"}}, {"type": "string"}]})";

struct RoleFields {
  SKEIN_STRICT_REQUEST(RoleFields);
  SKEIN_FIELD(Any, rules, "A list, or the YAML of a rule file as one text.",
              {.required = true,
               .problem = "rules: is missing; [] allows nothing",
               .schema = kGivenRulesSchema});
  SKEIN_FIELD(Nullable<std::string>, note);
};

// ops::Role is who may ask for an operation.
namespace of_users {
struct Role : CatalogEntry {
  SKEIN_OBJECT(Role);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::vector<Rule>, rules);
  SKEIN_FIELD(std::string, note);
  SKEIN_FIELD(uint64_t, users, "How many have it.");
  SKEIN_FIELD(std::optional<Nullable<Texts>>, lost,
              "Only with dry_run: the rights that the stored role would lose. Null if either role "
              "exceeds 4 KiB.");
  SKEIN_INHERIT(CatalogEntry);
};
}  // namespace of_users
using UserRole = of_users::Role;

struct Roles : Page {
  SKEIN_OBJECT(Roles);
  SKEIN_FIELD(std::vector<UserRole>, roles);
  SKEIN_INHERIT(Page);
  SKEIN_FIELD(uint64_t, total);
};

struct ListRoles : Operation {
  SKEIN_OPERATION(ListRoles, .method = "GET", .path = "/api/v1/roles", .tag = "users",
                  .summary = "Roles, by name", .for_users = true);
  struct Parameters : LongPageQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, prefix, "Only names that begin with it.");
    SKEIN_INHERIT(LongPageQuery);
  };
  using Answer = Roles;
};

struct GetRole : Operation {
  SKEIN_OPERATION(GetRole, .method = "GET", .path = "/api/v1/roles/{name}", .tag = "users",
                  .summary = "One role", .statuses = {{404}}, .for_users = true);
  using Parameters = OfEntry;
  using Answer = UserRole;
};

struct PutRole : Operation {
  SKEIN_OPERATION(PutRole, .method = "PUT", .path = "/api/v1/roles/{name}", .role = Role::kAdmin,
                  .tag = "users", .summary = "Add or replace a role",
                  .description =
                      "Connected clients stay, and get the new rules. With If-Match: 0, the role "
                      "is only added.",
                  .statuses = StatusesOfChange({{412}}), .takes_if_match = true, .for_users = true,
                  .writes_catalog = true);
  struct Parameters : OfEntry {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfEntry);
    SKEIN_FIELD(bool, dry_run, "Store nothing, and answer with `lost`. If-Match is ignored.");
  };
  using Body = RoleFields;
  using Answer = UserRole;
};

struct DeleteRole : Operation {
  SKEIN_OPERATION(DeleteRole, .method = "DELETE", .path = "/api/v1/roles/{name}",
                  .role = Role::kAdmin, .tag = "users", .summary = "Delete a role that no user has",
                  .statuses = StatusesOfChange({{404}, {412}}), .takes_if_match = true,
                  .for_users = true, .writes_catalog = true);
  using Parameters = OfEntry;
  using Answer = DeletedEntry;
};

}  // namespace skein::ops
