// The body of POST /api/v1/user-changes: many changes of users and roles, all or none.
//
// Purpose: parses the body, and turns it into one batch of the catalog. A user comes with password
// hashes or gets a generated password. Passwords in the clear are refused, because each would cost
// a slow hash. Thread: pure. Limits: kMaxChanges, so that the shard which commits the batch is not
// held up. Errors: INVALID_ARGUMENT with "users[3]: cause".
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "broker/admin/answers.h"
#include "broker/admin/users/user_writer.h"

namespace skein::admin {

class UserBatch {
 public:
  static constexpr size_t kMaxChanges = 2'000;

  // Returns a warning about the user, or an empty string.
  using Warn = absl::FunctionRef<std::string(const users::User&)>;

  static absl::StatusOr<UserBatch> Read(const Json& body, Warn warn);

  // Has the contract of UserWriter::Planner.
  absl::Status Plan(const catalog::Table& table, UserWriter::Plan* plan, Json* answer) const;

 private:
  // What becomes of a user or role that exists.
  enum class Existing : uint8_t { kFail, kKeep, kReplace };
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

  static absl::Status ReadItem(const Json& json, Warn warn, Item* item);
  static void NoteAdded(const std::vector<const Item*>& added, UserWriter::Plan* plan);
  static void PlanRevocation(const Item& item, const catalog::Entry& entry, UserWriter::Plan* plan);

  Existing existing_ = Existing::kFail;
  std::vector<Item> items_;
};

}  // namespace skein::admin
