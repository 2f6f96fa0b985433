// Which nodes differ in a setting that must be the same everywhere.
#include "broker/server/config/agreement.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "broker/server/config/yaml_reader.h"

namespace skein::config {
namespace {

// Returns "KEY: NODES | NODES" for each difference. The nodes are a, b, c and so on.
std::vector<std::string> DifferencesOfFiles(const std::vector<std::string>& files) {
  std::map<std::string, Digests> by_node = {{"older-release", {}}};
  for (const std::string& file : files) {
    Config config;
    Problems problems;
    ReadYaml("file", file, &config, &problems);
    EXPECT_THAT(problems.errors, testing::IsEmpty());
    const std::string node(1, static_cast<char>('a' + by_node.size() - 1));
    by_node[node] = DigestsOf(config);
  }
  std::vector<std::string> texts;
  for (const Difference& each : FindDifferences(by_node)) {
    const auto add = [](std::string* out, const auto& nodes) { *out += absl::StrJoin(nodes, " "); };
    texts.push_back(each.key + ": " + absl::StrJoin(each.nodes, " | ", add));
  }
  return texts;
}

TEST(Agreement, NamesTheEntryAndTheNodes) {
  const std::string usual = "checks: [{name: t, topics: [a], require: 'number() < 80'}]";
  const std::string edited = "checks: [{name: t, topics: [a], require: 'number() < 50'}]";
  EXPECT_THAT(DifferencesOfFiles({edited, usual, usual, "presence: {events: true}"}),
              testing::ElementsAre("checks[t]: b c | a | d", "presence.events: a b c | d"));
}

TEST(Agreement, ANodeWithLowerRetainedLimitsWouldLackMessages) {
  EXPECT_THAT(
      DifferencesOfFiles({"{}", "limits: {max_retained_messages: 9, max_retained_bytes: 9}"}),
      testing::ElementsAre("limits.max_retained_bytes: a | b",
                           "limits.max_retained_messages: a | b"));
}

TEST(Agreement, OrderSecretsPathsAndSettingsOfOneNodeDoNotCount) {
  EXPECT_THAT(
      DifferencesOfFiles(
          {"{shards: 1, queues: [{name: a, from: a}, {name: b, from: b}], targets: [{name: t, "
           "type: "
           "postgres, url: 'postgresql://db/x', password: one, ca_file: /a}]}",
           "{shards: 2, queues: [{name: b, from: b}, {name: a, from: a, max_deliveries: 20}], "
           "targets: [{name: t, type: postgres, url: 'postgresql://db/x', password: two, ca_file: "
           "/b}]}"}),
      testing::IsEmpty());
}

}  // namespace
}  // namespace skein::config
