// The sessions of the work queues that the configuration declares.
//
// Purpose: a declared queue is a shared group with one durable member that never connects. This
// module makes that member before its partition is served, and keeps its subscription as declared.
// Its jobs reach the workers as the backlog of any offline member does. When the declarations
// change, each partition's queues and workers follow as soon as it is served. SessionManager
// stops a queue that is no longer declared. The sessions of streams are made here, too. Thread:
// confined to the shard. Limits: kMaxDeclaredQueues.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "broker/shard/clients/session_manager.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::groups {

class DeclaredQueues final
    : public Module,
      private Uses<Env, ClusterMap, Journal, SessionTable, SubscriptionTable, Quota> {
 public:
  // No event says that a partition is served.
  static constexpr TimeMs kPollMs = 100;

  // pump: sends a connected worker what its window has room for.
  DeclaredQueues(Uses uses, clients::SessionManager* manager,
                 std::function<void(session::Session&)> pump)
      : Uses(uses), manager_(*manager), pump_(std::move(pump)) {}

  // Returns true if all partitions here have their queues as declared.
  bool provided() const { return postponed_.empty(); }

  // Returns the bounds of the declared queues, followed by `rules`.
  QueueRules WithOwnRules(const QueueRules& rules) const;
  // Makes the partition's queues that are missing. The shard must be able to write its log.
  void Provide(session::PartitionId partition);
  // Makes that session if the queue has no dead letters yet.
  session::Session& DeadLettersOf(const session::Session& queue);

  void OnPartitionLoaded(session::PartitionId partition) override { Provide(partition); }
  void OnPartitionLeft(session::PartitionId partition) override { postponed_.Remove(partition); }
  void OnRedefined(const Definitions& before) override;
  bool OnTurn() override {
    if (poll_at_ != kNever) [[unlikely]]
      ProvidePostponed();
    return false;
  }
  TimeMs NextWake() const override { return poll_at_; }

 private:
  void PostponeAll();
  void ProvidePostponed();
  void ProvideStreams(session::PartitionId partition);
  // For the transient sessions, and those of these partitions.
  void ReviewSessions(const PartitionSet& partitions);
  void Provide(const DeclaredQueue& queue, session::PartitionId partition);
  session::Session& Create(const std::string& client_id, session::PartitionId partition);

  clients::SessionManager& manager_;
  const std::function<void(session::Session&)> pump_;
  PartitionSet postponed_;  // their queues wait until they are served
  TimeMs poll_at_ = kNever;
};

}  // namespace skein::shard::groups
