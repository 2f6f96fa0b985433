// Explain and traces, as the admin API puts the answers of all nodes together.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "broker/admin/api.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

class TracesTest : public testing::Test {
 protected:
  TracesTest() {
    node_.cluster.node = "a";
    node_.cluster.members = {{.node = "a", .number = 0}, {.node = "b", .number = 3}};
    AddTraceRoutes(api_, &router_);
  }
  Response Send(const std::string& method, const std::string& path, const std::string& body = "") {
    request_.body = body;
    const Router::Found found = router_.Find(method, path, request_.from_node);
    EXPECT_NE(found.route, nullptr) << method << " " << path;
    return found.route->handle(request_, found.values);
  }
  ops::Json Ask(const std::string& method, const std::string& path, const std::string& body = "") {
    return ops::Json::parse(Send(method, path, body).body);
  }
  void PeerSays(const std::string& answer, int status = 200) {
    peers_.answers.answers = {{"b", {status, answer, {}}}};
  }

  FakeNode node_;
  FakeTraces traces_;
  FakePeers peers_;
  FakeClients clients_;
  const ApiOptions api_{.node = &node_, .clients = &clients_, .traces = &traces_, .peers = &peers_};
  Router router_{&api_};
  Request request_;
};

TEST_F(TracesTest, AnExplanationCoversAllNodes) {
  shard::inspect::ExplainRow row;
  row.client_id = "z";
  row.would = shard::inspect::Would::kQueue;
  row.filter = "t";
  traces_.explanation.rows = {row};
  traces_.explanation.publisher.allowed = true;
  PeerSays(R"({"topic": "t", "retained": true, "truncated": false,
      "publisher": {"client_id": "p", "node": "b", "known": true, "connected": true,
                    "username": null, "allowed": true, "rule": null, "why": null},
      "subscriber": {"client_id": "p", "node": "b", "known": true, "connected": true,
                     "username": null, "allowed": true, "rule": null, "why": null,
                     "subscribed": false},
      "receivers": [{"client_id": "c", "node": "b", "filter": "t", "qos": 1, "share": null,
                     "strategy": null, "connected": true, "durable": false, "would": "deliver",
                     "why": "", "rule": null, "edge": "b", "owner": "b", "receipt": null,
                     "connector": null}]})");
  peers_.answers.silent = {"c"};
  request_.query = {{"topic", "t"}, {"client_id", "p"}};
  const ops::Json told = Ask("GET", "/api/v1/explain");
  EXPECT_TRUE(traces_.asked.as_publisher);
  EXPECT_EQ(told["publisher"]["known"], true);
  EXPECT_EQ(told["subscriber"]["node"], "b") << "the node with the session knows best";
  ASSERT_EQ(told["receivers"].size(), 2u);
  EXPECT_EQ(told["receivers"][0]["client_id"], "c");
  EXPECT_TRUE(told["receivers"][1].at("receipt").is_null());
  EXPECT_EQ(told["receivers"][1]["would"], "queue");
  EXPECT_EQ(told["receivers"][1]["node"], "a");
  EXPECT_EQ(told["retained"], false) << "every node has all retained messages: this one's word";
  EXPECT_EQ(told["silent_nodes"], ops::Json::parse(R"(["c"])"));
}

TEST_F(TracesTest, WhoMayNotPublishReachesNobody) {
  shard::inspect::ExplainRow row;
  row.client_id = "c";
  traces_.explanation.rows = {row};
  traces_.explanation.publisher.allowed = false;
  request_.query = {{"topic", "t"}, {"client_id", "p"}};
  EXPECT_EQ(Ask("GET", "/api/v1/explain")["receivers"][0]["would"], "drop");
  request_.from_node = true;
  EXPECT_EQ(Ask("GET", "/api/v1/explain")["receivers"][0]["would"], "deliver") << "its part only";
  EXPECT_FALSE(traces_.asked.as_publisher);
}

TEST_F(TracesTest, OtherNodesAreNotAskedAboutUserAndPayload) {
  traces_.explanation.checks = {{.name = "json", .require = "false"}};
  traces_.explanation.publisher.allowed = true;
  traces_.explanation.rows = {{.client_id = "c", .receipt = true}};
  request_.query = {{"topic", "t"}, {"username", "u"}, {"payload", "abc"}};
  const ops::Json told = Ask("GET", "/api/v1/explain");
  EXPECT_EQ(peers_.asked.at(0).query,
            (decltype(Request::query){{"payload_bytes", "3"}, {"topic", "t"}}));
  EXPECT_EQ(told["refused_by"], "json");
  EXPECT_EQ(told["receivers"][0]["why"], "it fails the check json");
  EXPECT_EQ(told["receivers"][0]["receipt"], false);
}

