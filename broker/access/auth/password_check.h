// Checks the password of a login against stored hashes.
//
// Purpose: a quick hash is computed at once, a slow one by a worker. The results of recent slow
// checks are cached under a keyed digest, never under the password itself. So neither a fleet that
// reconnects nor a device with an old password keeps the workers busy. A client that has logged in
// before is checked first, and one that has left is not checked. Thread: any. Limits: the pool's
// queue; beyond it the answer is CONNACK 0x89.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "broker/access/auth/answer_cache.h"
#include "broker/access/auth/authenticator.h"
#include "broker/access/auth/password_hash.h"
#include "broker/access/auth/worker_pool.h"

namespace skein::auth {

// Cached results of password checks. All authenticators share them. They survive reloads, because a
// changed password has another cache key.
struct PasswordMemory {
  // `good` serves all authenticators and spares costly hashes, so it counts as two caches.
  void SetBytes(uint64_t cache_bytes) {
    good.SetMostBytes(2 * cache_bytes);
    bad.SetMostBytes(cache_bytes);
  }

  AnswerCache good{100'000};
  AnswerCache bad{10'000};
};

struct StoredPassword {
  PasswordHash hash;
  uint64_t digest = 0;  // of the hash; never 0
  // The hash is another user's. It is checked so that an unknown name takes as long as a known one.
  // A decoy never matches.
  bool decoy = false;
};

class PasswordCheck {
 public:
  // `digest` names the hash that the password matches, or is 0 if none matches. Called once, on any
  // thread.
  using Decide = std::function<Decision(uint64_t digest)>;

  // pool and memory outlive all logins. remember_seconds 0: every login is hashed, except the retry
  // of a client that left during its hash. busy: the reason for the log when the pool is full;
  // static storage.
  PasswordCheck(WorkerPool* pool, PasswordMemory* memory, int remember_seconds, const char* busy)
      : pool_(pool), memory_(memory), remember_seconds_(remember_seconds), busy_(busy) {}

  // Returns the result of `decide`, or kPending if a worker has to hash; `done` then gets the
  // result later. A request without a password matches no hash, not even that of the empty
  // password. It waits in the turn of `request.tenant`.
  Decision Run(const ConnectRequest& request, std::vector<StoredPassword> stored, Decide decide,
               const Done& done) const;

 private:
  std::optional<uint64_t> Remembered(const std::string& key) const;
  void Remember(const std::string& key, uint64_t digest, bool client_left) const;

  WorkerPool* pool_;
  PasswordMemory* memory_;
  int remember_seconds_;
  const char* busy_;
};

}  // namespace skein::auth
