// The commands about queues, jobs, dead letters and retained messages.
#include "broker/admin/operations/queues.h"
#include "broker/base/base64.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;

// A page with one message, of whose payload it has the first `shown` bytes.
template <class Page>
Page PageOfOneMessage(const std::string& topic, const std::string& next = "",
                      const std::string& payload = "on", size_t shown = 1'024) {
  Page page;
  auto& message = page.messages.emplace_back();
  message.topic = topic;
  message.payload_bytes = payload.size();
  message.payload_base64 = Base64(payload.substr(0, shown));
  page.next = ops::OrNull(next);
  if constexpr (requires { page.total; }) page.total = 2;
  return page;
}

admin::Response RefusalOfRequest() {
  return admin::Fail(400, "it is refused");
}

TEST(StoredCommandsTest, AListFollowsItsPagesOrSaysHowToGoOn) {
  FakeNode node;
  const auto first = PageOfOneMessage<ops::Queue>("a/1", "more");
  const auto& asked =
      node.Answer<ops::ListQueuedMessages>({first, PageOfOneMessage<ops::Queue>("a/2"), first});
  EXPECT_EQ(node.Run({"queue", "c", "--all", "--filter", "a/+", "--client", "p"}).out,
            "RECEIVED  QOS  PACKET  BYTES  TOPIC  ID\n"
            "-         0    -       2      a/1    -\n"
            "-         0    -       2      a/2    -\n"
            "2 messages\n");
  const auto& second = asked.at(1).parameters;
  EXPECT_EQ(second.cursor + " " + *second.filter + " " + *second.publisher, "more a/+ p");
  EXPECT_THAT(node.Run({"connectors", "waiting", "h", "--limit", "1"}).err,
              HasSubstr("--cursor=more"));
  EXPECT_EQ(asked.at(2).parameters.client_id, "$connector/h");
}

TEST(StoredCommandsTest, WithdrawNamesItsMessage) {
  FakeNode node;
  const auto& asked = node.Answer<ops::WithdrawMessage>({ops::Withdrawn{true}});
  EXPECT_EQ(node.Run({"withdraw", "$queue/q/dead", "i", "--force"}).out, "withdrawn\n");
  EXPECT_EQ(node.Run({"connectors", "withdraw", "h", "j"}).out, "withdrawn\n");
  EXPECT_TRUE(asked.at(0).parameters.force);
  EXPECT_EQ(asked.at(1).parameters.client_id + asked.at(1).parameters.id, "$connector/hj");
}

