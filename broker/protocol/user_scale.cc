#include "broker/protocol/user_scale.h"

#include "broker/protocol/backlogs.h"
#include "broker/shard/giving_way.h"

namespace skein::shard {
namespace {

// What the tables take for each, about.
constexpr uint64_t kSessionBytes = 768;
constexpr uint64_t kSubscriptionBytes = 256;
constexpr uint64_t kConnectionBytes = 512;
// Weighing takes one part in so many of a shard's time at most.
constexpr TimeMs kPartsOfTime = 20;

bool IsCrowded(const ShardState& state) {
  return state.sessions.size() > CrowdedAt(state, state.limits.max_sessions) ||
         state.subscriptions.size() > CrowdedAt(state, state.limits.max_subscriptions);
}

uint64_t MemoryOf(const ShardState& state, const session::Session& session) {
  uint64_t bytes = kSessionBytes + (2 * session.client_id().size()) +
                   (session.subscriptions.size() * kSubscriptionBytes) +
                   (uint64_t{2} * session.subscription_bytes);
  if (session.will != nullptr) bytes += session.will->message->cost();
  if (session.connected())
    bytes += kConnectionBytes + BacklogOf(state, state.connections[session.connection]);
  return bytes;
}

}  // namespace

TimeMs UserScale::DueAt(TimeMs takes_ms) const {
  const bool crowded = IsCrowded(state_);
  if (state_.heavy(Resource::kMemory).awaits_weighing() || (crowded && !was_crowded_))
    return weighed_at_ + takes_ms;
  if (state_.pressure == Pressure::kNone && !crowded) return kNever;
  return weighed_at_ + kEveryMs + (kPartsOfTime * takes_ms);
}

void UserScale::Weigh(const session::Session& session, UserKey user, Holdings* holdings) const {
  if (session.of_connector()) return;
  holdings->of(Resource::kMemory).Add(user, MemoryOf(state_, session));
  holdings->of(Resource::kSessions).Add(user, 1);
  holdings->of(Resource::kSubscriptions).Add(user, session.subscriptions.size());
}

void UserScale::Judge(const Holdings& node) {
  const Limits& limits = state_.limits;
  for (const auto& [resource, bound] :
       {std::pair(Resource::kMemory, limits.max_client_memory),
        std::pair(Resource::kSessions, limits.max_sessions),
        std::pair(Resource::kSubscriptions, limits.max_subscriptions)})
    state_.heavy(resource).Set(node.of(resource), bound, state_.now);
  weighed_at_ = state_.now;
  was_crowded_ = IsCrowded(state_);
}

}  // namespace skein::shard
