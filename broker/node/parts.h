// The parts of one shard, how they are wired, and the order of its modules.
//
// Purpose: the only file that names every feature. A new module gets a member here, and a place in
// WithModules(). Thread: confined to the shard.
#pragma once

#include <utility>
#include <variant>

#include "broker/clients/client_drain.h"
#include "broker/clients/clients.h"
#include "broker/dispatch/ack_tracker.h"
#include "broker/dispatch/dedup_window.h"
#include "broker/dispatch/deliverer.h"
#include "broker/dispatch/drop_report.h"
#include "broker/dispatch/fanout.h"
#include "broker/dispatch/hold_queue.h"
#include "broker/dispatch/offer_taker.h"
#include "broker/dispatch/queue_trimmer.h"
#include "broker/dispatch/sender.h"
#include "broker/dispatch/share_picker.h"
#include "broker/dispatch/stored_queues.h"
#include "broker/forwarding/dispatcher.h"
#include "broker/forwarding/forwarder.h"
#include "broker/forwarding/full_queues.h"
#include "broker/forwarding/hint_queue.h"
#include "broker/forwarding/retained_feed.h"
#include "broker/forwarding/route_check.h"
#include "broker/forwarding/route_replica.h"
#include "broker/inspect/operator_desk.h"
#include "broker/node/own_mail.h"
#include "broker/node/startup.h"
#include "broker/partition/catalog_keeper.h"
#include "broker/partition/cluster_events.h"
#include "broker/partition/copies.h"
#include "broker/partition/handover.h"
#include "broker/partition/partition_loader.h"
#include "broker/protocol/backlogs.h"
#include "broker/protocol/connect_handler.h"
#include "broker/protocol/ended_sessions.h"
#include "broker/protocol/forced_closes.h"
#include "broker/protocol/group_backlogs.h"
#include "broker/protocol/group_turns.h"
#include "broker/protocol/lifecycle.h"
#include "broker/protocol/packet_handler.h"
#include "broker/protocol/packet_reader.h"
#include "broker/protocol/promises.h"
#include "broker/protocol/publish_handler.h"
#include "broker/protocol/queue_keeper.h"
#include "broker/protocol/retained_replay.h"
#include "broker/protocol/session_manager.h"
#include "broker/protocol/subscribe_handler.h"
#include "broker/protocol/timers.h"
#include "broker/protocol/wills.h"
#include "broker/shard/state.h"

namespace skein::shard {

class Parts {
 protected:
  Parts(const ShardOptions& options, const Ports& ports, TimeMs now);

  // Calls visit() with all modules (broker/shard/module.h). Each event reaches them in this order.
  template <class Visit>
  [[gnu::always_inline]] void WithModules(Visit visit) {
    visit(
        // Gaps in a peer's routes are found before a change is applied. A peer that comes up hears
        // of the routes before any other mail.
        check_, routes_, cluster_events_,
        // Work that is already under way.
        timers_, fanout_, replay_, feed_,
        // Partitions arrive and leave before the modules run that have waited for them.
        copies_, handover_, window_, hints_, ended_,
        // These publish. After a restart, stored wills go out before presence and sessions act.
        publish_handler_, wills_, presence_, manager_, groups_,
        // Messages go on to other shards and nodes.
        forwarder_, offers_, taker_,
        // The way back: these find out what is complete, and Promises then releases the replies.
        tracker_, deliverer_, claims_, registry_, catalog_, promises_,
        // Connections end before waiting clients are admitted and paused clients are read again.
        closes_, own_mail_, admission_, reader_,
        // Queues are measured after this turn's deliveries.
        keeper_, trimmer_, full_queues_, clients_, drain_);
  }

  // Gives the mail to each module that has an OnMail() for its kind.
  void Deliver(ShardAddress from, Mail&& mail);

