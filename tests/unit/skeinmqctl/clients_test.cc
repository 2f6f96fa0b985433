#include "broker/admin/operations/clients.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

ops::Subscriptions PageOfSubscriptions(const std::string& client_id, const std::string& next) {
  ops::Subscriptions page;
  page.subscriptions = {{{.filter = "a/#", .qos = 1}, client_id, "n1"}};
  page.next = ops::OrNull(next);
  return page;
}

TEST(ClientCommandsTest, SubscriptionsFollowsThePages) {
  FakeNode node;
  const auto& asked = node.Answer<ops::ListSubscriptions>(
      {PageOfSubscriptions("one", "more"), PageOfSubscriptions("two", "")});
  EXPECT_EQ(node.Run({"subscriptions", "--all", "--filter", "a/#"}).out,
            "CLIENT  NODE  QOS  FILTER\n"
            "one     n1    1    a/#\n"
            "two     n1    1    a/#\n");
  ASSERT_EQ(asked.size(), 2U);
  EXPECT_EQ(asked[1].parameters.cursor, "more");
  EXPECT_EQ(asked[1].parameters.filter, "a/#");
}

TEST(ClientCommandsTest, KickNamesItsClientAndTellsARefusal) {
  FakeNode node;
  const auto& asked = node.Answer<ops::DisconnectClient>(
      {ops::Disconnected{true}, admin::Fail(404, "it is not connected")});
  EXPECT_EQ(node.Run({"clients", "kick", "a/b"}).out, "disconnected\n");
  EXPECT_EQ(asked.at(0).parameters.client_id, "a/b");
  const CommandResult refused = node.Run({"clients", "kick", "a/b"});
  EXPECT_EQ(refused.code, kExitRefused);
  EXPECT_THAT(refused.err, testing::HasSubstr("it is not connected"));
}

}  // namespace
}  // namespace skein::ctl
