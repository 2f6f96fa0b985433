// `skeinmqctl cluster` and `skeinmqctl top`.
#include "broker/admin/operations/cluster.h"

#include "broker/admin/operations/status.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using testing::HasSubstr;

ops::Cluster PlainClusterStatus() {
  return {.node = "a",
          .version = "0.1",
          .cluster_version = 5,
          .cluster = "c",
          .coordinator = ops::CoordinatorKind::kFixed,
          .state = ops::NodeState::kServing,
          .ready = true,
          .partitions = 4,
          .settled = true,
          .copies = 1,
          .members = {{.node = "a",
                       .address = "h:1",
                       .state = ops::MemberState::kActive,
                       .self = true,
                       .partitions = 4}}};
}

ops::Cluster ClusterThatWaitsFor(const ops::Texts& reasons) {
  ops::Cluster status = PlainClusterStatus();
  status.settled = reasons.empty();
  status.unsettled = reasons;
  return status;
}

ops::Cluster ClusterThatRebalances(ops::RebalanceState state, const std::string& reason) {
  ops::Cluster status = PlainClusterStatus();
  status.rebalance = ops::RebalanceStatus{ops::RebalanceMode::kAuto, state, reason};
  return status;
}

ops::PartitionCopies OfflinePartition() {
  return {3, ops::PartitionState::kOffline, "a", {{"a", true, {}}, {"b", false, 17}}, "b"};
}

TEST(ClusterCommandsTest, StatusIsASummaryAndATable) {
  FakeNode node;
  node.Answer<ops::GetCluster>({PlainClusterStatus()});
  EXPECT_EQ(node.Run({"cluster", "status"}).out,
            "node         a\n"
            "state        serving, ready\n"
            "cluster      c\n"
            "coordinator  fixed\n"
            "partitions   4, 0 on the way from here to other nodes\n"
            "copies       1 a partition\n"
            "version      0.1\n"
            "formats      cluster version 5\n"
            "settled      yes\n"
            "rebalance    idle\n"
            "\n"
            "NODE  STATE   LINK  PARTITIONS  ADDRESS  SOCKETS\n"
            "a     active  self  4           h:1      -\n");
  EXPECT_EQ(node.Run({"cluster", "status", "--output", "json"}).out,
            ops::Encode(PlainClusterStatus()));
}