  // In the order in which they use each other.
  ShardState state_;
  const ShardState::Services& uses_ = state_.services;
  Modules modules_;
  Access access_{uses_};
  Sender sender_{uses_};
  StoredQueues stored_{uses_, [this](session::Session& session) { deliverer_.Pump(session); }};
  DedupWindow window_{uses_};
  DropReport report_{uses_};
  QueueTrimmer trimmer_{uses_, &stored_, &report_};
  Deliverer deliverer_{uses_,
                       &access_,
                       &sender_,
                       &stored_,
                       &window_,
                       &trimmer_,
                       &report_,
                       [this](const auto& session, const auto& delivery) {
                         return ended_.Return(session, delivery);
                       }};
  HoldQueue hold_{uses_};
  AckTracker tracker_{uses_, &hold_};
  SharePicker picker_{state_.env.options.shares, &state_.cluster, state_.env.ports.random,
                      [this] { return holders_.BacklogsMove(); }};
  Alarm groups_alarm_;  // of GroupTurns
  GroupHolders holders_{uses_, &groups_alarm_};
  OfferTaker taker_{uses_, &access_, &deliverer_, &tracker_, &picker_, &holders_};
  PausedGroups paused_{uses_, &holders_, &tracker_, &groups_alarm_};
  Fanout fanout_{uses_, &access_, &deliverer_, &tracker_, &picker_, &holders_};
  HintQueue hints_{uses_};
  RetainedFeed feed_{uses_};
  Forwarder forwarder_{uses_,    &fanout_, &tracker_, &hold_,  &hints_,
                       &window_, &picker_, &feed_,    &paused_};
  Dispatcher dispatcher_{uses_, &fanout_, &forwarder_, &tracker_, &feed_, &paused_};
  Promises promises_{uses_, &sender_, &deliverer_, &tracker_};
  GroupOffers offers_{uses_, &holders_, &picker_, &taker_, &dispatcher_};
  EndedSessions ended_{uses_,    &dispatcher_, &stored_,      &holders_,
                       &offers_, &report_,     &groups_alarm_};
  ClientEntries entries_{uses_};
  Wills wills_{uses_, &access_, &dispatcher_, &tracker_, &feed_, &entries_};
  Presence presence_{uses_, &wills_, &entries_};
  RouteReplica routes_{uses_, &holders_};
  GroupBacklogs group_backlogs_{uses_,    &holders_, &stored_, &deliverer_,
                                &paused_, &routes_,  &ended_,  &groups_alarm_};
  FullQueues full_queues_{uses_, &routes_, &report_};
  SessionManager manager_{uses_, &stored_, &ended_, &routes_, &wills_, &presence_};
  Claims claims_{uses_, &sender_, &tracker_, &wills_};
  Lifecycle lifecycle_{uses_,     &access_, &sender_, &dispatcher_, &promises_,
                       &manager_, &wills_,  &routes_, &claims_,     &presence_};
  ClientRegistry registry_{uses_, &lifecycle_, &wills_, &presence_};
  Backlogs backlogs_{uses_, &lifecycle_};
  UserScale scale_{uses_, [this](Tally* memory) {
                     ended_.WeighUnstored(memory);
                     clients_.relays().Weigh(memory);
                   }};
  QueueKeeper keeper_{uses_,
                      &trimmer_,
                      &ended_,
                      &report_,
                      &lifecycle_,
                      &scale_,
                      [this] { return !loader_.idle(); }};
  Admission admission_{uses_, &lifecycle_, &backlogs_, &claims_, &registry_};
  RetainedReplay replay_{uses_, &deliverer_};
  RateLimiter rates_{uses_};
  ConnectHandler connect_handler_{uses_, &access_, &sender_, &lifecycle_, &admission_};
  PublishHandler publish_handler_{uses_,      &access_,    &dispatcher_, &tracker_,
                                  &promises_, &lifecycle_, &rates_};
  SubscribeHandler subscribe_handler_{uses_,      &access_,    &routes_, &ended_,
                                      &promises_, &lifecycle_, &replay_};
  PacketHandler packet_handler_{uses_,       &sender_,          &deliverer_,        &promises_,
                                &lifecycle_, &publish_handler_, &subscribe_handler_};
  PacketReader reader_{uses_,
                       &fanout_,
                       &lifecycle_,
                       &backlogs_,
                       &connect_handler_,
                       &publish_handler_,
                       &packet_handler_,
                       &rates_,
                       &wills_};
  Timers timers_{uses_, &lifecycle_, &manager_, &backlogs_, &reader_};
  Copies copies_{uses_};
  PartitionLoader loader_{uses_, &manager_, &lifecycle_, &entries_, &modules_};
  Resumption resumption_{uses_, &lifecycle_, &manager_};
  Handover handover_{uses_,      &fanout_, &lifecycle_, &manager_,    &routes_,
                     &registry_, &copies_, &loader_,    &resumption_, &modules_};
  OperatorDesk desk_{uses_, &dispatcher_, &tracker_, &lifecycle_, &manager_};
  RouteCheck check_{uses_, &routes_};
  CatalogKeeper catalog_{uses_};
  ClusterEvents cluster_events_{uses_,      &routes_,    &forwarder_, &copies_,
                                &handover_, &lifecycle_, &catalog_,   &modules_};
  Clients clients_{uses_, &reader_, &lifecycle_, &deliverer_, &backlogs_};
  ClientDrain drain_{uses_, &lifecycle_, &clients_.relays()};
  ForcedCloses closes_{uses_, &access_, &promises_, &lifecycle_, &report_};
  GroupTurns groups_{&state_.env.now, &groups_alarm_, &group_backlogs_, &ended_, &dispatcher_};
  OwnMail own_mail_{&state_.mail.own,
                    [this](Mail&& mail) { Deliver(state_.cluster.self(), std::move(mail)); }};
  Startup startup_{uses_};
};

}  // namespace skein::shard
