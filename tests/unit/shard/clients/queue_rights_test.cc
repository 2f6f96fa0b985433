// Who may take the jobs of a declared queue.
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/rules_file.h"
#include "tests/unit/shard/queue_scene.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

constexpr char kReadersAndAWorker[] = R"(rules:
  - {allow: [subscribe, share], users: [worker], groups: [jobs], topics: [fleet/+/job]}
  - {allow: [publish, subscribe, share], topics: [fleet/#]})";

NodeOptions WithJobs() {
  NodeOptions options;
  options.queues = {{"jobs", "fleet/+/job"}};
  return options;
}

// Each of these clients may read the jobs' topics, and join any other group.
void ExpectAnswerToWorker(Transcript* t, const std::string& user, const std::string& code) {
  t->Play("w> connect user=" + user + R"(
    w< connack
    w> subscribe 1 $share/jobs/fleet/+/job $queue/jobs fleet/+/job $share/other/fleet/+/job
    w< suback 1 )" +
          code + " " + code + " 0x00 0x00");
}

TEST(QueueRightsTest, ARuleFileHasToNameTheQueueOrAllowAll) {
  const std::string reader = "{allow: [subscribe, share], topics: [fleet/#]}";
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"rules: [" + reader + "]", "0x87"},
      {"default: allow", "0x87"},
      {"rules: [" + reader + ", {allow: share, groups: [mail]}]", "0x87"},
      {"rules: [" + reader + ", {allow: all, topics: [mail/#]}]", "0x87"},
      {"rules: [{deny: share, groups: [jobs]}, {allow: all}]", "0x87"},
      {"rules: [" + reader + ", {allow: share, groups: [jobs]}]", "0x00"},
      {"rules: [" + reader + ", {allow: share, groups: [job*]}]", "0x00"},
      {"rules: [{allow: all, topics: [fleet/#]}]", "0x00"}};
  for (const auto& [yaml, code] : cases) {
    SCOPED_TRACE(yaml);
    Transcript t(WithJobs());
    t.node().SetRules(*auth::ParseRules("acl.yaml", yaml));
    ExpectAnswerToWorker(&t, "ann", code);
  }
}

TEST(QueueRightsTest, AnAclFileNeedsReadwrite) {
  for (const auto& [access, code] : {std::pair("read", "0x87"), std::pair("readwrite", "0x00")}) {
    Transcript t(WithJobs());
    const std::string lines = std::string("user ann\ntopic ") + access + " fleet/#";
    t.node().SetRules(*auth::ParseMosquittoRules("acl", lines));
    ExpectAnswerToWorker(&t, "ann", code);
  }
}

TEST(QueueRightsTest, ATokenHasToNameTheQueueOrAllowAll) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"({"sub": ["fleet/#"]})", "0x87"},
      {R"({"sub": ["fleet/#", "$share/jobs/fleet/+/job"]})", "0x00"},
      {R"({"all": ["fleet/#"]})", "0x00"}};
  for (const auto& [acl, code] : cases) {
    SCOPED_TRACE(acl);
    Transcript t(WithJobs());
    t.node().authenticator().token_rules = *auth::RulesOfClaimText(acl);
    ExpectAnswerToWorker(&t, "token", code);
  }
}

TEST(QueueRightsTest, ASuperuserAndAClientWithoutRulesNeedNoGrant) {
  Transcript open(WithJobs());
  ExpectAnswerToWorker(&open, "ann", "0x00");
  Transcript closed(WithJobs());
  closed.node().SetRules(*auth::ParseRules("acl.yaml", "default: deny"));
  ExpectAnswerToWorker(&closed, "root", "0x00");
}

TEST(QueueRightsTest, AReaderThatJoinedBeforeTheQueueWasDeclaredGetsNoneOfItsJobs) {
  for (const bool connected : {true, false}) {
    QueueScene scene(NodeOptions{});
    scene.node().SetRules(*auth::ParseRules("acl.yaml", kReadersAndAWorker));
    scene.Listen({"viewer", "$share/jobs/fleet/+/job", 0, "viewer"});
    if (!connected) scene.Leave("viewer");
    scene.node().Redefine([](Definitions* all) { all->queues = WithJobs().queues; });
    scene.node().Advance(1'000);
    EXPECT_EQ(scene.Publish({"fleet/a/job", 20}), Numbers(1, 20));
    if (!connected) scene.node().Crash();
    EXPECT_EQ(scene.Drain("viewer"), std::vector<int>());
    scene.Listen({"worker", "$share/jobs/fleet/+/job", 0, "worker"});
    scene.node().Advance(groups::kPollMs);
    EXPECT_EQ(scene.Drain("worker"), Numbers(1, 20));
  }
}

}  // namespace
}  // namespace skein::shard::clients
