#include "broker/shard/quotas/tenant_queues.h"

#include <algorithm>

#include "broker/shard/groups/queue_names.h"
#include "broker/shard/groups/workers.h"

namespace skein::shard {

bool TenantQueues::RunSome() {
  if (over_.empty()) {
    next_at_ = env_.now < look_at_ ? look_at_ : kNever;  // this turn may have changed a queue
    if (env_.now < look_at_) return false;
    Look();
    constexpr uint32_t kSeatsAMs = 100;
    look_at_ = env_.now + kLookEveryMs + (env_.tenants.last() / kSeatsAMs);
    if (over_.empty()) return false;
  }
  if (!CollectSome()) return true;
  for (auto& [seat, queues] : std::exchange(over_, {}))
    CutLargest(seat, &queues);
  quota_.budgets.node().WakeAll();  // the largest queue may be on an idle shard
  look_at_ = std::max(look_at_, env_.now) + static_cast<TimeMs>(sessions_.slots() / kSlice);
  next_at_ = look_at_;
  return true;
}

void TenantQueues::Look() {
  for (session::Session* const session : portions_.TakeUncounted())
    trimmer_.TrimPortions(*session, /*awaited=*/false);
  for (uint32_t number = 1; number <= env_.tenants.last(); ++number) {
    const tenants::Seat& seat = env_.tenants[number];
    if (seat.tenant == nullptr) continue;
    const tenants::Tenant::Queues queues = caps_.Report(number);
    const bool holds = seat.budget->used + seat.budget->in_portions > 0;
    if (queues.roomy || (seat.sessions == 0 && !holds)) caps_.LiftCaps(number);
    if (holds) {
      if (queues.excess > 0) over_.try_emplace(number);
    } else if (seat.sessions == 0 && std::ranges::max(seat.next_warning) <= env_.now) {
      env_.tenants.Release(number);
    }
  }
}

void TenantQueues::Collect(const session::Session& session) {
  const session::QueueNotes* const notes = session.notes_if_any();
  const auto add = [&](uint32_t seat, uint64_t held, uint64_t cap) {
    const auto over = over_.find(seat);
    if (over == over_.end() || held == 0 || !cluster_.Serves(session.key)) return;
    if (portions_.IsDeclaredFor(session, *env_.tenants[seat].tenant)) cap = 0;
    const uint64_t bytes = std::min({held, cap, notes == nullptr ? UINT64_MAX : notes->tenant_cap});
    over->second.push_back({{session.slot(), session.token()}, 0, bytes, held - bytes});
  };
  if (session.budgeted()) add(session.tenant, session.held_bytes(), UINT64_MAX);
  if (session.portions() == nullptr) return;
  for (const auto& [seat, portion] : session.portions()->all())
    add(seat, portion.held[session::TenantPortions::kBytes], portion.tenant_cap);
}

bool TenantQueues::CollectSome() {
  for (const size_t end = std::min(slot_ + kSlice, sessions_.slots()); slot_ < end; ++slot_) {
    if (const session::Session* const session = sessions_.At(static_cast<SessionSlot>(slot_)))
      Collect(*session);
  }
  if (slot_ < sessions_.slots()) return false;
  slot_ = 0;
  return true;
}

bool TenantQueues::CanBeCut(const session::Session& session) const {
  const auto is_declared = [this](std::string_view group) {
    return groups::FindByGroup(env_.options, group) != nullptr;
  };
  return session.unsent_messages() > 0 && !session.Bounds(env_.limits).refuses &&
         !groups::WorksOnlyFor(subscriptions_, session, is_declared);
}

// The highest level that frees the excess, but hardly below the largest queue of another shard.
uint64_t TenantQueues::LevelOf(tenants::Seat* seat, uint64_t excess,
                               const std::vector<Queue>& queues) const {
  tenants::Tenant::Survey own{queues.empty() ? 0 : queues.front().bytes};
  for (const Queue& queue : queues)
    own.beyond_caps += queue.beyond_cap;
  const tenants::Tenant::Survey others = seat->tenant->ReportSurvey(env_.options.id, own);
  if (excess <= own.beyond_caps + others.beyond_caps) return UINT64_MAX;
  excess -= own.beyond_caps + others.beyond_caps;
  uint64_t level = others.largest - (others.largest / 16);
  uint64_t sum = 0;
  uint64_t count = 0;
  for (const Queue& queue : queues) {
    sum += queue.bytes;
    level = std::max(level, (sum - std::min(sum, excess)) / ++count);
  }
  return level;
}

void TenantQueues::CutLargest(uint32_t number, std::vector<Queue>* queues) {
  tenants::Seat* const seat = &env_.tenants[number];
  const UserKey holder = KeyOfUser(tenants::IdPrefixOf(seat->tenant->name()));
  for (const jobs::EndedSessions::Charged& each : ended_.charged()) {
    if (each.user != holder) continue;
    const uint64_t kept = each.refuses || each.declared ? each.bytes : 0;
    queues->push_back({{}, each.id, each.bytes - kept, kept});
  }
  std::ranges::sort(*queues, std::greater<>(), &Queue::bytes);
  const uint64_t excess = caps_.Report(number).excess;
  if (excess == 0) return;
  const uint64_t level = LevelOf(seat, excess, *queues);
  for (const Queue& queue : *queues) {
    if (queue.bytes <= level && (queue.beyond_cap == 0 || queue.ended != 0)) continue;
    const uint64_t keep = std::min(queue.bytes, level);
    if (queue.ended != 0) {
      seat->Count(tenants::kQuotaHits);
      ended_.Cut(queue.ended, keep, LimitHit::kTenantQueuedBytes);
    } else if (session::Session* const session = sessions_.Find(queue.session)) {
      caps_.Cap(session, number, keep);
      if (session->tenant == 0) {
        trimmer_.TrimPortions(*session, /*awaited=*/false);
      } else if (CanBeCut(*session)) {
        trimmer_.Cut(*session, keep, session::Room::kFullTenant);
      }
    }
  }
}

}  // namespace skein::shard
