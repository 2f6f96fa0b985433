// Single rules of membership, for node "a" of three. Whole clusters are in
// tests/sim/outage_test.cc.
#include "cluster/coordinator/membership_core.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gmock/gmock.h"

namespace skein::cluster {
namespace {

using ::testing::HasSubstr;

class MembershipCoreTest : public ::testing::Test {
 protected:
  MembershipCoreTest() {
    state_.version = 1;
    for (shard::NodeNumber node = 0; node < 3; ++node) {
      const auto next = static_cast<shard::NodeNumber>((node + 1) % 3);
      state_.nodes[std::string(1, static_cast<char>('a' + node))] = {node, "h:1", 1, 1,
                                                                     NodeStatus::kActive};
      state_.rows.push_back({replication::Row{0, node, {{node, 1}}}.With({next, 1}), 1});
      if (node != 0) links_.push_back({.node = node, .up = true, .report = {5'000, false, true}});
    }
  }

  void Start(uint32_t evictions = 0) {
    MembershipOptions options{"a", state_.nodes["a"]};
    options.evictions = evictions;
    options.log = &log_;
    options.guards_budget = guards_budget_;
    core_.emplace(options, &state_);
    for (PeerLink& link : links_)
      link.up_since = now_;
  }
  // Steps, with a store that answers and links that are heard.
  void Pass(TimeMs ms) {
    for (const TimeMs end = now_ + ms; now_ < end && !fate_; now_ += 100) {
      for (PeerLink& link : links_)
        link.heard_at = link.confirmed_at = now_;
      const DiskHealth disk{hung_at_ == kNever ? 0 : now_ - hung_at_, full_};
      const MembershipEffects effects = core_->Step({now_,
                                                     now_ + wall_ahead_,
                                                     links_,
                                                     true,
                                                     disk,
                                                     emptied_,
                                                     lacks_retained_,
                                                     {},
                                                     peers_synced_});
      fate_ = effects.fate;
      for (const shard::ClusterEvent& event : effects.for_shards) {
        if (const auto* change = std::get_if<shard::MembersChanged>(&event))
          awaited_ = change->members;
        if (const auto* change = std::get_if<shard::EvictionChanged>(&event))
          planned_[change->node] = change->planned;
      }
      if (lagging_since_ != kNever) core_->OnLag(1, now_ - lagging_since_);
      core_->OnRead(now_);
      core_->Wish(&state_);
      ++state_.version;
      core_->OnCommitted();
    }
  }
  bool IsMember(const char* name) { return state_.nodes[name].counted(); }
  NodePhase phase() const { return core_->View().phase; }

  NullLogger log_;
  ClusterState state_;
  std::vector<PeerLink> links_;
  std::optional<MembershipCore> core_;
  std::optional<Fate> fate_;
  std::vector<shard::NodeNumber> awaited_;     // by the shards
  std::map<shard::NodeNumber, bool> planned_;  // what they know of each peer's stop
  TimeMs now_ = 1'000'000;
  TimeMs wall_ahead_ = 0;
  TimeMs hung_at_ = kNever;
  TimeMs lagging_since_ = kNever;
  bool full_ = false;
  bool guards_budget_ = false;
  bool emptied_ = true;
  bool lacks_retained_ = false;
  bool peers_synced_ = true;
};

TEST_F(MembershipCoreTest, ANodeWhoseDiskHangsStaysOutUntilTheDiskAnswers) {
  Start();
  Pass(1'000);
  hung_at_ = now_;
  Pass(3'900);
  EXPECT_TRUE(IsMember("a"));
  Pass(60'000);
  EXPECT_FALSE(IsMember("a"));
  EXPECT_THAT(core_->View().not_ready, HasSubstr("out of service: its disk has been slow or hung"));
  EXPECT_EQ(fate_, std::nullopt);
  hung_at_ = kNever;
  Pass(4'000);
  EXPECT_EQ(fate_, Fate::kRestart);
  EXPECT_EQ(core_->evictions(), 1u);
}

// Only the link between b and c is proved lossy. In a tie c would go, and b would keep last copies.
TEST_F(MembershipCoreTest, OfALossyLinkTheEndWhoseOtherLinkIsSilentGoes) {
  links_[0].hears = {0, 2};
  links_[1].hears = {0, 1};
  Start();
  Pass(1'000);
  links_[0].up = false;
  links_[1].losses[1] = LossMeter::kProof;
  Pass(100);
  EXPECT_FALSE(IsMember("b"));
  EXPECT_TRUE(IsMember("c"));
}

TEST_F(MembershipCoreTest, ANodeDoesNotStepAsideForALossyPeerThatAThirdDoesNotHear) {
  state_.nodes["a"].number = 2;  // it would lose a tie
  state_.nodes["c"].number = links_[1].node = 0;
  links_[0].hears = {0, 2};
  links_[1].hears = {1, 2};
  Start();
  Pass(1'000);
  links_[1].hears = {2};
  links_[0].loss = LossMeter::kProof;
  Pass(100);
  EXPECT_TRUE(IsMember("a"));
  EXPECT_FALSE(IsMember("b"));
}

TEST_F(MembershipCoreTest, TheShardsHearOfAPlannedStopWhileItsNodeIsStillAMember) {
  Start();
  Pass(100);
  state_.nodes["b"].status = NodeStatus::kStopping;
  Pass(100);
  EXPECT_TRUE(IsMember("b"));
  EXPECT_TRUE(planned_[1]);
  EXPECT_FALSE(planned_[2]);
  state_.nodes["b"].status = NodeStatus::kActive;
  Pass(100);
  EXPECT_FALSE(planned_[1]);
}

TEST_F(MembershipCoreTest, APlannedStopIsAnnouncedOverTheLinksHoweverSlowTheCoordinatorIs) {
  Start();
  Pass(100);
  core_->Intend(Intent::kStop);
  links_[0].report = core_->Step({now_, now_, links_, true}).report;
  Pass(100);
  EXPECT_EQ(state_.nodes["b"].status, NodeStatus::kActive);
  EXPECT_TRUE(planned_[1]);
}

TEST_F(MembershipCoreTest, AStallDuringAWriteIsNoFaultOfTheDisk) {
  Start();
  Pass(1'000);
  hung_at_ = now_;
  now_ += 5'000;
  Pass(3'000);
  EXPECT_TRUE(IsMember("a"));
  Pass(1'500);
  EXPECT_FALSE(IsMember("a")) << "the write has not ended since";
}

TEST_F(MembershipCoreTest, ARevertedStoreLeavesEveryInSyncSetAndStartsAnew) {
  Start();
  core_->OnReverted();
  Pass(10'000);
  EXPECT_EQ(CopiesOf("a", state_), 0u);
  EXPECT_THAT(state_.nodes["a"].why, HasSubstr("its data directory is older"));
  EXPECT_EQ(fate_, Fate::kRestart);
}

TEST_F(MembershipCoreTest, AnUnfitNodeWithALastCopyStaysAndSaysSo) {
  state_.rows[0].row = {1, 0, {{0, 1}}};
  full_ = true;
  Start();
  Pass(30'000);
  EXPECT_TRUE(IsMember("a"));
  EXPECT_EQ(phase(), NodePhase::kServing);
  EXPECT_THAT(core_->View().unfit, HasSubstr("its disk is full"));
}

TEST_F(MembershipCoreTest, UnfitNodesThatWouldBeAMajorityStay) {
  state_.rows = {{{1, 0, {{0, 1}, {1, 1}, {2, 1}}}, 1}};
  Start();
  Pass(1'000);
  links_[0].report.ailing = full_ = true;
  Pass(30'000);
  EXPECT_TRUE(IsMember("a"));
  links_[0].report.ailing = false;
  Pass(200);
  EXPECT_FALSE(IsMember("a"));
}

TEST_F(MembershipCoreTest, AnUnfitNodeReturnsForAPartitionThatIsOffline) {
  Start();
  Pass(1'000);
  full_ = true;
  Pass(30'000);
  EXPECT_EQ(phase(), NodePhase::kAside);
  state_.nodes["b"].status = NodeStatus::kAway;
  Pass(500);
  EXPECT_EQ(fate_, Fate::kRestart);
}

TEST_F(MembershipCoreTest, ALinkedCopyThatStoresNothingIsEvicted) {
  Start();
  Pass(10'000);
  lagging_since_ = now_;
  Pass(5'900);
  EXPECT_TRUE(IsMember("b"));
  Pass(200);
  EXPECT_THAT(state_.nodes["b"].why, HasSubstr("has not stored a copy's frame for 6000 ms"));
}

TEST_F(MembershipCoreTest, LagAddsUpAcrossLinksToTheSameProcess) {
  Start();
  Pass(10'000);
  lagging_since_ = now_;
  Pass(5'000);
  links_[0].up_since = now_;
  Pass(1'900);
  EXPECT_TRUE(IsMember("b")) << "the new link may mend it";
  Pass(200);
  EXPECT_FALSE(IsMember("b"));
}

TEST_F(MembershipCoreTest, ANodeThatFlapsWaitsLongerEachTime) {
  for (const auto& [evictions, ms] :
       {std::pair{0u, 0}, {1u, 2'000}, {2u, 4'000}, {3u, 8'000}, {30u, 64'000}}) {
    state_.nodes["a"].status = NodeStatus::kAway;
    state_.rows = {{{1, 1, {{1, 1}, {2, 1}}}, 1}};
    Start(evictions);
    Pass(ms);
    EXPECT_FALSE(IsMember("a")) << evictions;
    Pass(100);
    EXPECT_TRUE(IsMember("a")) << evictions;
  }
}

TEST_F(MembershipCoreTest, ANodeThatStartsWithADisputedClockRestartsWhenItIsSet) {
  links_[0].clock_ahead_ms = links_[1].clock_ahead_ms = -7'200'000;
  Start();
  Pass(30'000);
  EXPECT_FALSE(IsMember("a"));
  EXPECT_THAT(core_->View().not_ready, HasSubstr("its clock is 7200 s ahead of that of b"));
  wall_ahead_ = -7'200'000;
  Pass(100);
  EXPECT_EQ(fate_, Fate::kRestart);
}

TEST_F(MembershipCoreTest, ALastCopyIsServedWithADisputedClockUntilThatIsSet) {
  state_.rows = {{{1, 0, {{0, 1}}}, 1}};
  links_[0].clock_ahead_ms = links_[1].clock_ahead_ms = -7'200'000;
  Start();
  Pass(30'000);
  EXPECT_EQ(phase(), NodePhase::kServing);
  EXPECT_TRUE(core_->View().clock_disputed);
  wall_ahead_ = -7'200'000;
  Pass(100);
  EXPECT_EQ(fate_, Fate::kRestart);
}

TEST_F(MembershipCoreTest, OfTwoClocksThatStartTogetherTheLaterOneServes) {
  state_.nodes.erase("c");
  links_.pop_back();
  links_[0].report.ready = false;
  for (const TimeMs peer_ahead_ms : {7'200'000, -7'200'000}) {
    state_.rows = {{{1, 0, {{0, 1}, {1, 1}}}, 1}};
    state_.nodes["a"].status = NodeStatus::kJoining;
    links_[0].clock_ahead_ms = peer_ahead_ms;
    Start();
    Pass(1'000);
    EXPECT_EQ(IsMember("a"), peer_ahead_ms < 0);
  }
  links_[0].clock_ahead_ms.reset();
  Pass(1'000);
  EXPECT_TRUE(core_->View().clock_disputed) << "a peer that is gone has not agreed";
  links_[0].clock_ahead_ms = 0;
  Pass(100);
  EXPECT_FALSE(core_->View().clock_disputed);
}

TEST_F(MembershipCoreTest, ANodeWaitsForItsCopiesOnlyBesideAReadyPeer) {
  state_.rows.assign(16, {{1, 1, {{1, 1}}}, 1});
  Start();
  Pass(30'000);
  EXPECT_THAT(core_->View().not_ready, HasSubstr("waits for its copies"));
  links_[0].report.ready = links_[1].report.ready = false;
  Pass(100);
  EXPECT_EQ(core_->View().not_ready, "");
}

TEST_F(MembershipCoreTest, ANodeGetsNeitherClientsNorPartitionsBeforeItsRetainedMessages) {
  state_.nodes["a"].status = NodeStatus::kJoining;
  state_.rows = {{{1, 1, {{0, 1}, {1, 1}}}, 1}};
  lacks_retained_ = true;
  Start();
  Pass(30'000);
  EXPECT_EQ(state_.nodes["a"].status, NodeStatus::kJoining);
  EXPECT_THAT(core_->View().not_ready, HasSubstr("waits for the retained messages"));
  lacks_retained_ = false;
  Pass(200);
  EXPECT_EQ(core_->View().not_ready, "");
}

TEST_F(MembershipCoreTest, OneNodeHoldsTheDisruptionBudgetWhileCopiesAreMadeAgain) {
  guards_budget_ = true;
  state_.rows.assign(16, {{1, 1, {{0, 1}, {1, 1}, {2, 1}}}, 1});
  Start();
  Pass(1'000);
  EXPECT_EQ(core_->View().not_ready, "");
  state_.rows.assign(16, {{2, 1, {{1, 1}}}, 1});
  Pass(200);
  EXPECT_EQ(core_->View().not_ready, "") << "c lacks copies, too, and has the higher number";
  state_.nodes["c"].SetAway(0, "it was scaled away");
  Pass(200);
  EXPECT_THAT(core_->View().not_ready, HasSubstr("waits for its copies"));
  links_[0].report.ready = false;
  Pass(100);
  EXPECT_EQ(core_->View().not_ready, "") << "it is the last one in the Service";
}

TEST_F(MembershipCoreTest, ANodeLeavesOnlyWhenItsClientsAreGone) {
  state_.rows = {{{1, 1, {{1, 1}, {2, 1}}}, 1}};
  emptied_ = false;
  Start();
  core_->Intend(Intent::kLeave);
  Pass(30'000);
  EXPECT_FALSE(core_->View().drained);
  emptied_ = true;
  peers_synced_ = false;
  Pass(30'000);
  EXPECT_EQ(fate_, std::nullopt);
  peers_synced_ = true;
  Pass(2'000);
  EXPECT_EQ(fate_, Fate::kLeft);
}

TEST_F(MembershipCoreTest, AnOrphanWaitsForANodeThatIsOfflineUntilItIsGivenUp) {
  state_.rows = {{{7, shard::kNoNode, {}}, 0}};
  state_.nodes["c"].SetStatus(NodeStatus::kAway, now_);
  links_[0].report.logs = {{0, 12}};
  Start();
  core_->OnOrphan(0, 11);
  Pass(CopyPolicy().replace_after_ms);
  EXPECT_EQ(state_.rows[0].row.owner, shard::kNoNode);
  Pass(100);
  EXPECT_EQ(state_.rows[0].row, (replication::Row{8, 1, {{1, 1}}}));
}

TEST_F(MembershipCoreTest, AnEvictedNodeThatStartsAloneOutwaitsTheDead) {
  state_.nodes["a"].status = NodeStatus::kAway;
  links_.clear();
  Start();
  Pass(10'000);
  EXPECT_EQ(phase(), NodePhase::kServing);
  EXPECT_FALSE(IsMember("b") || IsMember("c"));
}

TEST_F(MembershipCoreTest, AStartWithoutOneNodeTakesOneLease) {
  links_.pop_back();
  Start();
  Pass(4'900);
  EXPECT_FALSE(IsMember("c"));
  EXPECT_THAT(awaited_, testing::ElementsAre(0, 1, 2));
  Pass(200);
  EXPECT_THAT(awaited_, testing::ElementsAre(0, 1));
}

TEST_F(MembershipCoreTest, AnEvictedNodeThatIsStillHeardIsAwaitedForOneLease) {
  Start();
  Pass(1'000);
  state_.nodes["c"].SetAway(now_, "its links are clogged");
  Pass(4'900);
  EXPECT_THAT(awaited_, testing::ElementsAre(0, 1, 2));
  Pass(200);
  EXPECT_THAT(awaited_, testing::ElementsAre(0, 1));
}

TEST_F(MembershipCoreTest, ANodeThatRefusesEveryPublishIsNotReady) {
  links_[0].report.ready = links_[1].report.ready = false;  // so that it waits for no copies
  Start();
  Pass(1'000);
  core_->OnRefusing();
  Pass(1'000);
  EXPECT_THAT(core_->View().not_ready, HasSubstr("refuses every publish"));
  Pass(1'000);
  EXPECT_EQ(core_->View().not_ready, "");
}

TEST_F(MembershipCoreTest, ADrainedNodeThatIsEvictedDoesNotComeBackAsAMember) {
  state_.rows = {{{1, 1, {{1, 1}, {2, 1}}}, 1}};
  Start();
  core_->Intend(Intent::kDrain);
  Pass(1'000);
  state_.nodes["a"].SetAway(now_, "it was silent");
  Pass(30'000);
  EXPECT_EQ(phase(), NodePhase::kAside);
}

TEST_F(MembershipCoreTest, AnAbsenceThatAWrongClockHasDatedIsDatedAnew) {
  Start();
  Pass(1'000);
  state_.nodes["c"].SetAway(now_ - 900'000, "its clock is wrong");
  Pass(100);
  EXPECT_EQ(state_.nodes.at("c").since, now_ - 100);
}

TEST_F(MembershipCoreTest, ANodeLeavesOnlyWhenItHasNoCopies) {
  Start();
  core_->Intend(Intent::kLeave);
  state_.rows = {{{1, 1, {{0, 1}, {1, 1}}}, 1}};
  Pass(30'000);
  EXPECT_TRUE(core_->View().drained);
  EXPECT_EQ(fate_, std::nullopt);
  state_.rows[0].row = {2, 1, {{1, 1}, {2, 1}}};
  Pass(300);
  EXPECT_EQ(fate_, Fate::kLeft);
}

}  // namespace
}  // namespace skein::cluster
