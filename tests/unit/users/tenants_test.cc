// The stored form of tenants and their users, their limit, and the sum of a tenant's queues.
#include <gtest/gtest.h>

#include "broker/tenants/registry.h"
#include "broker/users/user.h"

namespace skein::tenants {
namespace {

TEST(TenantsTest, TheEntriesOfClusterVersion3KeepTheirBytes) {
  const Spec spec{"acme", 1, 2, 3, 4, 5, 6, 7, true, true, "n", 8};
  const std::string bytes = "\x0a\x07\x01\x02\x03\x04\x05\x06\x07\x10\x01\x18\x01\x22\x01n\x28\x08";
  EXPECT_EQ(Encode(spec), bytes);
  EXPECT_EQ(Decode("acme", bytes), spec);
  EXPECT_TRUE(Decode("acme", "\xff").disabled);
  EXPECT_EQ(users::DecodeUser("t:ann", "\x42\x01t")->tenant, "t");
}

TEST(TenantsTest, TheirNumberIsBounded) {
  catalog::Catalog catalog;
  const Registry registry(&catalog);
  catalog::Batch batch;
  for (size_t i = 0; i < kMaxTenants; ++i)
    batch.changes.push_back({EntryKind::kTenant, std::to_string(i), ""});
  const catalog::Plan full = PlanBatch(batch, {}, catalog.validators(), 1);
  ASSERT_FALSE(full.refusal);
  batch.changes = {{EntryKind::kTenant, "more", ""}};
  EXPECT_TRUE(PlanBatch(batch, full.after, catalog.validators(), 2).refusal);
}

TEST(TenantsTest, AMessageThatIsOlderThanItsPublishersTenantGivesNoResultThere) {
  Registry registry(nullptr);
  registry.Configure({.listed = {{"site/a", {.name = "site/a", .created_at = 100'000}}}});
  const auto passes = [&](const char* topic, const char* publisher, TimeMs received_at) {
    return registry.CheckResult(topic, publisher, received_at).ok();
  };
  EXPECT_FALSE(passes("tenants/site/a/t", "$tenant/site/a:pump", 39'000));
  EXPECT_TRUE(passes("tenants/site/a/t", "$tenant/site/a:pump", 41'000));  // clocks differ
  EXPECT_TRUE(passes("tenants/site/a/t", "backend", 39'000));
  EXPECT_TRUE(passes("archive/site/a/t", "$tenant/site/a:pump", 39'000));
  for (const char* outside : {"t", "archive/site/a/t", "tenants/site/ab/t", "tenants/site/a"})
    EXPECT_EQ(registry.OfTopic(outside), nullptr) << outside;
}

TEST(TenantsTest, InheritedQueuesCountOnceThereIsRoom) {
  const Spec spec{.name = "t", .max_queued_bytes = 800};
  Tenant tenant("t", "t/");
  tenant.Apply(&spec);
  EXPECT_EQ(tenant.ReportQueues(0, 800, 0).excess, 0u);
  EXPECT_EQ(tenant.ReportQueues(1, 600, 600).excess, 0u);
  tenant.ReportQueues(0, 0, 0);
  tenant.ReportQueues(1, 600, 0);
  EXPECT_GE(tenant.ReportQueues(0, 800, 0).excess, 600u);
}

}  // namespace
}  // namespace skein::tenants
