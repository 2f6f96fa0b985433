// Shared groups as work queues: what waits for offline members goes to connected ones.
#include <gtest/gtest.h>

#include <array>
#include <climits>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "broker/shard/clients/lifecycle.h"
#include "tests/support/client_packets.h"
#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

using BacklogTest = LayoutTest;
INSTANTIATE_TEST_SUITE_P(Layouts, BacklogTest, ::testing::ValuesIn(kLayouts), NameOfLayout);

TEST_P(BacklogTest, WhoeverReturnsDrainsItWithEveryStrategy) {
  for (size_t strategy = 0; strategy < kShareStrategyNames.size(); ++strategy) {
    for (const char* name : {"a", "c", "transient"}) {
      SCOPED_TRACE(std::string(kShareStrategyNames[strategy]) + " " + name);
      Crew crew(Options(static_cast<ShareStrategy>(strategy)));
      crew.AllAway({"a", "b", "c"});
      crew.Publish(15);
      crew.Publish(15, Qos::kExactlyOnce);
      crew.Run(200);
      EXPECT_EQ(crew.Moved(), 0U) << "nothing moves between offline members";
      crew["transient"].durable = false;
      crew.Join(name);
      crew.Finish(30);
      EXPECT_EQ(crew.Sorted(), Numbers(1, 30));
      EXPECT_EQ(crew.Queued(), 0U);
    }
  }
}

TEST_P(BacklogTest, OfWhatWasSentOnlyQos1Moves) {
  Crew crew(Options());
  crew["a"].appetite = 0;
  crew["a"].window = 3;
  crew.Join("a");
  for (const Qos qos : {Qos::kAtLeastOnce, Qos::kExactlyOnce, Qos::kAtLeastOnce, Qos::kExactlyOnce})
    crew.Publish(1, qos);
  crew.Join("b");
  crew.Leave("a");
  crew.Finish(3);
  EXPECT_EQ(crew["b"].done, (std::vector{1, 3, 4}));
  crew.node().Crash();
  crew["a"].appetite = INT_MAX;
  crew.Connect("a");
  crew.Finish(4);
  EXPECT_EQ(crew["a"].done, (std::vector{2})) << "[MQTT-4.8.2-4]";
}

