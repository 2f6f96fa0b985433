#include "broker/shard/queues/drop_report.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/shard/queues/delivery_policy.h"

namespace skein::shard::queues {

using session::Session;

std::string KeyOfQueueBound(LimitHit bound, const QueueRule* rule) {
  if (bound == LimitHit::kTenantQueuedBytes) return "the tenant's max_queued_bytes";
  const bool declared = rule != nullptr && session::IsQueueId(rule->client_id);
  if (rule != nullptr && bound == LimitHit::kMaxQueuedMessages && rule->max_queued_messages != 0)
    return declared ? "queues[].max_messages" : "queue_rules[].max_queued_messages";
  if (rule != nullptr && bound == LimitHit::kMaxQueuedBytes && rule->max_queued_bytes != 0)
    return declared ? "queues[].max_bytes" : "queue_rules[].max_queued_bytes";
  return LimitKey(bound);
}

LimitHit ReachedLimit(const Session& session, const Limits& limits) {
  const LimitHit quota =
      session.of_connector() ? LimitHit::kMaxTotalConnectorBytes : LimitHit::kMaxTotalQueuedBytes;
  if (session.portions() != nullptr) {
    for (const auto& [seat, portion] : session.portions()->all()) {
      if (portion.refused && portion.limit() != UINT64_MAX)
        return portion.cap < portion.tenant_cap ? quota : LimitHit::kTenantQueuedBytes;
    }
  }
  // A queue refuses a little below its bound while it drains, and to keep room for other tenants.
  const session::QueueBounds bounds = session.Bounds(limits);
  if (session.held_bytes() >= bounds.bytes && session.unsent_messages() < bounds.messages)
    return publish::WhyFull(bounds.bytes_bound).limit;
  if (session.unsent_messages() > bounds.messages / 2) return LimitHit::kMaxQueuedMessages;
  if (session.held_bytes() > bounds.bytes / 2) return publish::WhyFull(bounds.bytes_bound).limit;
  return session.over_user_share() ? LimitHit::kMaxUserQueued : quota;
}

// The messages are counted for the node when the session ends.
void DropReport::Overflowed(Session& session) {
  Lost(session, LimitHit::kMaxSessionMemory, session.waiting_messages());
}

void DropReport::Evicted(Session& session) {
  const session::Outbound* const outbound = session.outbound_if_any();
  const uint64_t messages =
      session.waiting_messages() + (outbound == nullptr ? 0 : outbound->in_flight());
  session.notes().next_warning = 0;
  Lost(session, LimitHit::kMaxTotalQueuedBytes, messages);
}

void DropReport::Lost(Session& session, LimitHit limit, uint64_t messages) {
  env_.stats.Hit(limit);
  env_.tenants.CountDropped(session, messages);
  session::QueueNotes& notes = session.notes();
  notes.dropped += messages;
  notes.dropped_at = env_.now;
  notes.dropped_by = limit;
  if (!MayWarn(session.client_id(), session.user_name(), &notes.next_warning)) return;
  Warn({session.client_id(), session.user_name(), limit, notes.dropped, session.waiting_messages(),
        session.held_bytes(), session.rule});
}

void DropReport::LostWithoutSession(const Loss& loss, TimeMs* next_warning) {
  env_.stats.Hit(loss.limit);
  if (MayWarn(loss.client_id, loss.user_name, next_warning)) Warn(loss);
}

bool DropReport::LostQos0Job(std::string_view group, const mqtt::Message& message) {
  if (message.qos() != Qos::kAtMostOnce) return false;
  const auto queue = std::ranges::find_if(env_.options.queues, [group](const DeclaredQueue& each) {
    return !each.queue_qos0 && !each.upgrade_qos0 && each.HasGroup(group);
  });
  if (queue == env_.options.queues.end()) return false;
  env_.job_counts.Add(*queue, JobOutcome::kQos0Dropped);
  const std::string id = std::string(session::kQueueIdPrefix) + queue->name;
  if (diagnostics_.NoteLoss(id, id, DropReason::kQos0Job, 1) &&
      env_.client_log.Admits(ClientLog::Kind::kQueue, {{}, id, id}, env_.now)) {
    env_.Log(LogLevel::kWarn, "queue.qos0_dropped",
             {{"queue", queue->name},
              {"topic", message.topic()},
              {"text", DropText(DropReason::kQos0Job)}});
  }
  return true;
}

void DropReport::Warn(const Loss& loss) {
  const std::string_view name = kLimitNames[static_cast<size_t>(loss.limit)];
  env_.Log(LogLevel::kWarn, "queue.dropped",
           {{"client_id", loss.client_id},
            {"user", loss.user_name},
            {"limit", name},
            {"dropped", loss.dropped},
            {"queued_messages", loss.queued_messages},
            {"queued_bytes", loss.queued_bytes}});
  const std::string key = KeyOfQueueBound(loss.limit, loss.rule);
  ClientEvent& event = diagnostics_.events.Add(
      env_.now, EventKind::kDropped, loss.client_id, {}, {},
      absl::StrCat(key, ": ", loss.dropped, " dropped so far"), loss.user_name);
  event.rule = key;
  Incident& incident =
      diagnostics_.incidents.Count(env_.now, ProblemKind::kDropped, loss.client_id);
  incident.count = loss.dropped;
  incident.event = event;
}

void DropReport::AddRefusalEvent(const Session& queue, std::string_view whom) {
  const std::string key = KeyOfQueueBound(ReachedLimit(queue, env_.limits), queue.rule);
  ClientEvent& event =
      diagnostics_.events.Add(env_.now, EventKind::kRefusing, queue.client_id(), {}, {},
                              key + ": " + std::string(whom) + " are refused", queue.user_name());
  event.rule = key;
}

void DropReport::Refusing(Session& session) {
  if (!MayWarn(session.client_id(), session.user_name(), &session.notes().next_warning)) return;
  AddRefusalEvent(session, "its publishers");
  env_.Log(LogLevel::kWarn, "queue.refusing",
           {{"client_id", session.client_id()},
            {"user", session.user_name()},
            {"limit", kLimitNames[static_cast<size_t>(ReachedLimit(session, env_.limits))]},
            {"queued_messages", session.waiting_messages()},
            {"queued_bytes", session.held_bytes()}});
}

void DropReport::RefusingTenant(const Session& queue, std::string_view tenant,
                                const session::TenantPortions::Portion& portion) {
  if (!env_.client_log.Admits(ClientLog::Kind::kQueue, {{}, tenant, queue.client_id()}, env_.now))
    return;
  AddRefusalEvent(queue, "the publishers of tenant " + std::string(tenant));
  const uint64_t messages = portion.held[session::TenantPortions::kMessages];
  const uint64_t bytes = portion.held[session::TenantPortions::kBytes];
  if (queue.of_dead_letters()) {
    return env_.Log(LogLevel::kWarn, "queue.refusing_tenant",
                    {{"queue", session::QueueNameOf(queue.client_id())},
                     {"tenant", tenant},
                     {"dead_letters", messages},
                     {"bytes", bytes}});
  }
  env_.Log(LogLevel::kWarn, "queue.refusing",
           {{"client_id", queue.client_id()},
            {"tenant", tenant},
            {"queued_messages", messages},
            {"queued_bytes", bytes}});
}

bool DropReport::MayWarn(std::string_view client_id, std::string_view user_name,
                         TimeMs* next_warning) {
  if (env_.now < *next_warning) return false;
  *next_warning = env_.now + kWarnEveryMs;
  return env_.client_log.Admits(ClientLog::Kind::kQueue, {{}, user_name, client_id}, env_.now);
}

}  // namespace skein::shard::queues
