// `skeinmqctl tenants`.
#include "broker/admin/operations/tenants.h"

#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;

ops::ShownTenant TenantAcme() {
  ops::ShownTenant tenant;
  tenant.name = "acme";
  tenant.state = ops::TenantState::kEnabled;
  tenant.connections = 2;
  return tenant;
}

TEST(TenantCommandsTest, ListAndShowPrintTheFigures) {
  FakeNode node;
  ops::ShownTenant acme = TenantAcme();
  acme.silent_nodes = {"n2"};
  ops::Tenants page;
  page.tenants = {static_cast<const ops::Tenant&>(acme)};
  const auto& asked = node.Answer<ops::ListTenants>({page});
  node.Answer<ops::GetTenant>({acme});
  EXPECT_EQ(node.Run({"tenants", "list", "--prefix", "a"}).out,
            "TENANT  STATE    CONNECTIONS  SESSIONS  QUEUED  RETAINED  DROPPED  NOTE\n"
            "acme    enabled  2            0         0       0         0        \n");
  EXPECT_EQ(asked.at(0).parameters.prefix, "a");
  const CommandResult shown = node.Run({"tenants", "show", "acme"});
  EXPECT_THAT(shown.out, HasSubstr("connections         2\n"));
  EXPECT_THAT(shown.err, HasSubstr("node n2 does not answer"));
}

TEST(TenantCommandsTest, AddOnlyCreates) {
  FakeNode node;
  node.Answer<ops::GetTenant>({admin::Fail(404, "there is none"), TenantAcme()});
  const auto& asked = node.Answer<ops::PutTenant>({ops::ChangedTenant{}});
  EXPECT_EQ(node.Run({"tenants", "add", "acme", "--max-queued-bytes", "2KiB"}).out,
            "tenant 'acme' added\n");
  EXPECT_EQ(asked.at(0).if_match, "0");
  EXPECT_EQ(asked[0].body.max_queued_bytes.value_or(0), 2'048U);
  EXPECT_EQ(node.Run({"tenants", "add", "acme"}).code, kExitRefused);
  EXPECT_EQ(asked.size(), 1U);
}

TEST(TenantCommandsTest, SetSendsOnlyWhatIsGiven) {
  FakeNode node;
  const auto& asked = node.Answer<ops::UpdateTenant>(
      {ops::ChangedTenant{.warnings = ops::Texts{"a queue remains"}}});
  const CommandResult result = node.Run({"tenants", "set", "acme", "--max-users", "0"});
  EXPECT_EQ(ops::Encode(asked.at(0).body), "{\"max_users\":0}\n");
  EXPECT_EQ(result.err,
            "skeinmqctl: warning: a queue remains\n"
            "skeinmqctl: note: tenant 'acme' did not exist, and is added\n");
}

TEST(TenantCommandsTest, DisableAndEnableCreateNoTenant) {
  FakeNode node;
  node.Answer<ops::GetTenant>({admin::Fail(404, "there is none"), TenantAcme()});
  const auto& asked = node.Answer<ops::UpdateTenant>({ops::ChangedTenant{}});
  EXPECT_EQ(node.Run({"tenants", "disable", "other"}).code, kExitRefused);
  EXPECT_EQ(node.Run({"tenants", "disable", "acme"}).out, "tenant 'acme' disabled\n");
  EXPECT_EQ(node.Run({"tenants", "enable", "acme"}).out, "tenant 'acme' enabled\n");
  EXPECT_EQ(asked.at(0).body.disabled, true);
  EXPECT_EQ(asked.at(1).body.disabled, false);
}

TEST(TenantCommandsTest, DeleteRepeatsUntilItIsDone) {
  FakeNode node;
  node.Answer<ops::DeleteTenant>({{ops::DeletedTenant{.waits_for = "its users"}, 202},
                                  admin::Fail(503, "not now"),
                                  ops::DeletedTenant{.deleted = true}});
  const CommandResult result = node.Run({"tenants", "delete", "acme", "--json"});
  EXPECT_EQ(result.out, "{\"deleted\":true}\n");
  EXPECT_EQ(result.err, "skeinmqctl: waiting: its users\nskeinmqctl: waiting: not now\n");
}

TEST(TenantCommandsTest, ATokenIsMadeListedAndRevoked) {
  FakeNode node;
  const ops::TenantToken token{"1f", ops::Time{1'000}, "ci"};
  node.Answer<ops::CreateTenantToken>({ops::NewTenantToken{token, {}, "skmq_acme_x"}});
  node.Answer<ops::ListTenantTokens>({ops::TenantTokens{{token}}});
  const auto& revoked = node.Answer<ops::DeleteTenantToken>({ops::DeletedEntry{}});
  EXPECT_EQ(node.Run({"tenants", "add-token", "acme", "--note", "ci"}).out, "skmq_acme_x\n");
  EXPECT_EQ(node.Run({"tenants", "tokens", "acme"}).out,
            "ID  CREATED                   NOTE\n"
            "1f  1970-01-01T00:00:01.000Z  ci\n");
  EXPECT_EQ(node.Run({"tenants", "revoke-token", "acme", "1f"}).out, "token 1f revoked\n");
  EXPECT_EQ(revoked.at(0).parameters.id, "1f");
}

}  // namespace
}  // namespace skein::ctl
