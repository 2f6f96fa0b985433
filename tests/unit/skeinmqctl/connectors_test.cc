#include "broker/admin/operations/connectors.h"

#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;

ops::Connector RunningRule() {
  return {.name = "alarms",
          .type = "republish",
          .topics = ops::Texts{"t/#"},
          .select = ops::OrNull("SELECT 1\nFROM messages"),
          .node = "a",
          .state = ops::ConnectorState::kRunning,
          .untried = true,
          .last_error = "of long ago",
          .sent = 2};
}

ops::Connectors RuleAndDatabase() {
  ops::Connectors all;
  all.connectors = {RunningRule(),
                    {.name = "db",
                     .type = "postgres",
                     .state = ops::ConnectorState::kFailing,
                     .last_error = "no table",
                     .rows = ops::Nullable<uint64_t>(5U)}};
  return all;
}

TEST(ConnectorCommandsTest, ListShowsTheErrorsOfThoseThatDoNotRun) {
  FakeNode node;
  node.Answer<ops::ListConnectors>({RuleAndDatabase()});
  EXPECT_EQ(
      node.Run({"connectors", "list"}).out,
      "NAME    TYPE       NODE  STATE              SENT  ROWS  RECEIVED  QUEUED  DEAD  ERROR\n"
      "alarms  republish  a     running (untried)  2     -     0         0       0     -\n"
      "db      postgres   -     failing            0     5     0         0       0     "
      "no table\n");
  EXPECT_EQ(node.Run({"rules", "list"}).out,
            "NAME    NODE  STATE    SENT  FILTERED  QUEUED  DEAD  FROM\n"
            "alarms  a     running  2     0         0       0     [\"t/#\"]\n");
}

TEST(ConnectorCommandsTest, ShowPrintsALongStatementBelowTheFields) {
  FakeNode node;
  node.Answer<ops::GetConnector>({RunningRule()});
  for (const char* const group : {"connectors", "rules"}) {
    const std::string out = node.Run({group, "show", "alarms"}).out;
    EXPECT_THAT(out, HasSubstr("select           (below)\n"));
    EXPECT_THAT(out, testing::EndsWith("\nselect:\n  SELECT 1\n  FROM messages\n"));
  }
}

TEST(ConnectorCommandsTest, RulesRefusesAnotherConnector) {
  FakeNode node;
  node.Answer<ops::GetConnector>({RuleAndDatabase().connectors[1]});
  EXPECT_EQ(node.Run({"rules", "show", "db"}).code, kExitRefused);
  EXPECT_THAT(node.Run({"rules", "delete", "db"}).err, HasSubstr("'db' is no rule"));
}

template <class Op>
std::string OutputOfOrder(const char* verb) {
  FakeNode node;
  const auto& asked = node.Answer<Op>({ops::ConnectorOrder()});
  const std::string out = node.Run({"connectors", verb, "db"}).out;
  return asked.at(0).parameters.name + " " + out;
}

TEST(ConnectorCommandsTest, EachOrderHasItsOperation) {
  EXPECT_EQ(OutputOfOrder<ops::PauseConnector>("pause"), "db paused\n");
  EXPECT_EQ(OutputOfOrder<ops::ResumeConnector>("resume"), "db resumed\n");
  EXPECT_EQ(OutputOfOrder<ops::SkipMessage>("skip"), "db skipping; see its dead letters\n");
  EXPECT_EQ(OutputOfOrder<ops::CopyRetained>("copy"), "db copying\n");
}

TEST(ConnectorCommandsTest, TryFailsIfTheTargetWouldRefuse) {
  FakeNode node;
  const auto& asked =
      node.Answer<ops::TryConnector>({ops::Trial{.result = "sent", .rows = 1U},
                                      ops::Trial{.result = "dead", .error = "no number"}});
  EXPECT_EQ(node.Run({"connectors", "try", "db", "--topic", "t", "--client", "pump"}).out,
            "rows: 1 (rolled back)\n");
  EXPECT_EQ(asked.at(0).body.client_id, "pump");
  const CommandResult refused = node.Run({"connectors", "try", "db", "--topic", "t"});
  EXPECT_EQ(refused.out, "it would be a dead letter: no number\n");
  EXPECT_EQ(refused.code, kExitProblem);
}

TEST(ConnectorCommandsTest, RulesTryWatchesTheTopicOfAMessageThatWasCut) {
  const auto watched = [](const char* payload_base64) {
    ops::Topics topics;
    const ops::Nullable<ops::MessageProperties> properties =
        ops::MessageProperties{.content_type = "c"};
    topics.topics = {
        {"t/1",
         "a",
         1,
         {{.properties = properties, .payload_bytes = 2, .payload_base64 = payload_base64}}}};
    return topics;
  };
  FakeNode node;
  const auto& watches = node.Answer<ops::WatchTopics>({watched("bw=="), watched("b24=")});
  const auto& tried = node.Answer<ops::TryRule>(
      {ops::SqlTrial{.result = "rows", .rows = {{.topic = "u", .payload_base64 = "/w=="}}}});
  EXPECT_EQ(node.Run({"rules", "try", "--select", "SELECT 1", "--live", "t/+"}).out,
            "TOPIC  QOS  RETAIN  PAYLOAD\n"
            "u      0    no      base64: /w==\n");
  EXPECT_EQ(watches.at(1).parameters.filter, "t/1");
  EXPECT_EQ(tried.at(0).body.payload_base64, "b24=");
  EXPECT_EQ(tried.at(0).body.content_type, "c");
}

}  // namespace
}  // namespace skein::ctl
