#include "broker/shard/inspect/fullest_queues.h"

#include <algorithm>
#include <bit>

#include "broker/shard/inspect/client_scan.h"
#include "broker/shard/inspect/dropping_client.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/queues/delivery_policy.h"
#include "broker/shard/queues/drop_report.h"

namespace skein::shard::inspect {
namespace {

using session::Session;

uint64_t MillionthsOf(uint64_t used, uint64_t most) {
  return static_cast<uint64_t>(1e6 * static_cast<double>(used) /
                               static_cast<double>(std::max<uint64_t>(most, 1)));
}

// A queue that is closed by its dead letters is not the cause, and neither is a full disk.
bool IsFullAndRefuses(const Session& session) {
  const session::QueueNotes* const notes = session.notes_if_any();
  if (session.fullness == routing::Fullness::kQueue)
    return notes == nullptr || !notes->dead_letters_full;
  return session.portions() != nullptr &&
         std::ranges::any_of(session.portions()->all(),
                             [](const auto& each) { return each.second.refused; });
}

// A shared queue counts towards a tenant's quota with that tenant's portion.
uint64_t BytesOfTenant(const Session& session, uint32_t seat) {
  if (seat == session.tenant) return session.held_bytes();
  if (session.portions() == nullptr) return 0;
  const auto* const portion = session.portions()->Find(static_cast<session::SeatNumber>(seat));
  return portion == nullptr ? 0 : portion->held[session::TenantPortions::kBytes];
}

// Dead letters may be dropped. A queue that drops already is a DroppingClient.
bool IsSilent(const Session& session, const session::QueueBounds& bounds, TimeMs now) {
  if (bounds.refuses) return false;
  const session::QueueNotes* const notes = session.notes_if_any();
  return QueueKindOf(session.client_id()) == QueueKind::kDeadLetters ||
         (notes != nullptr && notes->dropped > 0 &&
          now < notes->dropped_at + DroppingClient::kLatelyMs);
}

void SetLimit(LimitHit limit, uint64_t used, uint64_t most, QueueLoad* load) {
  load->limit = limit;
  load->used = used;
  load->most = most;
}

// Streams give way before any queue is full, so their bytes count as room.
void SetQuota(LimitHit limit, const QueueBudgets& budgets, QueueLoad* load) {
  const uint64_t used = budgets.node().used();
  SetLimit(limit, used - std::min(used, budgets.node().streams().bytes), budgets.level(), load);
}

void SetQuota(const tenants::Tenant& tenant, QueueLoad* load) {
  const uint64_t used = tenant.figures()[tenants::kQueuedBytes];
  SetLimit(LimitHit::kTenantQueuedBytes, used - std::min(used, tenant.stream_bytes()),
           tenant.quota(tenants::Quota::kQueuedBytes), load);
}

}  // namespace

uint64_t RoughSize(uint64_t size) {
  constexpr int kKeptBits = 4;
  const int cut = std::max(64 - std::countl_zero(size) - kKeptBits, 0);
  return size >> cut << cut;
}

void QueueLoads::Merge(const QueueLoads& other) {
  queues.insert(queues.end(), other.queues.begin(), other.queues.end());
  for (const auto& [holder, bytes] : other.held)
    held[holder] += bytes;
  for (const auto& [holder, bytes] : other.exempt)
    exempt[holder] += bytes;
  placement += other.placement;
}

void FullestQueues::Count(const Session& session, const ShardState& state) {
  const uint64_t bytes = session.held_bytes();
  if (bytes == 0) return;
  const session::QueueBounds bounds = session.Bounds(state.env.limits);
  if (IsFullAndRefuses(session)) {
    Offer(kRefusing, 0, session, &session);
  } else if (bounds.refuses ||
             (!session.of_client() && !IsSilent(session, bounds, state.env.now))) {
    // A session that drops at a bound of its own is meant to reach that bound.
    if (bounds.messages != Limits::kAnyMessages)
      Offer(kMessages, MillionthsOf(session.unsent_messages(), bounds.messages), session, &session);
    if (bounds.bytes != Limits::kAnyBytes && session::IsOwnBound(bounds.bytes_bound))
      Offer(kBytes, MillionthsOf(bytes, bounds.bytes), session, &session);
  }
  if (session.portions() != nullptr) {
    for (const auto& [seat, portion] : session.portions()->all())
      CountForTenant(session, seat, state);
  }
  if (session.of_connector()) Offer(kConnectors, 0, session, &session);
  if (!session.budgeted()) return;
  if (session.holder().empty()) {
    anonymous_bytes_ += session.weight();
    return Offer(kAnonymous, 0, session, nullptr);
  }
  const session::QueueBudget& budget = session.budget();
  Offer(kUsers, budget.counted(), session, &budget);
  if (budget.limit() != UINT64_MAX)
    Offer(kShares, MillionthsOf(budget.charged(), budget.limit()), session, &budget);
  CountForTenant(session, session.tenant, state);
}

void FullestQueues::CountForTenant(const Session& session, uint32_t seat, const ShardState& state) {
  if (seat == 0 || BytesOfTenant(session, seat) == 0) return;
  const tenants::Tenant* const tenant = state.env.tenants[seat].tenant.get();
  const uint64_t most = tenant->quota(tenants::Quota::kQueuedBytes);
  if (most == 0) return;
  const DeclaredQueue* const queue =
      session.of_queue()
          ? FindQueue(state.env.options.queues, session::QueueNameOf(session.client_id()))
          : nullptr;
  if (queue != nullptr && tenants::OwnsQueue(tenant->prefix(), *queue)) {
    exempt_[tenants::IdPrefixOf(tenant->name())] += BytesOfTenant(session, seat);
    return;
  }
  const uint64_t held =
      seat == session.tenant ? session.budget().counted() : BytesOfTenant(session, seat);
  Offer(kTenants, MillionthsOf(held, most), session, tenant, seat);
}

void FullestQueues::Offer(List list, uint64_t urgency, const Session& session, const void* holder,
                          uint32_t seat) {
  std::vector<Entry>& entries = lists_[list];
  const Entry entry{{RoughSize(urgency), RoughSize(session.held_bytes()), session.client_hash()},
                    holder,
                    {session.slot(), session.token()},
                    seat};
  if (entries.size() == kKept && entry.rank < entries.back().rank) return;
  const auto place =
      std::ranges::find_if(entries, [&](const Entry& each) { return each.rank < entry.rank; });
  entries.insert(place, entry);
  size_t of_holder = 0;
  const auto surplus = std::ranges::find_if(entries, [&](const Entry& each) {
    return each.holder == holder && ++of_holder > kKeptOfHolder;
  });
  if (surplus != entries.end()) entries.erase(surplus);
  if (entries.size() > kKept) entries.pop_back();
}

QueueLoad FullestQueues::LoadOf(List list, const Session& session, uint32_t seat,
                                const ShardState& state) {
  const session::QueueBounds bounds = session.Bounds(state.env.limits);
  QueueLoad load{{session.client_id(), std::string(session.user_name()), session.listed_messages(),
                  session.held_bytes(), OfflineSince(session)}};
  load.holder = session.of_connector() ? std::string_view(session.client_id()) : session.holder();
  if (const session::Outbound* const outbound = session.outbound_if_any())
    load.messages += outbound->in_flight();
  load.part = load.bytes;
  load.refuses = bounds.refuses;
  load.chosen = IsFullAndRefuses(session);
  load.refusing = load.chosen;
  load.silent = IsSilent(session, bounds, state.env.now);
  if (list == kRefusing) {
    SetLimit(queues::ReachedLimit(session, state.env.limits), load.bytes, load.bytes, &load);
  } else if (list == kMessages) {
    SetLimit(LimitHit::kMaxQueuedMessages, session.unsent_messages(), bounds.messages, &load);
  } else if (list == kBytes) {
    SetLimit(publish::WhyFull(bounds.bytes_bound).limit, load.bytes, bounds.bytes, &load);
  } else if (list == kShares) {
    SetLimit(LimitHit::kMaxUserQueued, session.budget().charged(), session.budget().limit(), &load);
  } else if (list == kTenants) {
    const tenants::Tenant& tenant = *state.env.tenants[seat].tenant;
    SetQuota(tenant, &load);
    load.holder = tenants::IdPrefixOf(tenant.name());
    load.part = BytesOfTenant(session, seat);
  } else if (list == kConnectors) {
    SetQuota(LimitHit::kMaxTotalConnectorBytes, state.quota.connector_budgets, &load);
  } else {
    SetQuota(LimitHit::kMaxTotalQueuedBytes, state.quota.budgets, &load);
    load.refuses = session.RefusesAtQuota(state.env.limits);
    load.refusing |= session.fullness == routing::Fullness::kNode;
  }
  load.key = queues::KeyOfQueueBound(load.limit, session.rule);
  return load;
}

QueueLoads FullestQueues::Take(const ShardState& state) const {
  QueueLoads loads{{}, {{"", anonymous_bytes_}}, state.cluster.moves(), exempt_};
  for (session::PartitionId id = 0; id < state.env.options.partitions; ++id)
    loads.placement += state.cluster.IsServedHere(id) ? 1 : 0;
  for (size_t list = 0; list < lists_.size(); ++list) {
    for (const Entry& entry : lists_[list]) {
      const Session* const session = state.sessions.Find(entry.session);
      if (session == nullptr || (list == kTenants && BytesOfTenant(*session, entry.seat) == 0))
        continue;
      if ((list == kShares || list == kUsers) && !session->budgeted()) continue;
      QueueLoad load = LoadOf(static_cast<List>(list), *session, entry.seat, state);
      if (list == kUsers) loads.held[load.holder] = session->budget().counted();
      if (list == kConnectors) loads.held[load.holder] = load.bytes;
      // A queue that refuses is shown only at the limit that it has reached.
      if (load.chosen == (list == kRefusing)) loads.queues.push_back(std::move(load));
    }
  }
  return loads;
}

}  // namespace skein::shard::inspect
