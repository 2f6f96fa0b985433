#include <gtest/gtest.h>

#include "broker/connectors/worker.h"

namespace skein::connectors {
namespace {

TEST(RefusalsTest, TooManyInARowAreTheTargetsFault) {
  Refusals refusals(1);
  EXPECT_EQ(refusals.Judge({}, {Verdict::kRefused}).verdict, Verdict::kRefused);
  EXPECT_EQ(refusals.Judge({}, {Verdict::kRefused}).verdict, Verdict::kBadTarget);
  EXPECT_EQ(refusals.Judge({.singled_out = true}, {Verdict::kRefused}).verdict, Verdict::kRefused);
  refusals.Reset();
  EXPECT_EQ(refusals.Judge({}, {Verdict::kRefused}).verdict, Verdict::kRefused);
}

TEST(RefusalsTest, WithNoneAllowedEvenAMessageThatIsSingledOutWaits) {
  EXPECT_EQ(Refusals(0).Judge({.singled_out = true}, {Verdict::kRefused}).verdict,
            Verdict::kBadTarget);
}

}  // namespace
}  // namespace skein::connectors
