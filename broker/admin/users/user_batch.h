// The body of POST /api/v1/user-changes: many changes of users and roles, all or none.
//
// Purpose: reads the lists of the body, and turns them into one batch of the catalog. A user comes
// with password hashes or gets a generated password. Passwords in the clear are refused, because
// each would cost a slow hash. Thread: pure. Limits: ops::kMostUserChanges, so that the shard which
// commits the batch is not held up. Errors: INVALID_ARGUMENT with "users[3]: cause".
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "broker/admin/operations/users_bulk.h"
#include "broker/admin/users/user_writer.h"

namespace skein::admin {

class UserBatch {
 public:
  // Returns a warning about the user, or an empty string.
  using Warn = absl::FunctionRef<std::string(const users::User&)>;

  // tenant: of a tenant's token, which may leave it out of names; else empty.
  static absl::StatusOr<UserBatch> Read(const ops::UserChanges& body, const std::string& tenant,
                                        Warn warn);

  // A planner for UserWriter::Change().
  absl::Status Plan(const catalog::Table& table, UserWriter::Plan* plan,
                    ops::UserChangesDone* done) const;

 private:
  enum class Verb : uint8_t { kPutRole, kPutUser, kDisable, kDelete };
  struct Item {
    Verb verb;
    std::string name;
    std::string value = {};
    std::string generated = {};  // the user's generated password, if any
    std::string rights = {};     // for the audit line
    std::string warning = {};
    bool superuser = false;
  };

  absl::Status ReadItem(const ops::Json& json, Warn warn, Item* item) const;
  std::string ValueToWrite(const Item& item, const std::optional<catalog::Entry>& old) const;
  static void NoteAdded(const std::vector<const Item*>& added, UserWriter::Plan* plan);
  static void PlanRevocation(const Item& item, const catalog::Entry& entry, UserWriter::Plan* plan);

  std::string tenant_;
  std::string existing_;
  std::vector<Item> items_;
};

}  // namespace skein::admin
