#include "cluster/coordinator/scale_watch.h"

#include <chrono>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"

namespace skein::cluster {

ScaleWatch::ScaleWatch(StatefulSetAddress address, Coordinator* coordinator, Logger* log)
    : reader_(std::move(address)),
      coordinator_(*coordinator),
      log_(*log),
      thread_([this] { Run(); }) {}

ScaleWatch::~ScaleWatch() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
    wake_.notify_all();
  }
  reader_.Cancel();
  thread_.join();
}

void ScaleWatch::BeginStop() {
  const std::lock_guard lock(mutex_);
  stops_ = true;
  wake_.notify_all();
}

std::optional<absl::StatusOr<Scale>> ScaleWatch::TakeAnswer() {
  const std::lock_guard lock(mutex_);
  return std::exchange(answer_, std::nullopt);
}

void ScaleWatch::Run() {
  for (bool stops = false;;) {
    {
      std::unique_lock lock(mutex_);
      wake_.wait_for(lock, std::chrono::seconds(1), [&] { return ends_ || stops_ != stops; });
      if (ends_) return;
      stops = stops_;
    }
    const CoordinatorView before = coordinator_.View();
    const bool expects = before.node.counted && before.node.store_silent_ms == 0 &&
                         absl::c_any_of(before.state.nodes, [](const auto& node) {
                           return IsExpectedBack(node.second);
                         });
    if (!stops && !expects) continue;
    const absl::StatusOr<Scale> scale = reader_.Read();
    {
      const std::lock_guard lock(mutex_);
      if (ends_) return;
      if (stops) answer_ = scale;
    }
    if (expects) GiveUp(scale, before.state);
  }
}

void ScaleWatch::GiveUp(const absl::StatusOr<Scale>& scale, const ClusterState& before) {
  const std::string error(scale.status().message());
  if (std::exchange(error_, error) != error && !scale.ok()) {
    log_.Log(LogLevel::kWarn, "cluster.scale_unknown",
             {{"why", error}, {"text", "offline nodes are awaited for cluster.replace_after"}});
  }
  if (!scale.ok()) return;
  ClusterState trial = before;
  const std::vector<std::string> names = GiveUpScaledAway(*scale, before, &trial);
  if (names.empty()) return;
  const absl::Status status = coordinator_.Edit([scale = *scale, before](ClusterState* state) {
    const bool any = !GiveUpScaledAway(scale, before, state).empty();
    return any ? absl::OkStatus() : absl::AlreadyExistsError("another node was faster");
  });
  if (!status.ok()) return;  // the next look tries again
  for (const std::string& name : names) {
    log_.Log(LogLevel::kWarn, "cluster.node_scaled_away",
             {{"node", name}, {"replicas", scale->replicas}});
  }
}

}  // namespace skein::cluster
