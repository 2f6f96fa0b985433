// The operations about many built-in users: batches, import, export and rotations. Thread: values.
#pragma once

#include <span>

#include "broker/access/users/import/import.h"
#include "broker/admin/operations/users.h"

namespace skein::ops {

inline constexpr size_t kMostUserChanges = 2'000;

// What becomes of a user or a role that exists.
inline constexpr char kFailIfExisting[] = "fail";
inline constexpr char kKeepExisting[] = "keep";
inline constexpr char kReplaceExisting[] = "replace";
inline constexpr std::string_view kWaysWithExisting[] = {kFailIfExisting, kKeepExisting,
                                                         kReplaceExisting};

struct NewRole : RoleFields {
  SKEIN_STRICT_REQUEST(NewRole);
  SKEIN_FIELD(std::string, name, "", {.required = true});
  SKEIN_INHERIT(RoleFields);
};

// UserBatch reads the lists, whose users and roles are those of an import file.
struct UserChanges {
  SKEIN_STRICT_REQUEST(UserChanges);
  SKEIN_FIELD(std::optional<Any>, roles, "", {.documented_as = &TypeOf<std::vector<NewRole>>});
  SKEIN_FIELD(std::optional<Any>, users, "", {.documented_as = &TypeOf<std::vector<NewUser>>});
  SKEIN_FIELD(std::optional<Any>, disable, "", {.documented_as = &TypeOf<Texts>});
  // The name of this field is a keyword.
  SKEIN_NEXT(erase, fields->Add(&object->erase, &TypeOf<std::optional<Any>>, "delete", "",
                                {.documented_as = &TypeOf<Texts>}))
  std::optional<Any> erase = {};
  SKEIN_FIELD_OR(std::string, existing, kFailIfExisting,
                 "What becomes of one of `roles` or `users` that exists.",
                 {.one_of = kWaysWithExisting, .problem = "existing: fail, keep or replace"});
};

struct GeneratedPassword {
  SKEIN_OBJECT(GeneratedPassword);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, password);
};

struct UserChangesDone : StoredChange {
  SKEIN_OBJECT(UserChangesDone);
  SKEIN_FIELD(std::optional<Texts>, warnings, "Only if users have wider rights than they seem to.");
  SKEIN_FIELD(uint64_t, added);
  SKEIN_FIELD(uint64_t, deleted);
  SKEIN_FIELD(uint64_t, disabled);
  SKEIN_FIELD(uint64_t, kept);
  SKEIN_FIELD(uint64_t, missing, "Names in `disable` and `delete` that no user has.");
  SKEIN_FIELD(uint64_t, replaced);
  SKEIN_FIELD(std::vector<GeneratedPassword>, passwords, "For users without password_hashes.");
  SKEIN_INHERIT(StoredChange);
};

struct ChangeUsers : Operation {
  SKEIN_OPERATION(ChangeUsers, .method = "POST", .path = "/api/v1/user-changes",
                  .role = Role::kAdmin, .tag = "users",
                  .summary = "Change up to 2,000 users and roles, all or none",
                  .description =
                      "The body has at most 1 MiB. Without changes it says whether all nodes have "
                      "applied the earlier ones.",
                  .statuses = StatusesOfChange(), .for_users = true, .writes_catalog = true);
  using Body = UserChanges;
  using Answer = UserChangesDone;
};

struct ExportedRole {
  SKEIN_OBJECT(ExportedRole, "It is valid as a NewRole.");
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::vector<Rule>, rules);
  SKEIN_FIELD(std::string, note);
};

// It is strict, since an export that lost an unknown field could give the user more rights.
struct ExportedUser {
  SKEIN_STRICT_REQUEST(ExportedUser, "It is valid as a NewUser. Defaults are left out.");
  SKEIN_FIELD(std::string, name, "", {.required = true});
  SKEIN_FIELD(std::string, tenant);
  SKEIN_FIELD(Texts, password_hashes, "The newest first.", {.required = true});
  SKEIN_FIELD(std::string, client_id);
  SKEIN_FIELD(Texts, roles);
  SKEIN_FIELD(std::vector<Rule>, rules);
  SKEIN_FIELD(bool, superuser);
  SKEIN_FIELD(bool, disabled);
  SKEIN_FIELD(std::string, note);
  SKEIN_FIELD(std::string, certificate);
};

struct UserExport : Page {
  SKEIN_OBJECT(UserExport);
  SKEIN_FIELD(std::vector<ExportedRole>, roles);
  SKEIN_FIELD(std::vector<ExportedUser>, users);
  SKEIN_INHERIT(Page);
  SKEIN_FIELD(uint64_t, revision);
};

