// What the admin API answers about messages, connectors and rules.
#include <gmock/gmock.h>

#include <nlohmann/json.hpp>

#include "broker/admin/api.h"
#include "broker/admin/operations/connectors.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

// As release 8d1647b lists a connector, without its node.
constexpr char kPeerConnector[] = R"({"name": "hook", "type": "http", "target": "t", "node": null,
    "state": "offline", "since": null, "last_error": null, "last_error_at": null,
    "last_notice": null, "last_notice_at": null,
    "queued_messages": 3, "queued_bytes": 9, "oldest_seconds": 0, "dead_letters": 0, "sent": 7,
    "received": 0, "retried": 0, "dead": 0, "dropped": 0, "expired": 0, "filtered": 0})";

class MessagesApiTest : public testing::Test {
 protected:
  MessagesApiTest() { node_.cluster.node = "a"; }

  Response Send(const Request& request) {
    Router router(&options_);
    AddMessageRoutes(options_, &router);
    AddTopicRoutes(options_, &router);
    AddConnectorRoutes(options_, &router);
    AddRuleRoutes(options_, &router);
    const Router::Found found = router.Find(request.method, request.path);
    return found.route->handle(request, found.values);
  }
  template <class Op>
  Response SendText(const std::string& body) {
    Request request = ops::RequestOf<Op>();
    request.body = body;
    return Send(request);
  }
  template <class Op>
  ops::Json Get(const typename Op::Parameters& parameters = {}) {
    return ops::Json::parse(Send(ops::RequestOf<Op>(parameters)).body);
  }

  FakeNode node_;
  FakeMessages messages_;
  FakeTraces traces_;
  FakePeers peers_;
  const ApiOptions options_{
      .node = &node_, .messages = &messages_, .traces = &traces_, .peers = &peers_};
};

TEST_F(MessagesApiTest, PropertiesOfAPublishAreAsOnTheWire) {
  EXPECT_EQ(SendText<ops::PublishMessage>(
                R"({"topic": "t", "payload": "p", "qos": 2, "retain": true, "content_type": "c",
                    "payload_is_utf8": true, "user_properties": [["k", "v"]]})")
                .status,
            200);
  const mqtt::Message& message = *messages_.published;
  EXPECT_EQ(message.payload(), "p");
  EXPECT_EQ(message.qos(), Qos::kExactlyOnce);
  EXPECT_TRUE(message.retain());
  EXPECT_EQ(message.properties(), std::string("\x01\x01\x03\0\x01"
                                              "c\x26\0\x01k\0\x01v",
                                              13));
}

TEST_F(MessagesApiTest, AFieldTellsALateAcknowledgementFromAPublishThatWasNotMade) {
  const auto unconfirmed = [this](const absl::Status& failure) {
    messages_.answer = failure;
    const Response response = SendText<ops::PublishMessage>(R"({"topic": "t"})");
    EXPECT_EQ(response.status, 503);
    return ops::Decode<ops::PublishUnavailable>(response.body)->unconfirmed;
  };
  EXPECT_EQ(unconfirmed(absl::DeadlineExceededError("late")), true);
  EXPECT_EQ(unconfirmed(absl::UnavailableError("busy")), std::nullopt);
}

TEST_F(MessagesApiTest, AWrongPublishNamesItsField) {
  const auto error = [this](const char* body) {
    return ErrorOf(SendText<ops::PublishMessage>(body));
  };
  EXPECT_EQ(error("{}"), "topic: a topic, without wildcards, is needed");
  EXPECT_EQ(error(R"({"topic": "a", "retian": true})"), "retian: there is no such field");
  EXPECT_EQ(error(R"({"topic": "a", "qos": 3})"), "qos: 0, 1 or 2");
  EXPECT_EQ(error(R"({"topic": "a", "payload": "", "payload_base64": ""})"),
            "payload: either this or payload_base64");
  EXPECT_THAT(error(R"({"topic": "a", "user_properties": [["k"]]})"),
              testing::StartsWith("user_properties: a list of pairs"));
  EXPECT_FALSE(messages_.published);
}

TEST_F(MessagesApiTest, ARuleMayPublishToASingleFilter) {
  const auto result = [this](const std::string& publish_to) {
    const Response response = SendText<ops::TryRule>(
        R"({"topic": "a", "select": "SELECT 'b' AS topic", "publish_to": )" + publish_to + "}");
    return ops::Decode<ops::SqlTrial>(response.body).value().result;
  };
  EXPECT_EQ(result(R"("b")"), "rows");
  EXPECT_EQ(result(R"(["c"])"), "dead");
}

TEST_F(MessagesApiTest, TopicsOfAnOlderNodeKeepTheirFields) {
  const auto row = ops::Json::parse(R"({"topic": "t", "node": "b", "count": 1, "messages": [
      {"time": "2026-11-28T17:03:47.123Z", "qos": 1, "retain": false, "payload_bytes": 0,
       "payload_base64": ""}]})");
  peers_.answers.answers = {
      {"b", {200, R"({"last": 5, "evicted": 2, "topics": [)" + row.dump() + "]}"}},
      {"c", Fail(404, "there is nothing here")}};
  const ops::Json answer = Get<ops::WatchTopics>({.after = "c:9"});
  EXPECT_EQ(answer["topics"], ops::Json::array({row}));
  EXPECT_EQ(answer["last"], "a:0,b:5,c:9");
  EXPECT_EQ(answer["evicted"], 2);
  EXPECT_EQ(answer["silent_nodes"].dump(), R"(["c"])");
}

TEST_F(MessagesApiTest, LiveMessagesAreSortedAndGapsAreNamed) {
  const auto page = [](const char* node, TimeMs time, bool interrupted) {
    const ops::LiveMessage message{{.time = ops::Time{time}}, "t", node};
    return PeerAnswer{node, Respond(200, ops::FollowMessages::Part{{message}, 7, 1, interrupted})};
  };
  peers_.answers.answers = {page("b", 30, false), page("c", 10, true), page("d", 20, false)};
  const auto answer =
      ops::FromJson<ops::LiveMessages>(Get<ops::FollowMessages>({.after = "a:1,b:1,c:1"})).value();
  ASSERT_EQ(answer.messages.size(), 3U);
  EXPECT_EQ(answer.messages[0].node + answer.messages[1].node + answer.messages[2].node, "cdb");
  EXPECT_THAT(answer.interrupted_nodes, testing::ElementsAre("c", "d"));
  EXPECT_EQ(answer.lost, 3U);
  EXPECT_EQ(answer.last, "a:0,b:7,c:7,d:7");
}

TEST_F(MessagesApiTest, AConnectorIsShownAsTheNodeThatRunsItTells) {
  const auto list = [](const ops::Json& row) {
    return Response{200, R"({"connectors": [)" + row.dump() + "]}"};
  };
  const auto elsewhere = ops::Json::parse(kPeerConnector);
  ops::Json running = elsewhere;
  running["node"] = "c";
  peers_.answers = {{{"b", list(elsewhere)}, {"c", list(running)}, {"d", list(elsewhere)}}, {"e"}};
  const ops::Json all = Get<ops::ListConnectors>();
  EXPECT_EQ(all["connectors"], ops::Json::array({running}));
  EXPECT_EQ(all["silent_nodes"].dump(), R"(["e"])");
  EXPECT_EQ(Get<ops::GetConnector>({"hook"}), running);
  EXPECT_EQ(peers_.asked.back().path, "/api/v1/connectors");
  EXPECT_EQ(Send(ops::RequestOf<ops::GetConnector>({"none"})).status, 404);
}

}  // namespace
}  // namespace skein::admin
