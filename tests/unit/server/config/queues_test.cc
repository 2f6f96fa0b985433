// The keys of queues: what follows from which of them are given, and rules.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "broker/server/config/disk_quotas.h"
#include "broker/server/config/keys.h"
#include "broker/server/config/loader.h"
#include "broker/server/config/queue_notes.h"
#include "broker/server/config/reload_plan.h"
#include "tests/support/temp_folder.h"

namespace skein::config {
namespace {

Config LoadQueues(const std::string& yaml, Problems* problems) {
  const TempFolder folder;
  Sources sources;
  sources.file = folder.path() + "/c.yaml";
  std::ofstream(sources.file) << yaml;
  return Load(sources, problems);
}

TEST(QueueKeysTest, AQuotaChangesNothingElse) {
  Problems problems;
  Limits usual = LoadQueues("data_dir: /d", &problems).limits;
  usual.max_total_queued_bytes = 1 << 30;
  usual.derives_total_queued_bytes = false;
  EXPECT_EQ(LoadQueues("{data_dir: /d, limits: {max_total_queued_bytes: 1GiB}}", &problems).limits,
            usual);
  EXPECT_THAT(problems.errors, testing::IsEmpty());
}

TEST(QueueKeysTest, TheCheckNamesWhatKeepsDropping) {
  const auto notes = [](const std::string& yaml, const Origins& origins = {}) {
    Problems problems;
    return NotesOnFullQueues(LoadQueues("{data_dir: /d, " + yaml + "}", &problems), origins);
  };
  const Origins quota = {{"limits.max_total_queued_bytes", "a file"}};
  EXPECT_THAT(notes("limits: {when_node_full: drop, queue_drop: newest}"),
              testing::ElementsAre(testing::HasSubstr("remove both keys")));
  EXPECT_THAT(notes("queue_rules: [{max_queued_messages: 5}]", quota),
              testing::ElementsAre(testing::HasSubstr("set limits.when_node_full: refuse")));
  EXPECT_THAT(notes("queue_rules: [{max_queued_messages: 5}]"), testing::IsEmpty());
  EXPECT_THAT(notes("queue_rules: [{when_full: drop}]", quota), testing::IsEmpty());
}

// In MiB: the queues, all connectors, one connector and the outbox.
std::vector<uint64_t> QuotasOn(const Disk& disk, const std::string& keys = "") {
  Problems problems;
  Limits limits = LoadQueues("{data_dir: /d, limits: {" + keys + "}}", &problems).limits;
  DeriveQuotas(disk, &limits);
  return {limits.max_total_queued_bytes >> 20, limits.max_total_connector_bytes >> 20,
          limits.max_connector_queued_bytes >> 20, limits.max_outbox_bytes >> 20};
}
constexpr uint64_t kDiskGiB = uint64_t{1} << 30;
constexpr uint64_t kNoQuota = Limits::kAnyBytes >> 20;

TEST(DiskQuotasTest, TheyFollowFromTheDiskAndTheCopies) {
  EXPECT_THAT(QuotasOn({kDiskGiB}), testing::ElementsAre(384, 128, 4'096, 128));
  EXPECT_THAT(QuotasOn({240 * kDiskGiB, 3}), testing::ElementsAre(30'720, 10'240, 10'240, 10'240));
  EXPECT_THAT(QuotasOn({}), testing::ElementsAre(4'096, kNoQuota, 4'096, 4'096));
}

TEST(DiskQuotasTest, AnUpgradeLowersNone) {
  EXPECT_THAT(QuotasOn({8 * kDiskGiB, 2, true}),
              testing::ElementsAre(4'096, kNoQuota, 4'096, 4'096));
  EXPECT_THAT(QuotasOn({240 * kDiskGiB, 3, true}),
              testing::ElementsAre(30'720, kNoQuota, 10'240, 10'240));
}

TEST(DiskQuotasTest, WhatIsConfiguredHolds) {
  EXPECT_THAT(QuotasOn({kDiskGiB}, "max_total_queued_bytes: 4GiB, max_outbox_bytes: 2MiB"),
              testing::ElementsAre(4'096, 128, 4'096, 2));
  EXPECT_THAT(QuotasOn({kDiskGiB}, "max_connector_queued_bytes: 500MiB"),
              testing::ElementsAre(384, 1'000, 500, 128));
  EXPECT_THAT(QuotasOn({kDiskGiB}, "max_connector_queued_bytes: 1MiB"),
              testing::ElementsAre(384, 128, 1, 128));
  EXPECT_THAT(QuotasOn({kDiskGiB}, "max_total_connector_bytes: 500MiB"),
              testing::ElementsAre(384, 500, 4'096, 128));
}

TEST(QueueKeysTest, AQuotaThatIsRaisedByAReloadGivesWhatItGivesAtAStart) {
  Problems problems;
  const Config raised = LoadQueues("limits: {max_total_queued_bytes: 5GiB}", &problems);
  EXPECT_EQ(PlanReload(LoadQueues("limits: {}", &problems), {}, raised, {}).config.limits,
            raised.limits);
}

TEST(QueueKeysTest, RulesAreReadAsTheyArePrinted) {
  Problems problems;
  const Config config = LoadQueues(R"(queue_rules:
  - {user_name: archive, max_queued_bytes: unlimited, when_full: refuse}
  - {client_id: dev-*, max_queued_messages: 100, queue_drop: oldest}
)",
                                   &problems);
  const QueueRules rules = {
      {"archive", "", 0, Limits::kAnyBytes, QueueDrop::kDefault, WhenFull::kRefuse},
      {"", "dev-*", 100, 0, QueueDrop::kOldest}};
  EXPECT_EQ(config.queue_rules, rules);
  EXPECT_EQ(LoadQueues(PrintYaml(config), &problems).queue_rules, rules);
  EXPECT_THAT(problems.errors, testing::IsEmpty());
  // The printed configuration has them, empty.
  EXPECT_THAT(problems.warnings, testing::ElementsAre(testing::HasSubstr("'authorization.file'"),
                                                      testing::HasSubstr("'admin.token_file'")));
}

TEST(QueueKeysTest, RulesThatWouldMisleadAreNamed) {
  Problems problems;
  LoadQueues("queue_rules: [{client_id: 'a*b'}, {user_name: ''}, {when_full: block}]", &problems);
  EXPECT_THAT(problems.errors,
              testing::ElementsAre(testing::HasSubstr("queue_rules[0].client_id"),
                                   testing::HasSubstr("queue_rules[1].user_name"),
                                   testing::HasSubstr("queue_rules[2].when_full")));
  LoadQueues("queue_rules: [{client_id: archive, when_full: refuse}]", &problems);
  EXPECT_THAT(problems.warnings, testing::ElementsAre(testing::HasSubstr("add user_name")));
}

}  // namespace
}  // namespace skein::config
