// Which disks a retained message waits for. Each node has one shard; the publisher is at node 0.
#include <initializer_list>
#include <optional>
#include <string>

#include "gtest/gtest.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

class RetainedQuorumTest : public testing::Test {
 protected:
  static constexpr NodeNumber kNodes = 5;
  static constexpr NodeNumber kOwner = 3;  // of the publisher's client id

  void Start(NodeOptions options = {}, const std::string& connect = "") {
    options.nodes = kNodes;
    transcript_.emplace(options);
    std::string id = "p";
    while (node().OwnerOf(node().PartitionOf(id)) != kOwner)
      id += "p";
    Play("p> connect at=0 id=" + id + connect + "\np< connack\nhold disk");
  }
  void Play(const std::string& script) { transcript_->Play(script); }
  Node& node() { return transcript_->node(); }
  // The PUBACK has to come with the last of these syncs, and no sooner.
  void ExpectPubackAfter(std::initializer_list<int> disks, const std::string& payload = "m") {
    Play("p> publish 1 r " + payload + " q1 retain");
    for (const int disk : disks)
      Play("disk " + std::to_string(disk) + (disk == *std::rbegin(disks) ? kPuback : ""));
  }

  static constexpr const char* kPuback = "\np< puback 1 0x10";
  std::optional<Transcript> transcript_;
};

TEST_F(RetainedQuorumTest, TheFirstTwoDisksCountForMessagesAndDeletions) {
  Start();
  ExpectPubackAfter({0, 4});
  ExpectPubackAfter({2, 1}, "new");
  for (NodeNumber each = 0; each < kNodes; ++each)
    EXPECT_EQ(node().Retains(each, "r"), "new");
  ExpectPubackAfter({3, 0}, "-");
}

TEST_F(RetainedQuorumTest, EveryNodeHasToApplyTheMessage) {
  Start();
  Play("release disk\nhold mail\np> publish 1 r m q1 retain");
  Play("mail 0 1\nmail 1 0\nmail 0 2\nmail 2 0\nmail 0 3\nmail 3 0");
  Play(std::string("hold disk\nmail 0 4\nmail 4 0") + kPuback);
}

TEST_F(RetainedQuorumTest, ThreeCopiesNeedThreeDisks) {
  Start({.copies = 3});
  ExpectPubackAfter({0, 1, 2});
}

TEST_F(RetainedQuorumTest, ARelayedDurablePublisherDoesNotWaitForItsOwnersDisk) {
  Start({.copies = 2}, " keep expiry=100");
  ExpectPubackAfter({1, 2});
}

TEST_F(RetainedQuorumTest, TheDisksAreInDifferentZones) {
  Start({.sites = {{"a", "1"}, {"a", "2"}, {"a", "3"}, {"b", "4"}, {"b", "5"}}});
  ExpectPubackAfter({0, 1, 2, 4});
}

TEST_F(RetainedQuorumTest, InOneZoneTheDisksAreOnDifferentMachines) {
  Start({.sites = {{"a", "1"}, {"a", "1"}, {"a", "2"}, {"a", "2"}, {"a", "2"}}});
  ExpectPubackAfter({0, 1, 2});
}

TEST_F(RetainedQuorumTest, BesideANodeThatDoesNotSyncEachCommitAllDisksAreAwaited) {
  Start({.unsynced = 2});
  ExpectPubackAfter({0, 1, 3, 4, 2});
  ExpectPubackAfter({2, 0, 1, 3, 4});
}

TEST_F(RetainedQuorumTest, AStatusWaitsForTheDisksThatKeepItsWill) {
  Start({.copies = 2}, " will=r:offline willretain");
  ExpectPubackAfter({0, 1, kOwner, kOwner + 1});
  ExpectPubackAfter({0, 1, kOwner + 1, kOwner});
}

