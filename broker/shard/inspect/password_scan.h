// Counts a shard's sessions by the password that their clients logged in with.
//
// Thread: Step() runs on the shard; the asker reads uses() once the question is answered. Limits:
// kSlice sessions a step. A session that was loaded from disk does not know its password.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/container/flat_hash_set.h"
#include "broker/access/auth/password_use.h"

namespace skein::shard {
struct ShardState;
}

namespace skein::shard::inspect {

class PasswordScan {
 public:
  static constexpr size_t kSlice = 4'096;

  // Only the keys of `wanted` are read.
  explicit PasswordScan(const auth::PasswordUses& wanted);

  // Returns true after the last session.
  bool Step(const ShardState& state);

  const auth::PasswordUses& uses() const { return uses_; }

 private:
  absl::flat_hash_set<uint64_t> digests_;  // rules out most sessions without a copy of their name
  auth::PasswordUses uses_;
  size_t next_ = 0;
};

}  // namespace skein::shard::inspect
