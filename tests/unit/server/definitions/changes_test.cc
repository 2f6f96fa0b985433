// From a caller's document to the catalog, and from there to a node's configuration.
#include "broker/server/definitions/changes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/base/status.h"
#include "broker/server/config/yaml_reader.h"
#include "broker/server/definitions/document.h"
#include "broker/server/definitions/merge.h"

namespace skein::definitions {
namespace {

using testing::HasSubstr;

constexpr const char* kFiles = R"(
targets:
  - {name: web, type: http, url: "https://crm.example/in", headers: {Authorization: s3cret}}
  - {name: log, type: kafka, brokers: ["127.0.0.1:1"]}
  - {name: sites, type: mqtt, url: "mqtt://hub.example:1884", password: s3cret, username: u,
     hosts: ["*.sites.example"]}
queues: [{name: filed, from: f}]
)";

class ChangesTest : public testing::Test {
 protected:
  ChangesTest() {
    config::Problems problems;
    config::ReadYaml("files", kFiles, &files_, &problems);
    EXPECT_THAT(problems.errors, testing::IsEmpty());
  }

  // Returns the keys of the changes, or the error.
  std::string Apply(const std::string& text, Wish wish = {}) {
    const absl::StatusOr<std::string> done = Commit(text, std::move(wish));
    return done.ok() ? *done : std::string(done.status().message());
  }
  Merged merged() const { return Merge(files_, EntriesOf(table_)); }
  config::Config& files() { return files_; }
  const catalog::Table& table() const { return table_; }

 private:
  absl::StatusOr<std::string> Commit(const std::string& text, Wish wish) {
    ASSIGN_OR_RETURN(Document document, ReadDocument("doc", text, files_));
    wish.wanted = std::move(document.entries);
    ASSIGN_OR_RETURN(const std::vector<Step> steps, PlanSteps(files_, EntriesOf(table_), wish));
    catalog::Batch batch;
    AddSteps(steps, table_, &batch);
    const catalog::Plan plan =
        catalog::PlanBatch(batch, table_, {{EntryKind::kDefinition, CheckRoom}}, 1);
    if (plan.refusal) return plan.refusal->status;
    if (!plan.writes.empty()) table_ = plan.after;
    std::string keys;
    for (const Step& step : steps)
      keys += (step.after ? "+" : "-") + step.entry().key();
    return keys;
  }

