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
#include "broker/shard/groups/groups.h"
#include "broker/shard/inspect/dead_letter_sweeps.h"
#include "broker/shard/inspect/operator_desk.h"
#include "broker/shard/inspect/pending_scans.h"
#include "broker/shard/inspect/scheduled_scans.h"
#include "broker/shard/inspect/withdrawals.h"
#include "broker/shard/jobs/jobs.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/node/own_mail.h"
#include "broker/shard/node/startup.h"
#include "broker/shard/partition/ownership.h"
#include "broker/shard/publish/deliverer.h"
#include "broker/shard/publish/dispatcher.h"
#include "broker/shard/publish/due_messages.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/publish/forwarder.h"
#include "broker/shard/publish/hint_queue.h"
#include "broker/shard/publish/promises.h"
#include "broker/shard/publish/retained_outlet.h"
#include "broker/shard/publish/sender.h"
#include "broker/shard/queues/queues.h"
#include "broker/shard/quotas/quotas.h"
#include "broker/shard/receipts/receipts.h"
#include "broker/shard/retained/retained.h"
#include "broker/shard/route_sync/route_sync.h"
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
        routes_.check(), routes_.enlistment(), routes_.tables(), routes_.replica(), routes_.stale(),
        ownership_.events(),
        // Work that is already under way.
        state_.journal, timers_, dismissals_, surplus_, retained_outlet_, fanout_, retained_,
        queues_.holds(),
        // Partitions arrive and leave before the modules run that have waited for them.
        ownership_.copies(), ownership_.handover(), window_, schedule_, hints_, groups_.copies(),
        jobs_.ended(), jobs_.lender(), groups_.borrower(), declared_,
        // These publish. After a restart, stored wills go out before presence and sessions act.
        publish_handler_, wills_, held_wills_, pending_receipts_, presence_, manager_,
        jobs_.ordered_queues(), jobs_.ordered_workers(), jobs_.backlogs(), jobs_.puller(), jobs_,
        due_,
        // Messages go on to other shards and nodes.
        search_, forwarder_, retained_.quorum(), jobs_.offers(), jobs_.receiver(),
        // The way back: these find out what is complete, and Promises then releases the replies.
        tracker_, deliverer_, claims_, registry_, edge_permits_, catalog_, promises_,
        // Connections end before waiting clients are admitted and paused clients are read again.
        closes_, will_logins_, will_doubts_, own_mail_, questions_, admission_, reader_,
        // Queues are measured after this turn's deliveries.
        streams_, quotas_.tenants(), quotas_.enforcer(), quotas_.connector_enforcer(),
        queues_.trimmer(), quotas_.full_portions(), quotas_.full_queues(), clients_, drain_);
  }

  // Calls visit() with the parts that read stored queues (broker/shard/kernel/page_reads.h).
  template <class Visit>
  void WithReaders(Visit visit) {
    visit(queues_.stored(), window_, queues_.trimmer(), hints_, jobs_, withdrawals_, pending_scans_,
          dead_letter_sweeps_, streams_, desk_, due_, scheduled_scans_);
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
  queues::Queues queues_{uses_, &receipts_,
                         [this](session::Session& session) { deliverer_.Pump(session); },
                         [this](const auto& session, uint64_t sequence) {
                           groups_.owners().OnOutdated(session, sequence);
                           if (session.of_queue())
                             jobs_.ordered_queues().OnRemoved(session, sequence);
                         }};
  publish::DedupWindow window_{uses_};
  schedule::Schedule schedule_{uses_, &window_};
  publish::HoldQueue hold_{uses_};
  publish::AckTracker tracker_{uses_, &hold_};
  groups::Groups groups_{
      &state_, &access_, &tracker_,
      [this](session::PartitionId id) {
        if (groups_.copies().DelaysHandover(id) || jobs_.ended().DelaysHandover(id)) return false;
        jobs_.ended().LeaveToLender(id);
        return true;
      },
      [this](const session::Session& member, bool gently) {
        Connection& connection = state_.connections[member.connection];
        if (gently) return dismissals_.Dismiss(connection, EndCause::kJobsNotStored);
        lifecycle_.SendAway(connection, EndCause::kJobsNotStored);
      }};
  publish::DoubtfulAcks doubtful_{uses_, &tracker_};
  retained::Retained retained_{uses_, &tracker_, &doubtful_};
  publish::Deliverer deliverer_{uses_,
                                &access_,
                                &sender_,
                                &tracker_,
                                &queues_.stored(),
                                &window_,
                                &queues_.trimmer(),
                                &queues_.tenant_caps(),
                                &queues_.ends(),
                                &groups_.copies(),
                                &receipts_,
                                &queues_.holds(),
                                &retained_,
                                [this](const auto& session, const auto& delivery) {
                                  return jobs_.ended().Return(session, delivery);
                                },
                                [this](session::Session* worker) { jobs_.OnRoom(worker); }};
  receipts::Withdrawals withdrawals_{uses_, &queues_.stored(), &deliverer_};
  inspect::PendingScans pending_scans_{uses_, &withdrawals_, &receipts_, &deliverer_};
  inspect::ScheduledScans scheduled_scans_{uses_, &schedule_};
  inspect::DeadLetterSweeps dead_letter_sweeps_{uses_, &queues_.stored(), &deliverer_};
  publish::Fanout fanout_{uses_,
                          &deliverer_,
                          &tracker_,
                          &groups_.chooser(),
                          &groups_.owners(),
                          &groups_.workers(),
                          &queues_.report(),
                          &retained_};
  publish::RetainedOutlet retained_outlet_{uses_, &retained_, &deliverer_, &fanout_};
  publish::HintQueue hints_{uses_};
  publish::JobSearch search_{uses_, &window_};
  publish::Forwarder forwarder_{uses_,      &fanout_,   &tracker_,  &hold_,
                                &hints_,    &window_,   &search_,   &groups_.picker(),
                                &receipts_, &retained_, &doubtful_, &groups_.paused(),
                                &schedule_};
  publish::Dispatcher dispatcher_{uses_,      &fanout_,   &forwarder_,       &tracker_,
                                  &receipts_, &retained_, &groups_.paused(), &schedule_};
  publish::DueMessages due_{uses_, &schedule_, &dispatcher_, &receipts_};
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
  routes::RouteSync routes_{uses_, &groups_.owners()};
  jobs::Jobs jobs_{
      uses_,
      &state_.env.now,
      {&access_, &sender_, &tracker_, &window_, &deliverer_, &search_, &dispatcher_, &receipts_,
       &pending_receipts_, &queues_, &groups_, &routes_.replica()},
      [this](const auto& queue) -> session::Session& { return declared_.DeadLettersOf(queue); },
      [this](Connection& worker, EndCause cause) { lifecycle_.Close(worker, cause); }};
  streams::Streams streams_{uses_,    &access_,  &queues_.stored(), &deliverer_,
                            &fanout_, &tracker_, &groups_.owners()};
  clients::SessionManager manager_{uses_,          &queues_.stored(), &queues_.ends(),
                                   &jobs_.ended(), &groups_.owners(), &routes_.replica(),
                                   &wills_,        &presence_,        &retained_,
                                   &streams_};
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
      &routes_.replica(),
      &claims_,
      &presence_,
      &edge_permits_,
      &jobs_.failures(),
      std::bind_front(&clients::SubscribeHandler::AutoSubscribe, &subscribe_handler_)};
  clients::Dismissals dismissals_{uses_, &lifecycle_, &deliverer_};
  clients::ClientRegistry registry_{uses_,        &lifecycle_, &wills_,
                                    &held_wills_, &presence_,  &edge_permits_};
  clients::Backlogs backlogs_{uses_, &lifecycle_};
  clients::SubscribeHandler subscribe_handler_{uses_,
                                               &access_,
                                               &routes_.replica(),
                                               &jobs_.ended(),
                                               &jobs_.backlogs(),
                                               &groups_.workers(),
                                               &groups_.copies(),
                                               &promises_,
                                               &lifecycle_,
                                               &retained_,
                                               &streams_.readers()};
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
                                         &queues_.ends(),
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
  clients::Resumption resumption_{uses_, &lifecycle_, &manager_, &dismissals_, &hints_};
  catalog::CatalogKeeper catalog_{uses_};
  partition::Ownership ownership_{
      uses_,     &modules_, &catalog_,   &retained_, &routes_.replica(), &fanout_,    &forwarder_,
      &entries_, &manager_, &lifecycle_, &registry_, &dismissals_,       &resumption_};
  queues::Quotas quotas_{&state_,
                         &queues_,
                         &routes_.replica(),
                         &jobs_.ended(),
                         &lifecycle_,
                         [this](Holdings* holdings) {
                           Tally* const memory = &holdings->of(Resource::kMemory);
                           schedule_.room().Weigh(holdings);
                           jobs_.ended().WeighUnstored(memory);
                           clients_.relays().Weigh(memory);
                           streams_.readers().Weigh(memory);
                         },
                         [this] { return !ownership_.loader().idle(); }};
  inspect::OperatorDesk desk_{uses_,      &dispatcher_,           &tracker_, &lifecycle_, &manager_,
                              &declared_, &jobs_.ordered_queues()};
  clients::EdgeRouter edge_router_{uses_, &intake_, &dispatcher_, &reader_, &rates_};
  clients::Clients clients_{uses_,         &reader_,       &lifecycle_,  &deliverer_,  &backlogs_,
                            &edge_router_, &edge_permits_, &dismissals_, &will_logins_};
  clients::ClientDrain drain_{uses_, &lifecycle_, &dismissals_, &clients_.relays()};
  clients::SurplusClients surplus_{uses_, &dismissals_, &clients_.relays()};
  clients::ForcedCloses closes_{uses_,       &access_, &promises_,
                                &lifecycle_, &claims_, &queues_.report()};
  OwnMail own_mail_{&state_.mail.own,
                    [this](Mail&& mail) { Deliver(state_.cluster.self(), std::move(mail)); }};
  Startup startup_{uses_, &routes_.enlistment()};
};

}  // namespace skein::shard
