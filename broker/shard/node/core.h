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
#include <functional>
#include <memory>
#include <vector>

#include "absl/algorithm/container.h"
#include "broker/shard/inspect/work_queue_scan.h"
#include "broker/shard/node/parts.h"

namespace skein::shard {

class Core : private Parts {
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
  bool stopped() const {
    return clients_.size() == 0 && claims_.idle() && !edge_permits_.any_out() &&
           groups_.borrower().idle() && retained_.idle() && due_.idle();
  }
  bool needs_other_shards() const {
    return !groups_.borrower().idle() ||
           (tracker_.size() > 0 && !state_.cluster.queuing_qos0().empty());
  }
  // A message has not reached all of its receivers here.
  bool delivering() const { return fanout_.jobs_done() < fanout_.jobs_begun(); }

  clients::Clients& clients() { return clients_; }
  jobs::EndedSessions& ended_sessions() { return jobs_.ended(); }
  jobs::DeadLetterReplays& dead_letter_replays() { return jobs_.replays(); }
  jobs::JobPurges& job_purges() { return jobs_.purges(); }
  const retained::Retained& retained() const { return retained_; }
  streams::Streams& streams() { return streams_; }
  const jobs::OrderedQueues& ordered_queues() const { return jobs_.ordered_queues(); }
  inspect::JobKeepers job_keepers() const {
    return {groups_.owners(), jobs_.ordered_queues(), jobs_.ordered_workers()};
  }
  const clients::Backlogs& backlogs() const { return backlogs_; }
  const clients::EdgePermits& edge_permits() const { return edge_permits_; }
  const partition::Copies& copies() const { return ownership_.copies(); }
  inspect::OperatorDesk& desk() { return desk_; }
  receipts::Withdrawals& withdrawals() { return withdrawals_; }
  inspect::PendingScans& pending_scans() { return pending_scans_; }
  inspect::ScheduledScans& scheduled_scans() { return scheduled_scans_; }
  schedule::Schedule& schedule() { return schedule_; }
  inspect::DeadLetterSweeps& dead_letter_sweeps() { return dead_letter_sweeps_; }
  catalog::CatalogKeeper& catalog_keeper() { return catalog_; }
  publish::HintQueue& hints() { return hints_; }
  // Between turns. It takes time in proportion to what is under way, so a shard calls it once a
  // beat. The simulator calls it after each turn.
  void CheckInvariants() const {
    for (const Module* const module : modules_)
      module->CheckInvariants();
  }
  // The same for all that is too much to visit every second.
  void CheckEverything() const {
    groups_.owners().CheckInvariants();
    for (const Module* const module : modules_)
      module->CheckEverything();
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
  void OnSocket(uint64_t tag, clients::SocketEvents events) {
    clients_.OnEvent(tag, events);
    ServeBehind();
  }
  void OnMail(ShardAddress from, Mail&& mail) {
    Deliver(from, std::move(mail));
    ServeBehind();
  }
  void OnClusterEvent(const ClusterEvent& event);
  void OnAuthDecision(ConnectionSlot slot, uint32_t generation, const auth::Decision& decision);
  clients::TopicQuestions& topic_questions() { return questions_; }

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
    return more_work_ || fanout_.can_run() || groups_.alarm().at() <= state_.env.now ||
           !state_.mail.own.empty() || !state_.quota.reviews.empty() ||
           !state_.connections.overflowed.empty() || !state_.connections.dirty.empty() ||
           !state_.journal.settled.empty() || clients_.io().has_unread();
  }

  // The store made records durable or brought messages since.
  void OnStore();

  // What the broker says about itself, on one shard of the node. kept: for who subscribes later.
  void PublishOwn(const OwnMessage& own);

  // The access rules changed.
  void SetRules(std::shared_ptr<const auth::AccessRules> rules) {
    access_.SetRules(std::move(rules));
    edge_router_.VoidPermits();
    clients_.RecheckCertificates();
  }

  // Built-in users, roles or tenants changed.
  void RecheckUsers() {
    access_.RecheckUsers();
    edge_router_.VoidPermits();
    // The first tenant also outdates relayed logins, see auth::Grant::tenant_ignored.
    if (state_.env.tenants.used() && !std::exchange(has_tenants_, true))
      clients_.RecheckCertificates();
  }

  // Between turns, after Start().
  void Redefine(const Definitions& definitions);
  // See DeclaredQueues::provided().
  bool queues_provided() const { return declared_.provided(); }

  TimeMs NextWake();
  ShardState& state() { return state_; }

 private:
  // All is loaded, and the other shards know the routes of it.
  bool IsLoaded() {
    return absl::c_none_of(modules_, std::mem_fn(&Module::IsStarting)) &&
           state_.cluster.RoutesApplied(state_.cluster.route_sequence());
  }
  void RunStartup();
  // Wills and expiries of what was loaded.
  void FinishRecovery();
  void Retire(bool by_plan);

  // See ConnectionTable::behind.
  void ServeBehind() {
    if (!state_.connections.behind.empty()) ServeSomeBehind();
  }
  void ServeSomeBehind();
  void HandOutPages();
  // Ends the batch of records; releases the replies whose promise is kept.
  void Commit();
  // Returns false if the rules are the same as before.
  bool ApplyQueueRules();
  void LookForRoom();
  void ChangePressure(Pressure pressure);
  void OnDurable();

  uint64_t room_signal_ = 0;  // see NodeQueues::signal()
  bool has_tenants_ = false;
  bool more_work_ = false;
  bool stopping_ = false;
};

}  // namespace skein::shard