  config::Config files_;
  catalog::Table table_;
};

std::string RuleText(const std::string& name, const std::string& from, const std::string& to) {
  return "{name: " + name + ", type: republish, from: ['" + from + "'], publish_to: ['" + to +
         "'], select: SELECT topic FROM messages}";
}

TEST_F(ChangesTest, AMistakeInSqlIsRefusedUnlessItIsStoredAlready) {
  const std::string text = "checks: [{name: c, topics: [a], require: username <> NULL}]";
  EXPECT_THAT(Apply(text),
              testing::StartsWith("checks/c: require: line 1, column 10: a comparison with NULL"));
  const std::vector<Entry> stored = ReadDocument("doc", text, files())->entries;
  EXPECT_THAT(Merge(files(), stored).flaws, testing::IsEmpty());
  EXPECT_TRUE(PlanSteps(files(), stored, {.wanted = stored, .owner = "ci"}).ok());
}

TEST_F(ChangesTest, ACallerNamesNoSecretFileOrAddress) {
  for (const char* const fields :
       {"type: http, url: 'http://127.0.0.1:1/'", "target: web, url: 'http://127.0.0.1:1/'",
        "target: web, headers: {Host: other}", "target: web, signing_secret: x",
        "target: web, ca_file: /etc/passwd", "target: web, cert_file: a, key_file: b",
        "target: log, topic: t, brokers: ['127.0.0.1:2']",
        "target: log, topic: t, properties: {sasl.kerberos.kinit.cmd: x}",
        "type: republish, select: SELECT 1, publish_to: [a], ca_file: x"})
    EXPECT_THAT(Apply("connectors: [{name: c, from: [a], " + std::string(fields) + "}]"),
                HasSubstr("belongs to an entry of `targets`"))
        << fields;
  for (const char* const fields : {"target: log, topic: t, headers: {a: '${secret:db}'}",
                                   R"(target: web, payload: "\x24{secret:db}")"})
    EXPECT_THAT(Apply("connectors: [{name: c, from: [a], " + std::string(fields) + "}]"),
                HasSubstr("can name a secret"));
  for (const char* const text : {"targets: []", "secrets_dir: /etc", "limits: {max_sessions: 1}"})
    EXPECT_THAT(Apply(text), HasSubstr("unknown kind"));
  EXPECT_EQ(table().revision(), 0);
}

TEST_F(ChangesTest, ABridgeChoosesOnlyAHostThatItsTargetAllows) {
  const auto bridge = [this](const std::string& host) {
    return Apply("connectors: [{name: b, target: sites, client_id: c, topics: ['a out'], host: '" +
                 host + "'}]");
  };
  for (const char* const host : {"evil.example", "evilsites.example", "a.sites.example.evil",
                                 "evil.example/.sites.example", "evil.example#.sites.example"})
    EXPECT_THAT(bridge(host), HasSubstr("host")) << host;
  ASSERT_EQ(bridge("a.sites.example"), "+connectors/b");
  EXPECT_THAT(merged().connectors[0].spec.url, testing::ElementsAre("mqtt://a.sites.example:1884"));
  EXPECT_EQ(merged().connectors[0].spec.password, "s3cret");
  EXPECT_THAT(EntriesOf(table())[0].fields, testing::Not(HasSubstr("s3cret")));
}

TEST_F(ChangesTest, AMistakeHasItsLineAndChangesNothing) {
  const std::string good = "queues: [{name: q, from: a}]\n";
  for (const auto& [text, error] : std::vector<std::pair<std::string, std::string>>{
           {"checks:\n  - {name: c, topics: [a], require: numbr() > 1}", "doc:3:5: checks 'c'"},
           {"stamps:\n  - {topics: [a]}", "doc:3:5: key 'stamps[0].name' is missing"},
           {"receipts: [{name: r, topic: [a]}]", "did you mean 'receipts[0].topics'"},
           {"receipts: [{name: r, topics: a}, {name: r, topics: b}]", "given twice"},
           {"connectors: [{name: c, from: a, target: wbe}]", "known: web, log, sites"},
           {"connectors: [{name: c, from: a, type: http}]", "'connectors[0].target' is missing"},
           {"connectors: [{name: c, from: a, type: postgres, target: web}]", "another type"}})
    EXPECT_THAT(Apply(good + text), HasSubstr(error));
  EXPECT_THAT(Apply("# nothing\n", {.owner = "git", .prune = true}), HasSubstr("is empty"));
  EXPECT_THAT(Apply("queues: [{name: filed, from: a}]"), HasSubstr("in the nodes' files"));
  EXPECT_EQ(table().revision(), 0);
}

TEST_F(ChangesTest, Qos0IsKeptUnlessTheDefinitionSaysOtherwise) {
  ASSERT_THAT(Apply(R"(
connectors:
  - {name: a, target: web, from: a}
  - {name: b, target: web, from: a, qos: 0}
  - {name: c, target: sites, client_id: c, topics: [a out 0, b]}
  - {name: d, target: sites, client_id: d, topics: [a out 0, b in]}
queues: [{name: x, from: a}, {name: y, from: a, queue_qos0: false}]
)"),
              testing::StartsWith("+"));
  const config::Config all = merged().config;
  std::string keeping;
  for (const connectors::Spec& spec : all.connectors)
    keeping += spec.queue_qos0 ? spec.name : "";
  EXPECT_EQ(keeping, "ac");
  EXPECT_TRUE(FindQueue(all.queues, "x")->upgrade_qos0);
  EXPECT_FALSE(FindQueue(all.queues, "y")->Keeps(Qos::kAtMostOnce));
}

TEST_F(ChangesTest, AnExportChangesNothing) {
  ASSERT_EQ(Apply(R"(
connectors:
  - name: "7"
    target: log
    from: ["#", "a/b,c"]
    topic: t
    key: ""
    window: 50
    queue_qos0: true
    headers: {"null": "yes: no", n: 5}
    select: |
      SELECT 'ü' AS payload

        FROM messages -- #
checks: [{name: "null", topics: a, require: "  1 = 1\n\n"}]
)"),
            "+connectors/7+checks/null");
  std::string exported;
  for (const Entry& entry : EntriesOf(table()))
    exported += entry.kind + ":\n" + YamlOf(entry);
  EXPECT_EQ(Apply(exported), "") << exported;
}

TEST_F(ChangesTest, OwnersKeepToTheirEntries) {
  ASSERT_EQ(Apply("stamps: [{name: a, topics: a}, {name: b, topics: b}]", {.owner = "git"}),
            "+stamps/a+stamps/b");
  ASSERT_EQ(Apply("stamps: [{name: c, topics: c}]"), "+stamps/c");
  EXPECT_THAT(Apply("stamps: [{name: a, topics: x}]"), HasSubstr("the owner 'git'"));
  EXPECT_EQ(Apply("stamps: [{name: a, topics: x}]", {.force = true}), "+stamps/a");
  EXPECT_EQ(Apply("stamps: [{name: b, topics: b}]", {.owner = "git", .prune = true}), "-stamps/a");
}

TEST_F(ChangesTest, ANameWithSessionsIsNotFreeUntilTheyHaveEnded) {
  ASSERT_EQ(Apply("queues: [{name: q, from: a}]", {.owner = "git"}), "+queues/q");
  ASSERT_EQ(Apply("{}", {.owner = "git", .prune = true}), "-queues/q");
  EXPECT_EQ(merged().config.queues.size(), files().queues.size());
  EXPECT_THAT(Apply("queues: [{name: q, from: a}]"), HasSubstr("still being deleted"));
}

TEST_F(ChangesTest, ACycleIsRefusedAlsoThroughStoredRules) {
  ASSERT_EQ(Apply("connectors: [" + RuleText("own", "a/#", "a/b") + "]"), "+connectors/own");
  EXPECT_THAT(Apply("connectors: [" + RuleText("next", "a/b", "a/c") + "]"),
              HasSubstr("'next', 'own' read each other's results"));
  EXPECT_EQ(Apply("connectors: [" + RuleText("next", "a/b", "b") + "]"), "+connectors/next");
}

TEST_F(ChangesTest, TheFilesCountTowardsALimit) {
  files().connectors.resize(kMaxConnectors);
  EXPECT_EQ(Apply("connectors: [" + RuleText("r", "a", "b") + "]"), "allowed: 100 connectors");
}

TEST_F(ChangesTest, AConnectorWithoutItsTargetKeepsItsSubscriptionsAndStopsNoOther) {
  Apply("connectors: [{name: crm, target: web, from: [a]}, " + RuleText("r", "a", "b") + "]");
  files().targets.clear();
  const Merged now = merged();
  ASSERT_EQ(now.connectors.size(), 2);
  EXPECT_THAT(now.connectors[0].spec.flaw, HasSubstr("there is no target 'web'"));
  EXPECT_THAT(now.connectors[0].spec.from, testing::ElementsAre("a"));
  EXPECT_EQ(now.connectors[1].spec.flaw, "");
}

TEST_F(ChangesTest, ALaterFileWins) {
  Apply("queues: [{name: q, from: a}]");
  files().queues = {{"q", "b"}};
  EXPECT_EQ(merged().config.queues, files().queues);
}

}  // namespace
}  // namespace skein::definitions
