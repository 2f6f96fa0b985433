#include "broker/shard/queues/portions.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/access/auth/topic_rules.h"
#include "broker/access/tenants/names.h"
#include "broker/mqtt/codec.h"
#include "broker/routing/topic.h"
#include "broker/session/queue_policy.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/queues/stored_queues.h"

namespace skein::shard::queues {

using session::Session;
using session::TenantPortions;

namespace {

// In a shared queue that refuses, a tenant may hold so many times what is still free.
constexpr uint64_t kTimesFree = 3;

TenantPortions& ProvidePortions(Session* session) {
  std::unique_ptr<TenantPortions>& portions = session->notes().portions;
  if (portions == nullptr) portions = std::make_unique<TenantPortions>();
  return *portions;
}

}  // namespace

std::string_view OwnersTopic(const mqtt::Message& message) {
  if (!auth::IsDeadLetterTopic(message.topic())) return message.topic();
  std::string_view properties = message.properties();
  std::string_view name;
  std::string_view topic;
  return mqtt::NextUserProperty(&properties, &name, &topic) ? topic : message.topic();
}

tenants::Seat& Portions::SeatAt(uint32_t number) {
  tenants::Seat& seat = env_.tenants[number];
  if (seat.budget == nullptr)
    seat.budget = quota_.budgets.Of(tenants::IdPrefixOf(seat.tenant->name()));
  return seat;
}

// A job of a queue that refuses must not be dropped, and a worker without the queue's rule cannot
// refuse it.
bool Portions::HasPortionFor(const Session& session, const routing::ShareRef* group) const {
  if (session.tenant != 0 || !session.recorded() || session.of_stream) return false;
  const DeclaredQueue* const queue = group == nullptr ? nullptr : env_.declared.Of(*group);
  return queue == nullptr || !session::QueueRefuses(*queue, env_.limits) || !session.of_client() ||
         session.Bounds(env_.limits).refuses;
}

Portions::SeatNumber Portions::SeatThatPays(uint32_t number, const mqtt::Message& message) const {
  const bool pays = number != 0 && std::in_range<SeatNumber>(number) &&
                    !env_.tenants[number].tenant->IsErased(message.received_at());
  return pays ? static_cast<SeatNumber>(number) : SeatNumber{0};
}

Portions::SeatNumber Portions::OpenIfOfTenant(Session& session, const mqtt::Message& message,
                                              const routing::ShareRef* group) {
  if (!HasPortionFor(session, group)) return 0;
  const SeatNumber seat = SeatThatPays(env_.tenants.OfTopic(OwnersTopic(message)), message);
  if (seat == 0) return 0;
  if (session.portions() == nullptr && session.stored.messages > 0) CountLater(&session);
  ProvidePortions(&session).Open(seat, SeatAt(seat).budget);
  return seat;
}

Portions::SeatNumber Portions::Find(const Session& session,
                                    const session::StoredDelivery& entry) const {
  if (!HasPortionFor(session, &entry.share)) return 0;
  const SeatNumber seat =
      SeatThatPays(env_.tenants.FindByTopic(OwnersTopic(*entry.message)), *entry.message);
  const Portion* const portion = session.portions()->Find(seat);
  return portion != nullptr && portion->held[Measure::kMessages] > 0 ? seat : SeatNumber{0};
}

void Portions::OnStored(const Session& session, const session::Delivery& delivery) {
  TenantPortions& portions = *session.portions();
  if (!portions.Counts(delivery.sequence)) return;
  Portion& portion = *portions.Find(delivery.portion);
  if (portion.held[Measure::kMessages] == 0 && portions.counted())
    portion.first = delivery.sequence;
  portions.Add(delivery.portion, delivery.cost);
}

void Portions::OnRemoved(const Session& session, const session::StoredDelivery& entry) const {
  if (entry.packet_id == 0 && session.portions()->Counts(entry.sequence))
    session.portions()->Remove(Find(session, entry), entry.cost);
}

void Portions::OnReturned(Session& session, const session::StoredDelivery& entry) {
  const SeatNumber seat = Open(session, *entry.message, &entry.share);
  TenantPortions* const portions = session.portions();
  if (portions == nullptr) return;
  uint64_t& first = seat == 0 ? portions->first_of_rest : portions->Find(seat)->first;
  first = std::min(first, entry.sequence);
  if (seat != 0 && portions->Counts(entry.sequence)) portions->Add(seat, entry.cost);
}

void Portions::OnUnloaded(const Session& session) {
  session.portions()->first_of_rest = 0;
  for (auto& [seat, portion] : session.portions()->all())
    portion.first = 0;
}

void Portions::OnStoreEmpty(const Session& session) {
  if (session.portions()->total()[Measure::kMessages] > session.waiting_messages())
    CountMemoryOnly(session);
}

void Portions::CountMemoryOnly(const Session& session) {
  TenantPortions& portions = *session.portions();
  portions.Clear();
  if (session.outbound_if_any() == nullptr) return;
  session.outbound_if_any()->ForEach([&portions](const session::Delivery& each, PacketId sent_as) {
    if (sent_as == 0 && each.portion != 0) portions.Add(each.portion, each.cost);
    return true;
  });
}

void Portions::Disown(Session* session, SeatNumber seat) {
  session->portions()->Clear(seat);
  if (session->outbound_if_any() != nullptr) session->outbound().ForgetPortion(seat);
}

// --- a queue that was loaded ---

bool Portions::SubscribesToTenants(const Session& session, std::string_view prefix) const {
  return std::ranges::any_of(session.subscriptions, [&](const auto& each) {
    const std::string_view filter =
        routing::ParseFilter(subscriptions_.text(each.first)).topic_filter;
    return env_.tenants.MayMatchTenant(filter) && (prefix.empty() || !filter.starts_with(prefix));
  });
}

void Portions::MarkUncounted(Session* session) {
  TenantPortions& portions = ProvidePortions(session);
  CountMemoryOnly(*session);
  portions.uncounted_from = FirstStored(*session);
  portions.uncounted_last = session->last_sequence();
}

void Portions::CountLater(Session* session) {
  if (uncounted_.size() >= tidy_at_) {
    std::erase_if(uncounted_,
                  [this](const SessionRef& ref) { return sessions_.Find(ref) == nullptr; });
    tidy_at_ = 2 * (uncounted_.size() + 1);
  }
  uncounted_.push_back({session->slot(), session->token()});
  if (env_.tenants.used()) MarkUncounted(session);
}

void Portions::OnRestored(Session* session) {
  if (session->of_stream) return;
  if (session->tenant == 0 && (!session->of_client() || SubscribesToTenants(*session, {})))
    CountLater(session);
}

std::vector<Session*> Portions::TakeUncounted() {
  std::vector<Session*> uncounted;
  if (uncounted_.empty() || !env_.tenants.KnowsAll()) return uncounted;
  for (const SessionRef& ref : std::exchange(uncounted_, {})) {
    Session* const session = sessions_.Find(ref);
    if (session == nullptr || session->stored.messages == 0) continue;
    if (session->portions() == nullptr || session->portions()->uncounted_last == 0)
      MarkUncounted(session);
    uncounted.push_back(session);
  }
  return uncounted;
}

void Portions::CountPage(Session& session, const std::vector<session::StoredDelivery>& entries,
                         uint64_t next) {
  TenantPortions& portions = *session.portions();
  for (const session::StoredDelivery& entry : entries) {
    if (portions.Counts(entry.sequence) || !StillWaits(session, entry)) continue;
    const SeatNumber seat = Open(session, *entry.message, &entry.share);
    if (seat == 0) continue;
    portions.Add(seat, entry.cost);
    if (env_.ports.placement != nullptr) env_.tenants[seat].inherited_bytes += entry.cost;
  }
  portions.uncounted_from = std::max(portions.uncounted_from, next);
}

// --- who gives way ---

Portions::Amount Portions::HeldBy(const Session& session, SeatNumber seat) {
  TenantPortions& portions = *session.portions();
  if (seat != 0) return portions.Find(seat)->held;
  const Amount& total = portions.total();
  if (session.unsent_messages() <= total[Measure::kMessages]) return {};
  const session::Outbound* const outbound = session.outbound_if_any();
  const uint64_t bytes =
      session.stored.bytes + (outbound == nullptr ? 0 : outbound->queued_bytes());
  return {session.unsent_messages() - total[Measure::kMessages],
          bytes - std::min(bytes, total[Measure::kBytes])};
}

session::Room Portions::WhyRefuses(const Session& session, SeatNumber seat, const Amount& more,
                                   const Amount& slack) const {
  using session::Room;
  const Portion& portion = *session.portions()->Find(seat);
  const auto own = [&](Measure measure) {
    return std::max(portion.held[measure] + more[measure], slack[measure]) - slack[measure];
  };
  if (own(Measure::kBytes) > portion.limit()) return BoundOf(session, portion);
  const auto is_short = [&](Measure measure, uint64_t held, uint64_t bound) {
    return own(measure) / kTimesFree > bound - std::min(bound, held + more[measure]);
  };
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  Room bound = Room::kFree;
  if (is_short(Measure::kBytes, session.held_bytes(), bounds.bytes)) bound = bounds.bytes_bound;
  if (is_short(Measure::kMessages, session.unsent_messages(), bounds.messages)) bound = Room::kFull;
  return bound != Room::kFree && ServesOthers(session, *env_.tenants[seat].tenant) ? bound
                                                                                   : Room::kFree;
}

bool Portions::IsMixed(const Session& session) {
  const TenantPortions& portions = *session.portions();
  return !portions.counted() ||
         portions.occupied() + (HeldBy(session, 0)[Measure::kMessages] > 0 ? 1 : 0) > 1;
}

bool Portions::IsLargest(const Session& session, SeatNumber seat, Measure measure) {
  const uint64_t most = std::max(session.portions()->Most(measure), HeldBy(session, 0)[measure]);
  return HeldBy(session, seat)[measure] >= most - (most / 16);
}

bool Portions::IsDeclaredFor(const Session& session, const tenants::Tenant& tenant) const {
  if (!session.of_queue()) return false;
  const DeclaredQueue* const queue =
      FindQueue(env_.options.queues, session::QueueNameOf(session.client_id()));
  return queue != nullptr && tenants::OwnsQueue(tenant.prefix(), *queue);
}

bool Portions::ServesOthers(const Session& session, const tenants::Tenant& tenant) const {
  if (session.of_dead_letters()) return !SharedFilterOf(session).empty();
  return IsMixed(session) || SubscribesToTenants(session, tenant.prefix());
}

std::string_view Portions::SharedFilterOf(const Session& letters) const {
  const DeclaredQueue* const queue =
      FindQueue(env_.options.queues, session::QueueNameOf(letters.client_id()));
  const std::string_view from = queue == nullptr ? std::string_view() : queue->from;
  const bool shared = !from.starts_with('$') && env_.tenants.MayMatchTenant(from) &&
                      env_.tenants.WithoutPrefix(from).size() == from.size();
  return shared ? from : std::string_view();
}

}  // namespace skein::shard::queues
