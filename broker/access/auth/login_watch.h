// The open logins of one authenticator whose source is another system, and when each is rechecked.
//
// Purpose: a login is asked about once in each interval, at a phase of its own, so that the load is
// even, and once more just before it expires. It is revoked if the source's answer has changed. An
// error revokes nothing. A login that gets no quick answer becomes a suspect, and suspects are
// asked about apart from the rest, so they delay no other login. Owner: shared; it outlives
// reloads, and an entry ends with the last copy of its Grant::watched. Thread: any, but only one
// calls Recheck() with each Patience. Limits: one entry a connection or delayed will;
// Revocations::kPerSecond.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/access/auth/authenticator.h"
#include "broker/base/clocks.h"
#include "broker/base/mutex.h"

namespace skein::auth {

// A hash of what a source grants to a client.
using Fingerprint = uint64_t;
inline constexpr Fingerprint kNotGranted = 0;

// How long a source waits for an answer.
enum class Patience : uint8_t {
  kShort,  // little longer than answers usually take
  kFull,   // the authenticator's timeout
};

class LoginSource {
 public:
  struct Granted {
    Fingerprint fingerprint = kNotGranted;
    TimeMs expires_at = kNever;
  };
  using Answers = std::vector<absl::StatusOr<Granted>>;

  virtual ~LoginSource() = default;
  virtual size_t largest_batch() const = 0;
  // Blocks. Returns the answers to the first questions, at least one; the rest is asked again.
  // INVALID_ARGUMENT: only that question has failed. DEADLINE_EXCEEDED: it needs Patience::kFull.
  virtual Answers AskAgain(std::span<const std::string> questions, Patience patience) = 0;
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
  // A login has another expiry, which the shards must pass on before the old one is due.
  void NoteExpiry() {
    MutexLock lock(mutex_);
    expiries_ = true;
  }
  // Begins the next second. Returns true if the shards have changed logins to look for.
  bool Tick() {
    MutexLock lock(mutex_);
    const bool expiries = std::exchange(expiries_, false);
    return std::exchange(count_, 0) > 0 || expiries;
  }

 private:
  Mutex mutex_;
  size_t count_ ABSL_GUARDED_BY(mutex_) = 0;
  bool expiries_ ABSL_GUARDED_BY(mutex_) = false;
};

class LoginWatch : public std::enable_shared_from_this<LoginWatch> {
 public:
  static constexpr TimeMs kRetryMs = 30'000;  // at most, after an error
  // So long before a login expires, the source is asked whether it has been extended.
  static constexpr TimeMs kBeforeExpiryMs = 3'000;
  // While other logins are overdue by more than kSlackMs, suspects get one batch in
  // kSuspectsTurnMs.
  static constexpr TimeMs kSlackMs = 250;
  static constexpr TimeMs kSuspectsTurnMs = 1'000;
  static constexpr TimeMs kLongAgo = -1;  // a login that was asked about then is due at once

  struct Login {
    std::string user_name;
    std::string question;  // in the source's own form
    Fingerprint fingerprint = kNotGranted;
    TimeMs expires_at = kNever;
  };
  struct Failure {
    std::string user_name;
    absl::Status error;
  };
  struct Figures {
    size_t logins = 0;
    uint64_t revoked = 0;
    TimeMs behind_ms = 0;  // since all due rechecks last had their answers
  };

  explicit LoginWatch(Clocks clocks) : clocks_(std::move(clocks)) {}

  // 0: logins are rechecked only after Hurry().
  void SetInterval(TimeMs interval_ms);
  // asked_at: a time before the source has read its data.
  std::shared_ptr<const WatchedLogin> Add(Login login, TimeMs asked_at);
  // Makes the logins of a user due before all others; for an empty name, makes all due now. Returns
  // their number.
  size_t Hurry(std::string_view user_name);
  // Asks about one batch of due logins; with Patience::kFull, about suspects that were too slow.
  // Returns true if another batch may follow at once. Sets *failure if an answer is missing.
  bool Recheck(LoginSource& source, Patience patience, Revocations& revocations, Failure* failure);
  Figures figures() const;

 private:
  struct Entry;
  using Schedule = std::multimap<TimeMs, Entry*>;
  using Batch = std::vector<std::shared_ptr<Entry>>;
  struct Lane {
    bool IsDue(TimeMs now) const { return !schedule.empty() && schedule.begin()->first <= now; }

    Schedule schedule;
    size_t batch_size = 1;  // grows while the source answers all of a batch
  };

  Lane* NextLane(Patience patience, TimeMs now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Batch TakeDue(const Lane& lane, TimeMs now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  TimeMs NextTurn(const Entry& entry, TimeMs after) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Reschedule(Entry* entry, Lane* lane, TimeMs due) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Nothing: the entry leaves the slow lane.
  void ScheduleSlow(Entry* entry, std::optional<TimeMs> due) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SetFailing(Entry* entry, bool failing) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnError(Entry* entry, const absl::Status& error, Patience patience, Failure* failure)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns false if the login has to be revoked, but this second has had its share.
  bool OnAnswer(Entry* entry, const LoginSource::Granted& granted, Patience patience,
                TimeMs asked_at, Revocations& revocations) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clocks clocks_;
  mutable Mutex mutex_;
  // Each entry is in one of these two.
  Lane sound_ ABSL_GUARDED_BY(mutex_);
  Lane suspects_ ABSL_GUARDED_BY(mutex_);
  // A slow suspect is here, too. It stays among the suspects, because its row may be deleted, and
  // then need not wait for the rows that hang.
  Lane slow_ ABSL_GUARDED_BY(mutex_);
  size_t failing_ ABSL_GUARDED_BY(mutex_) = 0;  // entries whose last answer was an error
  TimeMs interval_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs hurried_at_ ABSL_GUARDED_BY(mutex_) = kLongAgo;
  TimeMs suspects_asked_at_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs caught_up_at_ ABSL_GUARDED_BY(mutex_) = clocks_.steady();
  uint32_t last_phase_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t revoked_ ABSL_GUARDED_BY(mutex_) = 0;
};

// What an authenticator needs to have its logins rechecked.
struct Watching {
  std::shared_ptr<LoginWatch> watch;            // null: they are not
  const std::atomic<bool>* stopping = nullptr;  // true: calls that block must return
};

}  // namespace skein::auth
