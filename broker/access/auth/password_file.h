// Users and their hashed passwords, from a file.
//
// Purpose: an authenticator over lines `user:hash` (password_hash.h), the format of mosquitto's
// password_file. Owner: the chain; a reload makes a new one. Thread: any. Limits:
// kLargestUserFile and kMaxUsersOfFile a file; logins as PasswordCheck has them.
// Errors: a malformed line, an unknown format or a user given twice refuses the file, with its
// line; with Remarks it is a warning, as in mosquitto, unless no user is left. A file without users
// lets nobody in.
#pragma once

#include <memory>
#include <memory_resource>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "broker/access/auth/authenticator.h"
#include "broker/access/auth/password_check.h"
#include "broker/base/typed_text.h"

namespace skein::auth {

struct PasswordFileOptions {
  std::string file;
  bool unknown_user_denied = false;  // else the next authenticator is asked
  int remember_seconds = 300;        // 0: every login is hashed
};

class PasswordFile final : public Authenticator {
 public:
  // pool and memory outlive the file; null where nobody logs in.
  static absl::StatusOr<std::shared_ptr<PasswordFile>> Load(const PasswordFileOptions& options,
                                                            WorkerPool* pool,
                                                            PasswordMemory* memory,
                                                            Remarks* remarks = nullptr);
  static absl::StatusOr<std::shared_ptr<PasswordFile>> Parse(const PasswordFileOptions& options,
                                                             std::string_view text,
                                                             WorkerPool* pool,
                                                             PasswordMemory* memory,
                                                             Remarks* remarks = nullptr);

  Decision Begin(const ConnectRequest& request, const Done& done,
                 std::unique_ptr<Exchange>* exchange) override;
  bool StillHolds(std::string_view listener, std::string_view user_name, uint64_t proof) override;
  void ForEachEntry(const VisitEntry& visit) const override;
  bool IsRemoved(std::string_view user_name, bool listed) override;

  size_t size() const { return users_.size(); }

 private:
  PasswordFile(const PasswordFileOptions& options, WorkerPool* pool, PasswordMemory* memory)
      : options_(options),
        check_(pool, memory, options.remember_seconds, "password file: too many logins at once") {}
  // A copy in texts_.
  std::string_view Keep(std::string_view text);

  const PasswordFileOptions options_;
  const PasswordCheck check_;
  // Names and the text of their hashes. They lie in one arena and are parsed at a login, which
  // halves what a million users take.
  std::pmr::monotonic_buffer_resource texts_;
  absl::flat_hash_map<std::string_view, std::string_view> users_;
  // For users that are not there, so that asking takes as long.
  std::string_view decoy_;
};

}  // namespace skein::auth
