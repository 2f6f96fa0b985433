#include "broker/admin/users/user_writer.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/access/auth/account.h"
#include "broker/access/auth/rule_text.h"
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

}  // namespace

// The log cuts long values, so what matters most comes first.
std::string DescribeRights(const users::User& user) {
  return absl::StrCat(user.superuser ? "superuser " : "", user.disabled ? "disabled " : "",
                      "roles=[", absl::StrJoin(user.roles, ","), "] rules=", user.rules.size(),
                      " passwords=", user.passwords.size());
}

std::string DescribeUser(const users::User& user) {
  return DescribeRights(user) + (user.client_id.empty() ? "" : " client_id=") + user.client_id;
}

absl::Status NoSuchEntry(catalog::Kind kind, const std::string& name) {
  return absl::NotFoundError("there is no " + NameOfEntry(kind, name));
}

bool MaySee(const Request& request, const catalog::Entry& user) {
  return request.tenant.empty() || users::TenantOf(user.value) == request.tenant;
}

absl::StatusOr<catalog::Entry> EntryToChange(const Request& request, const catalog::Table& table,
                                             catalog::Kind kind, const std::string& name) {
  const std::optional<catalog::Entry> entry = table.Find(kind, name);
  if (!entry.has_value() || !MaySee(request, *entry)) return NoSuchEntry(kind, name);
  const std::string revision = absl::StrCat(entry->revision);
  const std::string& wanted = request.if_match;
  if (wanted.empty() || wanted == "*" || wanted == revision || wanted == '"' + revision + '"')
    return *entry;
  return absl::AbortedError(absl::StrCat("If-Match: the ", NameOfEntry(kind, name),
                                         " has revision ", revision, " now; read it again"));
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
      planned = CheckTenant(request.tenant, table, plan.batch);
    // An outdated table may be wrong about whether a name exists, so its error is not reported.
    if (!planned.ok() && !current && !absl::IsInvalidArgument(planned))
      return Fail(503, absl::StrCat(auth::kUsersUnsure, "; nothing has changed; try again"));
    if (!planned.ok()) return RefuseChange(planned);
    const catalog::Outcome outcome = entries.SubmitAndWait(plan.batch);
    if (outcome.result != CommitResult::kConflict) return Report(request, plan, outcome);
    if (!current) break;
    needed = table.revision() + 1;
  }
  return Fail(503, "other changes came between; nothing has changed; try again");
}

absl::Status UserWriter::CheckTenant(const std::string& tenant, const catalog::Table& table,
                                     const catalog::Batch& batch) {
  const auto row = users_->tenants().Find(tenant);
  if (!row) return absl::OkStatus();  // the catalog's owner refuses a user of no tenant
  if (row->spec.deleting) return absl::PermissionDeniedError("the tenant is being deleted");
  if (row->spec.disabled) return absl::PermissionDeniedError("the tenant is disabled");
  absl::Status share = users::CheckTenantShare(
      batch, table, row->spec, users_->census().UseOfTenant(tenant), users_->limits());
  if (!share.ok())
    log_->Log(LogLevel::kWarn, "tenant.share_used", {{"tenant", tenant}, {"error", share}});
  return share;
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
