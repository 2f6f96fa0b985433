// Clients, events and problems, as the admin API puts the answers of all nodes together.
#include "broker/admin/operations/clients.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "broker/admin/api.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

// As release 5ea6ad70 writes it.
std::string OldestClientRow(const std::string& client_id, const std::string& more = "") {
  return R"({"client_id": ")" + client_id + R"(", "node": "b", "owner": "b", "connected": true,
      "listener": "tcp", "protocol_version": "5.0", "username": null, "address": null,
      "connected_at": null, "durable": false, "session_expiry_seconds": 0,
      "keep_alive_seconds": 60, "subscriptions": 0, "queued_messages": 9, "queued_bytes": 0,
      "queued_since": null, "inflight": 0, "messages_in": 0, "messages_out": 0, "bytes_in": 0,
      "bytes_out": 0, "last_packet_at": null, "last_topic": null, "last_seen": null)" +
         more + "}";
}

// A login of "c" was refused. A newer release has a new kind.
constexpr char kEvidenceOfRefusal[] = R"("evidence": [{"client_id": "c", "now": 9000,
    "login_at": 0, "connected": false, "durable": false, "username": "", "address": "",
    "incidents": [
      {"kind": "login_refused", "count": 3, "since": 7000, "at": 8000, "username": "u",
       "address": "192.0.2.7:1", "reason": "wrong", "topic": "", "rule": "", "action": null},
      {"kind": "new", "count": 1, "since": 7000, "at": 8000, "username": "", "address": "",
       "reason": "", "topic": "", "rule": "", "action": "new"}]}])";

class ClientsTest : public testing::Test {
 protected:
  ClientsTest() {
    node_.cluster.node = "a";
    node_.cluster.members = {{.node = "a", .number = 0}, {.node = "b", .number = 3}};
    AddClientRoutes(api_, &router_);
    AddProblemRoutes(api_, &router_);
  }
  Response Send(const std::string& method, const std::string& path) {
    request_.path = path;
    const Router::Found found = router_.Find(method, path, request_.from_node);
    return found.route->handle(request_, found.values);
  }
  ops::Json Get(const std::string& path) { return ops::Json::parse(Send("GET", path).body); }
  std::vector<std::string> ListedIds() {
    const auto page = ops::Decode<ops::Clients>(Send("GET", "/api/v1/clients").body);
    std::vector<std::string> ids;
    for (const ops::Client& each : page.value().clients)
      ids.push_back(each.client_id);
    return ids;
  }

  FakeNode node_;
  FakeClients clients_;
  FakePeers peers_;
  const ApiOptions api_{.node = &node_, .clients = &clients_, .peers = &peers_};
  Router router_{&api_};
  Request request_;
};

TEST_F(ClientsTest, NodesArePutTogether) {
  clients_.list.rows = {{.client_id = "b"}, {.client_id = "d"}};
  const std::string rows = OldestClientRow("a") + "," + OldestClientRow("c");
  peers_.answers.answers = {{"b", {200, R"({"clients": [)" + rows + R"(], "more": true})"}},
                            {"c", {200, "no JSON"}}};
  peers_.answers.silent = {"d"};
  request_.query = {{"limit", "3"}};
  EXPECT_THAT(ListedIds(), testing::ElementsAre("a", "b", "c"));
  const ops::Json answer = Get("/api/v1/clients");
  EXPECT_EQ(answer["clients"][0], ops::Json::parse(OldestClientRow("a"))) << "it gains no zeros";
  EXPECT_TRUE(answer["clients"][1].at("messages_in").is_null());
  EXPECT_EQ(answer["silent_nodes"], ops::Json::parse(R"(["d", "c"])"));
  request_.query = {{"cursor", answer["next"]}};
  Get("/api/v1/clients");
  EXPECT_EQ(clients_.asked->after, "c");
  // Another node asks: this one's part alone.
  const size_t asked = peers_.asked.size();
  request_.from_node = true;
  EXPECT_EQ(Get("/api/v1/clients")["clients"].size(), 2U);
  EXPECT_EQ(peers_.asked.size(), asked);
}

TEST_F(ClientsTest, AnotherOrderHasNoNextPage) {
  clients_.list.rows = {{.client_id = "z", .queued_messages = 10}, {.client_id = "a"}};
  peers_.answers.answers = {
      {"b", {200, R"({"clients": [)" + OldestClientRow("c") + R"(], "more": true})"}}};
  request_.query = {{"order", "queued"}, {"limit", "2"}};
  EXPECT_THAT(ListedIds(), testing::ElementsAre("z", "c"));
  EXPECT_TRUE(Get("/api/v1/clients").at("next").is_null());
}

TEST_F(ClientsTest, OneNodeKnowsOrNobodyDoes) {
  EXPECT_EQ(Send("DELETE", "/api/v1/clients/a%2Fb/connection").status, 404);
  EXPECT_EQ(clients_.kicked, "a/b");
  EXPECT_EQ(peers_.asked.back().path, "/api/v1/clients/a%2Fb/connection");
  peers_.answers.silent = {"c"};
  EXPECT_EQ(Send("DELETE", "/api/v1/clients/x/connection").status, 503);
  peers_.answers.answers = {{"b", {404, "{}"}}, {"d", {200, R"({"disconnected":true})"}}};
  EXPECT_EQ(Send("DELETE", "/api/v1/clients/x/connection").status, 200);
  clients_.answer = absl::OkStatus();
  const size_t asked = peers_.asked.size();
  EXPECT_EQ(Send("DELETE", "/api/v1/clients/x/connection").status, 200);
  EXPECT_EQ(peers_.asked.size(), asked) << "this node knew it";
}

