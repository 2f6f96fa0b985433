// The tenants as one shard sees them.
//
// Purpose: a tenant with sessions or queued messages on the shard has a seat, which Session::tenant
// names by its number. So a message reaches its tenant's prefix, rates and counters without a
// lookup or a lock. Owner and thread: Env, confined to the shard. Limits: one warning for each seat
// and quota in kWarnEveryMs. Shards that admit clients at the same instant can exceed a quota by
// one each.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/access/auth/authenticator.h"
#include "broker/access/auth/principal.h"
#include "broker/access/tenants/tenant.h"
#include "broker/base/log.h"
#include "broker/mqtt/packets.h"
#include "broker/session/session.h"

namespace skein::tenants {

class Registry;

struct Seat {
  void Count(Figure figure, uint64_t amount = 1) const { (*counters)[figure].Add(amount); }
  // Bytes of its messages in the shard's queues. Needs `budget`.
  uint64_t queued_bytes() const { return budget->counted() + budget->in_portions; }

  std::shared_ptr<Tenant> tenant;  // null: the seat is free
  Tenant::Counters* counters = nullptr;
  uint64_t sessions = 0;
  uint64_t inherited_bytes = 0;  // see Tenant::ReportQueues()
  std::shared_ptr<session::QueueBudget> budget = {};
  // As the tenant answered the last report. The next one is due at `report_at` queued bytes.
  bool overdrawn = false;
  uint64_t report_at = 0;
  std::array<TimeMs, kQuotas.size()> next_warning = {};
};

class Seats {
 public:
  static constexpr TimeMs kWarnEveryMs = 10'000;

  // registry: null if the node has no tenants. now: the shard's time.
  Seats(Registry* registry, ShardId shard, Logger* log, const TimeMs* now);

  // --- seats; their numbers begin at 1. A reference is valid until the next seat is taken.
  bool empty() const { return numbers_.empty(); }
  uint32_t last() const { return static_cast<uint32_t>(seats_.size()); }
  Seat& operator[](uint32_t number) { return seats_[number - 1]; }
  const Seat& operator[](uint32_t number) const { return seats_[number - 1]; }
  // Returns null if the client id is not of a tenant.
  Seat* OfClient(std::string_view client_id);
  // Returns the seat of the tenant that the topic is about, see Registry::About(); 0: there is
  // none.
  uint32_t OfTopic(std::string_view topic);
  // The same, but 0 if the tenant has no seat yet.
  uint32_t FindByTopic(std::string_view topic) const;
  // Returns a topic or filter as the clients of its tenant write it. Limits apply to that text.
  std::string_view WithoutPrefix(std::string_view topic) const;
  // Returns true if a filter without a group can match a topic of some tenant.
  bool MayMatchTenant(std::string_view filter) const;
  void Release(uint32_t number);

  // --- sessions
  // The session belongs to that tenant from now on; empty: to none.
  void Bind(session::Session* session, std::string_view tenant);
  // Empty for a session without a tenant.
  std::string_view PrefixOf(const session::Session& session) const {
    return session.tenant == 0 ? std::string_view() : seats_[session.tenant - 1].tenant->prefix();
  }
  std::string PrefixOf(std::string_view tenant) const;
  void CountDropped(const session::Session& session, uint64_t messages) {
    if (session.tenant != 0) (*this)[session.tenant].Count(kDropped, messages);
  }

  // --- logins
  bool used() const { return used_.load(std::memory_order_relaxed); }
  // Tenants are used, and this node has heard of all of them.
  bool KnowsAll() const;
  // Returns the client id of a client that gives its user name as its id.
  std::string IdLike(std::string_view user_name) const;
  // Makes the principal one of the tenant in its client id, if that has one.
  void Confine(auth::Principal* client) const;
  // Returns true if the client has no tenant, or the topic or filter is inside that tenant.
  bool Contains(const auth::Principal& client, std::string_view topic) const;
  // Returns why the CONNECT is refused. The grant has the client id.
  std::optional<mqtt::Error> JudgeConnect(const mqtt::Connect& connect,
                                          const auth::Grant& grant) const;
  // The same for the quotas of the grant's tenant. known: the session that has the client id, or
  // null.
  std::optional<mqtt::Error> JudgeRoom(const auth::Grant& grant, const session::Session* known);
  // Returns why a login or a will from the time `since` has become void, or null.
  const char* WhyVoid(const auth::Principal& client, TimeMs since) const;
  // Returns true if the message is older than a deletion of its topic's tenant.
  bool IsVoid(const mqtt::Message& message) const {
    return WasDeleted(message.topic(), message.received_at());
  }
  bool WasDeleted(std::string_view topic, TimeMs since) const;

  // --- quotas
  // Returns true if a job of this size can wait with the session, and be safe from
  // max_queued_bytes.
  bool HasRoomFor(const session::Session& session, uint64_t cost) const;
  // Returns the HolderOf() the clients of the topic's tenant; empty: the topic has no tenant.
  std::string HolderOfTopic(std::string_view topic) const;
  void NoteHit(Seat* seat, Quota quota, std::string_view client_id);

 private:
  uint32_t Take(std::string_view tenant);
  // What the topics of all tenants begin with.
  const std::string& root() const;

  Registry* const registry_;
  const std::atomic<bool>& used_;
  mutable std::optional<std::string> root_;
  const ShardId shard_;
  Logger* const log_;
  const TimeMs& now_;
  std::vector<Seat> seats_;
  std::vector<uint32_t> free_;
  std::map<std::string, uint32_t, std::less<>> numbers_;  // by tenant
};

}  // namespace skein::tenants
