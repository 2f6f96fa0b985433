#include "broker/shard/quotas/user_scale.h"

#include "broker/access/auth/topic_answers.h"
#include "broker/shard/clients/backlogs.h"

namespace skein::shard::queues {
namespace {

// Estimated table memory for one session, subscription and connection.
constexpr uint64_t kSessionBytes = 768;
constexpr uint64_t kSubscriptionBytes = 256;
constexpr uint64_t kConnectionBytes = 512;
// Weighing takes at most 1/kPartsOfTime of a shard's time.
constexpr TimeMs kPartsOfTime = 20;

}  // namespace

int UserScale::CountCrowded() const {
  return (sessions_.size() > quota_.CrowdedAt(env_.limits.max_sessions) ? 1 : 0) +
         (subscriptions_.size() > quota_.CrowdedAt(env_.limits.max_subscriptions) ? 1 : 0);
}

uint64_t UserScale::MemoryOf(const session::Session& session) const {
  uint64_t bytes = kSessionBytes + (2 * session.client_id().size()) +
                   (session.subscriptions.size() * kSubscriptionBytes) +
                   (uint64_t{2} * session.subscription_bytes);
  if (session.will != nullptr) bytes += session.will->message->cost();
  if (const auth::Principal* const client = session.principal.get()) {
    bytes += client->client_id.size() + client->user_name.size();
    if (const auto& rules = client->own_rules)
      bytes += rules->OwnBytes() / static_cast<uint64_t>(rules.use_count());
  }
  if (session.asks_about_topics) bytes += session.principal->answers->bytes();
  if (session.connected())
    bytes += kConnectionBytes +
             clients::BacklogOf(sessions_, connections_, connections_[session.connection]);
  return bytes;
}

TimeMs UserScale::DueAt(TimeMs takes_ms) const {
  const int crowded = CountCrowded();
  if (quota_.heavy(Resource::kMemory).awaits_weighing() || crowded > crowded_)
    return weighed_at_ + takes_ms;
  if (quota_.pressure == Pressure::kNone && crowded == 0) return kNever;
  return weighed_at_ + kEveryMs + (kPartsOfTime * takes_ms);
}

void UserScale::Weigh(const session::Session& session, UserKey user, Holdings* holdings) const {
  if (!session.of_client()) return;
  holdings->of(Resource::kMemory).Add(user, MemoryOf(session));
  holdings->of(Resource::kSessions).Add(user, 1);
  holdings->of(Resource::kSubscriptions).Add(user, session.subscriptions.size());
}

void UserScale::Judge(const Holdings& node) {
  const Limits& limits = env_.limits;
  for (const auto& [resource, bound] :
       {std::pair(Resource::kMemory, limits.max_client_memory),
        std::pair(Resource::kSessions, limits.max_sessions),
        std::pair(Resource::kSubscriptions, limits.max_subscriptions)})
    quota_.heavy(resource).Set(node.of(resource), bound, env_.now);
  weighed_at_ = env_.now;
  crowded_ = CountCrowded();
}

}  // namespace skein::shard::queues
