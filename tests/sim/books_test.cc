// A subscriber may keep a value that is not stored only as docs/guarantees.md says.
#include "tests/sim/books.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/sim/scripted_faults.h"

namespace skein::sim {
namespace {

// A publisher on node 0 has sent a value at 10 s. The subscriber has it, and no node retains it.
class KeptValueTest : public testing::Test {
 protected:
  KeptValueTest() {
    books_.session(session_).subscriptions = {{"r/+", books_.Next()}};
    books_.session(session_).picture["r/0"] = "kept";
  }

  size_t Publish(const std::string& topic, const std::string& payload, TimeMs at) {
    return books_.Sent({.topic = topic, .payload = payload, .retain = true, .sent_at = at});
  }

  bool IsExcused() {
    books_.JudgePicture(session_, "r/0", "stored", faults_.log());
    return books_.broken().empty();
  }

  ScriptedFaults faults_;
  Books books_;
  const size_t session_ = books_.Open("subscriber", /*durable=*/true);
  const size_t value_ = Publish("r/0", "kept", 10'000);
};

TEST_F(KeptValueTest, IsExcusedIfACrashHasLeftItUnacknowledged) {
  faults_.Kill(0, 10'400);
  books_.Acknowledged(Publish("r/1", "of another topic", 20'000));
  EXPECT_TRUE(IsExcused());
}

TEST_F(KeptValueTest, IsAFaultIfItWasAcknowledged) {
  books_.Acknowledged(value_);
  faults_.Kill(0, 10'400);
  EXPECT_FALSE(IsExcused());
}

TEST_F(KeptValueTest, IsAFaultIfOnlyAnotherNodeHasCrashed) {
  faults_.Kill(1, 10'400);
  EXPECT_FALSE(IsExcused());
}

TEST_F(KeptValueTest, IsAFaultIfTheCrashCameBeforeItOrLongAfterIt) {
  faults_.Kill(0, 5'000);
  faults_.Start(0, 6'000);
  faults_.Kill(0, 13'000);
  EXPECT_FALSE(IsExcused());
}

TEST_F(KeptValueTest, IsAFaultAfterTheTopicsNextPublish) {
  faults_.Kill(0, 10'400);
  books_.Acknowledged(Publish("r/0", "stored", 11'000));
  EXPECT_FALSE(IsExcused());
}

TEST_F(KeptValueTest, ExcusesNoOtherValue) {
  faults_.Kill(0, 10'400);
  books_.session(session_).picture["r/0"] = "older";
  EXPECT_FALSE(IsExcused());
}

TEST_F(KeptValueTest, AnUnacknowledgedDeletionExcusesNoSubscriberThatGotNothing) {
  Publish("r/0", "", 10'100);
  faults_.Kill(0, 10'400);
  books_.session(session_).picture["r/0"] = "";
  EXPECT_TRUE(IsExcused());
  books_.session(session_).picture.clear();
  EXPECT_FALSE(IsExcused());
}

}  // namespace
}  // namespace skein::sim
