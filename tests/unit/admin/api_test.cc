// Who may ask the admin API, and what it answers.
#include "broker/admin/api.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>

#include "broker/base/read_file.h"
#include "tests/support/temp_folder.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

using nlohmann::json;
using ::testing::HasSubstr;

class ApiTest : public testing::Test {
 protected:
  ApiTest() {
    node_.cluster.node = "a";
    node_.cluster.coordinator = ops::CoordinatorKind::kEtcd;
    node_.cluster.lease = true;
    node_.cluster.members = {
        {.node = "a",
         .state = ops::MemberState::kActive,
         .self = true,
         .linked = true,
         .partitions = 2},
        {.node = "b", .number = 3, .state = ops::MemberState::kOffline, .partitions = 1}};
    node_.table = {{{4, 0}, {0}}, {{1, 3}, {3, 0}}, {{7, 0}, {0}}, {{2, 9}, {}}};
    Make("", "127.0.0.1");
  }

  void Make(const std::string& token_file, const std::string& host) {
    GateOptions gate;
    gate.listen_host = host;
    if (!token_file.empty()) gate.tokens = {{"all", Role::kAdmin, token_file}};
    Make(gate);
  }
  void Make(const GateOptions& gate) {
    api_.emplace(
        ApiOptions{gate, &node_, &clients_, &messages_, &settings_, &traces_, &peers_, &log_});
  }
  Response Send(const std::string& method, const std::string& path, const std::string& body = "") {
    request_.method = method;
    request_.path = path;
    request_.body = body;
    return api_->Handle(request_);
  }
  json Get(const std::string& path) { return json::parse(Send("GET", path).body); }
  void GiveToken() { std::ofstream(token_file_) << "0123456789abcdef\n"; }

  const TempFolder temp_;
  const std::string token_file_ = temp_ / "api-token";
  FakeNode node_;
  FakeClients clients_;
  FakeMessages messages_;
  FakeSettings settings_;
  FakeTraces traces_;
  FakePeers peers_;
  NullLogger log_;
  Request request_;
  std::optional<Api> api_;
};

TEST_F(ApiTest, ReadinessNamesWhatIsMissing) {
  EXPECT_EQ(Send("GET", "/livez").status, 200);
  EXPECT_EQ(Send("GET", "/readyz").status, 200);
  using ops::Readiness;
  for (bool Readiness::*part :
       {&Readiness::serving, &Readiness::joined, &Readiness::lease, &Readiness::draining}) {
    node_.readiness = FakeNode().readiness;
    node_.readiness.*part = !(node_.readiness.*part);
    EXPECT_EQ(Send("GET", "/readyz").status, 503);
    EXPECT_EQ(Send("GET", "/livez").status, 200);
  }
  EXPECT_EQ(Get("/readyz"),
            json::parse(R"({"ok": false, "reasons": ["the node is draining"], "ready": false,
                            "serving": true, "joined": true, "lease": true, "draining": true})"));
}

TEST_F(ApiTest, ProbesSayWhyNot) {
  EXPECT_EQ(Get("/livez"), json::parse(R"({"ok": true, "reasons": [], "live": true})"));
  EXPECT_EQ(Get("/startupz"), json::parse(R"({"ok": true, "reasons": []})"));
  node_.not_live = {"shard 0 is stuck"};
  node_.not_started = {"it starts"};
  EXPECT_EQ(Send("GET", "/livez").status, 503);
  EXPECT_EQ(Send("GET", "/startupz").status, 503);
  EXPECT_EQ(Get("/livez")["reasons"][0], "shard 0 is stuck");
  EXPECT_EQ(Get("/startupz")["reasons"][0], "it starts");
}

TEST_F(ApiTest, MetricsAreOpenOrNot) {
  GiveToken();
  const auto make = [&](MetricsAccess access) {
    ApiOptions options;
    options.gate.listen_host = "0.0.0.0";
    options.gate.tokens = {{"all", Role::kAdmin, token_file_}};
    options.node = &node_;
    options.clients = &clients_;
    options.messages = &messages_;
    options.settings = &settings_;
    options.traces = &traces_;
    options.peers = &peers_;
    options.log = &log_;
    options.metrics_access = access;
    options.metrics = [] { return std::string("a 1\n"); };
    api_.emplace(options);
    request_.authorization.clear();
  };
  make(MetricsAccess::kOpen);
  const Response open = Send("GET", "/metrics");
  EXPECT_EQ(open.status, 200);
  EXPECT_EQ(open.body, "a 1\n");
  EXPECT_THAT(open.content_type, HasSubstr("text/plain; version=0.0.4"));
  EXPECT_EQ(Send("GET", "/api/v1/cluster").status, 401);
  make(MetricsAccess::kToken);
  EXPECT_EQ(Send("GET", "/metrics").status, 401);
  request_.authorization = "Bearer 0123456789abcdef";
  EXPECT_EQ(Send("GET", "/metrics").status, 200);
  make(MetricsAccess::kOff);
  request_.authorization = "Bearer 0123456789abcdef";
  EXPECT_EQ(Send("GET", "/metrics").status, 404);
}

