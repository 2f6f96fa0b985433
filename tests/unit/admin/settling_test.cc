#include "broker/admin/cluster/settling.h"

#include "gmock/gmock.h"

namespace skein::admin {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

ops::Cluster SettledPair() {
  ops::Cluster status;
  status.node = "a";
  status.state_version = 7;
  status.cluster_version = 2;
  status.ready = true;
  status.members = {
      {.node = "a",
       .state = ops::MemberState::kActive,
       .self = true,
       .linked = true,
       .partitions = 3},
      {.node = "b", .state = ops::MemberState::kActive, .linked = true, .partitions = 5}};
  return status;
}

PeerView SettledPeer() {
  return {SettledPair()};
}

std::vector<std::string> JudgePeer(const PeerView& peer) {
  return WhyPeersUnsettled(SettledPair(), {{"b", peer}});
}

TEST(SettlingTest, ASingleNodeHasSettledOnceItIsReady) {
  ops::Cluster status = SettledPair();
  status.members.pop_back();
  status.at_risk = 3;  // there is no node for a second copy
  status.ready = false;
  EXPECT_THAT(WhyUnsettled(status), ElementsAre("a is not ready"));
  status.ready = true;
  EXPECT_THAT(WhyUnsettled(status), IsEmpty());
  EXPECT_THAT(WhyPeersUnsettled(status, {}), IsEmpty());
}

TEST(SettlingTest, NamesAllThatIsLeftToDo) {
  ops::Cluster status = SettledPair();
  status.coordinator_error = "timeout";
  status.members[1].linked = false;
  status.offline = 1;
  status.below_min = 2;
  status.to_move = 3;
  status.to_copy = 4;
  EXPECT_THAT(WhyUnsettled(status),
              ElementsAre("the coordinator is unavailable: timeout", "a has no link to b",
                          "partitions offline: 1", "partitions below cluster.min_copies: 2",
                          "partitions to move: 3", "partitions with a copy to make or drop: 4"));
}

TEST(SettlingTest, WaitsForAMemberUntilItIsActiveOrRetired) {
  using enum ops::MemberState;
  for (const auto& [state, text] : {std::pair(kJoining, "joining"),
                                    {kStopping, "stopping"},
                                    {kDraining, "draining"},
                                    {kOffline, "offline"}}) {
    ops::Cluster status = SettledPair();
    status.members[1].state = state;
    EXPECT_THAT(WhyUnsettled(status), ElementsAre(std::string("b is ") + text));
    status.members[1].retired = true;
    EXPECT_THAT(WhyUnsettled(status), IsEmpty());
    EXPECT_THAT(WhyPeersUnsettled(status, {}), IsEmpty());
  }
}

TEST(SettlingTest, EveryMemberHasToKnowIt) {
  PeerView peer = SettledPeer();
  EXPECT_THAT(JudgePeer(peer), IsEmpty());
  EXPECT_THAT(WhyPeersUnsettled(SettledPair(), {}), ElementsAre("b does not answer"));
  peer.state_version = 8;
  EXPECT_THAT(JudgePeer(peer), ElementsAre("b has another view of the cluster"));
  peer.unsettled = ops::Texts{"c is joining"};
  EXPECT_THAT(JudgePeer(peer), ElementsAre("b says: c is joining"));
  peer.ready = false;
  EXPECT_THAT(JudgePeer(peer), ElementsAre("b is not ready"));
}

TEST(SettlingTest, APeerHasToAgreeOnLinksCountsAndTheClusterVersion) {
  std::vector<PeerView> behind(4, SettledPeer());
  behind[0].members[0].linked = false;
  ++behind[1].members[1].partitions;
  ++behind[2].at_risk;
  ++behind[3].cluster_version;
  for (const PeerView& peer : behind)
    EXPECT_THAT(JudgePeer(peer), ElementsAre("b has another view of the cluster"));
}

}  // namespace
}  // namespace skein::admin
