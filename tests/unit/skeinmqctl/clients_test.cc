// The commands about clients, events and traces.
#include "broker/admin/operations/clients.h"

#include "broker/admin/operations/traces.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

ops::Subscriptions PageOfSubscriptions(const std::string& client_id, const std::string& next) {
  ops::Subscriptions page;
  page.subscriptions = {{{.filter = "a/#", .qos = 1}, client_id, "n1"}};
  page.next = ops::OrNull(next);
  return page;
}

TEST(ClientCommandsTest, SubscriptionsFollowsThePages) {
  FakeNode node;
  const auto& asked = node.Answer<ops::ListSubscriptions>(
      {PageOfSubscriptions("one", "more"), PageOfSubscriptions("two", "")});
  EXPECT_EQ(node.Run({"subscriptions", "--all", "--filter", "a/#"}).out,
            "CLIENT  NODE  QOS  FILTER\n"
            "one     n1    1    a/#\n"
            "two     n1    1    a/#\n");
  ASSERT_EQ(asked.size(), 2U);
  EXPECT_EQ(asked[1].parameters.cursor, "more");
  EXPECT_EQ(asked[1].parameters.filter, "a/#");
}

TEST(ClientCommandsTest, KickNamesItsClientAndTellsARefusal) {
  FakeNode node;
  const auto& asked = node.Answer<ops::DisconnectClient>(
      {ops::Disconnected{true}, admin::Fail(404, "it is not connected")});
  EXPECT_EQ(node.Run({"clients", "kick", "a/b"}).out, "disconnected\n");
  EXPECT_EQ(asked.at(0).parameters.client_id, "a/b");
  const CommandResult refused = node.Run({"clients", "kick", "a/b"});
  EXPECT_EQ(refused.code, kExitRefused);
  EXPECT_THAT(refused.err, testing::HasSubstr("it is not connected"));
}

