// The MQTT bridge: a connection to a remote broker, and a Flow each way.
//
// Purpose: connects and reconnects, with a session that the remote broker keeps; subscribes there,
// and unsubscribes from what an earlier configuration had. A node that was replaced must not repeat
// old packet ids, so nothing goes out on a new connection before LocalSessions::Fence() has passed.
// Every answer of the remote broker has a deadline, after which the bridge connects anew.
// Thread: pure. Limits: the remote broker is not read while kMaxHeldBytes from it wait.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "broker/connectors/answer_deadline.h"
#include "broker/connectors/backoff.h"
#include "broker/connectors/flow.h"
#include "broker/connectors/link.h"
#include "broker/connectors/remote_subscriptions.h"
#include "broker/connectors/retained_sync.h"
#include "broker/connectors/worker.h"

namespace skein::connectors {

class Bridge final : public Worker {
 public:
  Bridge(const Spec& spec, LocalSessions* local, std::unique_ptr<Link> link);

  std::vector<mqtt::SubscribeEntry> Subscriptions() const override {
    return routes_.Subscriptions(/*inbound=*/false);
  }
  void OnDelivery(Delivery delivery) override;
  void OnAck(const mqtt::Ack& ack) override;
  bool Run(TimeMs now, bool sending) override;
  bool Skip() override;
  uint64_t CountHeldQos0() const override { return out_.CountHeldQos0() + in_.CountHeldQos0(); }
  bool CopyRetained() override;
  Standing Look(TimeMs now) const override;

 private:
  enum class Phase : uint8_t { kClosed, kConnecting, kSubscribing, kFlowing };

  void OnRemotePublish(const mqtt::Publish& packet);
  void Connect();
  void NoteRemoteSession();
  void Subscribe();
  // Of the filters that the remote session has; of those that it should not have.
  std::set<std::string> RemoteNotes() const;
  std::set<std::string> StaleNotes() const;
  void Advance();
  void CheckDeadlines();
  void OnFailure();
  void AdaptConnect();
  Result Trouble(TimeMs now) const;
  void Close();
  bool busy() const;

  const Spec& spec_;
  LocalSessions& local_;
  const std::unique_ptr<Link> link_;
  BridgeRoutes routes_;
  Client remote_;
  Flow out_;
  Flow in_;
  Notices& notices_ = local_.notices();
  size_t replays_under_way_ = 0;  // into this broker
  RemoteSubscriptions subscriptions_;
  RetainedSync retained_;
  AnswerDeadline answer_deadline_;  // PUBACK and PUBREC
  AnswerDeadline pubcomp_deadline_;
  AnswerDeadline pubrel_deadline_;
  Phase phase_ = Phase::kClosed;
  bool as_bridge_;  // see mqtt::Connect::bridge
  Backoff backoff_;
  Result trouble_;
  TimeMs now_ = 0;  // of the last Run()
  TimeMs flowing_since_ = 0;
  uint64_t decided_before_ = 0;  // Flow::decided() at the start of this connection
  bool unsubscribing_ = false;
  uint32_t told_expiry_ = UINT32_MAX;
  std::string scratch_;
};

}  // namespace skein::connectors
