// Mail that a shard sends to itself neither overflows its stack nor holds its turn.
#include "broker/shard/node/own_mail.h"

#include <gtest/gtest.h>

#include <vector>

#include "broker/shard/acks/ack_tracker.h"
#include "tests/unit/shard/harness.h"

namespace skein::shard {
namespace {

TEST(OwnMailTest, MailThatCirclesGoesOnInTheNextTurn) {
  constexpr int kLaps = 10'000;
  std::vector<Mail> posted(1);
  int laps = 0;
  OwnMail own(&posted, [&](Mail&& mail) {
    if (++laps < kLaps) posted.push_back(std::move(mail));
  });
  int turns = 1;
  while (own.OnTurn())
    ++turns;
  EXPECT_EQ(laps, kLaps);
  EXPECT_GT(turns, 100);
}

// Each publication answers the one before it, as those of a job that was passed on do.
TEST(OwnMailTest, ALongChainOfAnswersEnds) {
  Node node;
  ShardState& state = node.core().state();
  publish::HoldQueue hold(state.services);
  publish::AckTracker tracker(state.services, &hold);
  OwnMail own(&state.mail.own, [&](Mail&& mail) {
    tracker.OnMail(state.cluster.self(), std::get<PublishDone>(mail));
  });
  bool answered = false;
  PublicationId last = tracker.Open({}, 0);
  tracker.Find(last)->done = [&answered](bool /*refused*/) { answered = true; };
  for (int link = 0; link < 200'000; ++link) {
    const publish::Asker asker = tracker.Asked(last);
    last = tracker.Open({}, 0);
    tracker.Find(last)->asker = asker;
  }
  tracker.Answered(last, /*refused=*/false);
  while (own.OnTurn()) {
  }
  EXPECT_TRUE(answered);
  EXPECT_EQ(tracker.size(), 0);
}

}  // namespace
}  // namespace skein::shard