// Not for_users: the export contains password hashes.
struct ExportUsers : Operation {
  SKEIN_OPERATION(ExportUsers, .method = "GET", .path = "/api/v1/user-export", .role = Role::kAdmin,
                  .tag = "users", .summary = "Roles and users with their hashes, in pages");
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, cursor, "`next` of the page before.");
  };
  using Answer = UserExport;
};

template <const std::vector<std::string>& kWords>
FieldRules OneOfWords() {
  static const std::vector<std::string_view> words(kWords.begin(), kWords.end());
  return {.null_is_empty = true, .one_of = words};
}

struct UserImport {
  SKEIN_STRICT_REQUEST(UserImport);
  SKEIN_FIELD(std::optional<Nullable<std::string>>, content,
              "The file as text. Give this or content_base64.");
  SKEIN_FIELD(std::optional<Nullable<std::string>>, content_base64, "The bytes of the file.");
  SKEIN_FIELD_OR(Nullable<std::string>, file_name, "file", "For messages.");
  SKEIN_FIELD(bool, dry_run);
  SKEIN_FIELD_OR(std::string, existing, kFailIfExisting, "What becomes of users that exist.",
                 {.null_is_empty = true, .one_of = kWaysWithExisting});
  SKEIN_FIELD(Nullable<std::string>, try_user, "A user whose login with try_password has to work.");
  SKEIN_FIELD(Nullable<std::string>, try_password);
  SKEIN_FIELD(std::string, format, "", OneOfWords<users::kImportFormats>());
  SKEIN_FIELD(bool, no_password);
  SKEIN_FIELD(Texts, roles, "", {.one_or_list = true});
  SKEIN_FIELD(Texts, ignore_columns, "", {.one_or_list = true});
  SKEIN_FIELD(bool, tie_client_id);
  SKEIN_FIELD(bool, device_secrets);
  SKEIN_FIELD(std::string, hash, "", OneOfWords<users::kImportHashes>());
  SKEIN_FIELD(std::string, salt_position, "", OneOfWords<users::kSaltPositions>());
  SKEIN_FIELD(std::string, mac, "", OneOfWords<users::kImportMacs>());
  SKEIN_FIELD(uint32_t, pbkdf2_iterations);
  SKEIN_FIELD(std::optional<std::string>, tenant,
              "The tenant of all users. A user with another tenant is an error.",
              {.null_is_empty = true});
  SKEIN_FIELD(bool, allow_no_tenant, "Users without a tenant are meant to be outside all tenants.");
  SKEIN_FIELD(bool, tie_certificate);
};

struct SampleUser {
  SKEIN_OBJECT(SampleUser);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(Nullable<std::string>, client_id);
  SKEIN_FIELD(Texts, roles);
  SKEIN_FIELD(bool, superuser);
  SKEIN_FIELD(bool, disabled);
  SKEIN_FIELD(bool, exists);
};

struct UserImportReport {
  SKEIN_OBJECT(UserImportReport);
  SKEIN_FIELD(bool, dry_run);
  SKEIN_FIELD(uint64_t, users);
  SKEIN_FIELD(uint64_t, existing);
  SKEIN_FIELD(uint64_t, roles);
  SKEIN_FIELD(Texts, errors, "The first 50, each with line and cause.");
  SKEIN_FIELD(uint64_t, error_count);
  SKEIN_FIELD(Texts, warnings);
  SKEIN_FIELD(Texts, notes);
  SKEIN_FIELD(Nullable<std::string>, login, "Set if the tried login works.");
  SKEIN_FIELD(std::vector<SampleUser>, sample, "The first 20 users.");
  SKEIN_FIELD(uint64_t, added);
  SKEIN_FIELD(uint64_t, replaced);
  SKEIN_FIELD(uint64_t, kept);
  SKEIN_FIELD(Texts, silent_nodes);
  SKEIN_FIELD(std::optional<std::string>, error, "With status 400.");
};

struct UserImportRefusal : UserImportReport {
  SKEIN_STRICT_REQUEST(UserImportRefusal, "An Error, or a whole UserImportReport with `error`.");
  SKEIN_INHERIT(UserImportReport);
};

