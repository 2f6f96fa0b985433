// How the nodes' answers about tenants merge.
#include "broker/admin/operations/tenants.h"

#include <gtest/gtest.h>

#include "broker/access/users/directory.h"
#include "broker/admin/api.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

class TenantsApiTest : public testing::Test {
 protected:
  TenantsApiTest() {
    node_.cluster.node = "a";
    users_.tenants().Configure({.listed = {{"acme", {"acme"}}, {"zeta", {"zeta"}}}});
  }

  template <class Op>
  typename Op::Answer Ask(const typename Op::Parameters& parameters = {}) {
    return ops::Decode<typename Op::Answer>(api_.Handle(ops::RequestOf<Op>(parameters)).body)
        .value();
  }
  static Response PartWith(const std::string& name) {
    ops::Tenant tenant{.connections = 3, .retained_bytes = 100};
    tenant.name = name;
    return Respond(200, ops::TenantRows{.tenants = {tenant}});
  }

  FakeNode node_;
  FakePeers peers_;
  NullLogger log_;
  catalog::Catalog catalog_;
  users::Directory users_{&catalog_, {}};
  Api api_{{.gate = {.listen_host = "127.0.0.1"},
            .node = &node_,
            .peers = &peers_,
            .log = &log_,
            .users = &users_}};
};

TEST_F(TenantsApiTest, FiguresAreAddedButForTheRetainedBytes) {
  peers_.answers.answers = {{"b", PartWith("acme")},
                            {"c", PartWith("acme")},
                            {"d", PartWith("only-there")},
                            {"older", Fail(404, "there is nothing here")},
                            {"refusing", Fail(409, "this node has no tenants")}};
  const ops::ShownTenant acme = Ask<ops::GetTenant>({"acme"});
  EXPECT_EQ(acme.connections, 6U);
  EXPECT_EQ(acme.retained_bytes, 0U);
  EXPECT_EQ(acme.silent_nodes, ops::Texts{"refusing"});
  const ops::Tenants all = Ask<ops::ListTenants>();
  ASSERT_EQ(all.tenants.size(), 2U);
  EXPECT_EQ(all.tenants[0].connections, 6U);
  EXPECT_EQ(all.tenants[1].connections, 0U);
}

TEST_F(TenantsApiTest, APageNamesTheNext) {
  const ops::Tenants first = Ask<ops::ListTenants>({{.limit = 1}});
  const ops::Tenants second = Ask<ops::ListTenants>({{1, first.next.value_or("")}});
  EXPECT_EQ(second.tenants.at(0).name, "zeta");
  EXPECT_FALSE(second.next.has_value());
}

TEST_F(TenantsApiTest, AQuotaHasItsBound) {
  ops::TenantFields fields;
  fields.publish_rate = tenants::kMaxRate + 1;
  EXPECT_EQ(ErrorOf(api_.Handle(ops::RequestOf<ops::UpdateTenant>({"new"}, fields))),
            "publish_rate: allowed: an integer, 0..1000000000");
}

}  // namespace
}  // namespace skein::admin