TEST_F(ClientsTest, OneNodeHasTheSessionAndAnotherTheEvidence) {
  peers_.answers.answers = {
      {"b", {200, OldestClientRow("c", R"(, "subscription_list": [])")}},
      {"d", {404, std::string(R"({"error": "none", )") + kEvidenceOfRefusal + "}"}}};
  const ops::Json client = Get("/api/v1/clients/c");
  EXPECT_EQ(client.at("owner"), "b");
  ASSERT_EQ(client.at("problems").size(), 1U);
  EXPECT_EQ(client["problems"][0]["count"], 3);
  EXPECT_EQ(client.at("commands"), ops::Json::array());
  EXPECT_FALSE(client.contains("evidence"));
}

TEST_F(ClientsTest, TheNodeThatAClientLeftLastCounts) {
  clients_.departed = DepartedClient{"u", {.disconnected_at = 1'000, .reason = "client"}};
  const ops::LastSeen later{.disconnected_at = ops::Time{2'000}, .node = "b", .reason = "kicked"};
  peers_.answers.answers = {
      {"b", Respond(404, ops::MissingClient{.error = "none", .last_seen = later})},
      {"c", Fail(404, "there is none")}};
  EXPECT_EQ(Send("GET", "/api/v1/clients/c").status, 404);
  EXPECT_EQ(Get("/api/v1/clients/c")["error"],
            "there is none; last seen on node b; offline since 1970-01-01T00:00:02.000Z, reason "
            "kicked");
  peers_.answers.silent = {"d"};
  EXPECT_EQ(Send("GET", "/api/v1/clients/c").status, 503);
}

TEST_F(ClientsTest, ASilentNodeGoesOnWhereItWas) {
  const std::string oldest = R"({"id": 5, "time": "1970-01-01T00:00:01.000Z", "node": "b",
      "kind": "client.connected", "client_id": "c", "username": null, "listener": null,
      "address": null, "reason": null, "topic": null, "rule": null})";
  peers_.answers.answers = {{"b", {200, R"({"events": [)" + oldest + R"(], "last": 5})"}}};
  peers_.answers.silent = {"c"};
  request_.query = {{"after", "a:3,c:9"}};
  const ops::Json answer = Get("/api/v1/events");
  EXPECT_EQ(answer["last"], "a:7,b:5,c:9");
  EXPECT_EQ(answer["events"][0], ops::Json::parse(oldest));
  EXPECT_EQ(clients_.events_after, 3U);
}

TEST_F(ClientsTest, ProblemsTakeAQuestionForSuspectsAliasesAndEvidence) {
  clients_.suspects = {shard::AliasOf(77)};
  peers_.answers.answers = {
      {"b", {200, std::string(R"({"suspects": ["c"], )") + kEvidenceOfRefusal + "}"}},
      {"old", Fail(404, "there is nothing here")}};
  const ops::Json answer = Get("/api/v1/problems");
  ASSERT_EQ(peers_.asked.size(), 3U);
  EXPECT_EQ(peers_.asked[0].body, "{}\n");
  EXPECT_EQ(peers_.asked[1].body, "{\"hashes\":[77]}\n");
  EXPECT_EQ(peers_.asked[2].body, "{\"suspects\":[\"c\"]}\n");
  EXPECT_EQ(clients_.suspects_asked.kind, shard::ProblemKind::kDeadLetter);
  EXPECT_EQ(answer["total"], 1);
  EXPECT_EQ(answer["clients"][0]["username"], "u");
  EXPECT_EQ(answer["silent_nodes"], ops::Json::parse(R"(["old"])"));
}

TEST_F(ClientsTest, OtherNodesSearchForATenantsProblems) {
  request_.query = {{"tenant", "acme"}};
  Get("/api/v1/problems");
  EXPECT_THAT(peers_.asked.at(0).query,
              testing::ElementsAre(testing::Pair("search", testing::HasSubstr("acme")),
                                   testing::Pair("tenant", "acme")));
}

TEST_F(ClientsTest, EvidenceKeepsItsFormBetweenNodes) {
  clients_.evidence["c"] = {.now = 5, .commands = {{"id", "t", "expired", "", false, 1, 2}}};
  request_.from_node = true;
  request_.body = R"({"suspects": ["c"]})";
  EXPECT_EQ(Get("/api/v1/problems"), ops::Json::parse(R"({"evidence": [{"client_id": "c", "now": 5,
      "login_at": 0, "connected": false, "durable": false, "username": "", "address": "",
      "commands": [{"id": "id", "topic": "t", "outcome": "expired", "reason": null, "sent": false,
                    "received_at": 1, "time": 2}]}]})"));
}

}  // namespace
}  // namespace skein::admin
