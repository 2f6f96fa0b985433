#include "broker/shard/inspect/password_scan.h"

#include <algorithm>

#include "broker/access/auth/principal.h"
#include "broker/shard/kernel/state.h"

namespace skein::shard::inspect {

PasswordScan::PasswordScan(const auth::PasswordUses& wanted) {
  for (const auto& [password, use] : wanted) {
    digests_.insert(password.second);
    uses_.try_emplace(password);
  }
}

bool PasswordScan::Step(const ShardState& state) {
  const size_t end = std::min<size_t>(state.sessions.slots(), next_ + kSlice);
  for (; next_ < end; ++next_) {
    const session::Session* const session = state.sessions.At(static_cast<SessionSlot>(next_));
    const auth::Principal* const client = session == nullptr ? nullptr : session->principal.get();
    if (client == nullptr || !digests_.contains(client->account.password)) continue;
    const auto found = uses_.find(auth::PasswordKey(client->user_name, client->account.password));
    if (found != uses_.end()) found->second.Merge({1, session->client_id()});
  }
  return next_ >= state.sessions.slots();
}

}  // namespace skein::shard::inspect
