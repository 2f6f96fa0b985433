// The commands about bans, logins and settings.
#include "broker/admin/operations/settings.h"

#include "broker/admin/operations/tenants.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;

TEST(SettingsCommandsTest, ConfigLeavesOutDefaultsIfAsked) {
  FakeNode node;
  const auto& asked = node.Answer<ops::GetConfig>(
      {ops::Config{"n2", {{"shards", "2", "flag"}, {"data_dir", "", "default"}}}});
  EXPECT_EQ(node.Run({"config", "--changed", "--node", "n2"}).out,
            "KEY     SOURCE  VALUE\n"
            "shards  flag    2\n");
  EXPECT_EQ(asked.at(0).parameters.node, "n2");
}

TEST(SettingsCommandsTest, ReloadPrintsEachNodeBeforeItFails) {
  FakeNode node;
  ops::Reloaded reloaded{.nodes = {{{"n1"}, true}, {{"n2", "line 3"}, false}}, .error = "not all"};
  reloaded.differing_settings.emplace().push_back({"shards", {{"n1"}, {"n2"}}});
  node.Answer<ops::ReloadConfig>({{reloaded, 409}});
  const CommandResult result = node.Run({"reload"});
  EXPECT_EQ(result.code, kExitRefused);
  EXPECT_EQ(result.out,
            "NODE  RELOADED  ERROR\n"
            "n1    yes       -\n"
            "n2    no        line 3\n");
  EXPECT_THAT(result.err, HasSubstr("warning: shards differs between (n1) and (n2)"));
}

TEST(SettingsCommandsTest, LogLevelFailsIfANodeIsSilent) {
  FakeNode node;
  node.Answer<ops::GetLogLevel>({ops::LogLevels{{}, "info", {{{"n1"}, "info"}}}});
  const auto& asked = node.Answer<ops::PutLogLevel>({ops::LogLevels{{{"n2"}}, "warn"}});
  EXPECT_EQ(node.Run({"log-level"}).out, "NODE  LEVEL\nn1    info\n");
  const CommandResult set = node.Run({"log-level", "warn"});
  EXPECT_EQ(asked.at(0).body.level, "warn");
  EXPECT_EQ(set.code, kExitProblem);
  EXPECT_EQ(set.err, "skeinmqctl: silent: [\"n2\"]\n");
}

TEST(SettingsCommandsTest, BansAreAddedAndLifted) {
  FakeNode node;
  const auto& added = node.Answer<ops::CreateBan>({ops::Ban{}});
  const auto& lifted = node.Answer<ops::DeleteBan>({ops::DeletedBan{true}});
  EXPECT_EQ(node.Run({"bans", "add", "--user", "u", "--seconds", "60"}).out, "banned\n");
  EXPECT_EQ(added.at(0).body.user_name.value_or(""), "u");
  EXPECT_EQ(added[0].body.seconds, 60U);
  EXPECT_FALSE(added[0].body.until.has_value());
  EXPECT_EQ(node.Run({"bans", "delete", "--address", "10.0.0.0/8"}).out, "no longer banned\n");
  EXPECT_EQ(lifted.at(0).parameters.address.value_or(""), "10.0.0.0/8");
  EXPECT_FALSE(lifted[0].parameters.client_id.has_value());
}

TEST(SettingsCommandsTest, ATenantSeesOnlyItsBans) {
  FakeNode node;
  ops::ShownTenant tenant;
  tenant.topic_prefix = "t/acme/";
  node.Answer<ops::GetTenant>({tenant});
  ops::Bans bans{.bans = {{.source = "operator"}, {.source = "operator"}}};
  bans.bans[0].client_id = SelectedTenant{"acme"}.ClientId("c");
  bans.bans[1].user_name = "other:u";
  node.Answer<ops::ListBans>({bans});
  EXPECT_EQ(node.Run({"bans", "list", "--tenant", "acme"}).out,
            "CLIENT  USER  ADDRESS  UNTIL  SOURCE    NODE  NOTE\n"
            "c       -     -        -      operator  -     \n");
  EXPECT_EQ(node.Run({"bans", "add", "--address", "::1", "--tenant", "acme"}).code, kExitUsage);
}

TEST(SettingsCommandsTest, ATrialFailsIfTheLoginWould) {
  FakeNode node;
  const auto& asked = node.Answer<ops::TryAuthenticator>(
      {ops::LoginTrial{.milliseconds = 3, .refusal = "unknown", .warnings = {"no index"}}});
  const CommandResult result = node.Run({"auth", "try", "db", "u", "--common-name", "cn"});
  EXPECT_EQ(asked.at(0).parameters.name, "db");
  EXPECT_EQ(asked[0].body.cert_common_name, "cn");
  EXPECT_EQ(result.code, kExitProblem);
  EXPECT_EQ(result.out, "found         no\nmilliseconds  3\nrefusal       unknown\n");
  EXPECT_EQ(result.err, "skeinmqctl: warning: no index\n");
}

TEST(SettingsCommandsTest, RecheckAsksAllAuthenticatorsAndNamesSilentNodes) {
  FakeNode node;
  const auto& asked = node.Answer<ops::RecheckLogins>({ops::Rechecked{{{"n2"}}, 4}});
  const CommandResult result = node.Run({"auth", "recheck", "u"});
  EXPECT_EQ(asked.at(0).parameters.name, "*");
  EXPECT_EQ(result.out, "connections to recheck: 4\n");
  EXPECT_EQ(result.err, "skeinmqctl: these nodes did not answer: [\"n2\"]\n");
}

}  // namespace
}  // namespace skein::ctl
