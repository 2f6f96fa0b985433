#include "broker/admin/operations/streams.h"

#include "broker/admin/operations/tenants.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

ops::StreamMessage MessageAtSequence(const std::string& sequence) {
  ops::StreamMessage message;
  message.id = sequence;
  message.topic = "meter/7";
  message.payload_base64 = "b24=";
  return message;
}

TEST(StreamCommandsTest, ListShowsTheReplaysThatAreUnderWay) {
  ops::Streams all;
  all.streams = {{.name = "meters",
                  .from = {"meter/#"},
                  .replays = {{"connector/db", 40, 0}, {"queue/jobs", 0, 3}}}};
  FakeNode node;
  node.Answer<ops::ListStreams>({all});
  const std::string out = node.Run({"streams", "list"}).out;
  EXPECT_THAT(out, ContainsRegex("\nmeters .* meter/#\n"));
  EXPECT_THAT(out, HasSubstr("replay of meters into connector/db: 40 messages left\n"));
  EXPECT_THAT(out, HasSubstr("replay of meters into queue/jobs: 0 messages left, 3 skipped\n"));
}

TEST(StreamCommandsTest, ReadPrintsTheLastMessagesOldestFirst) {
  ops::StreamMessages newest;
  newest.messages = {MessageAtSequence("9"), MessageAtSequence("8")};
  FakeNode node;
  const auto& asked = node.Answer<ops::ListStreamMessages>({newest});
  const CommandResult result =
      node.Run({"streams", "read", "meters", "--topic", "meter/7", "--last", "2"});
  EXPECT_THAT(result.out, ContainsRegex("\n8 .* on\n9 .* on\n"));
  EXPECT_TRUE(asked.at(0).parameters.newest_first);
  EXPECT_EQ(asked.at(0).parameters.filter, "meter/7");
  EXPECT_EQ(asked.at(0).parameters.limit, 2U);
}

TEST(StreamCommandsTest, ReplayNeedsABeginningAndCanBeCancelled) {
  FakeNode node;
  const auto& begun = node.Answer<ops::ReplayStream>({ops::StreamReplayOrder()});
  const auto& ended = node.Answer<ops::CancelStreamReplay>({ops::StreamReplayOrder()});
  EXPECT_EQ(node.Run({"streams", "replay", "meters", "--into", "queue/q"}).code, kExitUsage);
  EXPECT_EQ(node.Run({"streams", "replay", "meters", "--into", "queue/q", "--since", "6h"}).code,
            kExitOk);
  EXPECT_EQ(begun.at(0).parameters.since, "6h");
  EXPECT_EQ(node.Run({"streams", "cancel", "meters", "--into", "queue/q"}).out, "cancelled\n");
  EXPECT_EQ(ended.at(0).parameters.into, "queue/q");
}

TEST(StreamCommandsTest, InsideATenantOnlyItsOwnStreamIsDeletedOrCancelled) {
  ops::ShownTenant acme;
  acme.topic_prefix = "tenants/acme/";
  ops::Streams all;
  all.streams = {{.name = "own", .tenant = "acme"},
                 {.name = "foreign", .tenant = "globex"},
                 {.name = "shared"}};
  for (const std::string name : {"own", "foreign", "shared"}) {
    FakeNode node;
    node.Answer<ops::GetTenant>({acme});
    node.Answer<ops::ListStreams>({all});
    node.Run({"--tenant", "acme", "streams", "delete", name, "--force"});
    node.Run({"--tenant", "acme", "streams", "cancel", name, "--into", "queue/q"});
    const auto deletes = [](const std::string& request) { return request.starts_with("DELETE"); };
    EXPECT_EQ(std::ranges::count_if(node.requests(), deletes), name == "own" ? 2 : 0) << name;
  }
}

}  // namespace
}  // namespace skein::ctl
