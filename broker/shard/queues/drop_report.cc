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

void DropReport::Refusing(Session& session) {
  if (!MayWarn(session.client_id(), session.user_name(), &session.notes().next_warning)) return;
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  const session::Room bound =
      session.unsent_messages() >= bounds.messages ? session::Room::kFull : bounds.bytes_bound;
  const LimitHit limit = publish::WhyFull(bound).limit;
  const std::string key = KeyOfQueueBound(limit, session.rule);
  ClientEvent& event =
      diagnostics_.events.Add(env_.now, EventKind::kRefusing, session.client_id(), {}, {},
                              key + ": its publishers are refused", session.user_name());
  event.rule = key;
  env_.Log(LogLevel::kWarn, "queue.refusing",
           {{"client_id", session.client_id()},
            {"user", session.user_name()},
            {"limit", kLimitNames[static_cast<size_t>(limit)]},
            {"queued_messages", session.waiting_messages()},
            {"queued_bytes", session.held_bytes()}});
}

void DropReport::RefusingTenant(const Session& queue, std::string_view tenant,
                                const session::TenantPortions::Portion& portion) {
  if (!env_.client_log.Admits(ClientLog::Kind::kQueue, {{}, tenant, queue.client_id()}, env_.now))
    return;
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
