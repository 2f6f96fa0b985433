// All decisions of one shard, without I/O.
//
// Purpose: events of sockets, mail, events of the cluster and the time go in; bytes, records and
// mail come out, through ports and the Postbox. The runner gives it the system's sockets, the
// simulator strings. Thread: confined to the shard. Contract with the runner: Start(), then each
// turn
//   BeginTurn(); any events; Tick(); CarryOut(); send the mail; OnMailSent().
// Errors: a client's fault ends its connection with a reason code; ours is a failed check.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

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

class Core {
 public:
  Core(const ShardOptions& options, const Ports& ports, TimeMs now);
  Core(const Core&) = delete;
  ~Core();

  // --- life cycle
  // Begins to load the shard's partitions; the turns that follow take it through Startup's stages.
  void Start();
  // What it would tell peers is complete: events of the cluster may come.
  bool loaded() const { return startup_.stage() > Startup::Stage::kLoaded; }
  bool serving() const { return startup_.stage() == Startup::Stage::kServing; }
  // New connections are to be accepted, if only to be shed: a client must not wait long for a node
  // that waits to join.
  bool listens() {
    return !stopping_ && (serving() || (!startup_.admitted() && clients_.shedder().retired()));
  }
  // Sends all clients away. Turns go on until stopped(), or for as long as the runner can wait.
  void BeginStop();
  bool stopped() const { return clients_.size() == 0 && claims_.idle(); }

  Clients& clients() { return clients_; }
  const EndedSessions& ended_sessions() const { return ended_; }
  const Backlogs& backlogs() const { return backlogs_; }
  const Copies& copies() const { return copies_; }
  OperatorDesk& desk() { return desk_; }
  CatalogKeeper& catalog_keeper() { return catalog_; }
  HintQueue& hints() { return hints_; }
  // Between turns. It takes time in proportion to what is under way, so a shard calls it once a
  // beat. The simulator calls it after each turn.
  void CheckInvariants() const {
    for (const Module* const module : modules_)
      module->CheckInvariants();
  }

