// POST /api/v1/user-import: the users of a file, with a dry run.
//
// Purpose: gives the dashboard the readers and checks of `skeinmqctl users import`. The file is
// judged whole, and then written in batches. Thread: any of the API's. Limits: one
// import at a time, and the constants below. Errors: the file's mistakes are listed in the answer.
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/field_reader.h"
#include "broker/access/users/import/preview.h"
#include "broker/access/users/import/read.h"
#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/users/user_batch.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"

namespace skein::admin {
namespace {

constexpr size_t kMostSlowHashes = 300;  // each takes tens of milliseconds
constexpr size_t kMostUserBytes = size_t{32} << 20;
constexpr size_t kSampleUsers = 20;

struct ImportRequest {
  std::string file_name = "file";
  std::string content;
  users::ImportSettings settings;
  bool dry_run = false;
  std::string existing = "fail";
  std::string try_user;
  std::string try_password;
};

users::ImportSettings ReadImportSettings(users::FieldReader* fields) {
  constexpr size_t kMostIgnoredColumns = 100;
  users::ImportSettings settings;
  settings.max_bytes = kMostUserBytes;
  std::string format;
  fields->ReadWord("format", users::kImportFormats, &format);
  settings.format = users::ParseImportFormat(format);
  bool no_password = false;
  fields->Read("no_password", &no_password);
  if (no_password) settings.passwords = users::ImportSettings::Passwords::kNone;
  fields->Read("roles", &settings.roles);
  if (settings.roles.size() > users::kMaxRolesOfUser)
    fields->Refuse("roles", absl::StrCat("allowed: at most ", users::kMaxRolesOfUser));
  for (const std::string& role : settings.roles) {
    if (const std::string flaw = users::FlawOfName(role); !flaw.empty())
      fields->Refuse("roles", "a name " + flaw);
  }
  fields->Read("ignore_columns", &settings.ignored_columns);
  if (settings.ignored_columns.size() > kMostIgnoredColumns)
    fields->Refuse("ignore_columns", absl::StrCat("allowed: at most ", kMostIgnoredColumns));
  fields->Read("tenant", &settings.tenant);
  if (fields->Find("tenant") != nullptr && !tenants::IsPath(settings.tenant))
    fields->Refuse("tenant", absl::StrCat(auth::Quoted(settings.tenant),
                                          "; allowed: ", tenants::kPathAllowed));
  fields->Read("allow_no_tenant", &settings.allow_no_tenant);
  if (settings.allow_no_tenant && !settings.tenant.empty())
    fields->Refuse("allow_no_tenant", "give either this or tenant");
  fields->Read("tie_client_id", &settings.tie_client_id);
  fields->Read("device_secrets", &settings.device_secrets);
  fields->ReadWord("hash", users::kImportHashes, &settings.hash);
  fields->ReadWord("salt_position", users::kSaltPositions, &settings.salt_position);
  fields->ReadWord("mac", users::kImportMacs, &settings.mac);
  fields->Read("pbkdf2_iterations", &settings.iterations);
  return settings;
}

absl::StatusOr<ImportRequest> ReadImportRequest(const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  users::FieldReader fields(body);
  fields.Update(users::CheckFields(
      body,
      {"content", "content_base64", "file_name", "dry_run", "existing", "try_user", "try_password",
       "format", "no_password", "roles", "ignore_columns", "tie_client_id", "device_secrets",
       "hash", "salt_position", "mac", "pbkdf2_iterations", "tenant", "allow_no_tenant"}));
  ImportRequest asked;
  if (body.contains("content") == body.contains("content_base64"))
    fields.Refuse("content", "give either this or content_base64");
  std::string encoded;
  fields.Read("content_base64", &encoded);
  if (!absl::Base64Unescape(encoded, &asked.content))
    fields.Refuse("content_base64", "is not base64");
  fields.Read("content", &asked.content);
  fields.Read("file_name", &asked.file_name);
  if (asked.file_name.size() > users::kMaxNameBytes)
    fields.Refuse("file_name", absl::StrCat("allowed: at most ", users::kMaxNameBytes, " bytes"));
  fields.Read("dry_run", &asked.dry_run);
  fields.ReadWord("existing", {"fail", "keep", "replace"}, &asked.existing);
  fields.Read("try_user", &asked.try_user);
  fields.Read("try_password", &asked.try_password);
  if (asked.try_user.empty() != asked.try_password.empty())
    fields.Refuse("try_user", "goes together with try_password");
  asked.settings = ReadImportSettings(&fields);
  if (!fields.status().ok()) return fields.status();
  return asked;
}

Json FirstRemarks(std::vector<std::string> lines) {
  if (const size_t count = lines.size(); count > Remarks::kMost) {
    lines.resize(Remarks::kMost - 1);
    lines.push_back(absl::StrCat(count - lines.size(), " more are left out"));
  }
  return lines;
}

Json SampleOfImport(const users::Import& import, const users::Preview& preview) {
  Json rows = Json::array();
  for (const users::ImportedUser& each : import.users()) {
    if (rows.size() == kSampleUsers) break;
    const users::User user =
        users::DecodeUser(each.name, each.value).value_or(users::User{each.name});
    rows.push_back({{"name", user.name},
                    {"client_id", OrNull(user.client_id)},
                    {"roles", user.roles},
                    {"superuser", user.superuser},
                    {"disabled", user.disabled},
                    {"exists", preview.Has(user.name)}});
  }
  return rows;
}

// Runs all checks, which record their errors in *import. Returns the answer of a dry run.
Json ReviewImport(const ImportRequest& asked, const users::Preview& preview,
                  users::Import* import) {
  Json login;
  if (!asked.try_user.empty() && import->error_count() == 0) {
    const absl::StatusOr<std::string> tried = import->TryLogin(asked.try_user, asked.try_password);
    if (tried.ok()) {
      login = *tried;
    } else {
      import->Refuse(0, std::string(tried.status().message()));
    }
  }
  Remarks remarks = users::CheckImport(preview, asked.existing == "replace", import);
  remarks.notes.insert(remarks.notes.end(), import->notes().begin(), import->notes().end());
  if (asked.existing == "keep" && preview.Has(asked.try_user))
    remarks.warnings.emplace_back(users::kTriedUserIsKept);
  if (asked.existing == "fail" && !preview.existing.empty()) {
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
  return {{"dry_run", asked.dry_run},
          {"users", import->users().size()},
          {"existing", preview.existing.size()},
          {"roles", import->roles().size()},
          {"errors", import->errors()},
          {"error_count", import->error_count()},
          {"warnings", FirstRemarks(remarks.warnings)},
          {"notes", FirstRemarks(remarks.notes)},
          {"login", login},
          {"sample", SampleOfImport(*import, preview)},
          {"added", 0},
          {"replaced", 0},
          {"kept", 0},
          {"silent_nodes", Json::array()}};
}

// Writes an import as bodies of POST /api/v1/user-changes, and adds their counts to the report.
class ImportWriter {
 public:
  ImportWriter(const Request& request, bool replace, UserWriter* writer, Json* report)
      : request_(request), replace_(replace), writer_(*writer), report_(*report) {}

  Response Run(const users::Import& import) {
    if (AddAll(import)) return Ok(report_, last_.status);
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
      if (!Add("roles", users::RoleJson(role))) return false;
    }
    for (const users::ImportedUser& each : import.users()) {
      const std::optional<users::User> user = import.Complete(each);
      if (!user) last_ = Fail(503, "a password cannot be hashed");
      if (!user || !Add("users", users::ExportJson(*user))) return false;
    }
    return Flush();
  }

  bool Add(const char* list, Json row) {
    bytes_ += TextOf(row).size();
    body_[list].push_back(std::move(row));
    return (++rows_ < UserBatch::kMaxChanges && bytes_ < catalog::kMaxBatchBytes / 2) || Flush();
  }

  bool Flush() {
    body_["existing"] = replace_ ? "replace" : "keep";
    const absl::StatusOr<UserBatch> batch = UserBatch::Read(
        std::exchange(body_, Json::object()), [](const users::User&) { return std::string(); });
    const auto planner = [&](const catalog::Table& table, UserWriter::Plan* plan, Json* answer) {
      return batch->Plan(table, plan, answer);
    };
    last_ = batch.ok() ? writer_.Write(request_, planner) : Fail(batch.status());
    if (last_.status / 100 != 2) return false;
    const Json done = Json::parse(last_.body, nullptr, false);
    for (const char* const count : {"added", "replaced", "kept"})
      report_[count] = report_[count].get<uint64_t>() + done[count].get<uint64_t>();
    report_["silent_nodes"] = done["silent_nodes"];
    written_ += std::exchange(rows_, 0);
    bytes_ = 0;
    return true;
  }

  const Request& request_;
  const bool replace_;
  UserWriter& writer_;
  Json& report_;
  Json body_ = Json::object();
  size_t rows_ = 0;   // in body_
  size_t bytes_ = 0;  // in body_
  size_t written_ = 0;
  Response last_;
};

}  // namespace

Reply ImportUsers(UserApi& api, const Request& request) {
  if (api.importing.exchange(true))
    return Fail(503, "this node is running another import; try again");
  const absl::Cleanup done = [&api] { api.importing = false; };
  ASSIGN_OR_RETURN(ImportRequest asked, ReadImportRequest(request));
  ASSIGN_OR_RETURN(std::string text, DecodeText(asked.file_name, std::move(asked.content)));
  // An empty change waits until this node's table is current, and fails if users cannot be changed.
  Response probe = api.writer.Write(request, [](auto&&...) { return absl::OkStatus(); });
  if (probe.status / 100 != 2) return probe;
  users::Import import = users::ReadUsers({asked.file_name, std::move(text)}, asked.settings);
  Json report = ReviewImport(asked, users::PreviewOf(import, api.users), &import);
  if (asked.dry_run) return Ok(report);
  if (import.error_count() > 0) {
    report["error"] = import.errors().front() + "; nothing was written";
    return Ok(report, 400);
  }
  return ImportWriter(request, asked.existing == "replace", &api.writer, &report).Run(import);
}

}  // namespace skein::admin