ops::Client OfflineClient(const std::string& client_id) {
  return {.client_id = client_id,
          .owner = "n1",
          .protocol_version = "5.0",
          .queued_messages = 7,
          .last_seen = ops::LastSeen{.at = ops::Time{1'000}, .reason = "closed"}};
}

ops::Problem RefusedLogin() {
  return {.kind = "login_refused", .text = "wrong password", .count = 2, .at = ops::Time{2'000}};
}

TEST(ClientCommandsTest, ListShowsAnOfflineClientAndASilentNode) {
  FakeNode node;
  ops::Clients page;
  page.clients = {OfflineClient("c")};
  page.silent_nodes = {"n2"};
  const auto& asked = node.Answer<ops::ListClients>({page});
  const CommandResult result = node.Run({"clients", "list", "--offline", "--slow", "--user", "u"});
  EXPECT_THAT(result.out, testing::EndsWith("7       0         1970-01-01T00:00:01.000Z  closed  "
                                            "-   -\n"));
  EXPECT_THAT(result.err, testing::HasSubstr("node n2 does not answer"));
  EXPECT_EQ(asked.at(0).parameters.connected, false);
  EXPECT_EQ(asked.at(0).parameters.order, "queued");
  EXPECT_EQ(asked.at(0).parameters.username, "u");
}

TEST(ClientCommandsTest, ShowPrintsProblemsWithAndWithoutASession) {
  FakeNode node;
  ops::ClientDetail client{OfflineClient("c")};
  client.subscription_list = {{.filter = "a/#", .qos = 1}};
  client.problems = std::vector{RefusedLogin()};
  const ops::MissingClient miss{.error = "no client", .problems = std::vector{RefusedLogin()}};
  node.Answer<ops::GetClient>({client, admin::Respond(404, miss)});
  const std::string problem = "problem    wrong password [1970-01-01T00:00:02.000Z]\n";
  const std::string shown = node.Run({"clients", "show", "c"}).out;
  EXPECT_THAT(shown, testing::StartsWith(problem + "\naddress "));
  EXPECT_THAT(shown, testing::ContainsRegex("last_seen.reason +closed\n"));
  EXPECT_THAT(shown, testing::EndsWith("QOS  SHARE  FILTER\n1    -      a/#\n"));
  const CommandResult missing = node.Run({"clients", "show", "c"});
  EXPECT_EQ(missing.code, kExitRefused);
  EXPECT_THAT(missing.err, testing::StartsWith(problem));
}

TEST(ClientCommandsTest, ProblemsHaveARowEach) {
  FakeNode node;
  ops::Problems answer;
  answer.clients = {{.client_id = "c", .problems = {RefusedLogin()}}};
  answer.truncated = true;
  const auto& asked = node.Answer<ops::ListProblems>({answer});
  const CommandResult result = node.Run({"clients", "problems", "--kind", "login_refused"});
  EXPECT_EQ(result.out,
            "CLIENT  KIND           COUNT  PROBLEM\n"
            "c       login_refused  2      wrong password\n");
  EXPECT_THAT(result.err, testing::HasSubstr("there are more"));
  EXPECT_EQ(asked.at(0).parameters.kind, "login_refused");
}

TEST(ClientCommandsTest, DeleteEndsOneSessionOrAllOfAUser) {
  FakeNode node;
  ops::Clients page;
  page.clients = {OfflineClient("a"), OfflineClient("b")};
  const auto& listed = node.Answer<ops::ListClients>({page});
  const auto& asked = node.Answer<ops::DeleteSession>(
      {ops::DeletedSession{true}, ops::DeletedSession{true}, admin::Fail(404, "it is gone")});
  EXPECT_EQ(node.Run({"clients", "delete", "c"}).out, "session deleted\n");
  EXPECT_EQ(node.Run({"clients", "delete-all", "--user", "u", "--json"}).out, "{\"deleted\":1}\n");
  EXPECT_EQ(listed.at(0).parameters.username, "u");
  EXPECT_EQ(asked.at(2).parameters.client_id, "b");
}

TEST(ClientCommandsTest, DeleteAddsUpItsPassesAndSaysWhatItMissed) {
  FakeNode node;
  const auto& asked = node.Answer<ops::DeleteSessions>(
      {ops::DeletedSessions{{2, 10, 100, true}}, ops::DeletedSessions{{1, 5, 50}, {{"n2"}}, 85}});
  const CommandResult result = node.Run({"clients", "delete", "--offline-for", "30d"});
  EXPECT_EQ(result.out, "3 sessions with 15 queued messages deleted\n");
  EXPECT_THAT(result.err, testing::HasSubstr("85 partitions were not searched"));
  EXPECT_EQ(result.code, kExitProblem);
  EXPECT_EQ(asked.at(1).parameters.offline_for_seconds, 30U * 86'400);
}

TEST(ClientCommandsTest, EventsFollowsFromTheLastOne) {
  FakeNode node;
  ops::Events answer;
  answer.events = {{.id = 4, .node = "n1", .kind = "client.refused", .client_id = "c"}};
  answer.last = "n1:4";
  const auto& asked = node.Answer<ops::ListEvents>({answer, admin::Fail(503, "not now")});
  const CommandResult result = node.Run({"events", "--follow", "--client", "c"});
  EXPECT_EQ(result.out,
            "TIME  EVENT           CLIENT  REASON  NODE  LISTENER  ADDRESS  USER\n"
            "-     client.refused  c       -       n1    -         -        -\n");
  EXPECT_EQ(result.code, kExitProblem);
  EXPECT_EQ(asked.at(1).parameters.after, "n1:4");
}

TEST(ClientCommandsTest, ExplainNamesPublisherAndReceivers) {
  FakeNode node;
  ops::Explanation answer;
  answer.topic = "t";
  answer.publisher = ops::Publisher{.client_id = "p", .allowed = false, .rule = "3"};
  answer.checks = std::vector<ops::ExplainedCheck>{{"json", "true", "count"}};
  answer.receivers = {
      {.client_id = "c", .node = "n1", .edge = "n2", .filter = "#", .would = "drop", .why = "no"}};
  const auto& asked = node.Answer<ops::ExplainTopic>({answer});
  EXPECT_EQ(node.Run({"explain", "t", "--client", "p", "--qos", "0"}).out,
            "topic      t\n"
            "publisher  p: DENIED [rule 3]\n"
            "check      json (count): true\n"
            "retained   nothing\n"
            "CLIENT  NODE          FILTER  QOS  STATE    WOULD  WHY\n"
            "c       n1 (edge n2)  #       0    offline  drop   no\n");
  EXPECT_EQ(asked.at(0).parameters.qos, 0U);
}

TEST(ClientCommandsTest, TraceReadsUntilItsEndAndIsDeleted) {
  FakeNode node;
  ops::Trace first;
  first.events = {{.time = {1'500}, .node = "n1", .step = "received", .topic = "t", .why = "w"}};
  first.last = "n1:1";
  ops::Trace second;
  second.done = true;
  const auto& begun = node.Answer<ops::CreateTrace>({ops::StartedTrace{{}, "x", 5}});
  const auto& read = node.Answer<ops::GetTrace>({first, second});
  const auto& deleted = node.Answer<ops::DeleteTrace>({ops::DeletedTrace{{}, true}});
  EXPECT_EQ(node.Run({"trace", "--topic", "t", "--seconds", "5"}).out,
            "00:00:01.500  n1  received      t  qos0  w\n");
  EXPECT_EQ(begun.at(0).body.seconds, 5U);
  EXPECT_EQ(read.at(1).parameters.after, "n1:1");
  EXPECT_EQ(deleted.at(0).parameters.id, "x");
}

}  // namespace
}  // namespace skein::ctl
