#include "broker/admin/operations/messages.h"

#include "absl/strings/escaping.h"
#include "broker/admin/operations/pending.h"
#include "broker/admin/operations/traces.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;

ops::LiveMessages LivePage(const std::string& last, const std::string& payload = "") {
  ops::LiveMessages page;
  page.last = last;
  if (payload.empty()) return page;
  page.messages = {
      {{.payload_bytes = payload.size(), .payload_base64 = absl::Base64Escape(payload)}, "t", "a"}};
  return page;
}

ops::Explanation ExplanationWithReceiver(std::optional<bool> gives_receipt) {
  ops::Explanation explanation;
  ops::Receiver& receiver = explanation.receivers.emplace_back();
  receiver.client_id = "pump";
  if (gives_receipt) receiver.receipt = ops::Nullable<bool>(*gives_receipt);
  return explanation;
}

TEST(MessageCommandsTest, PublishSendsItsOptions) {
  FakeNode node;
  const auto& asked =
      node.Answer<ops::PublishMessage>({ops::Published(), ops::Published{.no_subscriber = true}});
  EXPECT_EQ(
      node.Run({"publish", "t", "on", "--qos", "0", "--retain", "--user-property", "k=v=w"}).out,
      "published\n");
  const ops::Publish& body = asked.at(0).body;
  EXPECT_EQ(body.payload_base64, "b24=");
  EXPECT_EQ(body.qos, 0U);
  EXPECT_TRUE(body.retain);
  EXPECT_EQ(body.user_properties.value().at(0), (ops::Texts{"k", "v=w"}));
  EXPECT_EQ(node.Run({"publish", "t"}).out, "published; no client's subscription matches\n");
}

TEST(MessageCommandsTest, PublishWaitTellsThatNobodyHasSubscribed) {
  FakeNode node;
  node.Answer<ops::FollowMessages>({LivePage("a:1")});
  node.Answer<ops::ExplainTopic>({ops::Explanation()});
  node.Answer<ops::PublishMessage>({ops::Published{.no_subscriber = true}});
  const CommandResult result = node.Run({"publish", "t", "--wait", "--json"});
  EXPECT_EQ(result.out, "{\"outcome\":\"no_subscriber\",\"topic\":\"t\"}\n");
  EXPECT_EQ(result.code, kExitProblem);
}

TEST(MessageCommandsTest, PublishWaitPublishesNothingIfNoReceiptCanCome) {
  FakeNode node;
  node.Answer<ops::FollowMessages>({LivePage("a:1")});
  node.Answer<ops::ExplainTopic>({ExplanationWithReceiver(false)});
  const auto& published = node.Answer<ops::PublishMessage>({ops::Published()});
  EXPECT_EQ(node.Run({"publish", "t", "--wait"}).code, kExitRefused);
  EXPECT_TRUE(published.empty());
}

TEST(MessageCommandsTest, PublishWaitFollowsAFleetThatIsSlowToQueue) {
  FakeNode node;
  ops::Pending pending;
  pending.waiting = 100'000;
  node.Answer<ops::ExplainTopic>({ExplanationWithReceiver(true)});
  node.Answer<ops::CountReceipts>({ops::ReceiptCounts()});
  node.Answer<ops::ListPending>({pending});
  node.Answer<ops::PublishMessage>({admin::Respond(503, ops::PublishUnavailable{"late", true}),
                                    absl::UnavailableError("there is no acknowledgement yet")});
  const std::vector<std::string> command = {"publish", "t", "--wait", "--summary", "--timeout=1"};
  const CommandResult slow = node.Run(command);
  EXPECT_EQ(slow.out, "100000 waiting\n");
  EXPECT_THAT(slow.err, HasSubstr("has not confirmed the publish"));
  const CommandResult refused = node.Run(command);
  EXPECT_EQ(refused.out, "");
  EXPECT_EQ(refused.code, kExitProblem);
}

TEST(MessageCommandsTest, RequestPrintsOnlyTheReplyThatMatches) {
  FakeNode node;
  const auto& followed = node.Answer<ops::FollowMessages>(
      {LivePage("a:1"), LivePage("a:2", R"({"id":6})"), LivePage("a:3", R"({"id":7,"ok":1})")});
  const auto& asked = node.Answer<ops::PublishMessage>({ops::Published()});
  const CommandResult result =
      node.Run({"request", "cmd", R"({"id":7})", "--reply", "t", "--match", "id", "--timeout=30"});
  EXPECT_THAT(result.out, testing::StartsWith(R"({"id":7,"ok":1})"));
  EXPECT_EQ(result.code, kExitOk);
  EXPECT_EQ(followed.at(0).parameters.filter, "t");
  EXPECT_EQ(asked.at(0).body.response_topic, "t");
  EXPECT_EQ(asked.at(0).body.expiry_seconds, 30U);
}

TEST(MessageCommandsTest, RequestFailsAtOnceIfNoReplyCanCome) {
  FakeNode node;
  node.Answer<ops::FollowMessages>({LivePage("a:1")});
  const auto& asked = node.Answer<ops::PublishMessage>({ops::Published{.no_subscriber = true}});
  EXPECT_EQ(node.Run({"request", "cmd", "--reply", "t/+"}).code, kExitUsage);
  EXPECT_TRUE(asked.empty());
  EXPECT_THAT(node.Run({"request", "cmd", "--reply", "t"}).err,
              HasSubstr("no client's subscription matches cmd"));
}

TEST(MessageCommandsTest, SubscribeGoesOnAfterTheLastAnswer) {
  FakeNode node;
  const auto& asked = node.Answer<ops::FollowMessages>({LivePage("a:1"), LivePage("a:2", "on\n")});
  const CommandResult result = node.Run({"subscribe", "t/#", "--count", "1"});
  EXPECT_EQ(result.out, "t on\\x0a\n");
  EXPECT_EQ(result.code, kExitOk);
  EXPECT_EQ(asked.at(1).parameters.filter, "t/#");
  EXPECT_EQ(asked.at(1).parameters.after, "a:1");
}

TEST(MessageCommandsTest, SubscribeFailsAfterAGap) {
  FakeNode node;
  ops::LiveMessages page = LivePage("a:2", "on");
  page.lost = 4;
  page.interrupted_nodes = {"b"};
  node.Answer<ops::FollowMessages>({LivePage("a:1"), page});
  const CommandResult result = node.Run({"subscribe", "#", "--count", "1"});
  EXPECT_THAT(result.err, HasSubstr("4 messages are missing here"));
  EXPECT_THAT(result.err, HasSubstr(R"(the nodes ["b"] were not followed)"));
  EXPECT_EQ(result.code, kExitProblem);
}

}  // namespace
}  // namespace skein::ctl
