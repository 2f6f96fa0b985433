// Presence where the clock or the disk gets in its way. Faults are the simulator's.
#include <gmock/gmock.h>

#include "tests/support/client_packets.h"
#include "tests/unit/shard/harness.h"

namespace skein::shard::clients {
namespace {

class PresenceTest : public ::testing::Test {
 protected:
  int Join(const std::string& client_id) {
    testing_support::ConnectOptions options;
    options.client_id = client_id;
    const int link = node_.Open();
    node_.Feed(link, testing_support::EncodeConnect(options));
    node_.Settle();
    return link;
  }
  void Watch() {
    watcher_ = Join("watcher");
    node_.Feed(watcher_,
               testing_support::EncodeSubscribe(mqtt::ProtocolVersion::k5, 1, {{"$events/#"}}));
    Heard();
  }
  std::string Heard() {
    node_.Advance(1);
    return std::exchange(node_.link(watcher_).output, {});
  }
  uint64_t NumberOfAConnect() {
    Watch();
    Join("pump");
    const std::string event = Heard();
    return std::stoull(event.substr(event.find("\"number\":") + 9));
  }

  Node node_{{.presence = true}};
  int watcher_ = 0;
};

TEST_F(PresenceTest, NumbersGrowWhenNothingIsLeftAndTheClockStandsStill) {
  const uint64_t before = NumberOfAConnect();
  node_.Stop();
  node_.Advance(1);
  node_.Crash();
  EXPECT_GT(NumberOfAConnect(), before);
}

TEST_F(PresenceTest, WhoIsStillThereIsReportedWhenTheDiskHasRoomAgain) {
  Watch();
  node_.SetFull(true);
  Join("stays");
  node_.Drop(Join("leaves"));
  EXPECT_EQ(Heard(), "");
  node_.SetFull(false);
  EXPECT_THAT(Heard(), testing::AllOf(testing::HasSubstr("stays/connected"),
                                      testing::Not(testing::HasSubstr("leaves"))));
  EXPECT_EQ(node_.stats().presence_unreported.value(), 1u);
}

}  // namespace
}  // namespace skein::shard::clients
