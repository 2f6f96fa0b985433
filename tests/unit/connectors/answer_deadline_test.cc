#include "broker/connectors/answer_deadline.h"

#include <gtest/gtest.h>

namespace skein::connectors {
namespace {

using std::string_view_literals::operator""sv;

class AnswerDeadlineTest : public testing::Test {
 protected:
  AnswerDeadlineTest() {
    remote_.Connect({.version = mqtt::ProtocolVersion::k311, .client_id = "c"}, 0);
    remote_.Receive("\x20\x02\x00\x00"sv, 0);
    remote_.output().clear();
  }
  void Pong() { remote_.Receive("\xd0\x00"sv, 0); }

  Client remote_{nullptr, nullptr};
  AnswerDeadline deadline_{&remote_, 10'000};
};

TEST_F(AnswerDeadlineTest, TheTimeOnASlowLinkDoesNotCount) {
  EXPECT_FALSE(deadline_.Passed(1, 0));
  EXPECT_FALSE(deadline_.Passed(1, 5'000));
  EXPECT_EQ(remote_.output(), mqtt::kPingreqPacket);
  EXPECT_FALSE(deadline_.Passed(1, 80'000));
  EXPECT_TRUE(deadline_.Late(80'000));
  Pong();
  EXPECT_FALSE(deadline_.Passed(1, 80'000));
  EXPECT_FALSE(deadline_.Passed(1, 84'999));
  EXPECT_TRUE(deadline_.Passed(1, 85'000));
}

TEST_F(AnswerDeadlineTest, EachRequestHasItsOwnTime) {
  deadline_.Passed(1, 0);
  deadline_.Passed(1, 5'000);
  Pong();
  deadline_.Passed(1, 5'000);
  EXPECT_FALSE(deadline_.Passed(2, 10'000));
  EXPECT_FALSE(deadline_.Passed(0, 99'000));
  EXPECT_FALSE(deadline_.Late(99'000));
}

}  // namespace
}  // namespace skein::connectors
