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
    CutLargest(&env_.tenants[seat], &queues);
  quota_.budgets.node().WakeAll();  // the largest queue may be on an idle shard
  look_at_ = std::max(look_at_, env_.now) + static_cast<TimeMs>(sessions_.slots() / kSlice);
  next_at_ = look_at_;
  return true;
}

tenants::Tenant::Queues TenantQueues::Report(tenants::Seat* seat) {
  if (seat->budget == nullptr)
    seat->budget = quota_.budgets.Of(tenants::IdPrefixOf(seat->tenant->name()));
  return seat->tenant->ReportQueues(env_.options.id, seat->budget->counted(),
                                    std::exchange(seat->inherited_bytes, 0));
}

void TenantQueues::Look() {
  for (uint32_t number = 1; number <= env_.tenants.last(); ++number) {
    tenants::Seat& seat = env_.tenants[number];
    if (seat.tenant == nullptr) continue;
    const tenants::Tenant::Queues queues = Report(&seat);
    if (queues.roomy || seat.sessions == 0) LiftCaps(number);
    if (seat.budget->used > 0) {
      if (queues.excess > 0) over_.try_emplace(number);
    } else if (seat.sessions == 0 && std::ranges::max(seat.next_warning) <= env_.now) {
      env_.tenants.Release(number);
    }
  }
}

bool TenantQueues::CollectSome() {
  for (const size_t end = std::min(slot_ + kSlice, sessions_.slots()); slot_ < end; ++slot_) {
    session::Session* const session = sessions_.At(static_cast<SessionSlot>(slot_));
    const auto over = session == nullptr ? over_.end() : over_.find(session->tenant);
    if (over == over_.end() || !session->budgeted() || session->held_bytes() == 0 ||
        !cluster_.Serves(session->key))
      continue;
    const session::QueueNotes* const notes = session->notes_if_any();
    const uint64_t held = session->held_bytes();
    const uint64_t bytes = notes == nullptr ? held : std::min(held, notes->tenant_cap);
    over->second.push_back({{session->slot(), session->token()}, 0, bytes, held - bytes});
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

void TenantQueues::CutLargest(tenants::Seat* seat, std::vector<Queue>* queues) {
  const UserKey holder = KeyOfUser(tenants::IdPrefixOf(seat->tenant->name()));
  for (const groups::EndedSessions::Charged& each : ended_.charged()) {
    if (each.user != holder) continue;
    const uint64_t kept = each.refuses || each.declared ? each.bytes : 0;
    queues->push_back({{}, each.id, each.bytes - kept, kept});
  }
  std::ranges::sort(*queues, std::greater<>(), &Queue::bytes);
  const uint64_t excess = Report(seat).excess;
  if (excess == 0) return;
  const uint64_t level = LevelOf(seat, excess, *queues);
  for (const Queue& queue : *queues) {
    if (queue.bytes <= level && (queue.beyond_cap == 0 || queue.ended != 0)) continue;
    const uint64_t keep = std::min(queue.bytes, level);
    if (queue.ended != 0) {
      seat->Count(tenants::kQuotaHits);
      ended_.Cut(queue.ended, keep, LimitHit::kTenantQueuedBytes);
    } else if (session::Session* const session = sessions_.Find(queue.session)) {
      Cap(session, keep);
      if (CanBeCut(*session)) trimmer_.Cut(*session, keep, session::Room::kFullTenant);
    }
  }
}

void TenantQueues::Cap(session::Session* session, uint64_t bytes) {
  uint64_t& cap = session->notes().tenant_cap;
  if (cap <= bytes) return;
  if (cap == UINT64_MAX) {
    std::vector<SessionRef>& capped = capped_[session->tenant];
    if (capped.size() > 2 * env_.tenants[session->tenant].sessions)
      std::erase_if(capped, [this](const SessionRef& ref) { return !sessions_.Find(ref); });
    capped.push_back({session->slot(), session->token()});
  }
  cap = bytes;
  env_.tenants.NoteHit(&env_.tenants[session->tenant], tenants::Quota::kQueuedBytes,
                       session->client_id());
  quota_.Review(*session);
}

void TenantQueues::LiftCaps(uint32_t seat) {
  const auto capped = capped_.extract(seat);
  if (capped.empty()) return;
  for (const SessionRef& ref : capped.mapped()) {
    if (session::Session* const session = sessions_.Find(ref)) {
      session->notes().tenant_cap = UINT64_MAX;
      quota_.Review(*session);
    }
  }
}

}  // namespace skein::shard
