// How the jobs in a queue without a session are stored and named.
//
// Purpose: what must be the same for each owner of such a queue. Thread: pure.
#pragma once

#include <cstdint>
#include <optional>

#include "absl/strings/str_cat.h"
#include "broker/access/tenants/registry.h"
#include "broker/session/job_labels.h"
#include "broker/session/store.h"
#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/queues/fate.h"

namespace skein::shard::jobs {

// The same for whoever has the queue after a crash. Deduplication windows outlive the queue, whose
// number a later one may have: the time tells their messages apart.
inline uint64_t DedupIdOfEntry(const session::SessionKey& queue, uint64_t sequence,
                               const mqtt::Message& message) {
  return publish::GroupDedupId(
      sequence, absl::StrCat(queue.partition, "/", queue.number, "/", message.received_at()));
}

inline constexpr std::string_view kLostWithSessionText =
    "it was sent with QoS 2, and its worker's session has ended";

inline constexpr receipts::Ending kExhaustedEnding{ReceiptOutcome::kDropped, "max_deliveries",
                                                   true};

inline queues::Fate LostWithSession() {
  return queues::Fate::DeadLetter({ReceiptOutcome::kSessionEnded, {}, true}, kLostWithSessionText);
}

// Returns null if the group keeps no dead letters.
inline const DeclaredQueue* FindWithDeadLetters(const Env& env, std::string_view group) {
  return groups::FindByGroup(env.options, group);
}

// Returns the dead letter for a sent QoS 2 job of an ended session. The letter keeps the job's
// time, and so its deduplication id.
inline mqtt::MessagePtr BuryWithSession(const mqtt::Message& job) {
  return session::RenewedWithLabels(job, {1, kLostWithSessionText}, job.received_at());
}

// Returns nothing if the deletion of the job's tenant has removed its dead letters.
inline std::optional<session::Delivery> MakeDeadLetter(const Env& env, const mqtt::Message& job,
                                                       Qos qos, const routing::ShareRef& group,
                                                       const session::JobLabels& labels) {
  const tenants::Registry* const registry = env.ports.tenants;
  if (registry != nullptr && registry->IsErased(job.topic(), job.received_at()))
    return std::nullopt;
  session::Delivery letter;
  letter.message = session::RenewedWithLabels(job, labels, env.now);
  letter.qos = qos;
  letter.cost = static_cast<uint32_t>(letter.message->cost());
  letter.share = group;
  return letter;
}

// Elsewhere the label is a user property like any other.
inline bool IsDeadLetter(const Env& env, std::string_view group, const mqtt::Message& job) {
  return job.has_properties_or_origin() && !session::LabelsOf(job).dead_for.empty() &&
         FindWithDeadLetters(env, group) != nullptr;
}

// For a Delivery or a StoredDelivery.
template <class Job>
session::Enqueued RecordOf(uint64_t sequence, const Job& job) {
  return {sequence, job.message, {}, job.qos, false, 0, job.share, static_cast<uint32_t>(job.cost)};
}

}  // namespace skein::shard::jobs