TEST(ClusterCommandsTest, StatusNamesTheRisks) {
  ops::Cluster status = ClusterThatWaitsFor({"b is offline", "more"});
  status.at_risk = 2;
  status.at_risk_since = ops::Time{1'000};
  status.newest_cluster_version = 4;
  status.waiting_for_finalize = ops::Texts{"tenants"};
  status.differing_settings = {{"acl", {{"a", "c"}, {"b"}}}};
  status.members.push_back(
      {.node = "b", .reason = "evicted", .zone = "z", .sync_micros = 50'000, .slow_disk = true});
  FakeNode node;
  node.Answer<ops::GetCluster>({status});
  const std::string out = node.Run({"cluster", "status"}).out;
  for (const char* text :
       {"no: b is offline; more\n", "ADDRESS  ZONE  SOCKETS\n", "\nb is offline: evicted.\n",
        "AT RISK: 2 partitions have had fewer than 1 copies since 1970-01-01T00:00:01.000Z.",
        "SLOW DISK: b takes 50 ms", "acl differs between (a, c) and (b);",
        "cluster version 4: tenants.\n`skeinmqctl cluster finalize`"})
    EXPECT_THAT(out, HasSubstr(text));
}

TEST(ClusterCommandsTest, ReadyIsAlsoTheExitCode) {
  FakeNode node;
  node.Answer<ops::GetReadiness>(
      {ops::Readiness{.ready = true, .serving = true, .joined = true, .lease = true},
       {ops::Readiness{.joined = true, .lease = true}, 503}});
  EXPECT_EQ(node.Run({"cluster", "ready"}).out, "ready\n");
  const CommandResult result = node.Run({"cluster", "ready"});
  EXPECT_EQ(result.out, "not ready: no clients are served;\n");
  EXPECT_EQ(result.code, kExitProblem);
}

TEST(ClusterCommandsTest, WaitOutlastsAStartAndAMove) {
  FakeNode node;
  node.Answer<ops::GetCluster>({ClusterThatWaitsFor({"b is joining"}),
                                admin::Fail(503, "it starts"), ClusterThatWaitsFor({})});
  EXPECT_THAT(node.Run({"cluster", "wait", "--timeout", "0"}).err, HasSubstr("0 s: b is joining"));
  const CommandResult result = node.Run({"cluster", "wait"});
  EXPECT_EQ(result.err, "waiting: it starts\n");
  EXPECT_EQ(result.out, "settled\n");
}

TEST(ClusterCommandsTest, PartitionsAndCopiesAreTables) {
  FakeNode node;
  node.Answer<ops::ListPartitions>({ops::Partitions{{{0, 5, "a", {"a", {}}}}}});
  node.Answer<ops::ListCopies>({ops::Copies{.partitions = {OfflinePartition()}}});
  EXPECT_EQ(node.Run({"cluster", "partitions"}).out,
            "PARTITION  EPOCH  NODE  COPIES\n"
            "0          5      a     a ?\n");
  EXPECT_EQ(node.Run({"cluster", "copies"}).out,
            "PARTITION  STATE    OWNER  IN SYNC    BEHIND\n"
            "3          offline  a      a@offline  b@17\n");
}

TEST(ClusterCommandsTest, RecoverFailsWhilePartitionsStayOffline) {
  FakeNode node;
  const auto& asked =
      node.Answer<ops::RecoverCluster>({ops::Recovery{false, false, {OfflinePartition()}},
                                        ops::Recovery{false, true, {OfflinePartition()}}});
  EXPECT_EQ(node.Run({"cluster", "recover"}).code, kExitProblem);
  const CommandResult result = node.Run({"cluster", "recover", "--lose-newer"});
  EXPECT_THAT(result.out, HasSubstr("b@17          b\n\n1 partitions are served again.\n"));
  EXPECT_EQ(result.code, kExitOk);
  EXPECT_EQ(asked.at(0).body.lose_newer, false);
  EXPECT_EQ(asked.at(1).body.lose_newer, true);
}

TEST(ClusterCommandsTest, FinalizeSaysWhetherItRaised) {
  FakeNode node;
  node.Answer<ops::FinalizeCluster>({ops::Finalized{4, true}, ops::Finalized{4, false}});
  EXPECT_EQ(node.Run({"cluster", "finalize"}).out, "the cluster version is 4 now\n");
  EXPECT_EQ(node.Run({"cluster", "finalize"}).out, "the cluster version is 4 already\n");
}

TEST(ClusterCommandsTest, RoutesTellsWhatIsMissing) {
  FakeNode node;
  const auto& asked =
      node.Answer<ops::ListRoutes>({ops::Routes{{{"t/#", {}, "a", 2}}, true, ops::Texts{"b"}}});
  const CommandResult result =
      node.Run({"cluster", "routes", "--prefix", "t/", "--node", "a", "--limit", "1"});
  EXPECT_EQ(result.out,
            "NODE  PARTITION  WEIGHT  FILTER\n"
            "a     -          2       t/#\n");
  EXPECT_THAT(result.err,
              testing::AllOf(HasSubstr("there are more"), HasSubstr("node b does not")));
  EXPECT_EQ(asked.at(0).parameters.prefix, "t/");
  EXPECT_EQ(asked.at(0).parameters.node, "a");
  EXPECT_EQ(asked.at(0).parameters.limit, 1U);
}

TEST(ClusterCommandsTest, DrainWaitsOnlyIfItIsTold) {
  ops::Cluster drained = PlainClusterStatus();
  drained.state = ops::NodeState::kDrained;
  FakeNode node;
  node.Answer<ops::DrainNode>({ops::ClusterChangeBegun{true}});
  const auto& asked = node.Answer<ops::GetCluster>({PlainClusterStatus(), drained});
  EXPECT_THAT(node.Run({"cluster", "drain"}).out, HasSubstr("draining;"));
  EXPECT_EQ(node.Run({"cluster", "drain", "--wait", "60"}).out, "drained\n");
  EXPECT_EQ(asked.size(), 2U);
}

TEST(ClusterCommandsTest, RebalanceTellsHowItEnded) {
  FakeNode node;
  node.Answer<ops::RebalanceCluster>({ops::ClusterChangeBegun{true}});
  node.Answer<ops::GetCluster>({ClusterThatRebalances(ops::RebalanceState::kUnknown, ""),
                                ClusterThatRebalances(ops::RebalanceState::kIdle, "even"),
                                ClusterThatRebalances(ops::RebalanceState::kStopped, "why")});
  EXPECT_EQ(node.Run({"cluster", "rebalance", "--wait", "60"}).out, "done: even\n");
  EXPECT_THAT(node.Run({"cluster", "rebalance", "--wait", "60"}).err, HasSubstr("stopped: why"));
}

TEST(ClusterCommandsTest, LeaveRemovesThisNodeOrADeadOne) {
  FakeNode node;
  node.Answer<ops::LeaveCluster>({ops::ClusterChangeBegun{true}});
  const auto& asked = node.Answer<ops::RemoveNode>({ops::NodeRemoved{true}});
  EXPECT_THAT(node.Run({"cluster", "leave"}).out, HasSubstr("leaving;"));
  EXPECT_EQ(node.Run({"cluster", "leave", "--dead-node", "b.1", "--lose-sessions"}).out,
            "node 'b.1' does not belong to the cluster any more\n");
  EXPECT_EQ(asked.at(0).parameters.node, "b.1");
  EXPECT_TRUE(asked.at(0).body.lose_sessions);
}

TEST(ClusterCommandsTest, TopHasRatesFromItsSecondLookOn) {
  ops::Overview first{{{"b"}}, 1'000, {{.node = "a", .state = ops::NodeState::kServing}}};
  ops::Overview second = first;
  second.time = 3'000;
  second.nodes[0].messages_in_total = 50;
  second.nodes[0].latency.publish_ack.p99 = 0.0025;
  FakeNode node;
  node.Answer<ops::GetOverview>({first, second, first, second, admin::Fail(503, "it stops")});
  EXPECT_THAT(node.Run({"top", "--once"}).out,
              testing::ContainsRegex(R"(serving( +0){4} +25( +0){4} +2.5 +- +0.silent: \["b"])"));
  const CommandResult result = node.Run({"top"});
  EXPECT_THAT(result.out, testing::ContainsRegex("serving( +0){4}( +-){3}( +0){2}( +-){3}\n"));
  EXPECT_THAT(result.out, testing::ContainsRegex("serving( +0){4} +25( +0){4} +2.5 +- +0\n"));
  EXPECT_EQ(result.code, kExitProblem);
}

}  // namespace
}  // namespace skein::ctl
