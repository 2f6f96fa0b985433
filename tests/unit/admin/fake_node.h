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
  Readiness Ready() override { return readiness; }
  Health Alive() override { return alive; }
  Health Started() override { return started; }
  absl::StatusOr<NodeOverview> Overview() override { return overview; }
  std::vector<NodeFigures> Minutes() override { return {}; }
  absl::StatusOr<ClusterStatus> Cluster() override {
    if (!answer.ok()) return answer;
    return cluster;
  }
  absl::StatusOr<std::vector<PlacedPartition>> Table() override { return table; }
  absl::StatusOr<shard::inspect::RouteList> Routes(
      const shard::inspect::RouteQuery& query) override {
    asked = query;
    return routes;
  }
  absl::StatusOr<std::vector<LocalLog>> Logs() override { return std::vector<LocalLog>(); }
  absl::StatusOr<size_t> CountUnserved() override { return size_t{0}; }
  absl::StatusOr<bool> RestoreState(bool) override { return false; }
  absl::Status Recover(const NewOwners&) override { return answer; }
  absl::StatusOr<bool> Finalize() override { return true; }
  absl::Status Drain() override { return answer; }
  absl::Status Leave() override { return answer; }
  absl::Status Forget(const std::string& node) override {
    forgotten = node;
    return answer;
  }

  Readiness readiness{true, true, true, false};
  Health alive;
  Health started;
  NodeOverview overview;
  ClusterStatus cluster;
  std::vector<PlacedPartition> table;
  shard::inspect::RouteList routes;
  absl::Status answer;
  std::optional<shard::inspect::RouteQuery> asked;
  std::string forgotten;
};

}  // namespace skein::admin
