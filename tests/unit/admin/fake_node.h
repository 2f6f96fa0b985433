// A node, as a test wants them. Thread: the test's.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/cluster/node.h"

namespace skein::admin {

class FakeNode final : public Node {
 public:
  const std::string& name() const override { return cluster.node; }
  ops::Readiness Ready() override { return JudgeReadiness(readiness, {}); }
  ops::Texts WhyNotLive() override { return not_live; }
  ops::Texts WhyNotStarted() override { return not_started; }
  absl::StatusOr<ops::NodeOverview> Overview(bool with_history) override {
    ops::NodeOverview row = overview;
    if (with_history) row.history = history;
    return row;
  }
  std::vector<ops::NodeFigures> Minutes() override { return history; }
  absl::StatusOr<ops::Cluster> Cluster() override {
    if (!answer.ok()) return answer;
    return cluster;
  }
  absl::StatusOr<std::vector<PlacedPartition>> Table() override { return table; }
  absl::StatusOr<shard::inspect::RouteList> Routes(
      const shard::inspect::RouteQuery& query) override {
    asked = query;
    return query.own ? own_routes : routes;
  }
  absl::StatusOr<std::vector<ops::PartitionLog>> Logs() override { return logs; }
  absl::StatusOr<size_t> CountUnserved() override { return size_t{0}; }
  absl::StatusOr<bool> RestoreState(bool) override { return false; }
  absl::Status Recover(const NewOwners& owners) override {
    recovered = owners;
    return answer;
  }
  absl::StatusOr<bool> Finalize() override { return true; }
  absl::Status Drain() override { return answer; }
  absl::Status Leave() override { return answer; }
  absl::Status Forget(const std::string& node) override {
    forgotten = node;
    return answer;
  }

  ops::Readiness readiness{.serving = true, .joined = true, .lease = true};
  ops::Texts not_live;
  ops::Texts not_started;
  ops::NodeOverview overview;
  std::vector<ops::NodeFigures> history;
  ops::Cluster cluster{.cluster_version = kOldestClusterVersion};
  std::vector<PlacedPartition> table;
  shard::inspect::RouteList routes;
  shard::inspect::RouteList own_routes;
  std::vector<ops::PartitionLog> logs;
  absl::Status answer;
  std::optional<shard::inspect::RouteQuery> asked;
  std::string forgotten;
  NewOwners recovered;
};

}  // namespace skein::admin
