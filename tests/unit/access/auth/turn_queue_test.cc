#include "broker/access/auth/turn_queue.h"

#include <gtest/gtest.h>

#include <string>

namespace skein::auth {
namespace {

class TurnQueueTest : public ::testing::Test {
 protected:
  // "a1" is of source a, and "a1x" also of tenant x. What had to go; "": nothing.
  std::string Push(const std::string& item, bool first = false, size_t places = 1) {
    Turn turn;
    turn.source[0] = static_cast<uint8_t>(item[0]);
    turn.first = first;
    turn.tenant = KeyOfTenant(item.substr(2));
    return queue_.Push(turn, item, places).value_or("");
  }
  std::string PopAll() {
    std::string all;
    while (const auto item = queue_.Pop())
      all += (all.empty() ? "" : " ") + *item;
    return all;
  }

  TurnQueue<std::string> queue_{4};
};

TEST_F(TurnQueueTest, SourcesTakeTurns) {
  EXPECT_EQ(PopAll(), "");
  for (const char* item : {"a1", "a2", "a3", "b1"})
    EXPECT_EQ(Push(item), "");
  EXPECT_EQ(Push("z1", true), "");
  EXPECT_EQ(queue_.Pop(), "z1");
  EXPECT_EQ(queue_.Pop(), "a1");
  EXPECT_EQ(Push("c1"), "");
  EXPECT_EQ(PopAll(), "b1 a2 c1 a3");
  EXPECT_TRUE(queue_.empty());
}

TEST_F(TurnQueueTest, WhoHasMostMakesRoom) {
  for (const char* item : {"a1", "a2", "a3", "a4"})
    Push(item);
  EXPECT_EQ(Push("a5"), "a5") << "its own fault";
  EXPECT_EQ(Push("b1"), "a4");
  EXPECT_EQ(Push("b2"), "a3");
  EXPECT_EQ(Push("b3"), "b3") << "a has no more than b";
  EXPECT_EQ(Push("c1").size(), 2u);
  EXPECT_EQ(Push("d1").size(), 2u);
  EXPECT_EQ(Push("e1"), "e1") << "each has one";
  for (const char* item : {"z1", "z2", "z3", "z4"})
    EXPECT_EQ(Push(item, true), "") << "they have as much room again";
  EXPECT_EQ(Push("z5", true), "z5");
  EXPECT_EQ(PopAll(), "z1 z2 z3 z4 a1 b1 c1 d1");
  Push("a1");
  queue_.Clear();
  EXPECT_EQ(PopAll(), "");
}

TEST_F(TurnQueueTest, ManySourcesGainATenantNothing) {
  for (const char* item : {"a1x", "b1x", "c1x", "d1x"})
    Push(item);
  EXPECT_EQ(Push("e1y"), "d1x");
  EXPECT_EQ(Push("f1y"), "c1x");
  EXPECT_EQ(Push("g1y"), "g1y");
  EXPECT_EQ(Push("g1x"), "g1x");
  EXPECT_EQ(PopAll(), "a1x e1y b1x f1y");
}

TEST_F(TurnQueueTest, KnownClientsGoFirstOnlyInsideTheirTenant) {
  for (const char* item : {"a1x", "b1x", "c1x", "d1x"})
    Push(item, true);
  EXPECT_EQ(Push("e1y", true), "");
  EXPECT_EQ(PopAll(), "a1x e1y b1x c1x d1x");
}

TEST_F(TurnQueueTest, ALargeItemTakesSeveralPlacesAndGivesThemUp) {
  EXPECT_EQ(Push("a1x", false, /*places=*/4), "");
  EXPECT_EQ(Push("a2x"), "a2x");
  EXPECT_EQ(Push("b1y", false, /*places=*/4), "b1y") << "it would have as much";
  EXPECT_EQ(Push("b2y"), "a1x") << "the tenant's only item";
  EXPECT_EQ(Push("a3x", false, /*places=*/3), "");
  EXPECT_EQ(PopAll(), "b2y a3x");
  for (const char* item : {"a1", "a2", "a3", "a4"})
    EXPECT_EQ(Push(item), "");
}

TEST_F(TurnQueueTest, ABatchGoesInOneTurnAndLosesNothingToANewcomer) {
  queue_ = TurnQueue<std::string>(6, /*batch=*/3);
  for (const char* item : {"a1", "b1", "a2", "b2", "a3", "b3"})
    Push(item);
  EXPECT_EQ(Push("c1"), "c1");
  EXPECT_EQ(PopAll(), "a1 a2 a3 b1 b2 b3");
  for (const char* item : {"a1", "a2", "a3", "a4", "a5", "a6"})
    Push(item);
  EXPECT_EQ(Push("b1"), "a6");
  EXPECT_EQ(PopAll(), "a1 a2 a3 b1 a4 a5");
}

}  // namespace
}  // namespace skein::auth
