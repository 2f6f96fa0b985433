// POST /api/v1/user-import: the users of a file, with a dry run.
//
// Purpose: gives the dashboard the readers and checks of `skeinmqctl users import`. The file is
// judged whole, and then written in batches. Thread: any of the API's. Limits: one
// import of operators at a time, and the constants below. Errors: the file's mistakes are listed in
// the answer.
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/import/preview.h"
#include "broker/access/users/import/read.h"
#include "broker/admin/users/routes.h"
#include "broker/admin/users/user_batch.h"
#include "broker/admin/users/user_values.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"

namespace skein::admin {
namespace {

constexpr size_t kMostSlowHashes = 300;  // each takes tens of milliseconds
constexpr size_t kMostUserBytes = size_t{32} << 20;
constexpr size_t kSampleUsers = 20;

// Returns what is wrong with the request's options, or an empty string.
std::string FlawOfImport(const ops::UserImport& asked) {
  constexpr size_t kMostIgnoredColumns = 100;
  if (asked.file_name.value_or("").size() > users::kMaxNameBytes)
    return absl::StrCat("file_name: allowed: at most ", users::kMaxNameBytes, " bytes");
  if (asked.try_user.value_or("").empty() != asked.try_password.value_or("").empty())
    return "try_user: goes together with try_password";
  if (asked.roles.size() > users::kMaxRolesOfUser)
    return absl::StrCat("roles: allowed: at most ", users::kMaxRolesOfUser);
  for (const std::string& role : asked.roles) {
    if (const std::string flaw = users::FlawOfName(role); !flaw.empty())
      return "roles: a name " + flaw;
  }
  if (asked.ignore_columns.size() > kMostIgnoredColumns)
    return absl::StrCat("ignore_columns: allowed: at most ", kMostIgnoredColumns);
  if (asked.tenant && !tenants::IsPath(*asked.tenant))
    return "tenant: " + auth::Quoted(*asked.tenant) + "; allowed: " + tenants::kPathAllowed;
  return asked.allow_no_tenant && asked.tenant ? "allow_no_tenant: give either this or tenant" : "";
}

absl::StatusOr<users::SourceFile> FileOfImport(const ops::UserImport& asked) {
  if (asked.content.has_value() == asked.content_base64.has_value())
    return absl::InvalidArgumentError("content: give either this or content_base64");
  std::string bytes = asked.content ? asked.content->value_or("") : "";
  if (asked.content_base64 && !absl::Base64Unescape(asked.content_base64->value_or(""), &bytes))
    return absl::InvalidArgumentError("content_base64: is not base64");
  if (const std::string flaw = FlawOfImport(asked); !flaw.empty())
    return absl::InvalidArgumentError(flaw);
  users::SourceFile file{.name = asked.file_name.value_or("")};
  ASSIGN_OR_RETURN(file.text, DecodeText(file.name, std::move(bytes)));
  return file;
}

users::ImportSettings SettingsOfImport(const ops::UserImport& asked) {
  using Passwords = users::ImportSettings::Passwords;
  return {.format = users::ParseImportFormat(asked.format),
          .passwords =
              asked.no_password || asked.tie_certificate ? Passwords::kNone : Passwords::kInFile,
          .device_secrets = asked.device_secrets,
          .roles = asked.roles,
          .tie_client_id = asked.tie_client_id,
          .ignored_columns = asked.ignore_columns,
          .tenant = asked.tenant.value_or(""),
          .allow_no_tenant = asked.allow_no_tenant,
          .hash = asked.hash,
          .salt_position = asked.salt_position,
          .mac = asked.mac,
          .iterations = asked.pbkdf2_iterations,
          .emqx_rules = {},
          .max_bytes = kMostUserBytes,
          .tie_certificate = asked.tie_certificate};
}

ops::Texts FirstRemarks(ops::Texts lines) {
  if (const size_t count = lines.size(); count > Remarks::kMost) {
    lines.resize(Remarks::kMost - 1);
    lines.push_back(absl::StrCat(count - lines.size(), " more are left out"));
  }
  return lines;
}

std::vector<ops::SampleUser> SampleOfImport(const users::Import& import,
                                            const users::Preview& preview) {
  std::vector<ops::SampleUser> rows;
  for (const users::ImportedUser& each : import.users()) {
    if (rows.size() == kSampleUsers) break;
    const users::User user =
        users::DecodeUser(each.name, each.value).value_or(users::User{each.name});
    rows.push_back({user.name, ops::OrNull(user.client_id), user.roles, user.superuser,
                    user.disabled, preview.Has(user.name)});
  }
  return rows;
}

// Runs all checks, which record their errors in *import. Returns the answer of a dry run.
ops::UserImportReport ReviewImport(const ops::UserImport& asked, const users::Preview& preview,
                                   users::Import* import) {
  const std::string try_user = asked.try_user.value_or("");
  ops::Nullable<std::string> login;
  if (!try_user.empty() && import->error_count() == 0) {
    const absl::StatusOr<std::string> tried = import->TryLogin(try_user, *asked.try_password);
    if (tried.ok()) {
      login = *tried;
    } else {
      import->Refuse(0, std::string(tried.status().message()));
    }
  }
  Remarks remarks = users::CheckImport(preview, asked.existing == ops::kReplaceExisting, import);
  remarks.notes.insert(remarks.notes.end(), import->notes().begin(), import->notes().end());
  if (asked.existing == ops::kKeepExisting && preview.Has(try_user))
    remarks.warnings.emplace_back(users::kTriedUserIsKept);
  if (asked.existing == ops::kFailIfExisting && !preview.existing.empty()) {
    import->Refuse(0, absl::StrCat(preview.existing.size(), " of its users exist, such as ",
                                   auth::Quoted(preview.existing.front()),
                                   "; choose to keep or to replace existing users"));
  }
  if (const size_t slow = import->CountSlowHashes(); slow > kMostSlowHashes) {
    import->Refuse(
        0, absl::StrCat(slow, " passwords in the clear need a slow hash, and a node makes at most ",
                        kMostSlowHashes,
                        "; use `skeinmqctl users import`, or --device-secrets if they are random "
                        "and have at least 16 bytes"));
  }
  return {.dry_run = asked.dry_run,
          .users = import->users().size(),
          .existing = preview.existing.size(),
          .roles = import->roles().size(),
          .errors = import->errors(),
          .error_count = import->error_count(),
          .warnings = FirstRemarks(remarks.warnings),
          .notes = FirstRemarks(remarks.notes),
          .login = login,
          .sample = SampleOfImport(*import, preview)};
}

// Writes an import as bodies of ops::ChangeUsers, and adds their counts to the report.
class ImportWriter {
 public:
  ImportWriter(const Call<ops::ImportUsers>& call, UserWriter* writer, ops::UserImportReport report)
      : call_(call), writer_(*writer), report_(std::move(report)) {}

