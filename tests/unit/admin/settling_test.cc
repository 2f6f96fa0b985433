#include "broker/admin/cluster/settling.h"

#include "gmock/gmock.h"

namespace skein::admin {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

ClusterStatus SettledPair() {
  ClusterStatus status;
  status.node = "a";
  status.state_version = 7;
  status.members = {{"a", 0, "", "active", true, true, 3}, {"b", 1, "", "active", false, true, 5}};
  return status;
}

PeerProgress SettledPeer() {
  return {true, 0, SettledPair().cluster_version.current, {{"a", 3}, {"b", 5}}, 7, {}};
}

std::vector<std::string> JudgePeer(const PeerProgress& peer) {
  return WhyPeersUnsettled(SettledPair(), {{"b", peer}});
}

TEST(SettlingTest, ASingleNodeHasSettledOnceItIsReady) {
  ClusterStatus status = SettledPair();
  status.members.pop_back();
  status.redundancy.at_risk = 3;  // there is no node for a second copy
  EXPECT_THAT(WhyUnsettled(status, false), ElementsAre("a is not ready"));
  EXPECT_THAT(WhyUnsettled(status, true), IsEmpty());
  EXPECT_THAT(WhyPeersUnsettled(status, {}), IsEmpty());
}

TEST(SettlingTest, NamesAllThatIsLeftToDo) {
  ClusterStatus status = SettledPair();
  status.coordinator_error = "timeout";
  status.members[1].linked = false;
  status.redundancy.offline = 1;
  status.redundancy.below_min = 2;
  status.to_move = 3;
  status.to_copy = 4;
  EXPECT_THAT(WhyUnsettled(status, true),
              ElementsAre("the coordinator is unavailable: timeout", "a has no link to b",
                          "partitions offline: 1", "partitions below cluster.min_copies: 2",
                          "partitions to move: 3", "partitions with a copy to make or drop: 4"));
}

TEST(SettlingTest, WaitsForAMemberUntilItIsActiveOrRetired) {
  for (const std::string state : {"joining", "stopping", "draining", "offline"}) {
    ClusterStatus status = SettledPair();
    status.members[1].state = state;
    EXPECT_THAT(WhyUnsettled(status, true), ElementsAre("b is " + state));
    status.members[1].retired = true;
    EXPECT_THAT(WhyUnsettled(status, true), IsEmpty());
    EXPECT_THAT(WhyPeersUnsettled(status, {}), IsEmpty());
  }
}

TEST(SettlingTest, EveryMemberHasToKnowIt) {
  PeerProgress peer = SettledPeer();
  EXPECT_THAT(JudgePeer(peer), IsEmpty());
  EXPECT_THAT(WhyPeersUnsettled(SettledPair(), {}), ElementsAre("b does not answer"));
  peer.state_version = 8;
  EXPECT_THAT(JudgePeer(peer), ElementsAre("b has another view of the cluster"));
  peer.unsettled = {"c is joining"};
  EXPECT_THAT(JudgePeer(peer), ElementsAre("b says: c is joining"));
  peer.ready = false;
  EXPECT_THAT(JudgePeer(peer), ElementsAre("b is not ready"));
}

TEST(SettlingTest, AnOlderReleaseIsJudgedByItsLinksAndCounts) {
  PeerProgress older = SettledPeer();
  older.state_version.reset();
  EXPECT_THAT(JudgePeer(older), IsEmpty());
  std::vector<PeerProgress> behind(4, older);
  behind[0].partitions.erase("a");
  ++behind[1].partitions["b"];
  ++behind[2].at_risk;
  ++behind[3].cluster_version;
  for (const PeerProgress& peer : behind)
    EXPECT_THAT(JudgePeer(peer), ElementsAre("b has another view of the cluster"));
}

}  // namespace
}  // namespace skein::admin
