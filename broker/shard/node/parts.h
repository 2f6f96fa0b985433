// The parts of one shard, how they are wired, and the order of its modules.
//
// Purpose: the only file that names every feature. A new module gets a member here, and a place in
// WithModules(). Thread: confined to the shard.
#pragma once

#include <functional>
#include <utility>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/acks/doubtful_acks.h"
#include "broker/shard/acks/hold_queue.h"
#include "broker/shard/catalog/catalog_keeper.h"
#include "broker/shard/clients/backlogs.h"
#include "broker/shard/clients/client_drain.h"
#include "broker/shard/clients/clients.h"
#include "broker/shard/clients/connect_handler.h"
#include "broker/shard/clients/declared_queues.h"
#include "broker/shard/clients/forced_closes.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/packet_handler.h"
#include "broker/shard/clients/packet_reader.h"
#include "broker/shard/clients/publish_handler.h"
#include "broker/shard/clients/session_manager.h"
#include "broker/shard/clients/subscribe_handler.h"
#include "broker/shard/clients/surplus_clients.h"
#include "broker/shard/clients/timers.h"
#include "broker/shard/clients/topic_questions.h"
#include "broker/shard/clients/wills.h"
#include "broker/shard/groups/share_picker.h"
#include "broker/shard/inspect/dead_letter_sweeps.h"
#include "broker/shard/inspect/operator_desk.h"
#include "broker/shard/inspect/pending_scans.h"
#include "broker/shard/inspect/withdrawals.h"
#include "broker/shard/jobs/jobs.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/node/own_mail.h"
#include "broker/shard/node/startup.h"
#include "broker/shard/partition/cluster_events.h"
#include "broker/shard/partition/copies.h"
#include "broker/shard/partition/handover.h"
#include "broker/shard/partition/partition_loader.h"
#include "broker/shard/publish/deliverer.h"
#include "broker/shard/publish/dispatcher.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/publish/forwarder.h"
#include "broker/shard/publish/hint_queue.h"
#include "broker/shard/publish/promises.h"
#include "broker/shard/publish/retained_outlet.h"
#include "broker/shard/publish/sender.h"
#include "broker/shard/queues/connector_holds.h"
#include "broker/shard/queues/drop_report.h"
#include "broker/shard/queues/queue_trimmer.h"
#include "broker/shard/queues/stored_queues.h"
#include "broker/shard/quotas/full_queues.h"
#include "broker/shard/quotas/quota_enforcer.h"
#include "broker/shard/quotas/tenant_queues.h"
#include "broker/shard/receipts/receipts.h"
#include "broker/shard/retained/retained.h"
#include "broker/shard/route_sync/enlistment.h"
#include "broker/shard/route_sync/route_check.h"
#include "broker/shard/route_sync/route_replica.h"
#include "broker/shard/route_sync/table_sender.h"
#include "broker/shard/streams/streams.h"

namespace skein::shard {

class Parts {
 protected:
  Parts(const ShardOptions& options, const Ports& ports, TimeMs now);

  // Calls visit() with all modules (broker/shard/kernel/module.h). Each event reaches them in this
  // order.
  template <class Visit>
  [[gnu::always_inline]] void WithModules(Visit visit) {
    visit(
        // Gaps in a peer's routes are found before a change is applied. A peer that comes up hears
        // at once that it may skip this node, and of the rows before any other mail. Stale routes
        // are looked for when a table's last routes have been applied.
        check_, enlistment_, tables_, routes_, stale_, cluster_events_,
        // Work that is already under way.
        state_.journal, timers_, dismissals_, surplus_, retained_outlet_, fanout_, holds_,
        // Partitions arrive and leave before the modules run that have waited for them.
        copies_, handover_, window_, hints_, job_copies_, jobs_.ended(), jobs_.lender(), borrower_,
        declared_,
        // These publish. After a restart, stored wills go out before presence and sessions act.
        publish_handler_, wills_, held_wills_, pending_receipts_, presence_, manager_,
        jobs_.ordered_queues(), jobs_.ordered_workers(), jobs_.backlogs(), jobs_.puller(), jobs_,
        // Messages go on to other shards and nodes.
        search_, forwarder_, retained_, jobs_.offers(), jobs_.receiver(),
        // The way back: these find out what is complete, and Promises then releases the replies.
        tracker_, deliverer_, claims_, registry_, edge_permits_, catalog_, promises_,
        // Connections end before waiting clients are admitted and paused clients are read again.
        closes_, will_logins_, will_doubts_, own_mail_, questions_, admission_, reader_,
        // Queues are measured after this turn's deliveries.
        streams_, tenant_queues_, enforcer_, connector_enforcer_, trimmer_, full_portions_,
        full_queues_, clients_, drain_);
  }

