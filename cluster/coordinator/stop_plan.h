// What a node does between SIGTERM and its end.
//
// Purpose: decides whether the node restarts, leaves permanently or stops with all others, and how
// long it waits for that. Thread: confined; no I/O and no clock. Source of the rules:
// docs/adr/0028.
#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "broker/base/log.h"
#include "cluster/coordinator/coordinator.h"
#include "cluster/coordinator/scale.h"

namespace skein::cluster {

struct StopOptions {
  std::string node;
  TimeMs drain_ms = 0;       // cluster.drain_timeout_ms
  TimeMs grace_ms = 0;       // cluster.grace_period; 0: not known
  bool reads_scale = false;  // OnScale() will be called
  absl::Status may_leave;    // OK, or why the node has to stay in the cluster
  Logger* log = nullptr;
};

class StopPlan {
 public:
  // The part of the grace period that is reserved for closing the store.
  static constexpr TimeMs kExitMs = 5'000;
  // How long the node tries to hand over when no other node is likely to take over.
  static constexpr TimeMs kBriefMs = 2'000;

  // now: when the signal came.
  StopPlan(StopOptions options, TimeMs now);

  void OnScale(const absl::StatusOr<Scale>& scale, TimeMs now);
  // For MembershipCore::Intend().
  Intent intent() const { return leaves_ ? Intent::kLeave : Intent::kStop; }
  // True: waiting for partitions and copies is over.
  bool Step(const CoordinatorView& view, TimeMs now);
  // Other nodes go on, and can take this one's clients.
  bool others_stay() const { return all_stop_at_ == kNever; }
  // The end of an ordinary drain.
  TimeMs deadline() const { return deadline_; }

 private:
  bool IsRefused(const CoordinatorView& view) const;
  bool HasLastCopy(const ClusterState& state) const;
  bool ExpectsPeer(const ClusterState& state) const;
  void LogIfQueuesExceedQuota();

  const StopOptions options_;
  const TimeMs last_deadline_;
  const TimeMs deadline_;
  std::optional<absl::StatusOr<Scale>> scale_;
  std::optional<CoordinatorView> first_view_;  // before any partition was handed over
  bool queues_checked_ = false;
  bool retried_ = false;
  bool leaves_ = false;
  TimeMs all_stop_at_ = kNever;
  bool extended_ = false;
};

}  // namespace skein::cluster
