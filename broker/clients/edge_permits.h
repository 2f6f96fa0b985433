// The owner's half of routing at the edge: it gives and revokes the permits.
//
// Purpose: the owner of a session checks the first PUBLISH to a topic, and then permits the
// client's edge to route the next ones (EdgeRouter, docs/adr/0044). A permit leaves only when
// nothing of the client is under way here, so that no message overtakes another. Thread: confined
// to the shard.
#pragma once

#include "broker/clients/rate_limiter.h"
#include "broker/clients/relay.h"
#include "broker/mqtt/codec.h"
#include "broker/publish/hint_queue.h"

namespace skein::shard::clients {

// QoS 2 and topic aliases need the session. QoS 0 has no answer that would tell when its path may
// change, and retained messages keep their order with those of QoS 0.
inline bool IsRoutableAtEdge(const mqtt::Publish& publish) {
  return publish.qos == Qos::kAtLeastOnce && !publish.retain &&
         !publish.properties.Has(mqtt::PropertyId::kTopicAlias);
}

class EdgePermits : private Uses<Env, Postbox, SessionTable, SubscriptionTable, Permissions> {
 public:
  // Rates are counted, and the choices of `sticky` are remembered, on one shard for each client.
  EdgePermits(Uses uses, const RateLimiter& rates, const publish::HintQueue* outbox)
      : Uses(uses),
        outbox_(*outbox),
        possible_(!rates.any_limit() && !env_.options.shares.Uses(ShareStrategy::kSticky)) {}

  // Call after the connection's output was posted to its edge.
  void Update(Connection& connection, RelayTransport& transport);

 private:
  bool IsIdle(const Connection& connection, RelayTransport& transport) const;
  bool MayHaveNoLocal(const session::Session& session) const;

  const publish::HintQueue& outbox_;
  const bool possible_;
};

}  // namespace skein::shard::clients
