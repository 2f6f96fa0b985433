#include "broker/shard/kernel/end_cause.h"

#include <gtest/gtest.h>

#include <set>

namespace skein::shard {
namespace {

TEST(EndCauseTest, OnlyADisconnectAndALoginThatNobodyCanJudgeWithholdTheWill) {
  std::set<EndCause> withholding;
  for (int number = 0; number <= static_cast<int>(EndCause::kLast); ++number) {
    const Termination end = Termination::Of(static_cast<EndCause>(number));
    if (end.will == Termination::Will::kWithheld) withholding.insert(end.cause);
  }
  EXPECT_EQ(withholding,
            (std::set{EndCause::kDisconnect, EndCause::kLoginRevoked, EndCause::kTenantIgnored}));
}

TEST(EndCauseTest, AnotherTextChangesNeitherWillNorLabel) {
  EXPECT_EQ(Termination::Of(EndCause::kLoginRevoked, "other").will, Termination::Will::kWithheld);
  EXPECT_EQ(Termination::Of(EndCause::kKicked, "banned").label, EndReason::kKicked);
}

TEST(EndCauseTest, ARefusedPacketKeepsItsCode) {
  const Termination bad = Termination::Of(mqtt::Malformed("[MQTT-1.5.4-1] not UTF-8"));
  EXPECT_EQ(bad.code, mqtt::ReasonCode::kMalformedPacket);
  EXPECT_EQ(bad.label, EndReason::kProtocolError);
  EXPECT_EQ(bad.ReasonString(), "[MQTT-1.5.4-1] not UTF-8");
  const Termination costly =
      Termination::Of(mqtt::Error{mqtt::ReasonCode::kQuotaExceeded, "limits.max_match_steps"});
  EXPECT_EQ(costly.label, EndReason::kQuota);
  EXPECT_EQ(costly.ReasonString(), mqtt::ReasonCodeName(mqtt::ReasonCode::kQuotaExceeded));
}

}  // namespace
}  // namespace skein::shard
