#include "broker/shard/queues/tenant_caps.h"

#include <algorithm>
#include <utility>

#include "broker/access/auth/topic_rules.h"
#include "broker/base/check.h"

namespace skein::shard::queues {

using publish::Judgement;
using publish::Verdict;
using session::Room;
using session::SeatNumber;
using session::Session;

namespace {

// While the trimmer reads, a queue takes a sixteenth and so much more than its bound.
constexpr Portions::Amount kOverrun = {4'096, uint64_t{2} << 20};
constexpr TimeMs kMarksSpreadMs = 1'000;  // then every node that is in reach has them
// Stands for the shared queues where the overdraft is divided among a tenant's queues.
constexpr uint64_t kSharedQueues = 16;

bool OutrunsTrimmer(uint64_t held, uint64_t bound, Portions::Measure measure) {
  return held > bound && held - bound > (bound / 16) + kOverrun[measure];
}

Judgement DropAt(Room bound) {
  return {Verdict::kDrop, publish::WhyFull(bound).reason, bound};
}

}  // namespace

// --- the tenant's quota ---

tenants::Tenant::Queues TenantCaps::Report(uint32_t seat) {
  tenants::Seat& own = portions_.SeatAt(seat);
  const tenants::Tenant::Queues queues = own.tenant->ReportQueues(
      env_.options.id, own.queued_bytes(), std::exchange(own.inherited_bytes, 0));
  own.overdrawn = queues.overdrawn;
  own.report_at = own.queued_bytes() + (own.tenant->overdraft() / env_.options.count);
  return queues;
}

bool TenantCaps::IsOverdrawn(uint32_t seat) {
  const tenants::Seat& own = portions_.SeatAt(seat);
  if (own.queued_bytes() > own.report_at) Report(seat);
  return own.overdrawn;
}

// The node's queues give way too slowly, and it would soon refuse all publishers.
bool TenantCaps::FloodsNode(uint32_t seat) {
  const QueueBudgets& node = quota_.budgets;
  return node.far_over_quota() &&
         portions_.SeatAt(seat).queued_bytes() > node.used() / 2 / env_.options.count;
}

// A queue that refuses, and serves no other tenant, is capped as a whole. So its routes are marked,
// and publishers are refused before any delivery.
void TenantCaps::Cap(Session* session, uint32_t seat, uint64_t bytes) {
  if (portions_.IsDeclaredFor(*session, *env_.tenants[seat].tenant)) return;
  const bool whole =
      session->tenant != 0 || (session->Bounds(env_.limits).refuses &&
                               !portions_.ServesOthers(*session, *env_.tenants[seat].tenant));
  session::TenantPortions* const portions = session->portions();
  auto* const portion =
      portions == nullptr ? nullptr : portions->Find(static_cast<SeatNumber>(seat));
  SKEIN_CHECK(whole || portion != nullptr);
  uint64_t& cap = whole ? session->notes().tenant_cap : portion->tenant_cap;
  if (cap <= bytes) return;
  if (std::exchange(cap, bytes) == UINT64_MAX) {
    Capped& capped = capped_[seat];
    if (capped.sessions.size() >= capped.tidy_at) {
      std::erase_if(capped.sessions,
                    [this](const SessionRef& ref) { return sessions_.Find(ref) == nullptr; });
      capped.tidy_at = 2 * (capped.sessions.size() + 1);
    }
    capped.sessions.push_back({session->slot(), session->token()});
  }
  env_.tenants.NoteHit(&env_.tenants[seat], tenants::Quota::kQueuedBytes, session->client_id());
  whole ? quota_.Review(*session) : quota_.ReviewPortions(*session);
}

void TenantCaps::LiftCaps(uint32_t seat) {
  const auto capped = capped_.extract(seat);
  if (capped.empty()) return;
  for (const SessionRef& ref : capped.mapped().sessions) {
    Session* const session = sessions_.Find(ref);
    if (session == nullptr) continue;
    session->notes().tenant_cap = UINT64_MAX;
    if (session::TenantPortions* const portions = session->portions()) {
      if (Portions::Portion* const portion = portions->Find(static_cast<SeatNumber>(seat)))
        portion->tenant_cap = UINT64_MAX;
    }
    quota_.Review(*session);
  }
}

// --- one message ---

Judgement TenantCaps::Judge(Session& session, const mqtt::Message& message,
                            const routing::ShareRef* group, bool spared, Judgement judgement) {
  if (!session.recorded() ||
      (judgement.verdict != Verdict::kQueue && judgement.room == Room::kFree))
    return judgement;
  const SeatNumber portion = portions_.Open(session, message, group);
  if (const uint32_t seat = session.tenant != 0 ? session.tenant : portion; seat != 0) {
    // A queue below an even part of the overdraft is not among the tenant's largest.
    const tenants::Tenant& tenant = *env_.tenants[seat].tenant;
    const uint64_t even = tenant.overdraft() / (tenant.sessions + kSharedQueues);
    const uint64_t held = portion == 0
                              ? session.held_bytes()
                              : Portions::HeldBy(session, portion)[Portions::Measure::kBytes];
    const bool large = held + message.cost() > even;
    if (large && FloodsNode(seat) && !session.RefusesAtQuota(env_.limits) && session.budgeted())
      return DropAt(Room::kGivesWay);
    if (IsOverdrawn(seat) && large) {
      Cap(&session, seat, std::max(held, even));
      if (judgement.verdict == Verdict::kQueue && portion == 0)
        judgement = publish::JudgeQueueing(session, message, env_.limits, /*disk_full=*/false);
    }
  }
  if (session.portions() == nullptr) return judgement;
  const bool refuses = session.Bounds(env_.limits).refuses;
  // The broker repeats a refused message of its own, such as a presence event, before all others.
  if (refuses && auth::IsEventTopic(message.topic())) return judgement;
  if (portion != 0) {
    const Room bound = refuses ? RoomInRefusing(session, portion, message, spared)
                               : RoomInDropping(session, portion, message.cost());
    if (bound != Room::kFree) return DropAt(bound);
  }
  return judgement.room == Room::kFree ? judgement
                                       : JudgeAtBound(session, portion, message.cost(), judgement);
}

// Marks on routes keep publishers away from a full portion. What still comes when all nodes have
// them cannot wait: a will, the session's own message, or an outbox, which would hold up the other
// tenants' messages. So those get some more room.
Room TenantCaps::RoomInRefusing(Session& session, SeatNumber seat, const mqtt::Message& message,
                                bool spared) {
  const uint64_t cost = message.cost();
  if (portions_.WhyRefuses(session, seat, {2, 2 * cost}) == Room::kFree) return Room::kFree;
  const Portions::Portion& portion = *session.portions()->Find(seat);
  if (!portion.refused) quota_.ReviewPortions(session);
  spared |= portion.refused && env_.now >= portion.refused_at + kMarksSpreadMs &&
            message.qos() != Qos::kAtMostOnce;
  spared |= message.client_hash() == session.client_hash();
  return portions_.WhyRefuses(session, seat, {1, cost}, spared ? kOverrun : Portions::Amount());
}

Room TenantCaps::RoomInDropping(Session& session, SeatNumber seat, uint64_t cost) {
  const Portions::Portion& portion = *session.portions()->Find(seat);
  const uint64_t held = portion.held[Portions::Measure::kBytes];
  if (held + cost <= portion.limit()) return Room::kFree;
  if (!session.Bounds(env_.limits).drops_oldest || cost > portion.limit() ||
      OutrunsTrimmer(held, portion.limit(), Portions::Measure::kBytes))
    return Portions::BoundOf(session, portion);
  trimmer_.TrimPortions(session, /*awaited=*/false);
  return Room::kFree;
}

Judgement TenantCaps::JudgeAtBound(Session& session, SeatNumber seat, uint64_t cost,
                                   const Judgement& judgement) {
  using Measure = Portions::Measure;
  const Room room = judgement.room;
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  const bool alone =
      !Portions::IsMixed(session) &&
      Portions::HeldBy(session, seat)[Measure::kMessages] == session.unsent_messages();
  if (alone || session.Refuses(room, env_.limits) || cost > bounds.bytes ||
      !QueueTrimmer::ChoosesTenants(session))
    return judgement;
  const bool counted = session.portions()->counted();
  const bool largest =
      counted && Portions::IsLargest(session, seat,
                                     room == Room::kFull ? Measure::kMessages : Measure::kBytes);
  const bool outruns =
      OutrunsTrimmer(session.unsent_messages(), bounds.messages, Measure::kMessages) ||
      OutrunsTrimmer(session.held_bytes(), bounds.bytes, Measure::kBytes);
  if ((largest && !bounds.drops_oldest) || (outruns && (largest || !counted))) return DropAt(room);
  trimmer_.CutBack(session, room);
  return {Verdict::kQueue};
}

}  // namespace skein::shard::queues
