// Whose lines the log takes when there are too many.
#include "broker/shard/kernel/client_log.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace skein::shard {
namespace {

class ClientLogTest : public testing::Test, public Logger {
 protected:
  using Kind = ClientLog::Kind;

  // How many of `count` lines are admitted.
  uint32_t Say(uint32_t count, const ClientLog::Source& source, Kind kind = Kind::kDenied) {
    uint32_t admitted = 0;
    for (uint32_t i = 0; i < count; ++i)
      admitted += lines_.Admits(kind, source, now_) ? 1 : 0;
    return admitted;
  }

  TimeMs now_ = 5'000;
  std::vector<std::string> events_;

 private:
  void Write(LogLevel, std::string_view event, std::initializer_list<LogField>) override {
    events_.emplace_back(event);
  }

  ClientLog lines_{this};
};

TEST_F(ClientLogTest, ManyLinesASecondAreCountedAndNotWritten) {
  EXPECT_EQ(Say(1'000, {"192.0.2.1", "", ""}, Kind::kStranger), ClientLog::kLinesASecond);
  EXPECT_TRUE(events_.empty());
  now_ += 1'000;
  EXPECT_EQ(Say(1'000, {"192.0.2.1", "ann", "a"}), ClientLog::kLinesASecond);
  now_ += 1'000;
  EXPECT_EQ(Say(1, {}), 1U);
  EXPECT_EQ(events_, (std::vector<std::string>{"log.suppressed", "log.suppressed"}));
}

TEST_F(ClientLogTest, EachKindHasItsOwnBudget) {
  for (int i = 0; i < 2'000; ++i)
    Say(10, {std::to_string(i), "", ""}, Kind::kStranger);
  EXPECT_EQ(Say(1'000, {"192.0.2.1", "ann", "a"}), ClientLog::kLinesASecond);
}

TEST_F(ClientLogTest, NoisyClientsLeaveRoomForAQuietOneOfTheSameUserAndAddress) {
  Say(1'000, {"192.0.2.1", "fleet", "noisy"});
  EXPECT_EQ(Say(1'000, {"192.0.2.1", "fleet", "other"}), ClientLog::kClientLines);
  for (int i = 0; i < 90; ++i)
    Say(1'000, {"192.0.2.1", "fleet", std::to_string(i)});
  EXPECT_EQ(Say(1, {"192.0.2.1", "fleet", "quiet"}), 1U);
}

TEST_F(ClientLogTest, ChangingTheClientIdTakesNothingFromOthers) {
  uint32_t admitted = 0;
  for (int i = 0; i < 10'000; ++i)
    admitted += Say(3, {"192.0.2.1", "eve", std::to_string(i)});
  EXPECT_EQ(admitted, ClientLog::kLinesASecond + ClientLog::kOriginLines);
  EXPECT_EQ(Say(5, {"192.0.2.1", "ann", "1"}), 5U);
  EXPECT_EQ(Say(5, {"192.0.2.2", "eve", "1"}), 5U);
}

TEST_F(ClientLogTest, AllTogetherHaveABound) {
  uint32_t admitted = 0;
  for (int i = 0; i < 10'000; ++i)
    admitted += Say(3, {std::to_string(i), "", ""});
  EXPECT_EQ(admitted, ClientLog::kLinesASecond + ClientLog::kReserveLines);
}

}  // namespace
}  // namespace skein::shard
