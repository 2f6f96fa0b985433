#include "broker/admin/users/user_writer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/access/auth/account.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/validators.h"

namespace skein::admin {
namespace {

using CommitResult = catalog::Outcome::Result;

std::string NameOfEntry(catalog::Kind kind, const std::string& name) {
  return std::string(skein::NameOf(kind)) + " " + auth::Quoted(name);
}

Response RefuseChange(const absl::Status& status) {
  const std::string why(status.message());
  if (absl::IsAborted(status)) return Fail(412, why);
  if (absl::IsAlreadyExists(status) || absl::IsResourceExhausted(status)) return Fail(409, why);
  return Fail(status);
}

const char* WordFor(CommitResult result) {
  if (result == CommitResult::kApplied) return "applied";
  return result == CommitResult::kCommitted ? "committed" : "unknown";
}

bool TiesCertificate(const catalog::Change& change) {
  return change.kind == EntryKind::kUser && change.value &&
         !users::TiedCertificateOf(*change.value).empty();
}

// Each handler keeps to the token's tenant. This also holds for one that does not.
absl::Status CheckChangeOfTenant(const std::string& tenant, const catalog::Table& table,
                                 const catalog::Change& change) {
  const std::optional<catalog::Entry> old = table.Find(change.kind, change.key);
  const bool own = change.kind == EntryKind::kUser && change.key.starts_with(tenant + ":") &&
                   (!old || users::TenantOf(old->value) == tenant) &&
                   (!change.value || users::TenantOf(*change.value) == tenant);
  if (!own)
    return absl::PermissionDeniedError("this token manages only the users of " +
                                       auth::Quoted(tenant));
  if (change.value &&
      users::TiedCertificateOf(*change.value) != users::TiedCertificateOf(old ? old->value : ""))
    return absl::PermissionDeniedError(
        "certificate: only an operator can tie a user to a certificate");
  return absl::OkStatus();
}

}  // namespace

// The log cuts long values, so what matters most comes first.
std::string DescribeRights(const users::User& user) {
  return absl::StrCat(user.superuser ? "superuser " : "", user.disabled ? "disabled " : "",
                      "roles=[", absl::StrJoin(user.roles, ","), "] rules=", user.rules.size(),
                      " passwords=", user.passwords.size());
}

std::string DescribeUser(const users::User& user) {
  return DescribeRights(user) + (user.client_id.empty() ? "" : " client_id=") + user.client_id +
         (user.certificate.empty() ? "" : " certificate=") + user.certificate;
}

absl::Status NoSuchEntry(catalog::Kind kind, const std::string& name) {
  return absl::NotFoundError("there is no " + NameOfEntry(kind, name));
}

uint64_t CountUsersOf(const std::string& tenant, const catalog::Table& table) {
  uint64_t count = 0;
  table.Scan(EntryKind::kUser, tenant + ":", {}, [&count](const catalog::Entry&) {
    ++count;
    return true;
  });
  return count;
}

bool MaySee(const Request& request, const catalog::Entry& user) {
  return request.tenant.empty() || users::TenantOf(user.value) == request.tenant;
}

bool MatchesRevision(const std::string& if_match, catalog::Revision revision) {
  const std::string text = absl::StrCat(revision);
  return if_match.empty() || if_match == "*" || if_match == text || if_match == '"' + text + '"';
}

absl::StatusOr<catalog::Entry> EntryToChange(const Request& request, const catalog::Table& table,
                                             catalog::Kind kind, const std::string& name) {
  const std::optional<catalog::Entry> entry = table.Find(kind, name);
  if (!entry.has_value() || !MaySee(request, *entry)) return NoSuchEntry(kind, name);
  if (MatchesRevision(request.if_match, entry->revision)) return *entry;
  return absl::AbortedError(absl::StrCat("If-Match: the ", NameOfEntry(kind, name),
                                         " has revision ", entry->revision, " now; read it again"));
}

bool MayCreate(const Request& request, const absl::Status& missing) {
  const std::string& wanted = request.if_match;
  return wanted.empty() || (absl::IsNotFound(missing) && (wanted == "0" || wanted == "\"0\""));
}

Result<ops::StoredChange> UserWriter::Commit(const Request& request, const Planner& planner) {
  if (!on_disk_)
    return Fail(409, "definitions, tenants and built-in users need a data directory; set data_dir");
  catalog::Catalog& entries = users_->catalog();
  catalog::Revision needed = 0;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const bool current = entries.WaitFor(needed);
    const catalog::Table table = entries.table();
    Plan plan;
    absl::Status planned = planner(table, &plan);
    if (planned.ok() && !request.tenant.empty())
      planned = CheckTenant(request.tenant, table, &plan.batch);
    // An outdated table may be wrong about whether a name exists, so its error is not reported.
    if (!planned.ok() && !current && !absl::IsInvalidArgument(planned))
      return Fail(503, absl::StrCat(auth::kUsersUnsure, "; nothing has changed; try again"));
    if (!planned.ok()) return RefuseChange(planned);
    if (std::ranges::any_of(plan.batch.changes, TiesCertificate))
      plan.batch.cluster_version = kCertificateTiesVersion;
    const catalog::Outcome outcome = entries.SubmitAndWait(plan.batch);
    if (outcome.result != CommitResult::kConflict) return Report(request, plan, outcome);
    if (!current) break;
    needed = table.revision() + 1;
  }
  return Fail(503, "other changes came between; nothing has changed; try again");
}