  Result<ops::UserImportReport> Run(const users::Import& import) {
    if (AddAll(import)) return {report_, last_.status};
    if (written_ == 0) return last_;
    return Fail(last_.status, absl::StrCat("the import broke off after ", written_,
                                           " users and roles; repeat it, and keep or replace "
                                           "existing users; the next batch failed: ",
                                           ErrorOf(last_)));
  }

 private:
  // Each of these returns false if last_ is a refusal.
  bool AddAll(const users::Import& import) {
    for (const auto& [name, role] : import.roles()) {
      if (!Add(&roles_, ops::ToAny(ExportOf(role)))) return false;
    }
    for (const users::ImportedUser& each : import.users()) {
      const std::optional<users::User> user = import.Complete(each);
      if (!user) last_ = Fail(503, "a password cannot be hashed");
      if (!user || !Add(&users_, ops::ToAny(ExportOf(*user)))) return false;
    }
    return Flush();
  }

  bool Add(std::vector<ops::Any>* list, ops::Any row) {
    bytes_ += ops::LineOf(row).size();
    list->push_back(std::move(row));
    return (++rows_ < ops::kMostUserChanges && bytes_ < catalog::kMaxBatchBytes / 2) || Flush();
  }

  bool Flush() {
    const bool replace = call_.body.existing == ops::kReplaceExisting;
    const absl::StatusOr<UserBatch> batch =
        UserBatch::Read({.roles = ops::ToAny(std::exchange(roles_, {})),
                         .users = ops::ToAny(std::exchange(users_, {})),
                         .existing = replace ? ops::kReplaceExisting : ops::kKeepExisting},
                        call_.request.tenant, [](const users::User&) { return std::string(); });
    const auto done = batch.ok() ? writer_.Change<ops::UserChangesDone>(
                                       call_.request, std::bind_front(&UserBatch::Plan, &*batch))
                                 : batch.status();
    last_ = done.ToResponse();
    if (!done.has_value()) return false;
    report_.added += done->added;
    report_.replaced += done->replaced;
    report_.kept += done->kept;
    report_.silent_nodes = done->silent_nodes;
    written_ += std::exchange(rows_, 0);
    bytes_ = 0;
    return true;
  }

