// Delivers the replays and corrections of retained messages.
//
// Purpose: implements retained::Outlet with Deliverer and Fanout, and offers it to
// retained::Retained in each turn. Thread: confined to the shard.
#pragma once

#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/retained/outlet.h"
#include "broker/shard/retained/retained.h"

namespace skein::shard::publish {

class RetainedOutlet final : public Module,
                             private retained::Outlet,
                             private Uses<Env, ConnectionTable> {
 public:
  RetainedOutlet(Uses uses, retained::Retained* retained, Deliverer* deliverer, Fanout* fanout)
      : Uses(uses), retained_(*retained), deliverer_(*deliverer), fanout_(*fanout) {}

  bool OnTurn() override { return retained_.Send(this); }
  // Call when replies have been released, since a replay waits for its SUBACK.
  bool ContinueReplays() { return retained_.replay().Run(this); }

 private:
  Room RoomOf(const session::Session& session) const override;
  void Offer(session::Session& session, const routing::SubscriptionOptions& options,
             const mqtt::MessagePtr& stored) override;
  void Answer(Connection& caller, const mqtt::MessagePtr& stored) override {
    deliverer_.SendRetained(caller, stored);
  }
  bool congested() const override { return fanout_.congested(); }
  void FanOut(const mqtt::MessagePtr& stored, const routing::Subscribers& subscribers) override {
    fanout_.DeliverLater(stored, subscribers);
  }

  retained::Retained& retained_;
  Deliverer& deliverer_;
  Fanout& fanout_;
};

}  // namespace skein::shard::publish
