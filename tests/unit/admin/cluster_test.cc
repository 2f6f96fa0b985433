// How the nodes' answers about the cluster merge.
#include <gmock/gmock.h>

#include "broker/admin/api.h"
#include "broker/admin/cluster/rebalancer.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

constexpr char kPeerOverview[] = R"({"nodes": [{
  "node": "a", "version": "0.1", "state": "serving", "linked": 1, "time": 5, "uptime_seconds": 1,
  "connections": 7, "sessions": 0, "subscriptions": 0, "retained_messages": 0, "queued_messages": 0,
  "messages_in_total": 0, "messages_out_total": 0, "bytes_in_total": 0, "bytes_out_total": 0,
  "dropped_total": 0, "lost_total": 0, "lost_by_reason": {}, "no_subscriber_total": 0,
  "cpu_seconds_total": 0.5, "memory_bytes": 1,
  "latency": {"publish_ack": {"p50": null, "p99": null},
              "publish_deliver": {"p50": 0.5, "p99": 1.0}},
  "routes": 0, "partitions": 1, "outbox_messages": 0, "reload_refused": false,
  "dropping_clients": [], "websocket_listeners": [], "listeners": [], "disk_free_bytes": null,
  "disk_size_bytes": null}]})";

// This node is b. Its peer a leads the rebalancing.
class ClusterMergeTest : public testing::Test {
 protected:
  ClusterMergeTest() {
    node_.cluster = {
        .node = "b", .cluster_version = kOldestClusterVersion, .state_version = 7, .copies = 2};
    node_.cluster.members = {
        {.node = "a", .state = ops::MemberState::kActive, .linked = true, .partitions = 1},
        {.node = "b",
         .number = 1,
         .state = ops::MemberState::kActive,
         .self = true,
         .linked = true,
         .partitions = 1,
         .sockets = 3}};
    node_.table = {{{1, 0}, {0}}, {{1, 1}, {1, 0}}};
  }

  void PeerSays(std::string body, int status = 200) {
    peers_.answers.answers = {{"a", {status, std::move(body)}}};
  }
  PeerView ViewOfPeer() const {
    PeerView view{node_.cluster};
    view.node = "a";
    view.ready = true;
    view.rebalance =
        ops::RebalanceStatus{ops::RebalanceMode::kAuto, ops::RebalanceState::kRunning, "why"};
    view.members[0].sockets = 40;
    return view;
  }
  template <class Op>
  typename Op::Answer Ask(const typename Op::Parameters& parameters = {},
                          const typename Op::Body& body = {}) {
    return ops::Decode<typename Op::Answer>(api_.Handle(ops::RequestOf<Op>(parameters, body)).body)
        .value();
  }

  FakeNode node_;
  FakeSettings settings_;
  FakePeers peers_;
  NullLogger log_;
  std::vector<std::pair<int64_t, bool>> closed_;
  Rebalancer rebalancer_{{.log = &log_, .close_sockets = [this](int64_t count, bool new_lap) {
                            closed_.emplace_back(count, new_lap);
                          }}};
  Api api_{{.node = &node_,
            .settings = &settings_,
            .peers = &peers_,
            .log = &log_,
            .rebalancer = &rebalancer_}};
};

TEST_F(ClusterMergeTest, TheStatusHasWhatOnlyThePeersKnow) {
  settings_.digests = {{"acl", "1"}};
  PeerView peer = ViewOfPeer();
  peer.settings = config::Digests{{"acl", "2"}};
  PeerSays(ops::Encode(peer));
  const ops::Cluster status = Ask<ops::GetCluster>();
  EXPECT_TRUE(status.settled);
  EXPECT_EQ(status.members[0].sockets, 40U);
  EXPECT_EQ(ops::Encode(status.rebalance),
            ops::Encode(ops::RebalanceStatus{ops::RebalanceMode::kOff,
                                             ops::RebalanceState::kRunning, "why"}));
  EXPECT_EQ(status.differing_settings.value().at(0).key, "acl");
}

TEST_F(ClusterMergeTest, APeerThatStartsIsNotReady) {
  PeerSays(R"({"error": "the node starts"})", 503);
  EXPECT_EQ(Ask<ops::GetCluster>().unsettled, ops::Texts{"a is not ready"});
}

TEST_F(ClusterMergeTest, OnlyAnotherNodeSeesTheDigests) {
  settings_.digests = {{"acl", "1"}};
  Request request = ops::RequestOf<ops::GetCluster>();
  request.from_node = true;
  EXPECT_EQ(ops::Decode<PeerView>(api_.Handle(request).body).value().settings, settings_.digests);
  EXPECT_TRUE(peers_.asked.empty());
  request.from_node = false;
  EXPECT_FALSE(ops::Decode<PeerView>(api_.Handle(request).body).value().settings);
}