TEST_F(ApiTest, ClusterAndPartitionsNameTheNodes) {
  const json cluster = Get("/api/v1/cluster");
  EXPECT_EQ(cluster["node"], "a");
  EXPECT_EQ(cluster["lease"], true);
  EXPECT_EQ(cluster["members"][1]["state"], "offline");
  EXPECT_EQ(cluster["members"][1]["partitions"], 1);
  node_.cluster.lease.reset();
  EXPECT_TRUE(Get("/api/v1/cluster")["lease"].is_null());
  const json rows = Get("/api/v1/partitions")["partitions"];
  ASSERT_EQ(rows.size(), 4u);
  EXPECT_EQ(rows[1],
            json::parse(R"({"partition": 1, "epoch": 1, "node": "b", "copies": ["b", "a"]})"));
  EXPECT_TRUE(rows[3]["node"].is_null()) << "it belongs to nobody who is known";
}

TEST_F(ApiTest, RoutesAreAskedForWithinBounds) {
  node_.routes.rows = {{"a/\xff", std::nullopt, 3, 2}, {"b", 1, 0, 1}};
  node_.routes.truncated = true;
  const json answer = Get("/api/v1/routes");
  EXPECT_EQ(node_.asked->limit, 1'000u);
  EXPECT_EQ(answer["truncated"], true);
  EXPECT_EQ(answer["routes"][0]["node"], "b");
  EXPECT_TRUE(answer["routes"][0]["partition"].is_null());
  EXPECT_EQ(answer["routes"][1]["partition"], 1);

  request_.query = {{"prefix", "a/"}, {"limit", "10000"}, {"node", "b"}};
  EXPECT_EQ(Send("GET", "/api/v1/routes").status, 200);
  EXPECT_EQ(node_.asked->prefix, "a/");
  EXPECT_EQ(node_.asked->limit, 10'000u);
  EXPECT_EQ(node_.asked->node, 3);
  for (const char* limit : {"0", "10001", "-1", "ten", ""}) {
    request_.query = {{"limit", limit}};
    EXPECT_EQ(Send("GET", "/api/v1/routes").status, 400) << limit;
  }
  request_.query = {{"node", "c"}};
  EXPECT_EQ(Send("GET", "/api/v1/routes").status, 404);
}

TEST_F(ApiTest, WhatTheNodeSaysBecomesAStatus) {
  EXPECT_EQ(Send("POST", "/api/v1/cluster/drain").status, 202);
  EXPECT_EQ(Send("POST", "/api/v1/cluster/leave").status, 202);
  node_.answer = absl::FailedPreconditionError("no");
  const Response refused = Send("POST", "/api/v1/cluster/leave");
  EXPECT_EQ(refused.status, 409);
  EXPECT_EQ(refused.body, "{\"error\":\"no\"}\n");
  node_.answer = absl::UnavailableError("later");
  EXPECT_EQ(Send("POST", "/api/v1/cluster/drain").status, 503);
}

TEST_F(ApiTest, WhoGivesUpSessionsHasToSaySo) {
  const std::string path = "/api/v1/cluster/nodes/b.1/leave";
  for (const char* body : {"", "{}", "[]", "{\"lose_sessions\": 1}", "{\"lose_sessions\": false}",
                           "{\"lose_sessions\": true"}) {
    EXPECT_EQ(Send("POST", path, body).status, 400) << body;
  }
  EXPECT_EQ(node_.forgotten, "");
  EXPECT_EQ(Send("POST", path, "{\"lose_sessions\": true}").status, 200);
  EXPECT_EQ(node_.forgotten, "b.1");
  node_.answer = absl::NotFoundError("no such node");
  EXPECT_EQ(Send("POST", path, "{\"lose_sessions\": true}").status, 404);
}

TEST_F(ApiTest, OtherPathsAndMethods) {
  EXPECT_EQ(Send("GET", "/").status, 404);
  EXPECT_EQ(Send("POST", "/api/v1/cluster/nodes//leave").status, 404);
  EXPECT_EQ(Send("POST", "/api/v1/cluster/nodes/leave").status, 404);
  const Response wrong = Send("GET", "/api/v1/cluster/drain");
  EXPECT_EQ(wrong.status, 405);
  EXPECT_EQ(wrong.allow, "POST");
  EXPECT_EQ(Send("DELETE", "/api/v1/cluster").allow, "GET");
  EXPECT_EQ(Send("HEAD", "/readyz").status, 200);
}

TEST_F(ApiTest, WithATokenNothingButHealthIsToldWithoutIt) {
  GiveToken();
  Make(token_file_, "0.0.0.0");
  request_.host = "mq.example:9883";
  for (const char* path : {"/api/v1/cluster", "/", "/api/v1/nothing"}) {
    EXPECT_EQ(Send("GET", path).status, 401) << path;
  }
  EXPECT_EQ(Send("POST", "/api/v1/cluster/drain").status, 401);
  EXPECT_EQ(Send("GET", "/livez").status, 200);
  EXPECT_EQ(Send("GET", "/readyz").status, 200);
  request_.authorization = "Bearer 0123456789abcdeX";
  EXPECT_THAT(Send("GET", "/api/v1/cluster").body, HasSubstr("not right"));
  request_.authorization = "Bearer 0123456789abcdef";
  EXPECT_EQ(Send("GET", "/api/v1/cluster").status, 200);
  EXPECT_EQ(Send("GET", "/").status, 404);

  std::ofstream(token_file_) << "another-token-0123456789\n";
  EXPECT_EQ(Send("GET", "/api/v1/cluster").status, 401) << "it is read anew";
  std::remove(token_file_.c_str());
  EXPECT_EQ(Send("GET", "/api/v1/cluster").status, 503) << "without it nobody is let in";
}

TEST_F(ApiTest, TheHeadDecidesWhetherABodyIsRead) {
  GiveToken();
  Make(token_file_, "0.0.0.0");
  const auto judge = [&](const char* method, const std::string& path) {
    request_.method = method;
    request_.path = path;
    return api_->Judge(request_);
  };
  for (const Route& route : api_->router().routes()) {
    if (route.between_nodes) continue;
    const Verdict verdict = judge(route.method.c_str(), route.path);
    EXPECT_EQ(verdict.answer.has_value(), route.role != Role::kOpen || route.at_once) << route.path;
    EXPECT_EQ(verdict.party, Party());
    if (route.role != Role::kOpen) {
      EXPECT_EQ(verdict.answer->status, 401) << route.path;
    }
  }
  request_.authorization = "Bearer 0123456789abcdef";
  EXPECT_EQ(judge("POST", "/api/v1/nothing").answer->status, 404);
  EXPECT_EQ(judge("POST", "/api/v1/overview").answer->status, 405);
  const Verdict verdict = judge("POST", "/api/v1/publish");
  EXPECT_TRUE(!verdict.answer && verdict.handle && verdict.party.rank == Party::Rank::kOperator);
}

TEST_F(ApiTest, WebPagesThatSomebodyLooksAtAreRefused) {
  request_.host = "localhost:9883";
  EXPECT_EQ(Send("POST", "/api/v1/cluster/drain").status, 202);
  request_.origin = "http://localhost:9883";
  EXPECT_EQ(Send("POST", "/api/v1/cluster/drain").status, 202);
  request_.origin = "https://evil.example";
  EXPECT_EQ(Send("POST", "/api/v1/cluster/drain").status, 403);
  request_.origin = "null";
  EXPECT_EQ(Send("POST", "/api/v1/cluster/drain").status, 403);
  request_.origin.clear();
  // Names of theirs that they have pointed at us.
  for (const char* host :
       {"evil.example:9883", "127.0.0.1.evil.example", "localhost.evil.example:1"}) {
    request_.host = host;
    EXPECT_EQ(Send("GET", "/api/v1/cluster").status, 403) << host;
  }
  for (const char* host : {"127.0.0.1:9883", "[::1]:9883", "localhost", "127.0.0.2"}) {
    request_.host = host;
    EXPECT_EQ(Send("GET", "/api/v1/cluster").status, 200) << host;
  }
}

TEST(OpenApiTest, TheDocumentIsGeneratedFromTheDeclarations) {
  EXPECT_TRUE(Api::OpenApiDocument() == ReadFile(SKEIN_OPENAPI_FILE, size_t{16} << 20).value_or(""))
      << "docs/openapi.json is stale: run broker/admin/operations/generate.sh SKEINMQD";
}

TEST_F(ApiTest, TheDocumentIsServed) {
  EXPECT_TRUE(Send("GET", "/api/v1/openapi.json").body == Api::OpenApiDocument());
}

TEST_F(ApiTest, ACallerLearnsWhatItMayAsk) {
  Make({.certificates = {{"grafana", Role::kRead}, {"pager", Role::kOperate}}});
  const auto allowed_to = [this](const char* name) {
    request_.certificate = name;
    return ops::Decode<ops::Caller>(Send("GET", "/api/v1/whoami").body).value().allowed;
  };
  EXPECT_EQ(std::ranges::count(allowed_to("grafana"), "GET /api/v1/cluster"), 1);
  EXPECT_EQ(std::ranges::count(allowed_to("grafana"), "POST /api/v1/cluster/rebalance"), 0);
  EXPECT_EQ(std::ranges::count(allowed_to("pager"), "POST /api/v1/cluster/rebalance"), 1);
}

TEST_F(ApiTest, RolesAreLadders) {
  const std::string file = temp_ / "api-role-";
  GateOptions gate;
  for (const Role role : {Role::kRead, Role::kOperate, Role::kAdmin}) {
    const std::string name(NameOf(role));
    std::ofstream(file + name) << name << "-0123456789abcdef\n";
    gate.tokens.push_back({name, role, file + name});
  }
  gate.certificates = {{"grafana", Role::kRead}};
  Make(gate);
  for (const Route& route : api_->router().routes()) {
    if (route.between_nodes) continue;
    for (const Role role : {Role::kRead, Role::kOperate, Role::kAdmin}) {
      request_.authorization = "Bearer " + std::string(NameOf(role)) + "-0123456789abcdef";
      const int status = Send(route.method, route.path).status;
      EXPECT_EQ(status == 403, role < route.role) << route.method << " " << route.path;
      EXPECT_NE(status, 401);
    }
  }
  request_.authorization.clear();
  EXPECT_EQ(Send("GET", "/api/v1/clients").status, 401);
  request_.certificate = "grafana";
  EXPECT_EQ(Send("GET", "/api/v1/clients").status, 200);
  EXPECT_EQ(Send("POST", "/api/v1/publish").status, 403);
  request_.certificate = "somebody else";
  EXPECT_EQ(Send("GET", "/api/v1/clients").status, 401);
  gate.tokens.clear();
  Make(gate);
  EXPECT_EQ(Send("GET", "/api/v1/clients").status, 403) << "a token would not help";
}

TEST_F(ApiTest, HistoryIsToldWhenItIsAskedFor) {
  node_.overview.time = 3'000;
  node_.history.resize(2);
  node_.history[1].time = 2'000;
  node_.history[1].messages_in_total = 7;
  EXPECT_FALSE(Get("/api/v1/overview")["nodes"][0].contains("history"));
  request_.query = {{"history", "true"}};
  const json row = Get("/api/v1/overview")["nodes"][0];
  EXPECT_EQ(row["time"], 3'000);
  ASSERT_EQ(row["history"].size(), 2u);
  EXPECT_EQ(row["history"][1]["time"], 2'000);
  EXPECT_EQ(row["history"][1]["messages_in_total"], 7);
  request_.query = {{"history", "perhaps"}};
  EXPECT_EQ(Send("GET", "/api/v1/overview").status, 400);
}

struct ReadThing : ops::Operation {
  SKEIN_OPERATION(ReadThing, .method = "GET", .path = "/a/{id}");
  using Answer = ops::Bytes;
};

struct RemoveThingPart : ReadThing {
  SKEIN_OPERATION(RemoveThingPart, .method = "DELETE", .path = "/a/{id}/b");
};

TEST(RouterTest, TakesPathsApart) {
  const ApiOptions options;
  Router router(&options);
  const auto none = [](const ApiOptions&, const auto&) { return Response(); };
  router.Add<ReadThing>(&options, none);
  router.Add<RemoveThingPart>(&options, none);
  EXPECT_EQ(router.Find("GET", "/a/x%2fy%").values, Values{"x/y%"});
  EXPECT_NE(router.Find("HEAD", "/a/x").route, nullptr);
  EXPECT_EQ(router.Find("GET", "/a/").route, nullptr);
  EXPECT_EQ(router.Find("GET", "/a/x/").route, nullptr);
  EXPECT_EQ(router.Find("GET", "/a/x/b").route, nullptr);
  EXPECT_EQ(router.Find("GET", "/a/x/b").allow, "DELETE");
  EXPECT_EQ(router.Find("GET", "/").allow, "");
}

}  // namespace
}  // namespace skein::admin