  void BeginTick(TimeMs now) { BeginTurn(now * 1'000); }
  // The same to the microsecond, for the latencies that are counted.
  void BeginTurn(int64_t micros) {
    if constexpr (kObserved) {
      // Not all are timed: that would cost more than all else that is counted.
      const bool paused = micros - state_.env.now_micros > Timing::kPauseMicros;
      if (--state_.env.timing.turns_left == 0 || paused) [[unlikely]] {
        state_.env.timing.turns_left = Timing::kTurns;
        state_.env.timing.next = true;
      }
    }
    const TimeMs now = micros / 1'000;
    if (now != state_.env.now || room_signal_ != state_.quota.budgets.node().signal())
      LookForRoom();
    state_.env.now = now;
    state_.env.now_micros = micros;
  }
  // How short the node's memory is, from now on.
  void SetPressure(Pressure pressure) {
    if (pressure != state_.quota.pressure) [[unlikely]]
      ChangePressure(pressure);
  }
  // Ends the connections for which at least so many bytes wait.
  void EndBacklogs(uint64_t least) {
    backlogs_.End(least);
    clients_.relays().EndSlow(least);
  }
  // Time has passed since, in the same turn.
  void SetNow(int64_t micros) {
    state_.env.now_micros = std::max(state_.env.now_micros, micros);
    state_.env.now = state_.env.now_micros / 1'000;
  }

  // See Sockets.
  void OnSocket(uint64_t tag, SocketEvents events) {
    clients_.OnEvent(tag, events);
    ServeBehind();
  }
  void OnMail(ShardAddress from, Mail&& mail) {
    HandleMail(from, std::move(mail));
    ServeBehind();
  }
  void OnClusterEvent(const ClusterEvent& event);
  void OnAuthDecision(ConnectionSlot slot, uint32_t generation, const auth::Decision& decision);

  // Gives each module its turn.
  void Tick();

  // Once a second.
  void Beat();

  // Ends the turn's batch of records, moves connections, and writes what clients are to get.
  void CarryOut();
  // congested: other shards cannot take our mail fast enough, so publishers have to wait.
  void OnMailSent(bool congested) {
    reader_.set_mail_congested(congested);
    more_work_ |= clients_.relayed().Resume();
  }

  // There is more to do that needs no event.
  bool more_work() {
    return more_work_ || fanout_.can_run() || groups_alarm_.at() <= state_.env.now ||
           !state_.mail.own.empty() || !state_.quota.reviews.empty() ||
           !state_.connections.overflowed.empty() || !state_.connections.dirty.empty() ||
           clients_.io().has_unread();
  }

  // The store made records durable or brought messages since.
  void OnStore();

  // What the broker says about itself, on one shard of the node. kept: for who subscribes later.
  void PublishOwn(const OwnMessage& own);

  // The access rules changed.
  void SetRules(std::shared_ptr<const auth::AccessRules> rules) {
    access_.SetRules(std::move(rules));
    clients_.RecheckCertificates();
  }

  // Built-in users or roles changed.
  void RecheckUsers() { access_.RecheckUsers(); }

  // The rules for queues changed.
  void SetQueueRules(const QueueRules& rules);
  void SetOriginFilters(std::vector<std::string> filters) {
    state_.env.origin_filters = std::move(filters);
  }

  TimeMs NextWake() const;
  ShardState& state() { return state_; }

 private:
  // Self is Core or const Core.
  template <class Self, class Visit>
  static void ForEachModule(Self* core, Visit visit);

  const auto& services() const { return state_.services; }
  // All is loaded, and the other shards know the routes of it.
  bool IsLoaded() {
    return !copies_.opening() && !copies_.any_whole() && loader_.idle() && catalog_.loaded() &&
           state_.cluster.RoutesApplied(state_.cluster.route_sequence());
  }
  void RunStartup();
  // Wills and expiries of what was loaded.
  void FinishRecovery();
  void Retire(bool by_plan);
  void HandleMail(ShardAddress from, Mail&& mail);
  // See ConnectionTable::behind.
  void ServeBehind() {
    if (!state_.connections.behind.empty()) ServeSomeBehind();
  }
  void ServeSomeBehind();
  // Ends the batch of records; releases the replies whose promise is kept.
  void Commit();
  void LookForRoom();
  void ChangePressure(Pressure pressure);
  void OnDurable();

  // In the order in which they use each other.
  ShardState state_;
  Modules modules_;
  Access access_;
  Sender sender_;
  StoredQueues stored_;
  DedupWindow window_;
  DropReport report_;
  QueueTrimmer trimmer_;
  Deliverer deliverer_;
  HoldQueue hold_;
  AckTracker tracker_;
  SharePicker picker_;
  Alarm groups_alarm_;  // of GroupTurns
  GroupHolders holders_;
  OfferTaker taker_;
  PausedGroups paused_;
  Fanout fanout_;
  HintQueue hints_;
  RetainedFeed feed_;
  Forwarder forwarder_;
  Dispatcher dispatcher_;
  Promises promises_;
  GroupOffers offers_;
  EndedSessions ended_;
  ClientEntries entries_;
  Wills wills_;
  Presence presence_;
  RouteReplica routes_;
  GroupBacklogs group_backlogs_;
  FullQueues full_queues_;
  SessionManager manager_;
  Claims claims_;
  Lifecycle lifecycle_;
  ClientRegistry registry_;
  Backlogs backlogs_;
  UserScale scale_;
  QueueKeeper keeper_;
  Admission admission_;
  RetainedReplay replay_;
  RateLimiter rates_;
  ConnectHandler connect_handler_;
  PublishHandler publish_handler_;
  SubscribeHandler subscribe_handler_;
  PacketHandler packet_handler_;
  PacketReader reader_;
  Timers timers_;
  Copies copies_;
  PartitionLoader loader_;
  Resumption resumption_;
  Handover handover_;
  OperatorDesk desk_;
  RouteCheck check_;
  CatalogKeeper catalog_;
  ClusterEvents cluster_events_;
  Clients clients_;
  ClientDrain drain_;
  ForcedCloses closes_;
  GroupTurns groups_;
  OwnMail own_mail_;
  Startup startup_;
  uint64_t room_signal_ = 0;  // see NodeQueues::signal()
  bool rules_refuse_ = false;
  bool more_work_ = false;
  bool stopping_ = false;
};

}  // namespace skein::shard
