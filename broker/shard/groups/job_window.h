// How many jobs of a declared queue a worker may have in flight.
//
// Purpose: the queue's `window`, and the isolation of suspects (docs/adr/0024). Both apply on top
// of the connection's own window. A suspect runs alone, unless the connection has earned credit by
// answering other suspects. No credit lets a job in its last delivery run beside others, so no job
// becomes a dead letter for a neighbour's failure. Thread: pure. Limits: linear in the declared
// queues; at a full window of a worker with several subscriptions, also in that window.
#pragma once

#include <cstddef>
#include <string_view>

#include "broker/session/session.h"
#include "broker/shard/kernel/env.h"

namespace skein::shard::groups {

// A slow job looks like one that will never be acknowledged. So unless the queue has an
// `ack_deadline`, a suspect and other jobs wait no longer than this for each other.
inline constexpr TimeMs kIsolationMs = 5'000;
// The same for a job in its last delivery, where another job's failure makes it a dead letter.
inline constexpr TimeMs kLastDeliveryAloneMs = 30'000;
// Another suspect waits so long for a job in its last delivery, which it might make a dead letter.
inline constexpr TimeMs kLastIsolationMs = 600'000;

// What the last suspect that a worker was sent means for its window.
enum class Isolation : uint8_t {
  kNone,
  kAlone,     // the worker gets no further job
  kOutlasted  // the suspect still runs after its time, and the worker gets only other jobs
};

// Returns true if the queue keeps each key's order, and so lends all of its jobs (docs/adr/0069).
inline bool IsOrderedQueue(const Env& env, const DeclaredQueue& queue) {
  return IsHash(env.shares.Of(queue.name));
}
bool IsOrderedQueue(const Env& env, std::string_view group);

bool IsSuspect(const Env& env, std::string_view group, const mqtt::Message& job);
// Call for each message that enters the window of a worker with Session::had_retry.
void NoteSent(const Env& env, session::Session* worker, const session::Outbound::InFlight& sent);
// Call when a worker with Session::had_retry answers a message, while that is still in its window.
void NoteAnswered(const Env& env, session::Session* worker, const session::Delivery& job);
// Returns how many suspects the worker may get like other jobs, if none is in its last delivery.
uint32_t CreditOf(const Env& env, const session::Session& worker);
Isolation IsolationOf(const Env& env, const session::Session& worker);
// Returns true if the next message that was in flight on an earlier connection has to wait.
bool DelaysResend(const Env& env, const session::Session& worker);
// Returns true if no running job keeps a suspect of this queue from the worker.
bool TakesSuspect(const Env& env, const session::Session& worker, const DeclaredQueue& queue);

// Returns the queue's window for this worker; SIZE_MAX: it has none.
size_t JobWindowOf(const Env& env, const session::Session& worker, const DeclaredQueue& queue);
// Returns how many more jobs of the group may be sent, if none of them is a suspect.
size_t RoomInJobWindow(const Env& env, const session::Session& worker, std::string_view group);
bool FitsJobWindow(const Env& env, const session::Session& worker, std::string_view group,
                   const mqtt::Message& job);

// The same for a job that was not lent. The usual one is judged without a look into the window.
[[gnu::always_inline]] inline bool FitsJobWindow(const Env& env, const session::Session& worker,
                                                 const routing::ShareRef& group,
                                                 const mqtt::Message& job) {
  const DeclaredQueue* const queue = env.declared.Of(group);
  const session::Outbound* const outbound = worker.outbound_if_any();
  if (queue == nullptr) return true;
  if (IsOrderedQueue(env, *queue)) return false;  // it returns to the queue
  if (outbound == nullptr) return !queue->paused;
  const bool below = queue->window != 0 ? outbound->in_flight() < queue->window
                                        : worker.version == 5 ||
                                              outbound->in_flight() < DeclaredQueue::kMqtt3Window;
  // A suspect sets `had_retry` before it is delivered.
  return (below && !worker.had_retry && !queue->paused) ||
         FitsJobWindow(env, worker, group.text(), job);
}

}  // namespace skein::shard::groups