  // Calls visit() with the parts that read stored queues (broker/shard/kernel/page_reads.h).
  template <class Visit>
  void WithReaders(Visit visit) {
    visit(stored_, window_, trimmer_, hints_, jobs_, withdrawals_, pending_scans_,
          dead_letter_sweeps_, streams_, desk_);
  }

  // Gives the mail to each module that has an OnMail() for its kind.
  void Deliver(ShardAddress from, Mail&& mail);

  // In the order in which they use each other.
  ShardState state_;
  const ShardState::Services& uses_ = state_.services;
  Modules modules_;
  clients::Access access_{uses_};
  publish::Sender sender_{uses_};
  clients::ClientEntries entries_{uses_};
  receipts::PendingReceipts pending_receipts_{
      uses_, &entries_, [this](const mqtt::MessagePtr& receipt, std::function<void(bool)> done) {
        if (dispatcher_.LacksRoomFor(*receipt)) return done(/*refused=*/true);
        dispatcher_.Publish(receipt, publish::Dispatcher::Options(), std::move(done));
      }};
  receipts::Receipts receipts_{uses_, &pending_receipts_};
  queues::DropReport report_{uses_};
  queues::DeliveryEnds ends_{uses_, &receipts_, &report_};
  queues::Portions portions_{uses_};
  queues::StoredQueues stored_{uses_, &ends_, &portions_,
                               [this](session::Session& session) { deliverer_.Pump(session); },
                               [this](const auto& session, uint64_t sequence) {
                                 owners_.OnOutdated(session, sequence);
                                 if (session.of_queue())
                                   jobs_.ordered_queues().OnRemoved(session, sequence);
                               }};
  publish::DedupWindow window_{uses_};
  queues::QueueTrimmer trimmer_{uses_, &stored_, &portions_};
  queues::TenantCaps tenant_caps_{uses_, &portions_, &trimmer_};
  publish::HoldQueue hold_{uses_};
  publish::AckTracker tracker_{uses_, &hold_};
  groups::Borrower borrower_{
      uses_, [this](session::PartitionId id) {
        if (job_copies_.DelaysHandover(id) || jobs_.ended().DelaysHandover(id)) return false;
        jobs_.ended().LeaveToLender(id);
        return true;
      }};
  groups::JobCopies job_copies_{
      uses_, &borrower_, [this](const session::Session& member, bool gently) {
        Connection& connection = state_.connections[member.connection];
        if (gently) return dismissals_.Dismiss(connection, EndCause::kJobsNotStored);
        lifecycle_.SendAway(connection, EndCause::kJobsNotStored);
      }};
  queues::ConnectorHolds holds_{uses_, [this](session::Session& queue) { deliverer_.Pump(queue); }};
  publish::DoubtfulAcks doubtful_{uses_, &tracker_};
  retained::Retained retained_{uses_, &tracker_, &doubtful_};
  publish::Deliverer deliverer_{uses_,
                                &access_,
                                &sender_,
                                &tracker_,
                                &stored_,
                                &window_,
                                &trimmer_,
                                &tenant_caps_,
                                &ends_,
                                &job_copies_,
                                &receipts_,
                                &holds_,
                                &retained_,
                                [this](const auto& session, const auto& delivery) {
                                  return jobs_.ended().Return(session, delivery);
                                },
                                [this](session::Session* worker) { jobs_.OnRoom(worker); }};
  receipts::Withdrawals withdrawals_{uses_, &stored_, &deliverer_};
  inspect::PendingScans pending_scans_{uses_, &withdrawals_, &receipts_, &deliverer_};
  inspect::DeadLetterSweeps dead_letter_sweeps_{uses_, &stored_, &deliverer_};
  groups::Alarm groups_alarm_;  // of Jobs
  groups::Workers workers_{uses_};
  groups::BacklogOwners owners_{uses_, &workers_, &groups_alarm_};
  groups::SharePicker picker_{
      state_.env.shares, &state_.cluster, state_.env.ports.random,
      [this](const auto& route, TimeMs at) { return workers_.IsDeserted(route, at); },
      state_.env.options.queues};
  groups::PausedGroups paused_{uses_, &owners_, &tracker_, &groups_alarm_};
  groups::MemberChooser chooser_{uses_, &access_, &picker_, &owners_, &workers_, &job_copies_};
  publish::Fanout fanout_{uses_,    &deliverer_, &tracker_, &chooser_,
                          &owners_, &workers_,   &report_,  &retained_};
  publish::RetainedOutlet retained_outlet_{uses_, &retained_, &deliverer_, &fanout_};
  publish::HintQueue hints_{uses_};
  publish::JobSearch search_{uses_, &window_};
  publish::Forwarder forwarder_{uses_,    &fanout_, &tracker_,  &hold_,     &hints_,    &window_,
                                &search_, &picker_, &receipts_, &retained_, &doubtful_, &paused_};
  publish::Dispatcher dispatcher_{uses_,      &fanout_,   &forwarder_, &tracker_,
                                  &receipts_, &retained_, &paused_};
  publish::PublishIntake intake_{uses_, &dispatcher_};
  publish::Promises promises_{uses_, &sender_, &deliverer_, &tracker_};
  clients::RateLimiter rates_{uses_};
  clients::EdgePermits edge_permits_{uses_, &rates_, &hold_, &hints_};
  clients::WillDoubts will_doubts_{uses_};
  clients::WillLogins will_logins_{uses_, &access_, &will_doubts_};
  clients::Wills wills_{uses_,      &access_,  &dispatcher_,   &tracker_,
                        &retained_, &entries_, &edge_permits_, &will_logins_};
  clients::HeldWills held_wills_{uses_, &access_, &wills_};
  clients::Claims claims_{uses_, &sender_, &tracker_, &wills_};
  clients::Presence presence_{uses_, &wills_, &claims_, &entries_};
  routes::RouteReplica routes_{uses_, &owners_};
  jobs::Jobs jobs_{
      uses_,
      &state_.env.now,
      {&access_,
       &sender_,
       &tracker_,
       &window_,
       &deliverer_,
       &search_,
       &dispatcher_,
       &receipts_,
       &pending_receipts_,
       &report_,
       &ends_,
       &stored_,
       &routes_,
       &groups_alarm_,
       &workers_,
       &owners_,
       &picker_,
       &job_copies_,
       &paused_,
       [this](const auto& queue) -> session::Session& { return declared_.DeadLettersOf(queue); },
       [this](Connection& worker, EndCause cause) { lifecycle_.Close(worker, cause); }}};
  queues::FullPortions full_portions_{uses_, &portions_, &routes_, &report_};
  queues::FullQueues full_queues_{uses_, &routes_, &report_, &full_portions_};
  streams::Streams streams_{uses_, &access_, &stored_, &deliverer_, &fanout_, &tracker_, &owners_};
  clients::SessionManager manager_{uses_,    &stored_, &ends_,     &jobs_.ended(), &owners_,
                                   &routes_, &wills_,  &presence_, &retained_,     &streams_};
  groups::DeclaredQueues declared_{uses_, &manager_, [this](session::Session& worker) {
                                     if (worker.asks_about_topics) questions_.RenewStanding(worker);
                                     deliverer_.Pump(worker);
                                   }};
  clients::Lifecycle lifecycle_{
      uses_,
      &access_,
      &sender_,
      &dispatcher_,
      &promises_,
      &manager_,
      &wills_,
      &held_wills_,
      &routes_,
      &claims_,
      &presence_,
      &edge_permits_,
      &jobs_.failures(),
      std::bind_front(&clients::SubscribeHandler::AutoSubscribe, &subscribe_handler_)};
  clients::Dismissals dismissals_{uses_, &lifecycle_, &deliverer_};
  clients::ClientRegistry registry_{uses_,        &lifecycle_, &wills_,
                                    &held_wills_, &presence_,  &edge_permits_};
  clients::Backlogs backlogs_{uses_, &lifecycle_};
  partition::PartitionLoader loader_{uses_, &manager_, &lifecycle_, &entries_, &modules_};
  queues::UserScale scale_{uses_, [this](Tally* memory) {
                             jobs_.ended().WeighUnstored(memory);
                             clients_.relays().Weigh(memory);
                             streams_.readers().Weigh(memory);
                           }};
  queues::QuotaEnforcer enforcer_{
      uses_,    &state_.quota.budgets, &trimmer_, &jobs_.ended(),
      &report_, &lifecycle_,           &scale_,   [this] { return !loader_.idle(); }};
  queues::QuotaEnforcer connector_enforcer_{
      uses_,   &state_.quota.connector_budgets,   &trimmer_, &jobs_.ended(), &report_, &lifecycle_,
      &scale_, [this] { return !loader_.idle(); }};
  TenantQueues tenant_queues_{uses_, &portions_, &tenant_caps_, &trimmer_, &jobs_.ended()};
  clients::SubscribeHandler subscribe_handler_{
      uses_,        &access_,   &routes_,    &jobs_.ended(), &jobs_.backlogs(),  &workers_,
      &job_copies_, &promises_, &lifecycle_, &retained_,     &streams_.readers()};
  clients::TopicQuestions questions_{uses_,        &access_,    &lifecycle_,
                                     &held_wills_, &deliverer_, &subscribe_handler_};
  clients::Admission admission_{uses_,      &lifecycle_,    &backlogs_, &claims_,
                                &registry_, &edge_permits_, &questions_};
  clients::ConnectHandler connect_handler_{uses_, &access_, &sender_, &lifecycle_, &admission_};
  publish::PublishHandler publish_handler_{uses_,        &access_,  &intake_,
                                           &dispatcher_, &tracker_, &promises_,
                                           &lifecycle_,  &rates_,   &edge_permits_};
  clients::PacketHandler packet_handler_{uses_,
                                         &sender_,
                                         &deliverer_,
                                         &promises_,
                                         &lifecycle_,
                                         &publish_handler_,
                                         &subscribe_handler_,
                                         &ends_,
                                         &jobs_.failures(),
                                         &jobs_.ordered_workers()};
  clients::PacketReader reader_{uses_,
                                &fanout_,
                                &lifecycle_,
                                &backlogs_,
                                &connect_handler_,
                                &publish_handler_,
                                &packet_handler_,
                                &rates_,
                                &wills_,
                                &questions_};
  clients::Timers timers_{uses_, &lifecycle_, &manager_, &backlogs_, &reader_};
  partition::Copies copies_{uses_};
  clients::Resumption resumption_{uses_, &lifecycle_, &manager_, &dismissals_, &hints_};
  partition::Handover handover_{uses_,        &fanout_,     &lifecycle_, &manager_,
                                &routes_,     &registry_,   &copies_,    &loader_,
                                &resumption_, &dismissals_, &retained_,  &modules_};
  inspect::OperatorDesk desk_{uses_,      &dispatcher_,           &tracker_, &lifecycle_, &manager_,
                              &declared_, &jobs_.ordered_queues()};
  routes::Enlistment enlistment_{uses_};
  routes::TableSender tables_{uses_};
  routes::StaleRoutes stale_{uses_};
  routes::RouteCheck check_{uses_, &routes_, &stale_};
  catalog::CatalogKeeper catalog_{uses_};
  partition::ClusterEvents cluster_events_{uses_,     &routes_,   &forwarder_,
                                           &copies_,  &handover_, &lifecycle_,
                                           &catalog_, &retained_, &modules_};
  clients::EdgeRouter edge_router_{uses_, &intake_, &dispatcher_, &reader_, &rates_};
  clients::Clients clients_{uses_,         &reader_,       &lifecycle_,  &deliverer_,  &backlogs_,
                            &edge_router_, &edge_permits_, &dismissals_, &will_logins_};
  clients::ClientDrain drain_{uses_, &lifecycle_, &dismissals_, &clients_.relays()};
  clients::SurplusClients surplus_{uses_, &dismissals_, &clients_.relays()};
  clients::ForcedCloses closes_{uses_, &access_, &promises_, &lifecycle_, &claims_, &report_};
  OwnMail own_mail_{&state_.mail.own,
                    [this](Mail&& mail) { Deliver(state_.cluster.self(), std::move(mail)); }};
  Startup startup_{uses_, &enlistment_};
};

}  // namespace skein::shard
