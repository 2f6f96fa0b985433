// The admin tokens that the configuration names, each in a file.
//
// Purpose: finds the token that a request shows. A token counts only if its file has it at that
// moment, so a file can be changed or removed while the node runs. An index of hashes says which
// file to read. For an unknown token the files are read again. Owner: Gate. Thread: any. Limits:
// with more than kFewFiles, tenants' files are read again at most once in kPauseMsAFile for each
// file. Errors: a file that cannot be read is logged once, and admits nobody.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "broker/admin/router.h"
#include "broker/base/log.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"

namespace skein::admin {

struct GateToken {
  std::string name;  // for the log
  Role role = Role::kRead;
  std::string file;
  bool users = false;       // it may manage built-in users and roles
  std::string tenant = {};  // it may only manage this tenant's users
};

class TokenFiles {
 public:
  static constexpr size_t kFewFiles = 32;
  static constexpr TimeMs kPauseMsAFile = 1;

  TokenFiles(std::vector<GateToken> tokens, Logger* log);

  // Returns UNAUTHENTICATED if no file has the token, or UNAVAILABLE if it may be that of an
  // operator's file that cannot be read. now: by a steady clock.
  absl::StatusOr<GateToken> Find(std::string_view token, TimeMs now);

 private:
  struct File {
    GateToken token;
    std::string hash = {};  // of its token when it was last read; empty: it had none
    bool unreadable = false;
  };

  void Read(size_t file) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns null unless the index names a file that still has the token.
  const GateToken* Confirm(const std::string& hash) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Logger& log_;
  Mutex mutex_;
  std::vector<File> files_ ABSL_GUARDED_BY(mutex_);
  std::vector<size_t> of_operators_ ABSL_GUARDED_BY(mutex_);
  std::set<std::pair<std::string, size_t>> index_ ABSL_GUARDED_BY(mutex_);  // hash and file
  std::optional<TimeMs> all_read_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::admin
