#include "broker/shard/kernel/quota.h"

#include <utility>

#include "broker/routing/topic.h"

namespace skein::shard {
namespace {

// Returns true if the queue is within 1/parts of a bound. parts = 0: the bound must be reached.
bool Reaches(const session::Session& session, const session::QueueBounds& bounds, uint64_t parts) {
  const auto most = [parts](uint64_t bound) {
    return parts == 0 ? bound : bound - (bound / parts);
  };
  return session.unsent_messages() >= most(bounds.messages) ||
         session.held_bytes() >= most(bounds.bytes);
}

}  // namespace

bool Quota::MemoryAdmitsNobody() const {
  if (pressure != Pressure::kNoClients) return pressure != Pressure::kNone;
  return !heavy(Resource::kMemory).SparesAnybody(env_.now);
}

bool Quota::MemoryAdmits(std::string_view user) const {
  if (pressure != Pressure::kNoClients) return pressure == Pressure::kNone;
  return heavy(Resource::kMemory).Spares(user, env_.now);
}

bool Quota::LosesBacklogs(std::string_view user) const {
  if (pressure == Pressure::kNoPublishes) return true;
  return pressure != Pressure::kNone && !heavy(Resource::kMemory).Spares(user, env_.now);
}

uint64_t Quota::CrowdedAt(uint64_t bound) const {
  return env_.PartOf(bound) - (env_.PartOf(bound) / 8) - 1;
}

bool Quota::MayAddOne(Resource resource, uint64_t count, uint64_t bound,
                      std::string_view user) const {
  if (count == CrowdedAt(bound)) budgets.node().Signal();
  const uint64_t part = env_.PartOf(bound);
  return count < part || (count < part + std::max<uint64_t>(ReserveOf(part), 1) &&
                          heavy(resource).Spares(user, env_.now));
}

bool Quota::IsNearlyFull(const session::Session& session) const {
  if (!session.connected() || !session.has_queued()) return false;
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  return bounds.refuses && Reaches(session, bounds, 8);
}

bool Quota::NearsRefusal(const session::Session& session) const {
  if (!session.has_queued()) return false;
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  return bounds.refuses && (Reaches(session, bounds, 4) || session.over_user_share());
}

// Far over the quota, the user has many short queues, or clients that do not acknowledge.
bool Quota::IsUserFull(const session::Session& session) const {
  if (!session.budgeted() || (session.connected() && session.held_bytes() == 0)) return false;
  if (session.over_user_share() && session.Bounds(env_.limits).refuses) return true;
  return budgets.far_over_quota() && session.budget().heavy() &&
         session.RefusesAtQuota(env_.limits);
}

void Quota::HoldBack(const session::Session& queue, std::string_view prefix) {
  if (held_back.insert_or_assign({queue.token(), std::string(prefix)}, env_.now + kHoldBackMs)
          .second)
    ReviewPortions(queue);
}

bool Quota::SetFullness(session::Session* session, routing::Fullness fullness) {
  const routing::Fullness before = std::exchange(session->fullness, fullness);
  marked_ += fullness != routing::Fullness::kNone ? 1 : 0;
  marked_ -= before != routing::Fullness::kNone ? 1 : 0;
  tight |= marked_ > 0;
  return before != fullness;
}

bool Quota::RefusesTopic(std::string_view topic) const {
  const uint32_t seat = refused_filters.empty() ? 0 : env_.tenants.FindByTopic(topic);
  if (seat == 0) return false;
  const std::string_view prefix = env_.tenants[seat].tenant->prefix();
  for (auto each = refused_filters.lower_bound(prefix);
       each != refused_filters.end() && each->starts_with(prefix); ++each) {
    if (routing::TopicMatchesFilter(topic, *each)) return true;
  }
  return false;
}

// A letter in flight is in both queues for a moment.
bool Quota::HasRoomToReplay(const session::Session& queue, const session::Session& dead) const {
  if (dead.held_bytes() == 0) return true;
  const uint64_t bytes = queue.held_bytes() + dead.held_bytes();
  const session::Outbound* const letters = dead.outbound_if_any();
  const uint64_t twice = letters == nullptr ? 0 : letters->bytes() - letters->queued_bytes();
  return bytes <= queue.Bounds(env_.limits).bytes && !connector_budgets.Endangers(bytes, twice);
}

routing::Fullness Quota::FullnessOf(const session::Session& session) const {
  using routing::Fullness;
  if (session.recorded() && journal_.disk_full()) return Fullness::kDisk;
  const bool keeps_up = session.connected() && !session.has_queued();
  if (!keeps_up && session.budgeted() && budgets.full()) return Fullness::kNode;
  if (IsUserFull(session)) return Fullness::kQueue;
  if (keeps_up) return Fullness::kNone;
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  // Hysteresis: a full queue stays full until a sixteenth of its bound is free.
  const uint64_t parts = session.fullness == Fullness::kQueue ? 16 : 0;
  if (bounds.refuses && session.has_queued() && Reaches(session, bounds, parts))
    return Fullness::kQueue;
  const session::QueueNotes* const notes = session.notes_if_any();
  if (notes != nullptr && notes->dead_letters_full) return Fullness::kQueue;
  if (!IsNearlyFull(session)) return Fullness::kNone;
  const bool in_vain = notes != nullptr && notes->nearly_full_since <= env_.now - kThrottleAtMostMs;
  return in_vain ? Fullness::kNone : Fullness::kNearly;
}

}  // namespace skein::shard