TEST_P(BacklogTest, TheMembersOwnMessagesAndThoseOfOtherGroupsStay) {
  Crew crew(Options());
  crew.Join("a", "own/#");
  crew.Join("a", "$share/h/other/#");
  crew.AllAway({"a"});
  std::vector<int> own;
  for (int round = 0; round < 400; ++round) {
    for (const char* below : {"own", "jobs", "other"})
      crew.Publish(1, Qos::kAtLeastOnce, below);
    own.insert(own.end(), {(3 * round) + 1, (3 * round) + 3});
  }
  crew.Join("b");
  crew.Finish(400);
  EXPECT_EQ(crew.node().session(crew["a"].id)->stored.messages, 800U);
  crew.Connect("a");
  crew.Finish(1'200);
  EXPECT_EQ(crew["a"].done, own);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 1'200));
  EXPECT_EQ(crew.Queued(), 0U);
}

TEST_P(BacklogTest, ASlowMemberLeavesTheRestToThoseWhoComeLater) {
  Crew crew(Options());
  crew.AllAway({"a"});
  crew.Publish(1'500);
  crew["slow"].appetite = 0;
  crew.Join("slow");
  crew.Run(1'000);
  EXPECT_LE(crew.Moved(), 100U);
  crew.Join("fast");
  crew.Finish(1'400);
  crew.Leave("slow");
  crew.Finish(1'500);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 1'500));
}

TEST_P(BacklogTest, ATransientMemberIsNotGivenMoreThanItMayHold) {
  for (const ShareStrategy strategy : {ShareStrategy::kRoundRobin, ShareStrategy::kHashTopic}) {
    NodeOptions options = Options(strategy);
    options.limits.max_session_memory = 20'000;
    Crew crew(options);
    crew.AllAway({"a"});
    crew.Publish(600);
    crew["b"].durable = false;
    crew.Join("b");
    crew.Finish(600);
    EXPECT_TRUE(crew.Connected(crew["b"]));
    EXPECT_EQ(crew.Sorted(), Numbers(1, 600));
    EXPECT_TRUE(!IsHash(strategy) || KeysInOrder(crew.done()));
  }
}

TEST_P(BacklogTest, NoBoundOfTheMemberOrItsNodeCostsAMessage) {
  for (const bool at_quota : {false, true}) {
    NodeOptions options = Options();
    if (at_quota) {
      options.limits.max_total_queued_bytes = 100'000;
      options.limits.when_node_full = WhenFull::kRefuse;
    } else {
      options.limits.max_queued_messages = 20;
    }
    Crew crew(options);
    crew.AllAway({"a", "b", "c"});
    crew.padding = 1'000;
    for (int left = at_quota ? 400 : 60; left > 0; --left) {
      crew.Publish(1);
      crew.Run(10);
    }
    const std::vector<int> acknowledged(crew.acknowledged().begin(), crew.acknowledged().end());
    EXPECT_EQ(acknowledged.size() < 400 && acknowledged.size() > 60, at_quota);
    crew["d"].appetite = 0;
    crew.Join("d");
    crew.Run(5'000);
    crew.Leave("d");
    crew["d"].appetite = INT_MAX;
    crew.Connect("d");
    crew.Finish(acknowledged.size());
    EXPECT_EQ(crew.Sorted(), acknowledged);
  }
}

TEST_P(BacklogTest, WhatNoConnectedMemberMayHaveWaitsAndIsNotMovedAgain) {
  Crew crew(Options());
  crew.AllAway({"a", "b"});
  crew.padding = 1'000;
  crew.Publish(10);
  crew.padding = 0;
  crew.Publish(10);
  crew["small"].largest = 500;
  crew.Join("small");
  crew.Finish(10);
  EXPECT_EQ(crew.Sorted(), Numbers(11, 20));
  const uint64_t moved = crew.Moved();
  crew.Run(2'000);
  EXPECT_EQ(crew.Moved(), moved);
  crew.Join("large");
  crew.Finish(20);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 20));
}

TEST_P(BacklogTest, WhatHasExpiredIsNotMoved) {
  Crew crew(Options());
  crew.AllAway({"a"});
  crew.Publish(5);
  crew.properties = testing_support::PropertyBlock()
                        .FourByte(mqtt::PropertyId::kMessageExpiryInterval, 1)
                        .bytes();
  crew.Publish(5);
  crew.node().Sneak(1'001);
  crew.Join("b");
  crew.Finish(5);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 5));
  EXPECT_EQ(crew.Total([&](ShardId at) { return crew.node().Dropped(DropReason::kExpired, at); }),
            5U);
}

// The disks get a random part of the move before the crash.
TEST_P(BacklogTest, ACrashInTheMiddleLosesNothingAndDoublesNoQos2) {
  for (unsigned seed = 0; seed < 24; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    Crew crew(Options());
    crew.AllAway({"a", "b", "c"});
    crew.Publish(30, Qos::kExactlyOnce);
    Node& node = crew.node();
    crew.Connect("a");
    node.disk_runs = false;
    for (unsigned step = 0; step < seed; ++step) {
      crew.Run(20);
      node.MakeDurable(static_cast<ShardId>(random() % node.shards()));
    }
    node.Crash();
    node.disk_runs = true;
    for (const char* name : {"b", "c", "a"})
      crew.Connect(name);
    crew.Finish(30);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 30));
  }
}

TEST_P(BacklogTest, NewMessagesOfAKeyFollowItsBacklog) {
  for (const ShareStrategy strategy : kOrdered) {
    Crew crew(Options(strategy));
    crew.one_topic_a_key = strategy == ShareStrategy::kHashTopic;
    crew.AllAway({"a", "b", "c"});
    crew.Publish(200);
    crew.Join("d");
    for (int round = 0; round < 20; ++round) {
      crew.Publish(10);
      crew.Run(10);
    }
    crew.Finish(400);
    EXPECT_TRUE(KeysInOrder(crew.done()));
    EXPECT_EQ(crew.acknowledged().size(), 400U);
    const uint64_t moved = crew.Moved();
    crew.Publish(10);
    EXPECT_EQ(crew.done().size(), 410U) << "the move is over";
    EXPECT_EQ(crew.Moved(), moved);
  }
}

TEST_P(BacklogTest, TheKeysOfAMemberThatDiesGoOnInOrder) {
  for (const ShareStrategy strategy : kOrdered) {
    for (int variant = 0; variant < 6; ++variant) {
      const char* const dies = std::array{"a", "b", "c"}[variant / 2];
      Crew crew(Options(strategy));
      for (const char* name : {"a", "b", "c"})
        crew[name].durable = variant % 2 == 0;
      crew.one_topic_a_key = strategy == ShareStrategy::kHashTopic;
      for (const char* name : {"a", "b", "c"})
        crew.Join(name);
      crew[dies].appetite = 3;
      crew.Publish(100);
      crew.node().disk_runs = crew.node().mail_runs = false;
      crew.Publish(10);
      crew.Leave(dies);
      crew.Publish(10);
      crew.node().disk_runs = crew.node().mail_runs = true;
      crew.Publish(20);
      crew.Finish(140);
      EXPECT_TRUE(KeysInOrder(crew.done()));
    }
  }
}

