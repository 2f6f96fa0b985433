// The open logins of one authenticator whose source is another system, and when each is rechecked.
//
// Purpose: a login is asked about once in each interval, at a phase of its own, so that the load is
// even. It is revoked if the source's answer has changed. An error revokes nothing. Owner: shared;
// it outlives reloads, and an entry ends with the last copy of its Grant::watched. Thread: any, but
// only one calls Recheck(). Limits: one entry a connection; Revocations::kPerSecond.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/access/auth/authenticator.h"
#include "broker/base/mutex.h"

namespace skein::auth {

// A hash of what a source grants to a client.
using Fingerprint = uint64_t;
inline constexpr Fingerprint kNotGranted = 0;

class LoginSource {
 public:
  using Answers = std::vector<absl::StatusOr<Fingerprint>>;

  virtual ~LoginSource() = default;
  virtual size_t largest_batch() const = 0;
  // Blocks, and returns one answer for each question. INVALID_ARGUMENT: only that one has failed.
  virtual Answers AskAgain(std::span<const std::string> questions) = 0;
};

// Paces the revocations of a node, so that an emptied table does not end all connections at once.
class Revocations {
 public:
  static constexpr size_t kPerSecond = 1'000;

  // Returns false, and revokes nothing, if this second has had its share.
  bool Revoke(WatchedLogin* login) {
    MutexLock lock(mutex_);
    if (count_ == kPerSecond) return false;
    ++count_;
    login->revoked = true;
    return true;
  }
  // Begins the next second. Returns true if the shards have revoked logins to look for.
  bool Tick() {
    MutexLock lock(mutex_);
    return std::exchange(count_, 0) > 0;
  }

 private:
  Mutex mutex_;
  size_t count_ ABSL_GUARDED_BY(mutex_) = 0;
};

class LoginWatch : public std::enable_shared_from_this<LoginWatch> {
 public:
  static constexpr TimeMs kRetryMs = 30'000;  // at most, after an error

  struct Login {
    std::string user_name;
    std::string question;  // in the source's own form
    Fingerprint fingerprint = kNotGranted;
  };
  struct Figures {
    size_t logins = 0;
    uint64_t revoked = 0;
    TimeMs behind_ms = 0;  // since all due rechecks last had their answers
  };

  // clock: a steady one.
  explicit LoginWatch(std::function<TimeMs()> clock) : clock_(std::move(clock)) {}

  // 0: logins are rechecked only after Hurry().
  void SetInterval(TimeMs interval_ms);
  // asked_at: a time before the source has read its data.
  std::shared_ptr<const WatchedLogin> Add(Login login, TimeMs asked_at);
  // Makes the logins of a user due before all others; for an empty name, makes all due now. Returns
  // their number.
  size_t Hurry(std::string_view user_name);
  // Asks about one batch of due logins. Returns true if another may follow at once. Sets *error if
  // an answer is missing.
  bool Recheck(LoginSource& source, Revocations& revocations, absl::Status* error);
  Figures figures() const;

 private:
  struct Entry;
  using Schedule = std::multimap<TimeMs, Entry*>;
  using Batch = std::vector<std::shared_ptr<Entry>>;

  Batch DueAt(TimeMs now);
  void Reschedule(Entry* entry, TimeMs due) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::function<TimeMs()> clock_;
  size_t batch_size_ = 1;  // grows while the source answers in time
  mutable Mutex mutex_;
  Schedule schedule_ ABSL_GUARDED_BY(mutex_);
  TimeMs interval_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs hurried_at_ ABSL_GUARDED_BY(mutex_) = -1;
  TimeMs last_retry_at_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs caught_up_at_ ABSL_GUARDED_BY(mutex_) = clock_();
  uint32_t last_phase_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t revoked_ ABSL_GUARDED_BY(mutex_) = 0;
};

// What an authenticator needs to have its logins rechecked.
struct Watching {
  std::shared_ptr<LoginWatch> watch;            // null: they are not
  const std::atomic<bool>* stopping = nullptr;  // true: calls that block must return
};

}  // namespace skein::auth
