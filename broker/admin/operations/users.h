// The operations about single built-in users. Thread: values.
#pragma once

#include "broker/admin/operations/roles.h"

namespace skein::ops {

// By auth::PasswordHash::Kind.
inline constexpr std::string_view kHashKinds[] = {"sha512", "pbkdf2", "argon2id", "bcrypt",
                                                  "salted", "scrypt", "crypt"};
inline constexpr char kAllowedPassword[] = "password: 1 to 65535 bytes; leave it out to get one";

struct User : CatalogEntry {
  SKEIN_OBJECT(User);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::optional<std::string>, tenant, "Absent: none.");
  SKEIN_FIELD(Nullable<std::string>, client_id);
  SKEIN_FIELD(Texts, roles);
  SKEIN_FIELD(std::vector<Rule>, rules);
  SKEIN_FIELD(bool, superuser);
  SKEIN_FIELD(bool, disabled);
  SKEIN_FIELD(std::string, note);
  SKEIN_FIELD(Texts, passwords, "The kinds of its hashes, the newest first.",
              {.one_of = kHashKinds});
  SKEIN_FIELD(std::optional<std::string>, password, "Only in the answer that has generated it.");
  SKEIN_FIELD(std::optional<Texts>, warnings,
              "Only in the answer to a change, if the user has wider rights than it seems to.");
  SKEIN_FIELD(std::optional<std::string>, certificate, "Absent: that with the user's name.");
  SKEIN_INHERIT(CatalogEntry);
};

struct UserRoom {
  SKEIN_OBJECT(UserRoom);
  SKEIN_FIELD(uint64_t, users);
  SKEIN_FIELD(uint64_t, roles);
  SKEIN_FIELD(uint64_t, bytes);
};

struct Users : Page {
  SKEIN_OBJECT(Users, "A tenant's token does not get the optional fields.");
  SKEIN_FIELD(std::optional<UserRoom>, room,
              "What limits.max_users and limits.max_user_bytes leave.");
  SKEIN_FIELD(std::optional<bool>, has_tenants, "At least one tenant exists.");
  SKEIN_FIELD(std::optional<bool>, open_without_role,
              "This node's rules let a user without a role or a rule use any topic.");
  SKEIN_FIELD(std::vector<User>, users);
  SKEIN_INHERIT(Page);
  SKEIN_FIELD(uint64_t, total, "All users, whatever the query.");
};

struct ListUsers : Operation {
  SKEIN_OPERATION(ListUsers, .method = "GET", .path = "/api/v1/users", .tag = "users",
                  .summary = "Built-in users, by name", .for_users = true);
  struct Parameters : PageQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, prefix, "Only names that begin with it.");
    SKEIN_FIELD(std::optional<std::string>, role, "Only users with this role.");
    SKEIN_FIELD(std::optional<std::string>, client_id_prefix,
                "Only users that are tied to a client id which begins with it.");
    SKEIN_FIELD(std::optional<std::string>, tenant,
                "Only users of this tenant. A tenant's token always gets its own.");
    SKEIN_INHERIT(PageQuery);
  };
  using Answer = Users;
};

struct UserFields {
  SKEIN_STRICT_REQUEST(UserFields);
  SKEIN_FIELD(std::optional<Nullable<std::string>>, client_id,
              "The only one that the user may have. No other client may use it.");
  SKEIN_FIELD(std::optional<Texts>, roles, "At most 16.", {.one_or_list = true});
  SKEIN_FIELD(std::optional<Any>, rules, "A list, or the YAML of a rule file as one text.",
              {.schema = kGivenRulesSchema});
  SKEIN_FIELD(std::optional<bool>, superuser);
  SKEIN_FIELD(std::optional<bool>, disabled);
  SKEIN_FIELD(std::optional<Nullable<std::string>>, note);
  SKEIN_FIELD(std::optional<Texts>, password_hashes,
              "At most 2, the newest first. Empty: the user logs in by certificate only.",
              {.one_or_list = true});
  SKEIN_FIELD(std::optional<Nullable<std::string>>, certificate,
              "The name in its only certificate, which no other user may have. That certificate "
              "needs no listener of the user's tenant. A tenant's token cannot change it.");
};

struct NewUser : UserFields {
  SKEIN_STRICT_REQUEST(NewUser);
  SKEIN_FIELD(std::string, name, "",
              {.required = true, .checked_later = true, .null_is_empty = true});
  SKEIN_FIELD(std::optional<std::string>, password,
              "A chosen one, which gets argon2id. Not in a batch.", {.problem = kAllowedPassword});
  SKEIN_INHERIT(UserFields);
  SKEIN_FIELD(std::optional<std::string>, tenant,
              "Absent: none. The name becomes TENANT:NAME, and a client id $tenant/TENANT:ID.",
              {.null_is_empty = true});
};

struct CreateUser : Operation {
  SKEIN_OPERATION(CreateUser, .method = "POST", .path = "/api/v1/users", .role = Role::kAdmin,
                  .tag = "users", .summary = "Add a user",
                  .description =
                      "Never overwrites. Without password and password_hashes a password is "
                      "generated; only this answer has it.",
                  .statuses = StatusesOfChange({}, 201), .for_users = true, .writes_catalog = true);
  using Body = NewUser;
  using Answer = User;
};

struct GetUser : Operation {
  SKEIN_OPERATION(GetUser, .method = "GET", .path = "/api/v1/users/{name}", .tag = "users",
                  .summary = "One user", .statuses = {{404}}, .for_users = true);
  using Parameters = OfEntry;
  using Answer = User;
};

struct UpdateUser : Operation {
  SKEIN_OPERATION(
      UpdateUser, .method = "PATCH", .path = "/api/v1/users/{name}", .role = Role::kAdmin,
      .tag = "users", .summary = "Replace some fields of a user",
      .description = "Never creates. Connected clients get the new rights, or are disconnected.",
      .statuses = StatusesOfChange({{404}, {412}}), .takes_if_match = true, .for_users = true,
      .writes_catalog = true);
  using Parameters = OfEntry;
  using Body = UserFields;
  using Answer = User;
};

struct DeleteUser : Operation {
  SKEIN_OPERATION(DeleteUser, .method = "DELETE", .path = "/api/v1/users/{name}",
                  .role = Role::kAdmin, .tag = "users",
                  .summary = "Delete a user, and disconnect its clients",
                  .statuses = StatusesOfChange({{404}, {412}}), .takes_if_match = true,
                  .for_users = true, .writes_catalog = true);
  using Parameters = OfEntry;
  using Answer = DeletedEntry;
};

struct Rotation {
  SKEIN_STRICT_REQUEST(Rotation);
  SKEIN_FIELD(std::optional<std::string>, password, "Without it one is generated.",
              {.problem = kAllowedPassword});
  SKEIN_FIELD(bool, keep_old, "The old password holds, too.");
  SKEIN_FIELD(bool, finish, "Only the newest password holds from now on.");
};

struct RotatePassword : Operation {
  SKEIN_OPERATION(RotatePassword, .method = "POST", .path = "/api/v1/users/{name}/rotate",
                  .role = Role::kAdmin, .tag = "users",
                  .summary = "Give a user a new password, or revoke its old one",
                  .statuses = StatusesOfChange({{404}, {412}}), .takes_if_match = true,
                  .for_users = true, .writes_catalog = true);
  using Parameters = OfEntry;
  using Body = Rotation;
  using Answer = User;
};

}  // namespace skein::ops
