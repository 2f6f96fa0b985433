// What becomes of a job whose delivery fails.
//
// Purpose: a delivery fails when the worker answers with an error code, or when its connection ends
// and no node's move or failure is the cause. In a declared queue, the job is then retried, or
// becomes a dead letter (docs/adr/0024). Thread: confined to the shard. Limits: a worker's window.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/mqtt/packets.h"
#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/jobs/ordered_workers.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/delivery_ends.h"

namespace skein::shard::jobs {

class JobFailures : private Uses<Env, ClusterMap, Journal> {
 public:
  JobFailures(Uses uses, EndedSessions* ended, queues::DeliveryEnds* ends, OrderedWorkers* ordered)
      : Uses(uses), ended_(*ended), ends_(*ends), ordered_(*ordered) {}

  // `ack` has an error code. Returns true if it answers a job, which has then left the window.
  bool OnError(session::Session* worker, session::Outbound::InFlight* sent, const mqtt::Ack& ack);
  // Call it before the session goes offline. detail: of `why`, for operators.
  void OnConnectionEnd(const Connection& connection, session::Session* worker, EndReason why,
                       std::string_view detail);

 private:
  using InFlight = session::Outbound::InFlight;

  const DeclaredQueue* QueueOf(const session::Delivery& job) const {
    return FindWithDeadLetters(env_, job.share.text());
  }
  void FailRunning(const Connection& connection, session::Session* worker, EndReason why,
                   std::string_view detail);
  bool IsCausedByNode(const Connection& connection, EndReason why) const;
  void OnFailed(const Connection& connection, session::Session* worker, InFlight* sent,
                const DeclaredQueue& queue, std::string_view cause);
  // A durable worker's suspects would be sent again one after the other, ahead of all other jobs.
  void ReturnIfSuspect(session::Session* worker, PacketId id);
  // Starts the dead letter's transit. The caller ends the job in the same commit.
  void Bury(const session::Session& worker, const InFlight& sent, LaneReport::Outcome outcome,
            std::string_view reason);
  bool MayLog(const session::Session& worker) const;

  EndedSessions& ended_;
  queues::DeliveryEnds& ends_;
  OrderedWorkers& ordered_;
};

}  // namespace skein::shard::jobs