TEST_F(TracesTest, ATraceOfAnotherNodeIsAskedForWithoutABodyAndDeleted) {
  EXPECT_EQ(Send("GET", "/api/v1/traces/x").status, 404);
  EXPECT_EQ(peers_.asked.at(0).body, "");
  PeerSays(R"({"deleted": true})");
  EXPECT_EQ(Send("DELETE", "/api/v1/traces/x").body, "{\"deleted\":true,\"silent_nodes\":[]}\n");
}

TEST_F(TracesTest, OtherNodesAreToldOfATrace) {
  PeerSays(R"({"id": "new", "seconds": 5, "silent_nodes": []})", 201);
  EXPECT_EQ(Send("POST", "/api/v1/traces", R"({"topic": "t/#", "seconds": 5})").status, 201);
  EXPECT_EQ(traces_.started.at(0).ends_at, traces_.Now() + 5'000);
  const ops::Json told = ops::Json::parse(peers_.asked.at(0).body);
  EXPECT_EQ(told, ops::Json::parse(R"({"id": "new", "topic": "t/#", "milliseconds": 5000})"));
  // What they are told starts it there, and is what they are reminded of.
  request_.from_node = true;
  EXPECT_EQ(
      Send("POST", "/api/v1/traces", R"({"id": "x", "client_id": "c", "milliseconds": 7})").status,
      201);
  EXPECT_EQ(traces_.started.at(1).id, "x");
  EXPECT_EQ(traces_.started.at(1).ends_at, traces_.Now() + 7);
  EXPECT_EQ(
      Send("GET", "/api/v1/traces/y", R"({"id": "y", "topic": "t", "milliseconds": 9})").status,
      200);
  EXPECT_EQ(traces_.started.at(2).id, "y");
  EXPECT_EQ(Send("GET", "/api/v1/traces/z").status, 404);
}

TEST_F(TracesTest, EventsAreMergedAndReadOn) {
  PeerSays(R"({"id": "new", "seconds": 5, "silent_nodes": []})", 201);
  Send("POST", "/api/v1/traces", R"({"client_id": "c"})");
  trace::Event event;
  event.time = 2'000;
  event.step = trace::Step::kForwarded;
  event.nodes = {3};
  traces_.book.Write(1, event);
  PeerSays(R"({"spec": {"id": "new", "milliseconds": 0}, "last": 4, "lost": 1, "done": false,
      "events": [{"id": 4, "time": "1970-01-01T00:00:01.000Z", "node": "b", "step": "received",
                  "client_id": "c", "topic": "t", "message": null, "qos": 0, "dup": false,
                  "retain": false, "packet_id": null, "why": null, "rule": null, "nodes": []}]})");
  ops::Json told = Ask("GET", "/api/v1/traces/new");
  ASSERT_EQ(told["events"].size(), 2u);
  EXPECT_EQ(told["events"][0]["step"], "received");
  EXPECT_EQ(told["events"][1]["nodes"][0], "b");
  EXPECT_EQ(told["last"], "a:1,b:4");
  EXPECT_EQ(told["lost"], 1);
  EXPECT_EQ(told["client_id"], "c");
  // A node that is silent goes on where it was.
  peers_.answers = {{}, {"b"}};
  request_.query = {{"after", "a:1,b:4"}};
  told = Ask("GET", "/api/v1/traces/new");
  EXPECT_TRUE(told["events"].empty());
  EXPECT_EQ(told["last"], "a:1,b:4");
  EXPECT_EQ(told["silent_nodes"][0], "b");
}

TEST_F(TracesTest, RefusalsHaveTheirStatus) {
  for (const char* body :
       {"", "{}", "[]", R"({"topic": "t", "client_id": "c"})", R"({"topic": "t", "seconds": 0})",
        R"({"topic": "t", "seconds": 3601})", R"({"topic": "t", "id": "mine"})", R"({"topic": 1})"})
    EXPECT_EQ(Send("POST", "/api/v1/traces", body).status, 400) << body;
  EXPECT_EQ(Ask("POST", "/api/v1/traces", R"({"topic": "t", "id": "mine"})")["error"],
            "'id' is not known here");
  traces_.answer = absl::ResourceExhaustedError("8 run");
  EXPECT_EQ(Send("POST", "/api/v1/traces", R"({"topic": "t"})").status, 429);
  EXPECT_EQ(Send("DELETE", "/api/v1/traces/no").status, 404);
  EXPECT_EQ(Send("GET", "/api/v1/traces/no").status, 404);
  for (const auto& query : {std::multimap<std::string, std::string>{{"topic", "a/+"}},
                            {},
                            {{"topic", "t"}, {"qos", "3"}},
                            {{"topic", "t"}, {"payload_bytes", "-1"}}}) {
    request_.query = query;
    EXPECT_EQ(Send("GET", "/api/v1/explain").status, 400);
  }
}

}  // namespace
}  // namespace skein::admin
