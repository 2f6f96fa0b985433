// A node that rejoins its cluster still has the retained messages of a tenant that was deleted.
#include <gtest/gtest.h>

#include "broker/access/tenants/deletions.h"
#include "broker/access/tenants/registry.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

TEST(DeletedTenantTest, NoSubscriberGetsWhatWasRetainedBeforeTheDeletion) {
  skein::catalog::Catalog catalog;
  tenants::Registry registry(&catalog);
  NodeOptions options;
  options.complete = [&](ShardOptions* /*shard*/, Ports* ports) { ports->tenants = &registry; };
  Transcript t(options);
  t.Play(R"(
    c> connect
    c< connack
    c> publish - tenants/acme/a old retain + publish - tenants/zeta/a other retain
    wait 10
  )");
  skein::catalog::Batch batch;
  tenants::AddDeletion("acme", t.node().now(), {}, &batch);
  catalog.Replace(PlanBatch(batch, {}, catalog.validators(), 1).after);
  t.Play(R"(
    c> publish - tenants/acme/b new retain
    c> subscribe 1 tenants/#
    c< suback 1 0x00
    c< publish tenants/acme/b new retain
    c< publish tenants/zeta/a other retain
  )");
}

}  // namespace
}  // namespace skein::shard::retained
