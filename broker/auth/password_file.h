// Users and their hashed passwords, from a file.
//
// Purpose: an authenticator over lines `user:hash` (password_hash.h), the format of mosquitto's
// password_file. Owner: the chain; a reload makes a new one. Thread: any. Limits:
// kLargestUserFile and kMaxUsersOfFile a file; the last logins, good and bad, are remembered for
// `remember_seconds` (keyed, never the password itself), so that neither a fleet that comes back
// nor a device with an old password keeps the workers busy. Who has been let in before goes first.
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
#include "broker/auth/answer_cache.h"
#include "broker/auth/authenticator.h"
#include "broker/auth/password_hash.h"
#include "broker/auth/worker_pool.h"
#include "broker/base/typed_text.h"

namespace skein::auth {

struct PasswordFileOptions {
  std::string file;
  bool unknown_user_denied = false;  // else the next authenticator is asked
  int remember_seconds = 300;        // 0: every login is hashed
};

// What is known of logins: of all files, and over reloads, for a changed password is another key.
struct PasswordMemory {
  AnswerCache good{100'000};
  AnswerCache bad{10'000};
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
  bool IsRemoved(std::string_view user_name, bool listed) override;

  size_t size() const { return users_.size(); }

 private:
  PasswordFile(const PasswordFileOptions& options, WorkerPool* pool, PasswordMemory* memory)
      : options_(options), pool_(pool), memory_(memory) {}
  // A copy in texts_.
  std::string_view Keep(std::string_view text);
  // Whether the login of that key was good, if that is known.
  std::optional<bool> Remembered(const std::string& key);
  void Remember(const std::string& key, bool good);
  static Decision Verdict(bool good, std::string_view user, uint64_t proof);

  const PasswordFileOptions options_;
  WorkerPool* const pool_;
  PasswordMemory* const memory_;
  std::weak_ptr<PasswordFile> self_;
  // Names and the text of their hashes. They lie in one arena and are parsed at a login, which
  // halves what a million users take.
  std::pmr::monotonic_buffer_resource texts_;
  absl::flat_hash_map<std::string_view, std::string_view> users_;
  // For users that are not there, so that asking takes as long.
  std::string_view decoy_;
};

}  // namespace skein::auth
