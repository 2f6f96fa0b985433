#include "broker/shard/groups/job_window.h"

#include <algorithm>

#include "broker/session/job_labels.h"
#include "broker/shard/groups/queue_names.h"

namespace skein::shard::groups {
namespace {

// Up to this delivery, restarts are the likelier cause of a job's failures, and one answer earns
// credit for a whole window. Later the credit only doubles, which singles out a poison job.
constexpr uint32_t kLastTrustedDelivery = 7;
constexpr uint32_t kMostCredit = UINT16_MAX;

bool IsLastDelivery(const DeclaredQueue& queue, const mqtt::Message& job) {
  return session::LabelsOf(job).delivery >= queue.max_deliveries;
}

// Returns true if a job of any declared queue is in flight.
bool RunsJob(const Env& env, const session::Outbound& outbound) {
  bool runs = false;
  outbound.ForEach([&](const session::Delivery& each, PacketId id) {
    runs = id != 0 && each.message && FindByGroup(env.options, each.share.text()) != nullptr;
    return id != 0 && !runs;
  });
  return runs;
}

}  // namespace

bool IsOrderedQueue(const Env& env, std::string_view group) {
  if (!IsHash(env.shares.OfFilter(group))) return false;
  const DeclaredQueue* const queue = FindByGroup(env.options, group);
  return queue != nullptr && IsOrderedQueue(env, *queue);
}

bool IsSuspect(const Env& env, std::string_view group, const mqtt::Message& job) {
  const DeclaredQueue* const queue =
      session::IsRetried(job) ? FindByGroup(env.options, group) : nullptr;
  return queue != nullptr && session::IsSuspect(job, queue->max_deliveries);
}

void NoteSent(const Env& env, session::Session* worker, const session::Outbound::InFlight& sent) {
  session::Outbound& outbound = worker->outbound();
  const mqtt::Message& job = *sent.delivery.message;
  const std::string_view group = sent.delivery.share.text();
  if (!IsSuspect(env, group, job)) {
    if (FindByGroup(env.options, group) != nullptr) outbound.suspect.is_newest = false;
    return;
  }
  const DeclaredQueue& queue = *FindByGroup(env.options, group);
  const bool is_last = IsLastDelivery(queue, job);
  if (!is_last && CreditOf(env, *worker) > 0) {
    --outbound.suspect.credit;
    outbound.suspect.is_newest = false;
    return;
  }
  const TimeMs alone_ms = is_last ? kLastDeliveryAloneMs : kIsolationMs;
  outbound.suspect = {.alone_until = queue.ack_deadline_seconds != 0 ? kNever : env.now + alone_ms,
                      .id = sent.id,
                      .is_newest = true,
                      .is_last_delivery = is_last};
}

void NoteAnswered(const Env& env, session::Session* worker, const session::Delivery& job) {
  const std::string_view group = job.share.text();
  if (!job.message || !IsSuspect(env, group, *job.message) ||
      IsLastDelivery(*FindByGroup(env.options, group), *job.message))
    return;
  uint32_t& credit = worker->outbound().suspect.credit;
  const bool trusted = session::NumberOfDelivery(*job.message) <= kLastTrustedDelivery;
  credit = trusted ? kMostCredit : std::min(credit + 2, kMostCredit);
}

uint32_t CreditOf(const Env& env, const session::Session& worker) {
  const session::Outbound* const outbound = worker.outbound_if_any();
  if (outbound == nullptr || IsolationOf(env, worker) != Isolation::kNone) return 0;
  return outbound->suspect.credit;
}

Isolation IsolationOf(const Env& env, const session::Session& worker) {
  const session::Outbound* const outbound = worker.had_retry ? worker.outbound_if_any() : nullptr;
  if (outbound == nullptr || outbound->suspect.id == 0) return Isolation::kNone;
  const session::Outbound::Suspect& suspect = outbound->suspect;
  const session::Outbound::InFlight* const sent = outbound->Find(suspect.id);
  // Its packet id may have been used again.
  if (sent == nullptr || !sent->delivery.message || !session::IsRetried(*sent->delivery.message))
    return Isolation::kNone;
  if (env.now < suspect.alone_until) return Isolation::kAlone;
  const TimeMs bars_ms = suspect.is_last_delivery ? kLastIsolationMs : kIsolationMs;
  return env.now < suspect.alone_until + bars_ms ? Isolation::kOutlasted : Isolation::kNone;
}

bool DelaysResend(const Env& env, const session::Session& worker) {
  const Isolation isolation = IsolationOf(env, worker);
  if (isolation != Isolation::kOutlasted) return isolation == Isolation::kAlone;
  const session::Outbound& outbound = *worker.outbound_if_any();
  const session::Delivery* const next = outbound.PeekResend();
  return outbound.suspect.is_last_delivery && next != nullptr && next->message &&
         IsSuspect(env, next->share.text(), *next->message);
}

bool TakesSuspect(const Env& env, const session::Session& worker, const DeclaredQueue& queue) {
  const session::Outbound* const outbound = worker.outbound_if_any();
  if (outbound == nullptr || !RunsJob(env, *outbound)) return true;
  if (queue.ack_deadline_seconds != 0 || IsolationOf(env, worker) != Isolation::kNone) return false;
  // Jobs that the last suspect did not wait for are not awaited again.
  return outbound->suspect.is_newest ||
         env.now >= std::max(outbound->moved_at(), worker.connected_at) + kIsolationMs;
}

size_t JobWindowOf(const Env& env, const session::Session& worker, const DeclaredQueue& queue) {
  if (queue.window != 0) return queue.window;
  return worker.version < 5 ? DeclaredQueue::kMqtt3Window : SIZE_MAX;
}

size_t RoomInJobWindow(const Env& env, const session::Session& worker, std::string_view group) {
  const DeclaredQueue* const queue = FindByGroup(env.options, group);
  if (queue == nullptr) return SIZE_MAX;
  if (queue->paused || IsolationOf(env, worker) == Isolation::kAlone) return 0;
  const size_t window = JobWindowOf(env, worker, *queue);
  const session::Outbound* const outbound = worker.outbound_if_any();
  size_t running = outbound == nullptr ? 0 : outbound->in_flight();
  if (outbound != nullptr && running >= window && worker.subscriptions.size() > 1) {
    running = 0;
    outbound->ForEach([&](const session::Delivery& each, PacketId id) {
      running += id != 0 && each.share.text() == group ? 1 : 0;
      return id != 0;
    });
  }
  return window - std::min(running, window);
}

bool FitsJobWindow(const Env& env, const session::Session& worker, std::string_view group,
                   const mqtt::Message& job) {
  if (RoomInJobWindow(env, worker, group) == 0) return false;
  if (!IsSuspect(env, group, job)) return true;
  const DeclaredQueue& queue = *FindByGroup(env.options, group);
  return (CreditOf(env, worker) > 0 && !IsLastDelivery(queue, job)) ||
         TakesSuspect(env, worker, queue);
}

}  // namespace skein::shard::groups
