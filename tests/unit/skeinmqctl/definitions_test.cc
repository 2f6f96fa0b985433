#include "broker/admin/operations/definitions.h"

#include <fstream>
#include <nlohmann/json.hpp>

#include "broker/admin/operations/cluster.h"
#include "broker/admin/operations/connectors.h"
#include "broker/admin/operations/queues.h"
#include "broker/admin/operations/settings.h"
#include "broker/admin/operations/users.h"
#include "tests/support/temp_folder.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;

ops::Definitions TwoDefinitions() {
  ops::Definitions all;
  all.revision = 4;
  all.definitions = {{{"checks", "size", "file", ops::DefinitionState::kActive}},
                     {{"queues", "jobs", "api", ops::DefinitionState::kFailing, "ci", 4U},
                      "- name: jobs\n",
                      {{"b", "full"}}}};
  all.nodes = {{"a", 4}, {"b", 3}};
  return all;
}

ops::DefinitionChanges ChangeOfQueue(const char* action) {
  return {.changes = {{"queues", "jobs", action, {}, "- name: jobs\n"}}};
}

TEST(DefinitionCommandsTest, ListNamesErrorsAndNodesThatLag) {
  FakeNode node;
  node.Answer<ops::ListDefinitions>({TwoDefinitions()});
  const CommandResult result = node.Run({"definitions", "list"});
  EXPECT_EQ(result.out,
            "KIND    NAME  SOURCE  STATE    OWNER  REVISION\n"
            "checks  size  file    active   -      -\n"
            "queues  jobs  api     failing  ci     4\n");
  EXPECT_EQ(result.err,
            "skeinmqctl: jobs on b: full\n"
            "skeinmqctl: node b has not applied the last change yet\n");
}

void AnswerWithoutUsers(FakeNode* node, uint32_t cluster_version = 5) {
  node->Answer<ops::GetCluster>({ops::Cluster{.cluster_version = cluster_version}});
  node->Answer<ops::ListConnectors>({ops::Connectors{}});
  node->Answer<ops::ListQueues>({ops::WorkQueues{}});
  node->Answer<ops::ListRoles>({ops::Roles{}});
  node->Answer<ops::ListUsers>({ops::Users{}});
}

TEST(DefinitionCommandsTest, UpgradeCheckListsAClusterVersionThatIsTooLow) {
  FakeNode node;
  AnswerWithoutUsers(&node, /*cluster_version=*/4);
  node.Answer<ops::ListDefinitions>({ops::Definitions{}});
  node.Answer<ops::GetConfig>({ops::Config{}});
  const CommandResult result = node.Run({"upgrade-check"});
  EXPECT_EQ(result.code, kExitProblem);
  EXPECT_EQ(result.out,
            "What to do before the upgrade:\n"
            "  the cluster version is 4, and this release needs 5; "
            "run `skeinmqctl cluster finalize`\n");
}

TEST(DefinitionCommandsTest, UpgradeCheckListsTheSqlThatChanges) {
  ops::Definitions all;
  all.definitions = {{{"checks", "filed", "file", ops::DefinitionState::kActive}},
                     {{"queues", "jobs", "file", ops::DefinitionState::kActive}}};
  const auto store = [&all](const char* name, const char* condition) {
    all.definitions.push_back({{"checks", name, "api", ops::DefinitionState::kActive}});
    all.definitions.back().fields = ops::Any(ops::Json{{"require", condition}});
  };
  store("same",
        "trunc(as_number('a') / 2) > 1.0 * time_ms / 3 AND payload->>'s' = 'ON' AND time_ms % 2");
  FakeNode unaffected;
  AnswerWithoutUsers(&unaffected);
  unaffected.Answer<ops::ListDefinitions>({all});
  unaffected.Answer<ops::GetConfig>({ops::Config{}});
  const CommandResult nothing = unaffected.Run({"upgrade-check"});
  EXPECT_EQ(std::pair(nothing.code, nothing.out),
            (std::pair<int, std::string>(kExitOk, "nothing found\n")));

  store("ratio", "as_number('a') / 100 > 0.5");
  FakeNode node;
  AnswerWithoutUsers(&node);
  node.Answer<ops::ListDefinitions>({all});
  node.Answer<ops::GetConfig>(
      {ops::Config{"a", {{"checks[0].name", "filed"}, {"checks[0].require", "level(0)"}}}});
  const CommandResult result = node.Run({"upgrade-check"});
  EXPECT_EQ(result.code, kExitProblem);
  EXPECT_EQ(result.out,
            "SQL in the node's files that must change before the upgrade:\n"
            "  checks/filed: line 1, column 1: the first level is level(1)\n"
            "Rules and checks whose results can change:\n"
            "  checks/ratio: / keeps the fraction; write trunc(a / b) to drop it\n");
}

TEST(DefinitionCommandsTest, ExportAndShowPrintTheYaml) {
  FakeNode node;
  node.Answer<ops::ListDefinitions>({TwoDefinitions()});
  EXPECT_EQ(node.Run({"definitions", "export"}).out, "queues:\n- name: jobs\n");
  EXPECT_EQ(node.Run({"definitions", "export", "--owner", "other"}).out, "{}\n");
  EXPECT_THAT(node.Run({"definitions", "show", "queues", "jobs"}).out,
              testing::EndsWith("state     failing\n\n- name: jobs\n"));
  EXPECT_EQ(node.Run({"definitions", "show", "checks", "jobs"}).code, kExitRefused);
}

