// Judges by its tenant a message that has to wait in a queue.
//
// Purpose: a tenant far over its max_queued_bytes has its queues capped at once, before
// TenantQueues has looked. In a shared queue, a tenant meets only the caps of its own portion, and
// at the queue's bound the largest portion gives way. Thread: confined to the shard. Limits: a
// tenant can exceed its quota by three times its Tenant::overdraft(). Source of the rules:
// docs/adr/0048.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "broker/shard/queues/delivery_policy.h"
#include "broker/shard/queues/portions.h"
#include "broker/shard/queues/queue_trimmer.h"

namespace skein::shard::queues {

class TenantCaps : private Uses<Env, SessionTable, Quota> {
 public:
  TenantCaps(Uses uses, Portions* portions, QueueTrimmer* trimmer)
      : Uses(uses), portions_(*portions), trimmer_(*trimmer) {}

  // Returns `judgement`, which is that of the queue as a whole, or what replaces it.
  // spared: it is a will, or may have been acknowledged already.
  publish::Judgement Judge(session::Session& session, const mqtt::Message& message,
                           const routing::ShareRef* group, bool spared,
                           publish::Judgement judgement);

  // Tells the tenant what the shard's queues hold.
  tenants::Tenant::Queues Report(uint32_t seat);
  // Limits what the tenant has in this queue, which is its own or has a portion of it.
  void Cap(session::Session* session, uint32_t seat, uint64_t bytes);
  void LiftCaps(uint32_t seat);

 private:
  bool IsOverdrawn(uint32_t seat);
  bool FloodsNode(uint32_t seat);
  // Each returns the bound of the portion at which the message has no place, or kFree.
  session::Room RoomInRefusing(session::Session& session, session::SeatNumber seat,
                               const mqtt::Message& message, bool spared);
  session::Room RoomInDropping(session::Session& session, session::SeatNumber seat, uint64_t cost);
  publish::Judgement JudgeAtBound(session::Session& session, session::SeatNumber seat,
                                  uint64_t cost, const publish::Judgement& judgement);

  Portions& portions_;
  QueueTrimmer& trimmer_;
  struct Capped {
    std::vector<SessionRef> sessions;
    size_t tidy_at = 0;
  };
  std::map<uint32_t, Capped> capped_;  // by seat
};

}  // namespace skein::shard::queues