TEST_F(RetainedQuorumTest, AStatusAsksNoOtherDiskAndReachesItSoon) {
  Start({.copies = 2}, " will=r:offline willretain");
  ExpectPubackAfter({kOwner, kOwner + 1});
  EXPECT_EQ(node().Retains(1, "r"), "m");
  Play("disk 1");
  EXPECT_EQ(node().store(1).RetainedOnDisk("r"), 0);
  Play("wait 100\ndisk 1");
  EXPECT_GT(node().store(1).RetainedOnDisk("r"), 0);
}

TEST_F(RetainedQuorumTest, AStatusAsksOtherDisksIfThoseOfItsWillShareAZone) {
  Start({.copies = 2, .sites = {{"a", "1"}, {"b", "2"}, {"a", "3"}, {"a", "4"}, {"a", "5"}}},
        " will=r:offline willretain");
  ExpectPubackAfter({0, kOwner, kOwner + 1, 1});
}

TEST_F(RetainedQuorumTest, AStatusAsksOtherDisksIfOneOfItsWillDoesNotCount) {
  Start({.copies = 2, .limits = {.max_retained_messages = 1}}, " will=r:offline willretain");
  node().retained(kOwner).Put(mqtt::Message::Make({.topic = "other", .payload = "x"}));
  ExpectPubackAfter({kOwner, kOwner + 1, 2});
}

TEST_F(RetainedQuorumTest, NodesThatOnlyRetainAWillAnswerBeforeTheirDisks) {
  Start({}, " will=status:offline willretain willqos=1");
  ExpectPubackAfter({0, 1});  // node 4 has an unsynced record now
  bool answered = false;
  node().on_mail = [&answered](ShardId from, ShardId /*to*/, Mail* mail) {
    answered |= from == 4 && std::holds_alternative<PublishDone>(*mail);
    return true;
  };
  Play("p drops\ndisk 0\ndisk 3");
  EXPECT_EQ(node().Retains(4, "status"), "offline");
  EXPECT_TRUE(answered);
  node().on_mail = nullptr;
}

TEST_F(RetainedQuorumTest, AWillOnAnotherTopicAddsNoDisk) {
  Start({.copies = 2}, " will=status:offline willretain");
  ExpectPubackAfter({0, 1});
}

TEST_F(RetainedQuorumTest, TheDiskOfAFailedNodeIsReplacedByAnother) {
  Start({.fixed = true});
  Play(std::string("p> publish 1 r m q1 retain\ndisk 1\ncrash 1\ndisk 0\ndisk 2") + kPuback);
}

TEST_F(RetainedQuorumTest, ANodeThatIsCutOffDoesNotSettleForItsOwnDisk) {
  Start();
  node().SetMembers(0, {0, 1, 2, 3, 4});
  Play("p> publish 1 r m q1 retain\ndisk 0\npart 0 1\npart 0 2\npart 0 3\npart 0 4\nstep");
}

TEST_F(RetainedQuorumTest, ANodeWithoutRoomForTheMessageDoesNotCount) {
  Start({.limits = {.max_retained_messages = 1}});
  node().retained(1).Put(mqtt::Message::Make({.topic = "other", .payload = "x"}));
  ExpectPubackAfter({0, 1, 2});
}

TEST_F(RetainedQuorumTest, ADiskThatIsFarBehindHoldsThePublisherBack) {
  Start({.limits = {.max_waiting_bytes = 100'000}});
  ExpectPubackAfter({0, 1}, "bytes:70000");
  ExpectPubackAfter({0, 1, 2, 3, 4}, "bytes:70000");
}

TEST_F(RetainedQuorumTest, ANodeThatLeavesWaitsForAllDisksAndCountsNoLonger) {
  Start();
  ExpectPubackAfter({0, 1});
  node().Tell(1, NodeRetired{.planned = true});
  ExpectPubackAfter({0, 1, 2});
  Play("disk 3");
  EXPECT_FALSE(node().HavePeersSynced(1));
  Play("disk 4");
  EXPECT_TRUE(node().HavePeersSynced(1));
}

}  // namespace
}  // namespace skein::shard::retained