struct ImportUsers : Operation {
  SKEIN_OPERATION(ImportUsers, .method = "POST", .path = "/api/v1/user-import",
                  .role = Role::kAdmin, .tag = "users",
                  .summary = "Import the users of a file, or try it in a dry run",
                  .description =
                      "The options are those of `skeinmqctl users import`. The body has at most 4 "
                      "MiB, and at most 300 passwords that need a slow hash. A dry run lists the "
                      "file's errors with status 200.",
                  .statuses = StatusesOfChange({{400, {}, &TypeOf<UserImportRefusal>}}),
                  .for_users = true, .writes_catalog = true);
  using Body = UserImport;
  using Answer = UserImportReport;
};

inline constexpr char kUsesNewPassword[] = "new";
inline constexpr char kUsesOldPassword[] = "old";
inline constexpr char kUsesUnknownPassword[] = "unknown";
// By users::PasswordInUse.
inline constexpr std::string_view kPasswordsInUse[] = {kUsesUnknownPassword, kUsesOldPassword,
                                                       kUsesNewPassword};

struct OpenRotation {
  SKEIN_OBJECT(OpenRotation);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, uses,
              "old: a session or the last login has the old password. unknown: no node remembers "
              "a login, or a node is silent.",
              {.one_of = kPasswordsInUse});
  SKEIN_FIELD(uint64_t, old_sessions);
  SKEIN_FIELD(uint64_t, new_sessions);
  SKEIN_FIELD(Nullable<std::string>, old_client_id);
  SKEIN_FIELD(Nullable<Time>, old_login_at);
  SKEIN_FIELD(Nullable<Time>, new_login_at);
};

struct Rotations : Page, FromAllNodes {
  SKEIN_OBJECT(Rotations);
  SKEIN_FIELD(std::vector<OpenRotation>, users);
  SKEIN_INHERIT(Page, FromAllNodes);
};

struct ListRotations : Operation {
  SKEIN_OPERATION(ListRotations, .method = "GET", .path = "/api/v1/user-rotations", .tag = "users",
                  .summary = "List the users with two passwords, and which one each uses",
                  .description = "All nodes are asked.",
                  .statuses = {{404, "There is no such role."},
                               {409, "The node has no built-in users."}},
                  .for_users = true);
  struct Parameters : LongPageQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, prefix, "Only names that begin with it.");
    SKEIN_FIELD(std::string, role, "Only users with this role.");
    SKEIN_INHERIT(LongPageQuery);
  };
  using Answer = Rotations;
};

// The body and the answer are both a list of [user, digest, sessions, client id, time of login]. A
// declared Body has to be an object, so the handler reads this one itself.
struct CountPasswordUses : Operation {
  SKEIN_OPERATION(CountPasswordUses, .method = "GET", .path = "/api/v1/user-rotations",
                  .between_nodes = true);
  using Answer = Any;
};

inline constexpr char kStartRotation[] = "start";
inline constexpr char kFinishRotation[] = "finish";
inline constexpr char kCancelRotation[] = "cancel";
inline constexpr std::string_view kRotationActions[] = {kStartRotation, kFinishRotation,
                                                        kCancelRotation};

struct RoleRotation {
  SKEIN_STRICT_REQUEST(RoleRotation);
  SKEIN_FIELD(std::string, role, "", {.required = true, .null_is_empty = true});
  SKEIN_FIELD(std::string, action,
              "start adds a generated password. finish revokes the old password of users that use "
              "the new one. cancel revokes the new password of users that use only the old one.",
              {.required = true, .null_is_empty = true, .one_of = kRotationActions});
  SKEIN_FIELD(bool, force, "Finish or cancel for all users.");
  SKEIN_FIELD(Nullable<std::string>, cursor, "`next` of the answer before.");
  SKEIN_FIELD(Nullable<std::string>, prefix,
              "Only user names that begin with it, such as `acme:` for a tenant.");
};

struct RoleRotationDone : Page, StoredChange {
  SKEIN_OBJECT(RoleRotationDone);
  SKEIN_FIELD(uint64_t, changed);
  SKEIN_FIELD(uint64_t, skipped);
  SKEIN_FIELD(std::vector<GeneratedPassword>, passwords, "Shown only once.");
  SKEIN_INHERIT(Page, StoredChange);
};

struct ChangeRotations : Operation {
  SKEIN_OPERATION(ChangeRotations, .method = "POST", .path = "/api/v1/user-rotations",
                  .role = Role::kAdmin, .tag = "users",
                  .summary = "Start, finish or cancel the password rotation of a role",
                  .description =
                      "A request covers up to 1,000 users. Repeat it with `cursor` until `next` is "
                      "null.",
                  .statuses = StatusesOfChange({{404, "There is no such role."}}),
                  .for_users = true, .writes_catalog = true);
  using Body = RoleRotation;
  using Answer = RoleRotationDone;
};

}  // namespace skein::ops
