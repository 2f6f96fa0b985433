// What the admin API asks the other nodes about definitions, and how their answers merge.
#include "broker/admin/operations/definitions.h"

#include <gmock/gmock.h>

#include "broker/access/users/directory.h"
#include "broker/admin/api.h"
#include "broker/server/definitions/keeper.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

class ConnectorsElsewhere final : public connectors::Control {
 public:
  std::vector<connectors::Status> List() const override { return {}; }
  absl::StatusOr<uint64_t> Carry(const std::string&, connectors::Order) override {
    return absl::NotFoundError("not here");
  }
  absl::Status CarryOne(const std::string&, connectors::Order,
                        const connectors::StoredLetter&) override {
    return absl::NotFoundError("not here");
  }
  absl::StatusOr<connectors::Trial> Try(const std::string&, mqtt::MessagePtr) override {
    return absl::NotFoundError("not here");
  }
};

class DefinitionsApiTest : public testing::Test {
 protected:
  DefinitionsApiTest() { node_.cluster.node = "a"; }

  FakeNode node_;
  FakePeers peers_;
  NullLogger log_;
  ConnectorsElsewhere connectors_;
  catalog::Catalog catalog_;
  users::Directory users_{&catalog_, {}};
  definitions::Keeper keeper_{&catalog_, config::Config(), &log_};
  Api api_{{.gate = {.listen_host = "127.0.0.1"},
            .node = &node_,
            .peers = &peers_,
            .log = &log_,
            .connectors = &connectors_,
            .users = &users_,
            .definitions = &keeper_}};
};

TEST_F(DefinitionsApiTest, ANodeOfAnOlderReleaseIsSilent) {
  peers_.answers.answers = {{"b", Respond(200, ops::ListDefinitions::Part{.revision = 4})},
                            {"older", Fail(404, "there is nothing here")}};
  EXPECT_EQ(api_.Handle(ops::RequestOf<ops::ListDefinitions>()).body,
            R"({"revision":0,"definitions":[],"targets":[],"nodes":[{"node":"a","revision":0},)"
            R"({"node":"b","revision":4}],"silent_nodes":["older"]})"
            "\n");
}

TEST_F(DefinitionsApiTest, AnotherNodeLearnsTheProgress) {
  Request request = ops::RequestOf<ops::ListDefinitions>();
  request.from_node = true;
  EXPECT_EQ(api_.Handle(request).body,
            "{\"revision\":0,\"on_shards\":0,\"errors\":{},\"subscribed\":[]}\n");
}

TEST_F(DefinitionsApiTest, AnotherNodesDeleteOnlyEndsSessions) {
  Request request = ops::RequestOf<ops::EndDefinitionSessions>({"queues", "jobs"});
  request.from_node = true;
  EXPECT_EQ(api_.Handle(request).body, "{\"deleted\":false}\n");
}

TEST_F(DefinitionsApiTest, AConnectorIsPausedOnTheNodeThatRunsIt) {
  peers_.answers.answers = {{"b", {200, R"({"dead_letters":0})"}}};
  EXPECT_EQ(api_.Handle(ops::RequestOf<ops::PauseDefinition>({"connectors", "hook"})).body,
            "{\"changes\":[],\"warnings\":[]}\n");
  EXPECT_EQ(peers_.asked.at(0).path, "/api/v1/connectors/hook/pause");
}

}  // namespace
}  // namespace skein::admin
