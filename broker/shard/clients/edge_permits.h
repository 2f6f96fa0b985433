// The owner's half of routing at the edge: it gives and recalls the permits.
//
// Purpose: the owner of a session checks the first QoS 1 PUBLISH to a topic, and then permits the
// client's edge to route the next ones (EdgeRouter, docs/adr/0006). A permit leaves only when
// nothing of the client is under way here, so that no message overtakes another. For the same
// reason, whatever follows a connection waits until its edge has returned the permit. Thread:
// confined to the shard. Limits: one permit a client id. An unlinked edge is awaited until it is
// evicted, and for limits.hold_ms at most.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "broker/base/hash.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/due.h"
#include "broker/shard/acks/hold_queue.h"
#include "broker/shard/clients/rate_limiter.h"
#include "broker/shard/clients/relay.h"
#include "broker/shard/publish/hint_queue.h"

namespace skein::shard::clients {

// A routed message could overtake QoS 0 on its topic. 64 bits remember the topics that have had it.
inline uint64_t TopicBit(std::string_view topic) {
  return uint64_t{1} << (StableHash(topic) % 64);
}

// Nobody answers QoS 0, so its path could not change safely. QoS 2 and topic aliases need the
// session. A retained message may have to wait behind an older one.
inline bool IsRoutableAtEdge(const mqtt::Publish& publish, uint64_t qos0_topics) {
  return publish.qos == Qos::kAtLeastOnce && !publish.retain && !publish.topic.starts_with('$') &&
         !publish.properties.Has(mqtt::PropertyId::kTopicAlias) && !mqtt::AsksForDueTime(publish) &&
         (qos0_topics == 0 || (qos0_topics & TopicBit(publish.topic)) == 0);
}

class EdgePermits final : public Module,
                          private Uses<Env, ClusterMap, Postbox, ConnectionTable, SessionTable,
                                       SubscriptionTable, Permissions> {
 public:
  EdgePermits(Uses uses, const RateLimiter* rates, const publish::HoldQueue* hold,
              const publish::HintQueue* outbox)
      : Uses(uses), rates_(*rates), hold_(*hold), outbox_(*outbox) {}

  // Call for each accepted PUBLISH of a relayed client. delayed: it is dispatched later.
  void OnPublish(const Connection& connection, const mqtt::Publish& publish, bool delayed);
  // Call after the connection's output was posted to its edge.
  void Update(Connection& connection, RelayTransport& transport);

  // Returns true if the edge has a permit for the client, and has yet to return it.
  bool Recall(const std::string& client_id);
  // The same for a new connection. One that resumes the session resends what the edge has routed,
  // so the permit is given up if the edge is unlinked, or if a timer of the session is about to
  // fire.
  bool DelaysConnect(const std::string& client_id, bool clean_start);
  bool IsRecalled(const std::string& client_id) const {
    return out_.contains(client_id) && out_.at(client_id).recalled;
  }
  bool any_out() const { return !out_.empty(); }
  // Needs IsRecalled(). When the permit is back, `send` is called, and then `on_back`.
  void HoldWill(const std::string& client_id, std::function<void()> send) {
    out_.at(client_id).send_will = std::move(send);
  }
  std::function<void(session::PartitionId, const std::string& client_id)> on_back;

  void OnReturned(ShardAddress from, const RelayPermit& permit);
  // An edge that is unlinked from this node may still reach the subscribers.
  void OnPeerDown(NodeNumber peer) override;
  void OnPeerUp(NodeNumber peer) override;
  bool OnTurn() override { return !unlinked_.empty() && EndOfLostEdges(); }
  void OnPartitionLeft(session::PartitionId partition) override {
    EndIf([partition](const Permit& each) { return each.partition == partition; });
  }

 private:
  struct Permit {
    ShardAddress edge;
    uint64_t relay = 0;
    session::PartitionId partition = 0;
    bool recalled = false;
    std::function<void()> send_will = {};
  };
  struct Publisher {
    uint64_t qos0_topics = 0;
    bool due = false;  // its edge could have routed its last PUBLISH
  };
  using Test = std::function<bool(const Permit&)>;

  bool MayHavePermit(const Connection& connection) const;
  bool EndOfLostEdges();
  void End(const std::string& client_id);
  std::set<std::string> ListIf(const Test& test) const;
  void EndIf(const Test& is_over);
  bool IsIdle(const Connection& connection, RelayTransport& transport) const;
  bool MayHaveNoLocal(const session::Session& session) const;

  const RateLimiter& rates_;
  const publish::HoldQueue& hold_;
  const publish::HintQueue& outbox_;
  // One shard remembers a client's group members.
  const bool sticky_ = env_.options.shares.Uses(ShareStrategy::kSticky);
  PerConnection<Publisher> publishers_;
  absl::flat_hash_map<std::string, Permit> out_;  // by client id
  std::map<NodeNumber, TimeMs> unlinked_;  // edges with permits, and when the wait for each ends
};

}  // namespace skein::shard::clients
