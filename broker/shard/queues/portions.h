// Counts the messages in a shared queue to the tenants of their topics.
//
// Purpose: keeps the session::TenantPortions of each durable queue that has no tenant of its own,
// and says which portion is the largest. The messages without a tenant are a portion too, the rest,
// with the seat 0. Thread: confined to the shard. Source of the rules: docs/adr/0048.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/session/session.h"
#include "broker/session/store.h"
#include "broker/session/tenant_portions.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/kernel/quota.h"
#include "broker/shard/kernel/session_table.h"
#include "broker/shard/kernel/uses.h"

namespace skein::shard::queues {

// Returns the topic that tells whose the message is. A connector's dead letter names that of its
// message.
std::string_view OwnersTopic(const mqtt::Message& message);

class Portions : private Uses<Env, SessionTable, SubscriptionTable, Quota> {
 public:
  using Amount = session::TenantPortions::Amount;
  using Measure = session::TenantPortions::Measure;
  using Portion = session::TenantPortions::Portion;
  using SeatNumber = session::SeatNumber;

  explicit Portions(Uses uses) : Uses(uses) {}

  // The seat, with its budget.
  tenants::Seat& SeatAt(uint32_t number);
  // Returns the seat whose portion the message would be in, and opens that portion; 0: the rest.
  SeatNumber Open(session::Session& session, const mqtt::Message& message,
                  const routing::ShareRef* group) {
    return env_.tenants.used() ? OpenIfOfTenant(session, message, group) : SeatNumber{0};
  }
  // The same for a message that is in the queue.
  SeatNumber Find(const session::Session& session, const session::StoredDelivery& entry) const;

  // --- messages in the store only. Those in memory are counted by session::Outbound. Each needs
  // Session::portions().
  static void OnStored(const session::Session& session, const session::Delivery& delivery);
  void OnRemoved(const session::Session& session, const session::StoredDelivery& entry) const;
  // A lent job waits again.
  void OnReturned(session::Session& session, const session::StoredDelivery& entry);
  // The session's memory has returned to the store.
  static void OnUnloaded(const session::Session& session);
  // What is still counted for the store was an estimate.
  static void OnStoreEmpty(const session::Session& session);

  // The messages of a tenant that is being deleted stay in the queue, as part of the rest.
  static void Disown(session::Session* session, SeatNumber seat);

  // --- a queue that was loaded
  void OnRestored(session::Session* session);
  // Returns those whose stored messages can be counted from now on.
  std::vector<session::Session*> TakeUncounted();
  // next: where the page ends.
  void CountPage(session::Session& session, const std::vector<session::StoredDelivery>& entries,
                 uint64_t next);

  // --- who gives way. Each needs Session::portions().
  static Amount HeldBy(const session::Session& session, SeatNumber seat);
  // Returns the bound that Portion::limit() stands for.
  static session::Room BoundOf(const session::Session& session, const Portion& portion) {
    if (portion.tenant_cap <= portion.cap) return session::Room::kFullTenant;
    return session.of_connector() ? session::Room::kConnectorGivesWay : session::Room::kGivesWay;
  }
  // For a queue that refuses. Returns the bound at which the tenant gets no room for `more`,
  // or kFree. slack: so much of the portion is not counted.
  session::Room WhyRefuses(const session::Session& session, SeatNumber seat, const Amount& more,
                           const Amount& slack = {}) const;
  // Returns true if more than one portion may have messages.
  static bool IsMixed(const session::Session& session);
  // Sizes within a sixteenth count as equal.
  static bool IsLargest(const session::Session& session, SeatNumber seat, Measure measure);
  // Returns true if it is a declared queue of this tenant. Only its own bounds limit such a queue.
  bool IsDeclaredFor(const session::Session& session, const tenants::Tenant& tenant) const;
  // Returns true if the session also subscribes to topics of tenants other than this one.
  bool ServesOthers(const session::Session& session, const tenants::Tenant& tenant) const;
  // Takes the dead letters of a declared queue. Returns the queue's filter if that can match the
  // topics of several tenants, else an empty text.
  std::string_view SharedFilterOf(const session::Session& letters) const;

 private:
  SeatNumber OpenIfOfTenant(session::Session& session, const mqtt::Message& message,
                            const routing::ShareRef* group);
  // number: of the seat of the message's topic. Returns 0 if the message has outlived its tenant.
  SeatNumber SeatThatPays(uint32_t number, const mqtt::Message& message) const;
  // Counts the messages in memory anew, and none in the store.
  static void CountMemoryOnly(const session::Session& session);
  void CountLater(session::Session* session);
  static void MarkUncounted(session::Session* session);
  bool HasPortionFor(const session::Session& session, const routing::ShareRef* group) const;
  // prefix: filters that begin with it do not count; empty: all count.
  bool SubscribesToTenants(const session::Session& session, std::string_view prefix) const;

  std::vector<SessionRef> uncounted_;  // they wait until the node knows its tenants
  size_t tidy_at_ = 0;
};

}  // namespace skein::shard::queues