TEST_P(BacklogTest, OrderHoldsWhenTheMemberLeavesHalfWayWhoeverComesNext) {
  for (const char* next : {"a", "b", "d"}) {
    SCOPED_TRACE(next);
    Crew crew(Options(ShareStrategy::kHashTopic));
    crew.AllAway({"a"});
    crew.padding = jobs::EndedSessions::kPageBytes / 10;
    crew.Publish(40);
    crew.padding = 0;
    crew["b"].appetite = 5;
    crew.node().disk_runs = false;
    crew.Join("b");
    for (int left = 100; left > 0 && crew.done().size() < 5; --left) {
      crew.Run(10);
      for (ShardId shard = 0; shard < crew.node().shards(); ++shard)
        crew.node().MakeDurable(shard);
    }
    crew.Leave("b");
    EXPECT_LT(crew.Moved(), 40U) << "the move is not over";
    crew["b"].appetite = INT_MAX;
    crew.Publish(10);
    crew.Join(next);
    crew.node().disk_runs = true;
    crew.Publish(10);
    crew.Finish(60);
    EXPECT_TRUE(KeysInOrder(crew.done()));
  }
}

TEST_P(BacklogTest, OrderHoldsWhileOneMemberAfterTheOtherComesAndGoes) {
  for (unsigned seed = 0; seed < 8; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    Crew crew(Options(kOrdered[seed % kOrdered.size()]));
    const std::vector<std::string> names = {"a", "b", "c", "d"};
    crew.AllAway(names);
    crew.padding = jobs::EndedSessions::kPageBytes / 8;
    crew.Publish(40);
    crew.padding = 0;
    crew.node().disk_runs = false;
    for (int visit = 0; visit < 12; ++visit) {
      const std::string& name = names[random() % names.size()];
      crew[name].appetite = 2;
      crew.Connect(name);
      for (auto steps = random() % 12; steps > 0; --steps) {
        for (ShardId shard = 0; shard < crew.node().shards(); ++shard)
          crew.node().MakeDurable(shard);
        crew.Run(10);
      }
      crew.Publish(2);
      crew.Leave(name);
    }
    crew.node().disk_runs = true;
    crew.Join("last");
    crew.Finish(64);
    EXPECT_TRUE(KeysInOrder(crew.done()));
  }
}

TEST_P(BacklogTest, MembersComeAndGoAtRandomAndEachQos2JobIsDoneOnce) {
  for (unsigned seed = 0; seed < 6; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    Crew crew(Options(static_cast<ShareStrategy>(seed)));
    const std::vector<std::string> names = {"a", "b", "c"};
    crew.AllAway(names);
    for (int step = 0; step < 60; ++step) {
      const std::string& name = names[random() % names.size()];
      crew[name].appetite = static_cast<int>(random() % 12);
      if (crew.Connected(crew[name])) {
        crew.Leave(name);
      } else if (random() % 2 == 0) {
        crew.Connect(name);
      }
      crew.node().disk_runs = random() % 3 != 0;
      crew.node().mail_runs = random() % 4 != 0;
      crew.Publish(5, Qos::kExactlyOnce);
      crew.Run(static_cast<TimeMs>(random() % 60));
      crew.node().mail_runs = true;
    }
    crew.node().disk_runs = true;
    for (const std::string& name : names) {
      if (crew.Connected(crew[name])) crew.Leave(name);
      crew[name].appetite = INT_MAX;
      crew.Connect(name);
    }
    crew.Finish(300);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 300));
    EXPECT_EQ(crew.Queued(), 0U);
  }
}

TEST(ClusterBacklogTest, AMoveGoesOnWhenItsPartitionMovesOrItsLinkBreaks) {
  for (const bool breaks : {false, true}) {
    NodeOptions options;
    options.nodes = 3;
    options.shards = 2;
    Crew crew(options);
    crew.AllAway({"a"});
    ASSERT_EQ(crew["b"].shard / 2, 2);
    crew.Publish(200, Qos::kExactlyOnce);
    Node& node = crew.node();
    int lost = 0;
    node.on_mail = [&](ShardId, ShardId, Mail* mail) {
      return !std::holds_alternative<GroupAnswer>(*mail) || lost++ > 0;
    };
    crew.Join("b");
    crew.RunUntil([&] { return lost > 0; });
    crew.Join("c");
    if (breaks) {
      node.Part(0, 2);
      node.Join(0, 2);
    } else {
      node.Give(clients::PartitionOf(crew["a"].id, 256), 1);
    }
    crew.Finish(200);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 200));
  }
}

}  // namespace
}  // namespace skein::shard::groups
