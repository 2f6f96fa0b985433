#include "broker/shard/clients/listeners.h"

#include <gtest/gtest.h>

#include <utility>

namespace skein::shard::clients {
namespace {

class ListenersTest : public testing::Test {
 protected:
  ListenersTest() {
    for (int i = 0; i < 2; ++i)
      listeners_.Add(nullptr);
    options_.limits.max_connections = 3;
    options_.listeners.resize(2);
    options_.listeners[0].max_connections = 2;
    options_.listeners[1].max_handshakes = 1;
  }

  Refusal Admit(uint16_t listener) { return listeners_.Admit({listener}, options_, 0); }

  ShardOptions options_;
  Listeners listeners_;
};

TEST_F(ListenersTest, EachBoundHasItsReasonAndRefusedOnesDoNotCount) {
  EXPECT_FALSE(Admit(0));
  EXPECT_FALSE(Admit(0));
  EXPECT_EQ(Admit(0).reason, ShedReason::kListenerMaximum);
  EXPECT_FALSE(Admit(1));
  EXPECT_EQ(Admit(1).reason, ShedReason::kMaxHandshakes);
  listeners_.EndHandshake(1);
  EXPECT_EQ(Admit(1).reason, ShedReason::kMaxConnections);
  EXPECT_EQ(listeners_.connections(), 3u);
  listeners_.CountClosed(-1, 0);
  EXPECT_FALSE(Admit(1));
}

TEST_F(ListenersTest, RelayedClientsCountAmongHandshakesOnly) {
  EXPECT_TRUE(listeners_.BeginHandshake(1, 1, 0));
  EXPECT_FALSE(listeners_.BeginHandshake(1, 1, 0));
  EXPECT_EQ(Admit(1).reason, ShedReason::kMaxHandshakes);
  EXPECT_EQ(listeners_.connections(), 0u);
  listeners_.EndHandshake(1);
  EXPECT_FALSE(Admit(1));
}

TEST_F(ListenersTest, TheOldestHandshakeGivesWayAfterItsGrace) {
  constexpr TimeMs kGrace = OpenHandshakes::kGraceMs;
  OpenHandshakes& open = listeners_.open_handshakes();
  EXPECT_FALSE(Admit(1));
  open.Add({.listener = 0, .accepted_at = 1, .shard = 0, .slot = 1});
  open.Add({.listener = 1, .accepted_at = 6, .shard = 0, .slot = 2});
  open.Add({.listener = 1, .accepted_at = 5, .shard = 3, .slot = 7});
  EXPECT_TRUE(listeners_.Admit({1}, options_, 4 + kGrace));
  EXPECT_FALSE(listeners_.Admit({1}, options_, 5 + kGrace));
  EXPECT_TRUE(listeners_.Admit({1}, options_, 5 + kGrace)) << "one for one";
  EXPECT_TRUE(open.TakeDisplaced(0).empty());
  const auto displaced = open.TakeDisplaced(3);
  ASSERT_EQ(displaced.size(), 1u);
  EXPECT_EQ(displaced[0].slot, 7u);
}

TEST_F(ListenersTest, TheFilterIsAskedFirst) {
  class Closed final : public ConnectionFilter {
   public:
    Refusal Refuse(uint16_t, const net::PeerAddress&, TimeMs) override {
      return {"closed", ShedReason::kDrained};
    }
    bool Revoked(uint16_t, const net::Transport&) override { return false; }
  } closed;
  listeners_.set_filter(&closed);
  EXPECT_STREQ(Admit(0).why, "closed");
  EXPECT_EQ(listeners_.connections(), 0u);
}

}  // namespace
}  // namespace skein::shard::clients
