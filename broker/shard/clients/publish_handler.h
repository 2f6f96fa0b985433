// PUBLISH from a client, up to its acknowledgement.
//
// Purpose: topic alias, Receive Maximum, access rules, limits; then the message goes to the
// Dispatcher, in an envelope if it has a due time. Thread: confined to the shard. Limits: those of
// TakenMessages.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/mqtt/codec.h"
#include "broker/mqtt/due.h"
#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/clients/edge_permits.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/rate_limiter.h"
#include "broker/shard/kernel/mount.h"
#include "broker/shard/publish/dispatcher.h"
#include "broker/shard/publish/promises.h"
#include "broker/shard/publish/publish_intake.h"
#include "broker/shard/publish/taken_messages.h"

namespace skein::shard::publish {

class PublishHandler final : public Module,
                             private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable,
                                          Permissions, Tracing, Diagnostics> {
 public:
  PublishHandler(Uses uses, clients::Access* access, PublishIntake* intake, Dispatcher* dispatcher,
                 AckTracker* tracker, Promises* promises, clients::Lifecycle* lifecycle,
                 clients::RateLimiter* rates, clients::EdgePermits* permits)
      : Uses(uses),
        access_(*access),
        intake_(*intake),
        dispatcher_(*dispatcher),
        tracker_(*tracker),
        promises_(*promises),
        lifecycle_(*lifecycle),
        rates_(*rates),
        permits_(*permits) {}

  void OnPublish(Connection& connection, const mqtt::Frame& frame);
  // For a PUBLISH that is ignored. Later ones may use the topic alias that it sets.
  void Skip(Connection& connection, const mqtt::Frame& frame);
  void OnPubrel(Connection& connection, const mqtt::Ack& ack);

  // What waited for that goes on.
  bool OnDurable(session::Lsn durable) override {
    if (!taken_.empty()) taken_.ReleaseUpTo(durable);
    return false;
  }
  bool congested() const { return taken_.congested(); }

 private:
  // False: the connection has been closed.
  bool ResolveAlias(Connection& connection);
  // Sets due_, and leaves the final topic in the packet.
  void TakeDueTime();
  bool EnterTenant(Connection& connection);
  bool Accept(Connection& connection, session::Session& session);
  // False: the message has been refused, and nobody has been given it.
  bool PassesChecks(Connection& connection, session::Session& session);
  bool AcceptRepeated(Connection& connection, session::Session& session);
  void RefuseFull(Connection& connection, session::Session& session, DropReason reason);
  // True: so it has been refused, too.
  bool IsBehindRefusal(Connection& connection, session::Session& session);
  void RefuseForNow(Connection& connection, session::Session& session);
  mqtt::MessagePtr MakeMessage(const Connection& connection, const session::Session& session);
  DedupId DedupIdOf(session::Session& session);
  // See Dispatcher::Options::will_partition.
  session::PartitionId WillPartitionOf(const session::Session& session,
                                       const mqtt::Message& message) const;
  mqtt::MessagePtr Seal(const Connection& connection, const session::Session& session,
                        const mqtt::Message& message);
  void Deliver(Connection& connection, session::Session& session);
  bool MustDelay(const session::Session& session) const;
  void Delay(Connection& connection, session::Session& session, mqtt::MessagePtr message);
  void Refuse(Connection& connection, const mqtt::Error& error) {
    lifecycle_.Close(connection, error);
  }
  void RefusePublish(Connection& connection, mqtt::ReasonCode reason, const char* rule);
  void RefuseAtLimit(Connection& connection, session::Session& session, const mqtt::Error& error);
  void RefuseFlood(Connection& connection);
  void TellFateOfQos0(Connection& connection, mqtt::ReasonCode reason);
  void AnswerRefused(Connection& connection, mqtt::ReasonCode reason);
  void Trace(const Connection& connection, const session::Session& session, trace::Step step,
             std::string_view why);

  clients::Access& access_;
  PublishIntake& intake_;
  Dispatcher& dispatcher_;
  AckTracker& tracker_;
  Promises& promises_;
  clients::Lifecycle& lifecycle_;
  clients::RateLimiter& rates_;
  clients::EdgePermits& permits_;
  mqtt::Publish publish_;  // the packet at hand; reused, so that it costs no initialisation
  tenants::Mounter mounter_;
  mqtt::Due due_;  // of the packet at hand
  TakenMessages taken_{*this, &dispatcher_, &tracker_};
};

}  // namespace skein::shard::publish
