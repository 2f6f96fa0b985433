#include <gtest/gtest.h>

#include "broker/connectors/worker.h"

#include "broker/connectors/statement.h"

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

TEST(SqlErrors, ADatabaseWithoutTransactionIdsBlamesNoMessage) {
  const Statement statement(Spec{.table = "t"});
  SqlError error{.state = "54000"};
  EXPECT_EQ(statement.Judge(error).verdict, Verdict::kRefused);
  error.function = "GetNewTransactionId";
  EXPECT_EQ(statement.Judge(error).verdict, Verdict::kLater);
}

}  // namespace
}  // namespace skein::connectors
