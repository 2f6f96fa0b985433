#include "broker/base/user_ledger.h"

#include "broker/base/check.h"

namespace skein {

void UserLedger::Add(UserKey user, uint64_t amount) {
  total_ += amount;
  const uint64_t held = amounts_[user] += amount;
  if (held <= peak_) return;
  largest_ = user;
  peak_ = held;
}

void UserLedger::Subtract(UserKey user, uint64_t amount) {
  const auto held = amounts_.find(user);
  SKEIN_CHECK(held != amounts_.end() && held->second >= amount);
  total_ -= amount;
  held->second -= amount;
  if (held->second == 0) amounts_.erase(held);
}

uint64_t UserLedger::of(UserKey user) const {
  const auto held = amounts_.find(user);
  return held == amounts_.end() ? 0 : held->second;
}

bool UserLedger::HasHeavyUser(uint64_t bound) {
  if (IsMuchOf(peak_, bound) && !IsAbout(of(largest_), peak_)) {
    peak_ = 0;
    for (const auto& [user, held] : amounts_) {
      if (held <= peak_) continue;
      largest_ = user;
      peak_ = held;
    }
  }
  return IsMuchOf(peak_, bound);
}

}  // namespace skein
