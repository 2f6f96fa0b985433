// Spreads client sockets over the nodes, as RebalancePlan decides.
//
// Purpose: one node of the cluster, see RebalanceLeader(), asks all nodes for their status and
// tells them how many sockets to close. Owner: cmd/. Thread: one of its own, between Start() and
// Stop(); the other methods may be called on any. Errors: an order that is lost is not repeated.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "broker/admin/cluster/cluster_survey.h"
#include "broker/admin/cluster/rebalance_plan.h"
#include "broker/base/log.h"

namespace skein::admin {

// Returns what the plan has to know. automatic: this node's setting.
RebalancePlan::Seen SeenForRebalance(const ClusterSurvey& survey, bool automatic);

class Rebalancer {
 public:
  struct Options {
    RebalancePlan::Options plan;
    bool automatic = false;
    Node* node = nullptr;
    Peers* peers = nullptr;
    Logger* log = nullptr;
    std::function<void(int64_t count, bool new_lap)> close_sockets;  // of this node
  };

  explicit Rebalancer(Options options) : options_(std::move(options)), plan_(options_.plan) {}
  ~Rebalancer() { Stop(); }

  void Start();
  void Stop();

  // An operator asks this node, which is the leader, for a run.
  void Begin();
  // Carries out an order of the leader.
  void CloseSockets(int64_t count, bool new_lap) const;
  ops::RebalanceStatus status() const;

 private:
  // Waits until the next look is due. Returns false after Stop().
  bool AwaitLook();
  void Look();
  std::vector<RebalancePlan::Order> Decide(const RebalancePlan::Seen& seen);
  void Send(const RebalancePlan::Order& order) const;

  const Options options_;
  mutable std::mutex mutex_;  // guards plan_ and stopping_
  std::condition_variable wake_;
  RebalancePlan plan_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace skein::admin
