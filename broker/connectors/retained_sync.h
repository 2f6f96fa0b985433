// Brings the retained messages of a bridge's two brokers back in step after each connect.
//
// Purpose: a broker sends its retained messages when it is subscribed to again. The remote retained
// messages are fetched at each connect. The local ones are copied when the remote broker may lack
// them. A `both` pattern syncs in four steps, so that an old value never replaces a newer one:
// exchange the backlogs, fetch the remote values, send the local values, and repair the
// CrossedTopics. Thread: pure. Life cycle: the bridge's; state that has to outlive the bridge is
// kept in the notes of LocalSessions.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>
#include <vector>

#include "broker/connectors/bridge_routes.h"
#include "broker/connectors/flow.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/notice.h"
#include "broker/connectors/remote_subscriptions.h"

namespace skein::connectors {

class RetainedSync {
 public:
  // MQTT marks the end of neither a backlog nor a replay: a pause of this length counts as the end.
  static constexpr TimeMs kQuietMs = 200;
  static constexpr TimeMs kLongestFetchMs = 30'000;
  // mosquitto's default max_queued_messages: it drops the rest of a replay, and does not say so.
  static constexpr uint64_t kMayBeShortFrom = 1'000;

  RetainedSync(const Spec& spec, LocalSessions* local, Client* remote, BridgeRoutes* routes,
               RemoteSubscriptions* subscriptions, Notices* notices)
      : v5_(spec.v5),
        enabled_(spec.retained_from != RetainedFrom::kNone),
        copies_(enabled_ && spec.outgoing_retain),
        local_(*local),
        remote_(*remote),
        routes_(*routes),
        subscriptions_(*subscriptions),
        notices_(*notices) {}

  // Call it before the bridge first handles a message.
  void Start();
  void OnOutgoing(const Delivery& delivery);
  void OnIncoming(const mqtt::Message& message, TimeMs now);
  // The local retained messages are copied on this connection if it is being set up, else on the
  // next one.
  void OnRemoteMayLack();
  // The same because a QoS 0 message may be lost, so the remote broker may have an older value.
  void OnChangeMayBeLost();
  // For an operator: the next connection copies both ways, and holds nothing back. False:
  // `retained_from` is none.
  bool CopyAll();

  // Subscribes on a new connection. known: the filters that an earlier connection has asked for.
  void Subscribe(const std::set<std::string_view>& known, const Flow& out, TimeMs now);
  // Call it regularly while messages flow.
  void Run(const Flow& out, const Flow& in, TimeMs now);

 private:
  enum class Step : uint8_t { kInStep, kSendingBacklog, kFetching, kCatchingUp };

  bool AwaitsRemoteQueue(TimeMs now) const;
  bool BacklogIsOver(const Flow& out, const Flow& in, TimeMs now);
  void Begin(Step step, TimeMs now);
  void EndBacklog(TimeMs now);
  void Fetch(const std::vector<mqtt::SubscribeEntry>& entries, TimeMs now);
  void EndFetch(TimeMs now);
  bool FetchIsOver(const Flow& in, TimeMs now);
  void Finish(TimeMs now);
  void RestoreCrossed();
  void CopyLocal(bool both);

  const bool v5_;
  const bool enabled_;
  const bool copies_;  // local retained messages are copied to the remote broker
  LocalSessions& local_;
  Client& remote_;
  BridgeRoutes& routes_;
  RemoteSubscriptions& subscriptions_;
  Notices& notices_;
  Step step_ = Step::kInStep;
  bool started_ = false;
  bool copied_one_way_ = false;  // one-way patterns were copied since OnRemoteMayLack()
  bool told_short_ = false;
  bool fetched_all_ = false;
  bool copies_first_ = false;  // the fetch waits for the copy of the local values
  bool fetched_twice_ = false;
  std::vector<mqtt::SubscribeEntry> two_way_;    // the filters that sync in four steps
  std::vector<mqtt::SubscribeEntry> postponed_;  // those of them that are not fetched at once
  TimeMs step_began_ = 0;
  TimeMs active_at_ = 0;  // when the step last had something to wait for
  uint64_t ping_ = 0;     // the PINGREQ that was sent after active_at_
  uint64_t fetched_ = 0;
  TimeMs fetched_at_ = 0;  // when the last fetched message arrived
};

}  // namespace skein::connectors