  const Call<ops::ImportUsers>& call_;
  UserWriter& writer_;
  ops::UserImportReport report_;
  std::vector<ops::Any> roles_, users_;  // of the next batch
  size_t rows_ = 0;                      // likewise
  size_t bytes_ = 0;                     // likewise
  size_t written_ = 0;
  Response last_;
};

// A tenant's token is not told the cluster's room, and its own room is checked before any write.
users::Preview PreviewFor(UserApi& api, const std::string& tenant, users::Import* import) {
  users::Preview preview = users::PreviewOf(*import, api.users);
  if (tenant.empty()) return preview;
  preview.room = {};
  const auto row = api.users->tenants().Find(tenant);
  const uint64_t added = import->users().size() - preview.existing.size();
  if (row && row->spec.max_users != 0 && added > 0 &&
      CountUsersOf(tenant, api.users->catalog().table()) + added > row->spec.max_users) {
    import->Refuse(0, absl::StrCat("its new users (", added, ") exceed the tenant's max_users (",
                                   row->spec.max_users, ")"));
  }
  return preview;
}

Result<ops::UserImportReport> ImportUserFile(UserApi& api, const Call<ops::ImportUsers>& call) {
  // RequestTurns bounds the imports of tenants, which must not keep out an operator's.
  const std::string& own = call.request.tenant;
  if (own.empty() && api.importing.exchange(true))
    return Fail(503, "this node is running another import; try again");
  const absl::Cleanup done = [&] {
    if (own.empty()) api.importing = false;
  };
  ops::UserImport asked = call.body;
  if (!own.empty() && !asked.tenant) asked.tenant = own;
  if (!own.empty() && (asked.tenant != own || asked.tie_certificate))
    return Fail(403, "only an operator can import into another tenant, or tie certificates");
  if (asked.try_user)
    asked.try_user = tenants::WholeUserName(own, tenants::OwnUserName(own, *asked.try_user));
  ASSIGN_OR_RETURN(const users::SourceFile file, FileOfImport(asked));
  // An empty change waits until this node's table is current, and fails if users cannot be changed.
  const auto probe = api.writer.Commit(call.request, [](auto&&...) { return absl::OkStatus(); });
  if (!probe.has_value()) return probe.ToResponse();
  users::Import import = users::ReadUsers(file, SettingsOfImport(asked));
  auto report = ReviewImport(asked, PreviewFor(api, own, &import), &import);
  if (call.body.dry_run) return report;
  if (import.error_count() > 0) {
    report.error = import.errors().front() + "; nothing was written";
    return {report, 400};
  }
  return ImportWriter(call, &api.writer, report).Run(import);
}

}  // namespace

void AddUserImportRoute(UserApi& api, Router* router) {
  AddUserRoute<ops::ImportUsers>(api, router, ImportUserFile);
}

}  // namespace skein::admin
