// POST /api/v1/user-import: the users of a file, with a dry run.
//
// Purpose: gives the dashboard the readers and checks of `skeinmqctl users import`. The file is
// judged whole, and then written in batches. Owner: ApiUsers. Thread: any of the API's. Limits: one
// import at a time, and the constants below. Errors: the file's mistakes are listed in the answer.
#pragma once

#include <atomic>
#include <cstddef>

#include "broker/admin/http.h"
#include "broker/admin/user_writer.h"

namespace skein::users {
class Directory;
}  // namespace skein::users

namespace skein::admin {

class ApiUserImport {
 public:
  static constexpr size_t kMostSlowHashes = 300;  // each takes tens of milliseconds
  static constexpr size_t kMostUserBytes = size_t{32} << 20;
  static constexpr size_t kSampleUsers = 20;

  ApiUserImport(users::Directory* directory, UserWriter* writer)
      : directory_(directory), writer_(writer) {}

  Response Import(const Request& request);

 private:
  Reply ImportAlone(const Request& request);

  users::Directory* const directory_;
  UserWriter* const writer_;
  std::atomic<bool> busy_{false};
};

}  // namespace skein::admin
