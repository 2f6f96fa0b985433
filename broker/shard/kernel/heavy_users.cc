#include "broker/shard/kernel/heavy_users.h"

#include <algorithm>

#include "absl/algorithm/container.h"

namespace skein::shard {
namespace {

// Memory estimates may be far too low. So a user with over half of the weighed total is compared
// with an eighth of the bound.
bool HoldsMuch(uint64_t amount, uint64_t total, uint64_t bound) {
  return IsMuchOf(amount, amount > total / 2 ? bound / 8 : bound);
}

}  // namespace

void HeavyUsers::AwaitWeighing(TimeMs now) {
  if (now >= heavy_at_ + kLingerMs) heavy_.clear();
  spared_until_ = now + kWeighingMs;
}

void HeavyUsers::Set(const Tally& tally, uint64_t bound, TimeMs now) {
  spared_until_ = 0;
  uint64_t most = 0;
  for (const auto& [user, amount] : tally.users())
    most = std::max(most, amount);
  const bool any = HoldsMuch(most, tally.total(), bound);
  if (any || now >= heavy_at_ + kLingerMs) heavy_.clear();
  if (!any) return;
  heavy_at_ = now;
  for (const auto& [user, amount] : tally.users()) {
    if (IsAbout(amount, most)) heavy_.push_back(user);
  }
}

bool HeavyUsers::Spares(std::string_view user, TimeMs now) const {
  return SparesAnybody(now) && !absl::c_linear_search(heavy_, KeyOfUser(user));
}

}  // namespace skein::shard
