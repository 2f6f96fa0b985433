#include "broker/shard/node/inbox.h"

#include <gtest/gtest.h>

#include <memory>
#include <thread>
#include <vector>

namespace skein::shard {
namespace {

PeerEvent MailOf(size_t bytes) {
  return PassedMail{.bytes = bytes};
}

class InboxTest : public testing::Test {
 protected:
  const std::unique_ptr<net::EventLoop> loop_ = *net::EventLoop::Create();
  Inbox inbox_{loop_.get()};
};

TEST_F(InboxTest, GivesEverythingOnce) {
  EXPECT_TRUE(inbox_.empty());
  inbox_.AddAuthAnswer({1, 2, auth::Decision::Allow()});
  inbox_.SetOwnMessages(std::vector<OwnMessage>(3));
  EXPECT_FALSE(inbox_.empty());
  const Inbox::Contents taken = inbox_.Take(true);
  EXPECT_EQ(taken.auth_answers.size(), 1u);
  EXPECT_EQ(taken.own_messages.size(), 3u);
  EXPECT_FALSE(taken.rules.has_value());
  EXPECT_TRUE(inbox_.empty());
  EXPECT_TRUE(inbox_.Take(true).auth_answers.empty());
}

TEST_F(InboxTest, PeersWaitUntilTheyAreAskedForAndCountUntilTheyAreHandled) {
  inbox_.AddPeerEvent(MailOf(100));
  inbox_.AddPeerEvent(MailOf(20));
  inbox_.AddAuthAnswer({1, 2, auth::Decision::Allow()});
  EXPECT_TRUE(inbox_.Take(false).peer_events.empty());
  EXPECT_FALSE(inbox_.empty());
  const Inbox::Contents taken = inbox_.Take(true);
  ASSERT_EQ(taken.peer_events.size(), 2u);
  EXPECT_TRUE(inbox_.empty());
  EXPECT_EQ(inbox_.peer_backlog(), 120u);
  inbox_.OnHandled(taken.peer_events[0]);
  EXPECT_EQ(inbox_.peer_backlog(), 20u);
}

TEST_F(InboxTest, RulesAreAwaitedUntilTheNewestHold) {
  inbox_.AwaitRules();  // there are none
  inbox_.SetRules(nullptr);
  EXPECT_TRUE(inbox_.Take(true).rules.has_value());
  const auto newest = std::make_shared<const auth::AccessRules>(true);
  inbox_.SetRules(newest);
  inbox_.OnRulesApplied();  // the first ones
  std::thread shard([&] {
    EXPECT_EQ(inbox_.Take(true).rules, newest);
    inbox_.OnRulesApplied();
  });
  inbox_.AwaitRules();
  EXPECT_TRUE(inbox_.empty());
  shard.join();
}

}  // namespace
}  // namespace skein::shard