TEST(StoredCommandsTest, ADeadLetterIsListedAndItsPayloadPrintedWhole) {
  FakeNode node;
  const std::string payload = std::string(2'000, '\xff') + '\0';
  auto cut = PageOfOneMessage<ops::DeadLetters>("t", "", payload);
  cut.messages[0].letter_id = "the-letter";
  const auto& asked = node.Answer<ops::ListDeadLetters>(
      {cut, cut, PageOfOneMessage<ops::DeadLetters>("t", "", payload, payload.size())});
  EXPECT_THAT(node.Run({"connectors", "dead", "h"}).out, HasSubstr("the-letter"));
  EXPECT_EQ(node.Run({"connectors", "dead", "h", "--id", "the-letter", "--payload"}).out, payload);
  EXPECT_TRUE(asked.at(2).parameters.whole);
}

TEST(StoredCommandsTest, ReplayAndDropTakeOneLetterOrAll) {
  FakeNode node;
  const auto& replays = node.Answer<ops::ReplayDeadLetters>({ops::ConnectorOrder{1}});
  const auto& drops =
      node.Answer<ops::DeleteDeadLetters>({ops::ConnectorOrder{9}, RefusalOfRequest()});
  EXPECT_EQ(node.Run({"connectors", "replay", "h", "i"}).out, "replaying 1\n");
  EXPECT_EQ(replays.at(0).parameters.id, "i");
  EXPECT_EQ(node.Run({"connectors", "drop", "h"}).out, "dropping 9\n");
  EXPECT_FALSE(drops.at(0).parameters.id);
  EXPECT_THAT(node.Run({"connectors", "drop", "h", ""}).err, HasSubstr("it is refused"));
  ASSERT_EQ(drops.size(), 2U) << "it is not repeated without the id";
  EXPECT_EQ(drops[1].parameters.id, "") << "an empty id is not all";
}

TEST(StoredCommandsTest, RulesHaveTheVerbsOfConnectors) {
  FakeNode node;
  node.Answer<ops::GetConnector>({ops::Connector{.type = "republish"}});
  const auto& waiting = node.Answer<ops::ListQueuedMessages>({PageOfOneMessage<ops::Queue>("in")});
  node.Answer<ops::WithdrawMessage>({ops::Withdrawn{true}});
  node.Answer<ops::ListDeadLetters>({PageOfOneMessage<ops::DeadLetters>("refused")});
  node.Answer<ops::ReplayDeadLetters>({ops::ConnectorOrder{1}});
  node.Answer<ops::DeleteDeadLetters>({ops::ConnectorOrder{2}});
  EXPECT_EQ(node.Run({"rules", "waiting", "r", "--payload"}).out, "in on\n");
  EXPECT_EQ(waiting.at(0).parameters.client_id, "$connector/r");
  EXPECT_EQ(node.Run({"rules", "withdraw", "r", "i"}).out, "withdrawn\n");
  EXPECT_EQ(node.Run({"rules", "dead", "r", "--payload"}).out, "refused on\n");
  EXPECT_EQ(node.Run({"rules", "replay", "r", "i"}).out, "replaying 1\n");
  EXPECT_EQ(node.Run({"rules", "drop", "r"}).out, "dropping 2\n");
}

TEST(StoredCommandsTest, RetainedShowPrintsAllMatches) {
  FakeNode node;
  node.Answer<ops::ListRetained>(
      {PageOfOneMessage<ops::Retained>("a/1", "more"), PageOfOneMessage<ops::Retained>("a/2")});
  EXPECT_EQ(node.Run({"retained", "show", "a/+"}).out, "a/1 on\na/2 on\n");
  EXPECT_EQ(node.Run({"retained", "show", "a/2"}).out, "on");
  EXPECT_EQ(node.Run({"retained", "list"}).out,
            "STORED  QOS  BYTES  TOPIC\n"
            "-       0    2      a/2\n");
}

TEST(StoredCommandsTest, RetainedShowPrintsNoCutPayload) {
  FakeNode node;
  node.Answer<ops::ListRetained>(
      {PageOfOneMessage<ops::Retained>("a", "", std::string(2'000, 'x')), RefusalOfRequest()});
  const CommandResult cut = node.Run({"retained", "show", "a"});
  EXPECT_EQ(cut.code, kExitProblem);
  EXPECT_EQ(cut.out, "");
  EXPECT_THAT(cut.err, HasSubstr("cannot be read whole"));
}

TEST(StoredCommandsTest, RetainedDeleteAsksUntilNothingIsLeft) {
  FakeNode node;
  node.Answer<ops::DeleteRetained>({ops::Removed{5'000, true}, ops::Removed{1, false}});
  EXPECT_EQ(node.Run({"retained", "delete", "#", "--json"}).out, "{\"deleted\":5001}\n");
}

TEST(QueueCommandsTest, QueuesAreListedAndShown) {
  FakeNode node;
  ops::WorkQueue queue{.name = "q", .owner = "a", .waiting = 3};
  node.Answer<ops::ListQueues>({ops::WorkQueues{{queue}, {"b"}}});
  const CommandResult list = node.Run({"queues", "list"});
  EXPECT_THAT(list.out, HasSubstr("q      a      -        3"));
  EXPECT_THAT(list.err, HasSubstr("node b does not answer"));
  queue.worker_list = {{.client_id = "w"}};
  node.Answer<ops::GetQueue>({queue});
  EXPECT_THAT(node.Run({"queues", "show", "q"}).out, HasSubstr("no longer declared.\n\nWORKER"));
  const auto& asked = node.Answer<ops::ListClients>({ops::Clients{{}, {}, {{"$queue/q"}}}});
  EXPECT_THAT(node.Run({"queues"}).out, HasSubstr("\n$queue/q"));
  EXPECT_EQ(asked.at(0).parameters.prefix, "$queue/");
}

TEST(QueueCommandsTest, EachListOfJobsHasItsColumns) {
  FakeNode node;
  auto last = PageOfOneMessage<ops::Jobs>("t");
  last.silent_nodes = {"b"};
  node.Answer<ops::ListWaitingJobs>({PageOfOneMessage<ops::Jobs>("t", "more"), last});
  node.Answer<ops::ListRunningJobs>({last});
  node.Answer<ops::ListDeadJobs>({last});
  const CommandResult waiting = node.Run({"queues", "waiting", "q"});
  EXPECT_THAT(waiting.out, HasSubstr("WORKER  ID\n"));
  EXPECT_THAT(waiting.err, HasSubstr("node b does not answer")) << "though only on a later page";
  EXPECT_THAT(node.Run({"queues", "running", "q"}).out, HasSubstr("TOPIC  WORKER\n"));
  EXPECT_THAT(node.Run({"queues", "dead", "q"}).out, testing::EndsWith("\n2 dead letters\n"));
}

TEST(QueueCommandsTest, AllJobsWithoutThoseOfASilentNodeAreAnError) {
  FakeNode node;
  auto page = PageOfOneMessage<ops::Jobs>("t");
  page.silent_nodes = {"b"};
  node.Answer<ops::ListRunningJobs>({page});
  EXPECT_EQ(node.Run({"queues", "running", "q"}).code, kExitOk);
  EXPECT_EQ(node.Run({"queues", "running", "q", "--all", "--json"}).code, kExitProblem);
}

TEST(QueueCommandsTest, APayloadThatANodeDoesNotGiveWholeIsAnError) {
  FakeNode node;
  node.Answer<ops::ListRunningJobs>(
      {PageOfOneMessage<ops::Jobs>("t", "", std::string(2'000, 'x')), ops::Jobs{{}, {}, 1, {"b"}}});
  EXPECT_EQ(node.Run({"queues", "running", "q", "--payload"}).code, kExitProblem);
}

TEST(QueueCommandsTest, PurgeReplayAndDropSayHowMany) {
  FakeNode node;
  node.Answer<ops::PurgeQueue>({ops::PurgedJobs{2}});
  const auto& replays = node.Answer<ops::ReplayDeadJobs>({ops::DeadJobCount{1}});
  const auto& drops = node.Answer<ops::DeleteDeadJobs>({ops::DeadJobCount{1}});
  EXPECT_EQ(node.Run({"queues", "purge", "q"}).out, "purged 2 jobs\n");
  EXPECT_EQ(node.Run({"queues", "replay", "q", "--limit", "1"}).out, "replaying 1 dead letter\n");
  EXPECT_EQ(replays.at(0).parameters.limit, 1U);
  EXPECT_EQ(node.Run({"queues", "drop", "q", "i"}).out, "dropped 1 dead letter\n");
  EXPECT_EQ(drops.at(0).parameters.id, "i");
}

}  // namespace
}  // namespace skein::ctl
