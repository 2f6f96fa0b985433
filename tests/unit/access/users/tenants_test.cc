// The stored form of tenants and their users, their limit, and the sum of a tenant's queues.
#include <gtest/gtest.h>

#include "broker/access/tenants/deletions.h"
#include "broker/access/tenants/registry.h"
#include "broker/access/users/user.h"

namespace skein::tenants {
namespace {

TEST(TenantsTest, TheEntriesOfClusterVersion3KeepTheirBytes) {
  const Spec spec{"acme", 1, 2, 3, 4, 5, 6, 7, true, true, "n"};
  const std::string bytes = "\x0a\x07\x01\x02\x03\x04\x05\x06\x07\x10\x01\x18\x01\x22\x01n";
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

TEST(TenantsTest, TheOldestDeletionIsForgottenFirst) {
  catalog::Catalog catalog;
  const Registry registry(&catalog);
  catalog::Table table;
  const auto record = [&](size_t from, size_t to) {
    catalog::Batch batch;
    for (size_t i = from; i < to; ++i)
      AddDeletion(std::to_string(i), 1'234, table, &batch);
    table = PlanBatch(batch, table, catalog.validators(), to).after;
  };
  record(5, 6);
  record(6, kMaxTenants + 5);
  EXPECT_EQ(table.Find(static_cast<EntryKind>(22), "5")->value, "1234");
  record(0, 1);
  EXPECT_EQ(table.count(EntryKind::kDeletedTenant), kMaxTenants);
  EXPECT_EQ(DeletionOf("5", table), 0);
  EXPECT_EQ(DeletionOf("0", table), 1'234);
}

TEST(TenantsTest, AMessageThatIsOlderThanADeletionGivesNoResultInThatTenant) {
  catalog::Catalog catalog;
  Registry registry(&catalog);
  registry.Configure({.listed = {{"site/a", {.name = "site/a"}}}});
  catalog::Batch batch;
  AddDeletion("site/a", 40'000, {}, &batch);
  catalog.Replace(PlanBatch(batch, {}, catalog.validators(), 1).after);
  for (const char* publisher : {"$tenant/site/a:pump", "backend"}) {
    EXPECT_FALSE(registry.CheckResult("tenants/site/a/t", publisher, 39'999).ok());
    EXPECT_TRUE(registry.CheckResult("tenants/site/a/t", publisher, 40'000).ok());
    EXPECT_TRUE(registry.CheckResult("archive/site/a/t", publisher, 39'999).ok());
  }
  for (const char* outside : {"t", "archive/site/a/t", "tenants/site/ab/t", "tenants/site/a"})
    EXPECT_EQ(registry.OfTopic(outside), nullptr) << outside;
}

TEST(TenantsTest, ADeletionHasItsRecordedTimeUnlessThatIsInTheFuture) {
  catalog::Catalog catalog;
  const Registry registry(&catalog);
  catalog.Attach([] { return TimeMs{5'000}; }, [] {});
  catalog::Batch batch;
  AddDeletion("future", 9'000, {}, &batch);
  catalog.Replace(PlanBatch(batch, {}, catalog.validators(), 1).after);
  EXPECT_TRUE(registry.WasDeleted("tenants/future/t", 4'999));
  EXPECT_FALSE(registry.WasDeleted("tenants/future/t", 5'000));
  catalog.SetCurrentUntil(kNever);
  AddDeletion("late", 4'000, {}, &batch);
  const catalog::Write write{EntryKind::kDeletedTenant, "late"};
  catalog.Publish(PlanBatch(batch, {}, catalog.validators(), 2).after, {&write, 1});
  EXPECT_TRUE(registry.WasDeleted("tenants/late/t", 3'999));
  EXPECT_FALSE(registry.WasDeleted("tenants/late/t", 4'000));
}

TEST(TenantsTest, WithoutARootADeletedNameIsAnOrdinaryTopicAgain) {
  catalog::Catalog catalog;
  Registry registry(&catalog);
  registry.Configure({.root = ""});
  catalog::Batch batch;
  AddDeletion("plant", 1'000, {}, &batch);
  catalog.Replace(PlanBatch(batch, {}, catalog.validators(), 1).after);
  EXPECT_FALSE(registry.CheckResult("plant/t", "backend", 999).ok());
  EXPECT_TRUE(registry.CheckResult("plant/t", "backend", 1'000).ok());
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

TEST(TenantsTest, AServiceAccountIsNoUserOfTheTenantSystem) {
  catalog::Catalog catalog;
  Registry registry(&catalog);
  registry.Configure({.listed = {{"system", {.name = "system"}}}});
  const std::string pod = "system:serviceaccount:shop:orders";
  EXPECT_FALSE(registry.Judge("", "c", pod, kNever));
  EXPECT_TRUE(registry.Judge("", "c", "system:ann", kNever));
  EXPECT_FALSE(registry.Judge("system", "$tenant/system:c", "system:ann", kNever));
  EXPECT_TRUE(registry.Judge("system", "$tenant/system:c", pod, kNever));
  EXPECT_FALSE(registry.CheckUser(pod, "system", {}).ok());
  EXPECT_EQ(TenantOfId("$tenant/" + pod), "system");
}

}  // namespace
}  // namespace skein::tenants