TEST(DefinitionCommandsTest, DiffChangesNothingAndApplyTellsWhatIsPending) {
  const TempFolder folder;
  const std::string file = folder / "jobs.yaml";
  std::ofstream(file) << "queues: []";
  ops::DefinitionChanges pending = ChangeOfQueue("create");
  pending.pending = {"queues/jobs"};
  FakeNode node;
  const auto& asked = node.Answer<ops::ChangeDefinitions>(
      {ChangeOfQueue("create"), ops::DefinitionChanges(), pending});
  const CommandResult diff = node.Run({"diff", "-f", file});
  EXPECT_THAT(diff.out, testing::StartsWith("create queues/jobs\n+"));
  EXPECT_EQ(diff.code, kExitProblem);
  EXPECT_TRUE(asked.at(0).parameters.dry_run);
  EXPECT_EQ(node.Run({"apply", "-f", file, "--owner", "ci", "--prune"}).out, "no changes\n");
  EXPECT_EQ(asked.at(1).body.document, "queues: []");
  EXPECT_TRUE(asked.at(1).parameters.prune && !asked.at(1).parameters.dry_run);
  EXPECT_THAT(node.Run({"apply", "-f", file}).err, HasSubstr(R"(still waits for ["queues/jobs"])"));
}

TEST(DefinitionCommandsTest, VerbsNameTheirDefinition) {
  FakeNode node;
  node.Answer<ops::GetConnector>({ops::Connector{.type = "republish"}});
  const auto& paused = node.Answer<ops::PauseDefinition>({ops::DefinitionChanges()});
  node.Answer<ops::ResumeDefinition>({ChangeOfQueue("resume")});
  const auto& deleted = node.Answer<ops::DeleteDefinition>({ChangeOfQueue("delete")});
  EXPECT_EQ(node.Run({"rules", "pause", "alarms"}).out, "paused\n");
  EXPECT_EQ(paused.at(0).parameters.kind, "connectors");
  EXPECT_EQ(node.Run({"definitions", "resume", "queues", "jobs"}).out, "resume queues/jobs\n");
  EXPECT_EQ(node.Run({"definitions", "delete", "queues", "jobs", "--force"}).code, kExitOk);
  EXPECT_EQ(deleted.at(0).parameters.name, "jobs");
  EXPECT_TRUE(deleted.at(0).parameters.force);
}

template <class Op>
std::string DefinitionNamedBy(const std::vector<std::string>& command) {
  FakeNode node;
  node.Answer<ops::GetConnector>({ops::Connector{.type = "republish"}});
  const auto& asked = node.Answer<Op>({ops::DefinitionChanges()});
  EXPECT_EQ(node.Run(command).code, kExitOk);
  return asked.at(0).parameters.kind + "/" + asked.at(0).parameters.name;
}

TEST(DefinitionCommandsTest, EachGroupHasItsKind) {
  EXPECT_EQ(DefinitionNamedBy<ops::PauseDefinition>({"queues", "pause", "q"}), "queues/q");
  EXPECT_EQ(DefinitionNamedBy<ops::ResumeDefinition>({"queues", "resume", "q"}), "queues/q");
  EXPECT_EQ(DefinitionNamedBy<ops::DeleteDefinition>({"queues", "delete", "q"}), "queues/q");
  EXPECT_EQ(DefinitionNamedBy<ops::ResumeDefinition>({"rules", "resume", "r"}), "connectors/r");
  EXPECT_EQ(DefinitionNamedBy<ops::DeleteDefinition>({"connectors", "delete", "c"}),
            "connectors/c");
  EXPECT_EQ(DefinitionNamedBy<ops::PauseDefinition>({"definitions", "pause", "queues", "q"}),
            "queues/q");
  EXPECT_EQ(DefinitionNamedBy<ops::DeleteDefinition>({"formats", "delete", "f"}), "formats/f");
  EXPECT_EQ(DefinitionNamedBy<ops::DeleteDefinition>({"streams", "delete", "s"}), "streams/s");
}

TEST(DefinitionCommandsTest, FormatsTryPrintsTheJsonOrTheReason) {
  const TempFolder folder;
  const std::string file = folder / "sample.bin";
  std::ofstream(file) << "\x08\x07";
  ops::SqlTrial decoded;
  decoded.decoded.emplace().json = R"({"t":7})";
  ops::SqlTrial cut;
  cut.decoded.emplace().error = "the payload ends within a field";
  FakeNode node;
  const auto& asked = node.Answer<ops::TryRule>({decoded, cut});
  EXPECT_EQ(node.Run({"formats", "try", "meter", "--file", file}).out, "{\"t\":7}\n");
  EXPECT_EQ(asked.at(0).body.format, "meter");
  EXPECT_EQ(asked.at(0).body.payload_base64, "CAc=");
  const CommandResult failed = node.Run({"formats", "try", "meter", "--file", file});
  EXPECT_THAT(failed.err, HasSubstr("the payload ends within a field"));
  EXPECT_EQ(failed.code, kExitProblem);
}

}  // namespace
}  // namespace skein::ctl
