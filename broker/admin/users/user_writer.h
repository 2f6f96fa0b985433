// Commits the admin API's changes of users and roles, and gives their HTTP statuses.
//
// Purpose: what all those routes share: reading the table before a change, the retry when another
// writer came between, the status for each outcome, and the audit line. Owner: UserApi. Thread:
// the API's; it blocks until the catalog answers. Limits: RequestTurns says who writes when. A
// tenant's token writes only its own users, within max_users and users::CheckTenantShare(). Errors:
// a Response.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/access/catalog/catalog.h"
#include "broker/access/tenants/spec.h"
#include "broker/access/users/user.h"
#include "broker/admin/call.h"
#include "broker/admin/operations/roles.h"
#include "broker/base/log.h"

namespace skein::users {
class Directory;
}  // namespace skein::users

namespace skein::admin {

// A successful result that carries the revision in its field and as its ETag.
template <class Answer>
Result<Answer> WithRevision(Answer answer, catalog::Revision revision, int status = 200) {
  answer.revision = revision;
  Result<Answer> result(std::move(answer), status);
  result.AddHeader("ETag", '"' + std::to_string(revision) + '"');
  return result;
}

class UserWriter {
 public:
  static constexpr int kAttempts = 8;

  // One audit line.
  struct Note {
    const char* action = "";  // "user.add"
    std::string name;
    std::string detail = {};  // no secrets
    std::string others = {};  // further new users with the same rights, comma-separated
  };
  struct Plan {
    catalog::Batch batch;
    std::vector<Note> notes;
    int status = 200;  // the HTTP status if all nodes have applied the batch
  };
  // Plans a change against one table. After a conflict the writer calls the planner again with a
  // newer table. The errors ALREADY_EXISTS and RESOURCE_EXHAUSTED become status 409, and ABORTED
  // becomes 412.
  using Planner = std::function<absl::Status(const catalog::Table&, Plan* plan)>;

  // on_disk: the node has a data directory.
  UserWriter(users::Directory* users, bool on_disk, Logger* log)
      : users_(users), on_disk_(on_disk), log_(log) {}

  Result<ops::StoredChange> Commit(const Request& request, const Planner& planner);
  // planner(table, plan, answer) also fills the Answer, but for `revision` and `silent_nodes`.
  template <class Answer>
  Result<Answer> Change(const Request& request, auto planner) {
    Answer answer;
    const auto stored = Commit(request, [&](const catalog::Table& table, Plan* plan) {
      answer = Answer();
      return planner(table, plan, &answer);
    });
    if (!stored.has_value()) return stored.ToResponse();
    answer.silent_nodes = stored->silent_nodes;
    return WithRevision(std::move(answer), stored->revision, stored.status());
  }

 private:
  absl::Status CheckTenant(const std::string& tenant, const catalog::Table& table,
                           catalog::Batch* batch);
  absl::Status CheckMaxUsers(const tenants::Spec& tenant, const catalog::Table& table,
                             catalog::Batch* batch);
  Result<ops::StoredChange> Report(const Request& request, const Plan& plan,
                                   const catalog::Outcome& outcome);

  users::Directory* const users_;
  const bool on_disk_;
  Logger* const log_;
};

// For Note::detail: what decides the user's rights, but for its client id.
std::string DescribeRights(const users::User& user);
// Like DescribeRights(), with the client id.
std::string DescribeUser(const users::User& user);

uint64_t CountUsersOf(const std::string& tenant, const catalog::Table& table);
// For a tenant's token, no other user exists.
bool MaySee(const Request& request, const catalog::Entry& user);
// Returns true also for an empty If-Match, and for "*".
bool MatchesRevision(const std::string& if_match, catalog::Revision revision);
// The entry that a request wants to change. NOT_FOUND: there is none; ABORTED: If-Match differs.
absl::StatusOr<catalog::Entry> EntryToChange(const Request& request, const catalog::Table& table,
                                             catalog::Kind kind, const std::string& name);
// missing: the error of EntryToChange(). "If-Match: 0" asks for an entry that does not exist.
bool MayCreate(const Request& request, const absl::Status& missing);
// "there is no user 'NAME'".
absl::Status NoSuchEntry(catalog::Kind kind, const std::string& name);

}  // namespace skein::admin
