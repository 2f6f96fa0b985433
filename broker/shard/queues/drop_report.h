// Reports every message that a session loses to a queue limit, and a declared queue's lost QoS 0.
//
// Purpose: counts the loss on the session, and names the client and the bound in a
// warning and an event. Thread: confined to the shard. Limits: one warning a session in
// kWarnEveryMs, and ClientLog's limits, in a separate budget.
#pragma once

#include <string_view>

#include "broker/shard/kernel/services.h"

namespace skein::shard::queues {

// The configuration key that sets this bound for a session. rule: the session's, or null.
std::string KeyOfQueueBound(LimitHit bound, const QueueRule* rule);
// The limit at which a queue, or a tenant's portion of it, refuses.
LimitHit ReachedLimit(const session::Session& session, const Limits& limits);

class DropReport : private Uses<Env, Diagnostics> {
 public:
  static constexpr TimeMs kWarnEveryMs = 10'000;

  explicit DropReport(Uses uses) : Uses(uses) {}

  // The session has lost messages to that limit.
  void Lost(session::Session& session, LimitHit limit, uint64_t messages);
  // A transient session ends with all its messages, at Limits::max_session_memory.
  void Overflowed(session::Session& session);
  // The session ends with all its messages, since they were sent and cannot be cut.
  void Evicted(session::Session& session);
  // The fields of the log event `queue.dropped`.
  struct Loss {
    std::string_view client_id;
    std::string_view user_name;
    LimitHit limit;
    uint64_t dropped = 0;
    uint64_t queued_messages = 0;
    uint64_t queued_bytes = 0;
    const QueueRule* rule = nullptr;  // the session's
  };
  // Reports a loss in the queue of an ended session. Does not warn before *next_warning.
  void LostWithoutSession(const Loss& loss, TimeMs* next_warning);
  // No member of the shared group gets the message. Returns true if that is a QoS 0 job which the
  // group's declared queue does not keep, and which is now counted for that queue.
  bool LostQos0Job(std::string_view group, const mqtt::Message& message);
  // Publishers are refused from now on, since the session's queue is at a bound.
  void Refusing(session::Session& session);
  // A shared queue has begun to refuse a tenant, because of its portion of it or its dead letters.
  void RefusingTenant(const session::Session& queue, std::string_view tenant,
                      const session::TenantPortions::Portion& portion);

 private:
  void Warn(const Loss& loss);
  void AddRefusalEvent(const session::Session& queue, std::string_view whom);
  bool MayWarn(std::string_view client_id, std::string_view user_name, TimeMs* next_warning);
};

}  // namespace skein::shard::queues