TEST_F(ClusterMergeTest, OnlyAnotherNodeOrdersSocketsClosed) {
  PeerSays(ops::Encode(ViewOfPeer()));
  Request request = ops::RequestOf<ops::RebalanceCluster>();
  request.body = R"({"close":5,"new_lap":true})";
  api_.Handle(request);
  EXPECT_EQ(peers_.asked.back().body, "{}\n") << "the leader is only asked for a run";
  EXPECT_TRUE(closed_.empty());
  request.from_node = true;
  EXPECT_EQ(api_.Handle(request).status, 202);
  EXPECT_THAT(closed_, testing::ElementsAre(testing::Pair(5, true)));
  request.body.clear();
  EXPECT_EQ(api_.Handle(request).status, 202);
  EXPECT_EQ(rebalancer_.status().state, ops::RebalanceState::kRunning);
}

TEST_F(ClusterMergeTest, APeersFiguresPassUnchanged) {
  PeerSays(kPeerOverview);
  peers_.answers.silent = {"c"};
  const ops::Overview overview = Ask<ops::GetOverview>();
  ASSERT_EQ(overview.nodes.size(), 2U);
  EXPECT_EQ(overview.nodes[0].linked, 1U);
  EXPECT_EQ(ops::Encode(ops::GetOverview::Part{{overview.nodes[1]}}),
            ops::Encode(ops::Decode<ops::Any>(kPeerOverview).value()));
  EXPECT_EQ(overview.silent_nodes, ops::Texts{"c"});
  PeerSays(R"({"error": "there is nothing here"})", 404);
  EXPECT_EQ(Ask<ops::GetHistory>().nodes.size(), 1U);
}

TEST_F(ClusterMergeTest, KeyedRoutesAreListedOnceAndInOrder) {
  node_.routes = {.rows = {{"b", 0, 0, 1}}, .keyed = true};
  node_.own_routes.rows = {{"c", std::nullopt, 1, 1}};
  PeerSays(R"({"truncated": false, "silent_nodes": [], "routes": [
      {"filter": "b", "partition": 0, "node": "a", "weight": 1},
      {"filter": "a", "partition": null, "node": "a", "weight": 1}]})");
  const auto filter_is = [](const char* text) {
    return testing::Field(&ops::RouteEntry::filter, text);
  };
  EXPECT_THAT(Ask<ops::ListRoutes>().routes,
              testing::ElementsAre(filter_is("a"), filter_is("b"), filter_is("c")));
  EXPECT_FALSE(Ask<ops::ListRoutes>({.limit = 3}).truncated);
  EXPECT_TRUE(Ask<ops::ListRoutes>({.limit = 2}).truncated);
  PeerSays(R"({"error": "no"})", 400);
  EXPECT_EQ(Ask<ops::ListRoutes>().silent_nodes, ops::Texts{"a"});
}

TEST_F(ClusterMergeTest, ASilentNodesSequenceIsUnknown) {
  node_.logs = {{"b", 1, 9}};
  PeerSays(R"({"logs": [{"node": "a", "partition": 1, "sequence": 8}]})");
  const ops::Copies copies = Ask<ops::ListCopies>();
  EXPECT_EQ(copies.partitions.at(0).state, ops::PartitionState::kAtRisk);
  EXPECT_EQ(copies.partitions.at(1).copies.at(0).sequence.value(), 8U);
  EXPECT_EQ(copies.partitions.at(1).copies.at(1).sequence.value(), 9U);
  peers_.answers = {{}, {"a"}};
  EXPECT_FALSE(Ask<ops::ListCopies>().partitions.at(1).copies.at(0).sequence);
}

TEST_F(ClusterMergeTest, RecoveryGivesUpNothingUnlessItIsTold) {
  node_.cluster.members[0].state = ops::MemberState::kOffline;
  EXPECT_EQ(Ask<ops::RecoverCluster>().partitions.at(0).new_owner, "b");
  Request request = ops::RequestOf<ops::RecoverCluster>();
  for (const char* body :
       {R"({"lose_newer": 1})", R"({"lose": true})", R"({"lose_newer": true, "a": 1})"}) {
    request.body = body;
    EXPECT_EQ(ErrorOf(api_.Handle(request)), ops::RecoveryRequest::kProblem);
  }
  EXPECT_TRUE(node_.recovered.empty());
  EXPECT_TRUE(Ask<ops::RecoverCluster>({}, {.lose_newer = true}).recovered);
  EXPECT_EQ(node_.recovered, (NewOwners{{0, 1}}));
}

}  // namespace
}  // namespace skein::admin
