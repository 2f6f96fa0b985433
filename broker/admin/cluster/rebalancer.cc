#include "broker/admin/cluster/rebalancer.h"

#include <chrono>

#include "broker/admin/cluster/node.h"
#include "broker/admin/nodes.h"

namespace skein::admin {

RebalancePlan::Seen SeenForRebalance(const ClusterSurvey& survey, bool automatic) {
  const ops::Cluster& status = survey.status;
  RebalancePlan::Seen seen{{}, {}, status.state_version, automatic};
  if (!status.unsettled.empty()) {
    seen.obstacle = "the cluster has not settled: " + status.unsettled.front();
    return seen;
  }
  for (const ops::Member& member : status.members) {
    if (member.retired) continue;
    if (member.sockets) seen.sockets[member.node] = static_cast<int64_t>(*member.sockets);
    if (member.self) continue;
    const PeerView& peer = survey.peers.at(member.node);
    seen.automatic &= peer.rebalance.automatic();
    if (!member.sockets || peer.version != status.version)
      seen.obstacle = member.node + " runs another release";
  }
  if (seen.obstacle.empty() && seen.sockets.size() < 2)
    seen.obstacle = "no other node can take connections";
  return seen;
}

void Rebalancer::Start() {
  thread_ = std::thread([this] {
    while (AwaitLook())
      Look();
  });
}

void Rebalancer::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void Rebalancer::Begin() {
  const std::lock_guard lock(mutex_);
  plan_.Begin();
  wake_.notify_all();
}

void Rebalancer::CloseSockets(int64_t count, bool new_lap) const {
  options_.log->Log(LogLevel::kInfo, "rebalance.closing", {{"sockets", count}});
  options_.close_sockets(count, new_lap);
}

ops::RebalanceStatus Rebalancer::status() const {
  using enum ops::RebalanceState;
  constexpr ops::RebalanceState kStates[] = {kIdle, kRunning, kPaused, kStopped};
  const std::lock_guard lock(mutex_);
  return {options_.automatic ? ops::RebalanceMode::kAuto : ops::RebalanceMode::kOff,
          kStates[static_cast<size_t>(plan_.state())], plan_.reason()};
}

bool Rebalancer::AwaitLook() {
  std::unique_lock lock(mutex_);
  const bool running = plan_.state() == RebalancePlan::State::kRunning;
  if (!stopping_) wake_.wait_for(lock, std::chrono::seconds(running ? 1 : 5));
  wake_.wait(lock, [this] { return stopping_ || options_.automatic || plan_.has_run(); });
  return !stopping_;
}

void Rebalancer::Look() {
  absl::StatusOr<ops::Cluster> view = options_.node->Cluster();
  if (!view.ok() || RebalanceLeader(*view) != view->node) {
    const std::lock_guard lock(mutex_);
    plan_ = RebalancePlan(options_.plan);
    return;
  }
  const ClusterSurvey survey =
      SurveyCluster(*std::move(view), options_.node, options_.peers, kUsualPatienceMs);
  for (const RebalancePlan::Order& order : Decide(SeenForRebalance(survey, options_.automatic)))
    Send(order);
}

std::vector<RebalancePlan::Order> Rebalancer::Decide(const RebalancePlan::Seen& seen) {
  const TimeMs now =
      std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  const std::lock_guard lock(mutex_);
  const bool had_run = plan_.has_run();
  std::vector<RebalancePlan::Order> orders = plan_.Step(seen, now);
  if (had_run && plan_.state() == RebalancePlan::State::kStopped)
    options_.log->Log(LogLevel::kWarn, "rebalance.stopped", {{"why", plan_.reason()}});
  if (had_run && plan_.state() == RebalancePlan::State::kIdle)
    options_.log->Log(LogLevel::kInfo, "rebalance.done", {{"text", plan_.reason()}});
  return orders;
}

void Rebalancer::Send(const RebalancePlan::Order& order) const {
  if (order.node == options_.node->name()) return CloseSockets(order.count, order.new_lap);
  AskNodes<ops::OrderRebalance>(options_.peers, {.node = order.node}, {},
                                {order.count, order.new_lap});
}

}  // namespace skein::admin