absl::Status UserWriter::CheckTenant(const std::string& tenant, const catalog::Table& table,
                                     catalog::Batch* batch) {
  for (const catalog::Change& change : batch->changes)
    RETURN_IF_ERROR(CheckChangeOfTenant(tenant, table, change));
  const auto row = users_->tenants().Find(tenant);
  if (!row) return absl::OkStatus();  // the catalog's owner refuses a user of no tenant
  if (row->spec.deleting) return absl::PermissionDeniedError("the tenant is being deleted");
  if (row->spec.disabled) return absl::PermissionDeniedError("the tenant is disabled");
  RETURN_IF_ERROR(CheckMaxUsers(row->spec, table, batch));
  absl::Status share = users::CheckTenantShare(
      *batch, table, row->spec, users_->census().UseOfTenant(tenant), users_->limits());
  if (!share.ok())
    log_->Log(LogLevel::kWarn, "tenant.share_used", {{"tenant", tenant}, {"error", share}});
  return share;
}

absl::Status UserWriter::CheckMaxUsers(const tenants::Spec& tenant, const catalog::Table& table,
                                       catalog::Batch* batch) {
  const auto added = static_cast<uint64_t>(
      std::ranges::count_if(batch->changes, [](const catalog::Change& change) {
        return change.value && change.expect == catalog::kAbsent;
      }));
  if (tenant.max_users == 0 || added == 0) return absl::OkStatus();
  tenants::OrderWrite(tenant.name, table, batch);
  if (CountUsersOf(tenant.name, table) + added <= tenant.max_users) return absl::OkStatus();
  log_->Log(LogLevel::kWarn, "tenant.quota_reached",
            {{"tenant", tenant.name}, {"quota", "max_users"}, {"value", tenant.max_users}});
  return absl::ResourceExhaustedError(
      absl::StrCat("the tenant's max_users (", tenant.max_users, ") is reached"));
}

Result<ops::StoredChange> UserWriter::Report(const Request& request, const Plan& plan,
                                             const catalog::Outcome& outcome) {
  if (outcome.committed() || outcome.result == CommitResult::kUnknown) {
    for (const Note& note : plan.notes) {
      log_->Log(LogLevel::kAudit, "users.changed",
                {{"operator", request.who},
                 {"peer", request.peer},
                 {"action", note.action},
                 {"name", note.name},
                 {"detail", note.detail},
                 {"revision", outcome.revision},
                 {"outcome", WordFor(outcome.result)},
                 {"others", note.others}});
    }
  }
  if (outcome.committed()) {
    return {{outcome.silent_nodes, outcome.revision},
            outcome.result == CommitResult::kApplied ? plan.status : 202};
  }
  std::string why(outcome.status.message());
  if (outcome.result != CommitResult::kRejected) return Fail(503, why);
  if (outcome.change.has_value() && *outcome.change < plan.batch.changes.size()) {
    const catalog::Change& change = plan.batch.changes[*outcome.change];
    why = absl::StrCat(NameOfEntry(change.kind, change.key), ": ", why);
  }
  return RefuseChange({outcome.status.code(), why});
}

}  // namespace skein::admin
