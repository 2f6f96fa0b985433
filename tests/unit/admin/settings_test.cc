// How the nodes' answers about bans, settings and backups merge.
#include <gmock/gmock.h>

#include <nlohmann/json.hpp>

#include "broker/admin/api.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

using nlohmann::json;
using ::testing::HasSubstr;

class SettingsApiTest : public testing::Test {
 protected:
  SettingsApiTest() {
    node_.cluster.node = "a";
    node_.table = {{{4, 0}, {0}}, {{10, 0}, {0}}};
  }

  Response Send(const std::string& method, const std::string& path, const std::string& body = "") {
    request_.method = method;
    request_.path = "/api/v1/" + path;
    request_.body = body;
    return api_.Handle(request_);
  }
  json Ask(const std::string& method, const std::string& path, const std::string& body = "") {
    return json::parse(Send(method, path, body).body);
  }

  FakeNode node_;
  FakeSettings settings_;
  FakePeers peers_;
  NullLogger log_;
  Request request_;
  Api api_{{.gate = {.listen_host = "127.0.0.1"},
            .node = &node_,
            .settings = &settings_,
            .peers = &peers_,
            .log = &log_}};
};

TEST_F(SettingsApiTest, ABanOfAllNodesIsListedOnce) {
  const json shared = Ask("POST", "bans", R"({"user_name": "u", "address": null, "other": 1})");
  EXPECT_EQ(shared, json::parse(R"({"client_id": null, "user_name": "u", "address": null,
                                    "until": null, "note": "", "source": "operator",
                                    "node": null})"));
  json flapping = shared;
  flapping.update({{"source", "flapping"}, {"node", "b"}});
  peers_.answers = {{{"b", {200, json{{"bans", {shared, flapping}}}.dump()}}}, {"c"}};
  EXPECT_EQ(Ask("GET", "bans"), (json{{"bans", {shared, flapping}}, {"silent_nodes", {"c"}}}));
}

TEST_F(SettingsApiTest, AWrongRequestIsToldWhatIsAllowed) {
  const auto error = [this](const std::string& path, const std::string& body) {
    return Ask("POST", path, body).value("error", "");
  };
  for (const char* body : {"", R"({"client_id": 1})", R"({"client_id": "a", "address": "::1"})"})
    EXPECT_EQ(error("bans", body), "one of client_id, user_name and address is needed");
  EXPECT_EQ(error("bans", R"({"client_id": "a", "seconds": 1, "until": null})"),
            "seconds: either this or until");
  EXPECT_EQ(error("bans", R"({"client_id": "a", "until": "2001-01-01T00:00:00Z"})"),
            "until: it is over");
  EXPECT_EQ(error("authentication/db/recheck", R"({"user": "u"})"),
            "user: allowed: texts in user_name");
  EXPECT_EQ(error("authentication/db/try", R"({"tenant": 1})"),
            "tenant: allowed: texts in user_name, client_id, cert_common_name, tenant");
  EXPECT_EQ(error("backup", R"({"step": "pause"})"), "name: of the backup, a text");
}

TEST_F(SettingsApiTest, WhatIsDoneOnAllNodesTellsWhoHasNot) {
  peers_.answers.answers = {{"b", {409, R"({"reloaded": false, "error": "line 3"})", {}}}};
  const Response response = Send("POST", "config/reload");
  EXPECT_EQ(response.status, 409);
  const json answer = json::parse(response.body);
  EXPECT_EQ(answer["nodes"][0], json::parse(R"({"node": "a", "error": null, "reloaded": true})"));
  EXPECT_EQ(answer["nodes"][1]["error"], "line 3");
  EXPECT_EQ(Send("GET", "config").status, 200);
  request_.query = {{"node", "b"}};
  EXPECT_EQ(Send("GET", "config").status, 409) << "as that node answers";
  request_.query = {{"node", "x"}};
  EXPECT_EQ(Send("GET", "config").status, 404);
}

TEST_F(SettingsApiTest, AReloadThatFailsHereIsAConflict) {
  settings_.reload = absl::UnavailableError("no answer");
  EXPECT_EQ(Send("POST", "config/reload").status, 409);
  EXPECT_EQ(Ask("POST", "config/reload")["silent_nodes"], json({"a"}));
}

TEST_F(SettingsApiTest, AReloadNamesTheSettingsThatDiffer) {
  settings_.digests = {{"key", "1"}};
  peers_.answers.answers = {{"b", {200, R"({"reloaded": true, "settings": {"key": "1"}})"}}};
  EXPECT_FALSE(Ask("POST", "config/reload").contains("differing_settings"));
  peers_.answers.answers = {{"b", {200, R"({"reloaded": true, "settings": {"key": "2"}})"}}};
  EXPECT_EQ(Ask("POST", "config/reload")["differing_settings"],
            json::parse(R"([{"key": "key", "nodes": [["a"], ["b"]]}])"));
}

TEST_F(SettingsApiTest, EachNodeTellsItsLogLevel) {
  peers_.answers = {{{"b", {200, R"({"level": "warn"})"}}}, {"c"}};
  EXPECT_EQ(Send("PUT", "log-level", R"({"level": "debug"})").body,
            R"({"level":"debug","nodes":[{"node":"a","error":null,"level":"debug"},)"
            R"({"node":"b","error":null,"level":"warn"}],"silent_nodes":["c"]})"
            "\n");
  EXPECT_EQ(settings_.level, LogLevel::kDebug);
  request_.from_node = true;
  EXPECT_EQ(Ask("GET", "log-level"), (json{{"level", "debug"}}));
}

TEST_F(SettingsApiTest, ABackupThatIsNotOneMomentHasAWarning) {
  const auto warning = [this](const PeerAnswers& answers) {
    peers_.answers = answers;
    return Ask("POST", "backup", R"({"name":"n"})").value("warning", "");
  };
  EXPECT_EQ(warning({{{"b", {200, R"({"epochs":14})"}}}, {}}), "");
  EXPECT_THAT(warning({{{"b", {200, R"({"epochs":15})"}}}, {}}),
              HasSubstr("partitions were moving"));
  EXPECT_THAT(warning({{{"b", {400, "{}"}}}, {}}), HasSubstr("can be missing"));
  EXPECT_EQ(peers_.asked.back().body, R"({"name":"n"})");
  EXPECT_THAT(warning({{}, {"b"}}), HasSubstr("did not answer"));
}

TEST_F(SettingsApiTest, ABackupThatOneNodeRefusesIsDoneOnNone) {
  peers_.answers.answers = {{"b", {409, R"({"done": false, "error": "full"})"}}};
  const Response response = Send("POST", "backup", R"({"name": "n"})");
  EXPECT_EQ(response.status, 409);
  EXPECT_EQ(json::parse(response.body)["nodes"],
            json::parse(R"([{"node": "a", "error": null, "done": false},
                            {"node": "b", "error": "full", "done": false}])"));
  const json step = json::parse(peers_.asked.at(0).body);
  EXPECT_EQ(step["backup"], "n");
  EXPECT_FALSE(step.contains("name"));
}

TEST_F(SettingsApiTest, ALeaderAsksForOneStepOfABackupOrForAll) {
  request_.from_node = true;
  EXPECT_EQ(Ask("POST", "backup", R"({"step": "pause", "id": 1})"), (json{{"epochs", 14}}));
  EXPECT_EQ(Send("POST", "backup", R"({"step": "other"})").status, 400);
  EXPECT_EQ(Ask("POST", "backup", R"({"name": "n"})")["path"], "/b");
  EXPECT_TRUE(peers_.asked.empty());
}

}  // namespace
}  // namespace skein::admin
