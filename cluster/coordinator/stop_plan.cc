#include "cluster/coordinator/stop_plan.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"

namespace skein::cluster {
namespace {

TimeMs LongestDrain(const StopOptions& options) {
  if (options.grace_ms == 0) return options.drain_ms;
  return std::max(options.grace_ms - StopPlan::kExitMs, options.grace_ms / 2);
}

}  // namespace

StopPlan::StopPlan(StopOptions options, TimeMs now)
    : options_(std::move(options)),
      last_deadline_(now + LongestDrain(options_)),
      deadline_(std::min(now + options_.drain_ms, last_deadline_)) {}

void StopPlan::OnScale(const absl::StatusOr<Scale>& scale, TimeMs now) {
  Logger& log = *options_.log;
  // A hand-over is so quick that one lost answer would turn a leave into a restart.
  if (!scale_ && absl::IsUnavailable(scale.status()) && !std::exchange(retried_, true)) return;
  const bool first = !std::exchange(scale_, scale).has_value();
  if (!scale.ok()) {
    if (!first) return;
    log.Log(LogLevel::kWarn, "cluster.scale_unknown",
            {{"why", scale.status()},
             {"text", "the node stops as for a restart, and keeps its place in the cluster"}});
  } else if (scale->replicas == 0 && all_stop_at_ == kNever) {
    log.Log(LogLevel::kInfo, "cluster.stops_with_all", {{"statefulset", scale->statefulset}});
    all_stop_at_ = now;
  } else if (scale->Excludes(options_.node) && !leaves_ && options_.may_leave.ok()) {
    log.Log(LogLevel::kInfo, "cluster.leaving", {{"replicas", scale->replicas}});
    leaves_ = true;
  } else if (scale->Excludes(options_.node) && first) {
    log.Log(LogLevel::kError, "cluster.leave_incomplete", {{"text", options_.may_leave}});
  }
}

// True if the coordinator is unavailable and access is refused. That happens after an uninstall,
// which removes the Role and the chart's etcd while the pods stop.
bool StopPlan::IsRefused(const CoordinatorView& view) const {
  const bool scale_refused = scale_ && absl::IsPermissionDenied(scale_->status());
  return view.node.store_silent_ms >= kBriefMs && (view.store_refuses || scale_refused);
}

bool StopPlan::HasLastCopy(const ClusterState& state) const {
  const auto own = state.nodes.find(options_.node);
  return own != state.nodes.end() && HoldsLastCopy(own->second.number, state);
}

// True if a pod that can take the copies is expected to start. False while other members exist,
// since nodes that stop together would wait for each other.
bool StopPlan::ExpectsPeer(const ClusterState& state) const {
  const auto is_member = [this](const auto& node) {
    return node.first != options_.node && node.second.counted();
  };
  const auto is_expected = [this](const auto& node) {
    return node.first != options_.node && (*scale_)->Includes(node.first);
  };
  return scale_ && scale_->ok() && absl::c_none_of(state.nodes, is_member) &&
         absl::c_any_of(state.nodes, is_expected);
}

// Kubernetes ends the pod whatever the node does, so the node only logs an error and still leaves.
void StopPlan::LogIfQueuesExceedQuota() {
  if (std::exchange(queues_checked_, true)) return;
  const QueueExcess excess =
      FindQueueExcess(first_view_->state, first_view_->node.queues,
                      [this](const std::string& node) { return !(*scale_)->Excludes(node); });
  if (excess.bytes > 0)
    options_.log->Log(LogLevel::kError, "cluster.leave_exceeds_quota", {{"text", excess.text}});
}

bool StopPlan::Step(const CoordinatorView& view, TimeMs now) {
  const NodeView& node = view.node;
  Logger& log = *options_.log;
  if (node.phase != NodePhase::kServing) return true;  // it has left, or has nothing to hand over
  if (!first_view_) first_view_ = view;
  leaves_ |= node.intent == Intent::kLeave;  // `cluster leave` came before the signal
  if (leaves_ && scale_ && scale_->ok()) LogIfQueuesExceedQuota();
  if (options_.reads_scale && !scale_) return now >= last_deadline_;
  // Pods that `kubectl delete --cascade=orphan` has left behind stay, and take the only copies.
  const bool is_awaited = node.has_heirs && node.store_silent_ms == 0 && now < last_deadline_ &&
                          HasLastCopy(view.state);
  if (!others_stay()) return node.handed_over || (now - all_stop_at_ >= kBriefMs && !is_awaited);
  if (IsRefused(view)) {
    log.Log(LogLevel::kWarn, "cluster.drain_abandoned", {{"why", view.store_error}});
    all_stop_at_ = now;
    return true;
  }
  if (leaves_) {
    if (now < last_deadline_) return false;
    log.Log(LogLevel::kError, "cluster.leave_incomplete",
            {{"copies_left", CopiesOf(options_.node, view.state)},
             {"text", "the time is over; keep this node's volume until no partition is at risk"}});
    return true;
  }
  const bool last_copy = HasLastCopy(view.state);
  if (node.handed_over && !(last_copy && ExpectsPeer(view.state))) return true;
  if (now < deadline_) return false;
  if ((!last_copy && !extended_) || now >= last_deadline_) return true;
  if (!std::exchange(extended_, true)) {
    log.Log(LogLevel::kWarn, "cluster.drain_extended",
            {{"partitions", node.counts.owned}, {"for_ms", last_deadline_ - now}});
  }
  return false;
}

}  // namespace skein::cluster
