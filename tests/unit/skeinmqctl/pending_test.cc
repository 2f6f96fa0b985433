#include "broker/admin/operations/pending.h"

#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;

// next: empty for the last page.
ops::Pending PageWaitingFor(const std::string& client_id, bool connected, const std::string& next) {
  ops::Pending page;
  page.waiting = 1;
  page.offline = connected ? 0 : 1;
  page.clients = {{.client_id = client_id, .connected = connected, .topic = "config"}};
  if (!next.empty()) page.next = next;
  return page;
}

TEST(PendingCommandsTest, CountAddsUpAllPagesWithoutAskingForRows) {
  FakeNode node;
  const auto& asked = node.Answer<ops::ListPending>(
      {PageWaitingFor("pump", true, "a:1"), PageWaitingFor("fan", false, "")});
  EXPECT_EQ(node.Run({"pending", "count", "v2"}).out, "waiting for 2 clients (1 offline)\n");
  EXPECT_EQ(asked.at(0).parameters.id, "v2");
  EXPECT_EQ(asked.at(0).parameters.limit, 0U);
  EXPECT_EQ(asked.at(1).parameters.cursor, "a:1");
  EXPECT_EQ(node.Run({"pending", "count"}).code, kExitUsage);
}

TEST(PendingCommandsTest, ListSortsTheClientsAndFailsIfANodeIsSilent) {
  ops::Pending first = PageWaitingFor("pump", true, "a:1");
  first.silent_nodes = {"c"};
  FakeNode node;
  node.Answer<ops::ListPending>({first, PageWaitingFor("fan", false, "")});
  const CommandResult result = node.Run({"pending", "list", "v2"});
  EXPECT_THAT(result.out, testing::ContainsRegex("\nfan .*\npump "));
  EXPECT_THAT(result.err, HasSubstr("the clients of these nodes are missing"));
  EXPECT_EQ(result.code, kExitProblem);
}

TEST(PendingCommandsTest, WithdrawTellsForWhomItIsTooLate) {
  ops::Pending late = PageWaitingFor("fan", false, "");
  late.withdrawn = 3;
  ops::Pending forced;
  forced.withdrawn = 1;
  FakeNode node;
  const auto& asked = node.Answer<ops::WithdrawPending>({late, forced});
  const CommandResult result = node.Run({"pending", "withdraw", "v2"});
  EXPECT_EQ(result.out, "3 messages withdrawn\n");
  EXPECT_THAT(result.err, HasSubstr("too late for 1 client (1 offline)"));
  EXPECT_EQ(result.code, kExitProblem);
  EXPECT_EQ(node.Run({"pending", "withdraw", "v2", "--force"}).code, kExitOk);
  EXPECT_TRUE(asked.at(1).parameters.force);
}

TEST(PendingCommandsTest, WithdrawFailsIfADelayedMessageWasDue) {
  ops::Pending first;
  first.withdrawn = 1;
  first.delayed.emplace()["later"] = 2;
  first.next = "a:1";
  ops::Pending second;
  second.delayed.emplace()["later"] = 1;
  FakeNode node;
  node.Answer<ops::WithdrawPending>({first, second});
  const CommandResult result = node.Run({"pending", "withdraw", "v1"});
  EXPECT_THAT(result.err, HasSubstr("already due: 3 messages in the rule later"));
  EXPECT_EQ(result.code, kExitProblem);
}

TEST(PendingCommandsTest, WithdrawFailsIfTheNodesHaveLeftOutAllMessages) {
  ops::Pending none;
  none.other_topic = "tenants/zeta/config";
  ops::Pending some = none;
  some.withdrawn = 1;
  FakeNode node;
  node.Answer<ops::WithdrawPending>({none, some});
  const CommandResult result = node.Run({"pending", "withdraw", "v1"});
  EXPECT_THAT(result.err, HasSubstr("left out, as on tenants/zeta/config"));
  EXPECT_EQ(result.code, kExitProblem);
  EXPECT_EQ(node.Run({"pending", "withdraw", "v1"}).code, kExitOk);
}

}  // namespace
}  // namespace skein::ctl
