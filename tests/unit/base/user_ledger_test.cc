#include "broker/base/user_ledger.h"

#include <gtest/gtest.h>

namespace skein {
namespace {

constexpr uint64_t kLedgerBound = 800;

TEST(UserLedgerTest, NobodyIsSparedAmongManySmallUsers) {
  UserLedger ledger;
  for (UserKey user = 0; user < 10; ++user)
    ledger.Add(user, 80);
  EXPECT_EQ(ledger.total(), kLedgerBound);
  EXPECT_FALSE(ledger.Spares(11, kLedgerBound));
}

TEST(UserLedgerTest, UsersWhoHoldAboutTheMostAreNotSpared) {
  UserLedger ledger;
  ledger.Add(1, 320);
  ledger.Add(2, 300);
  ledger.Add(3, 180);
  EXPECT_FALSE(ledger.Spares(1, kLedgerBound));
  EXPECT_FALSE(ledger.Spares(2, kLedgerBound));
  EXPECT_TRUE(ledger.Spares(3, kLedgerBound));
}

TEST(UserLedgerTest, TheSecondUserIsHeavyWhenTheFirstHasGivenUp) {
  UserLedger ledger;
  ledger.Add(1, 500);
  ledger.Add(2, 300);
  ledger.Subtract(1, 450);
  EXPECT_TRUE(ledger.Spares(1, kLedgerBound));
  EXPECT_FALSE(ledger.Spares(2, kLedgerBound));
  ledger.Subtract(2, 300);
  EXPECT_FALSE(ledger.HasHeavyUser(kLedgerBound));
}

}  // namespace
}  // namespace skein
