// What an operator is told about a faulty client, and when a problem is over.
#include "broker/shard/inspect/diagnosis.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "broker/access/auth/access_rules.h"
#include "broker/shard/inspect/evidence_scan.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::inspect {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

template <typename Scan>
auto ScanToEnd(Scan scan, const ShardState& state) {
  while (!scan.Step(state)) {
  }
  return scan.Take();
}

// "KIND: TEXT" of each problem, by the evidence of all nodes.
std::vector<std::string> Diagnosed(Transcript* t, const std::string& client_id) {
  Evidence evidence;
  for (ShardId shard = 0; shard < t->node().shards(); ++shard)
    evidence.Merge(ScanToEnd(EvidenceScan({client_id}), t->node().core(shard).state())[client_id]);
  std::vector<std::string> lines;
  for (const Problem& problem : Diagnose(evidence))
    lines.push_back(std::string(kProblemNames[static_cast<size_t>(problem.kind)]) + ": " +
                    problem.text);
  return lines;
}

ClientIds Suspected(Transcript* t) {
  return ScanToEnd(SuspectScan(SuspectQuery()), t->node().core().state());
}

void ForbidTopics(Transcript* t, const std::string& filter) {
  auth::Rule rule;
  rule.allow = false;
  rule.actions = auth::kAllActions;
  rule.filters = {filter};
  rule.source = "acl:7";
  auto rules = std::make_shared<auth::AccessRules>(true);
  ASSERT_TRUE(rules->Add(rule).ok());
  t->node().SetRules(rules);
  t->node().Settle();
}

TEST(DiagnosisTest, ADeniedSubscriptionIsAProblemUntilItIsGranted) {
  Transcript t;
  ForbidTopics(&t, "no/#");
  t.Play(R"(
    a> connect id=a keepalive=0
    a< connack
    a> subscribe 1 ok no/+
    a< suback 1 0x00 0x87
    wait 7200000
  )");
  EXPECT_THAT(Diagnosed(&t, "a"),
              ElementsAre("subscribe_denied: Its subscription to 'no/+' was denied (acl:7)."));
  ForbidTopics(&t, "other");
  EXPECT_THAT(Diagnosed(&t, "a"), ElementsAre(HasSubstr("has to subscribe again")));
  t.Play("a> subscribe 2 no/+\n a< suback 2 0x00");
  EXPECT_THAT(Diagnosed(&t, "a"), IsEmpty());
  ForbidTopics(&t, "ok");
  EXPECT_THAT(Diagnosed(&t, "a"), ElementsAre(HasSubstr("'ok' was denied")));
  ForbidTopics(&t, "other");
  EXPECT_THAT(Diagnosed(&t, "a"), IsEmpty());
}

TEST(DiagnosisTest, ManyDeniedPublishesMakeFewEventsAndEndWithTheRule) {
  Transcript t;
  ForbidTopics(&t, "no/#");
  t.Play("a> connect id=a\n a< connack");
  for (int i = 0; i < 50; ++i)
    t.Play("a> publish - no/" + std::to_string(i) + " m");
  EXPECT_EQ(t.node().core().state().diagnostics.events.events().size(), 1 + IncidentLog::kSubjects);
  EXPECT_THAT(Diagnosed(&t, "a"), ElementsAre(HasSubstr("publish to 'no/0' was denied (acl:7)")));
  ForbidTopics(&t, "other");
  EXPECT_THAT(Diagnosed(&t, "a"), IsEmpty());
}

TEST(DiagnosisTest, ALimitThatDeniesASubscriptionIsNamed) {
  NodeOptions options;
  options.limits.max_subscriptions_per_session = 1;
  Transcript t(options);
  t.Play("a> connect id=a\n a< connack\n a> subscribe 1 x y\n a< suback 1 0x00 0x97");
  EXPECT_THAT(Diagnosed(&t, "a"),
              ElementsAre(HasSubstr("'y' was denied (limits.max_subscriptions_per_session)")));
}

TEST(DiagnosisTest, AWindowIsStalledOnlyWithoutProgress) {
  Transcript t;
  t.Play(R"(
    a> connect id=a rm=1 keepalive=0
    a< connack
    a> subscribe 1 t q1
    a< suback 1 0x01
    wait 60000
    p> connect id=p keepalive=0
    p< connack
    p> publish 1 t m q1
    p< puback 1
    a< publish t m q1 #1
    p> publish 2 t m q1
    p< puback 2
    wait 9000
  )");
  EXPECT_THAT(Diagnosed(&t, "a"), IsEmpty());
  t.Play("wait 1000");
  EXPECT_THAT(Diagnosed(&t, "a"), ElementsAre(HasSubstr("for 10 seconds (1 in flight, 1 queued)")));
  EXPECT_THAT(Suspected(&t), ElementsAre("a"));
  t.Play("a> puback 1\n a< publish t m q1 #2");
  EXPECT_THAT(Diagnosed(&t, "a"), IsEmpty());
}

TEST(DiagnosisTest, AMessageThatIsTooLargeForTheClientIsADrop) {
  Transcript t;
  t.Play(R"(
    a> connect id=a max=100
    a< connack
    a> subscribe 1 t
    a< suback 1 0x00
    a> publish - t bytes:200
    a> publish - t bytes:200
    a> publish - nobody m
  )");
  EXPECT_THAT(Diagnosed(&t, "a"),
              ElementsAre(HasSubstr("dropped 2 messages for it (it is larger")));
}

TEST(DiagnosisTest, AConnectionForEachReadingIsNoLoopUnlessItBreaks) {
  Transcript t;
  for (size_t i = 0; i < Incident::kEnds; ++i) {
    EXPECT_THAT(Diagnosed(&t, "b"), IsEmpty());
    t.Play(R"(
      a> connect id=a
      a< connack
      a> disconnect
      a< closed
      b> connect id=b
      b< connack
      b drops
      wait 20000
    )");
  }
  EXPECT_THAT(Diagnosed(&t, "a"), IsEmpty());
  EXPECT_THAT(Diagnosed(&t, "b"), ElementsAre(HasSubstr("5 connections ended within 80 seconds")));
  t.Play("wait 300000");
  EXPECT_THAT(Diagnosed(&t, "b"), IsEmpty());
}

TEST(IncidentLogTest, InventedNamesPushOutNoOtherClient) {
  IncidentLog log;
  EventLog events(nullptr);
  const auto note = [&](ProblemKind kind, const std::string& id, const std::string& user,
                        const std::string& address, const std::string& reason) {
    log.Count(1, kind, id).event =
        events.Add(1, EventKind::kRefused, id, "", address, reason, user);
  };
  note(ProblemKind::kTakeover, "kind", "noisy", "192.0.2.1:1", "wrong password");
  note(ProblemKind::kLoginRefused, "user", "ann", "192.0.2.1:2", "wrong password");
  note(ProblemKind::kLoginRefused, "host", "noisy", "192.0.2.2:3", "unknown user 'noisy'");
  for (size_t i = 0; i < IncidentLog::kMaxIncidents; ++i) {
    const std::string n = std::to_string(i);
    note(ProblemKind::kLoginRefused, "a" + n, "noisy", "192.0.2.1:" + n, "wrong password");
    note(ProblemKind::kLoginRefused, "b" + n, n, "192.0.2.1:" + n, "unknown user '" + n + "'");
  }
  EXPECT_LE(log.All().size(), IncidentLog::kMaxIncidents);
  for (const char* const client_id : {"kind", "user", "host"})
    EXPECT_EQ(log.Of(client_id).size(), 1u) << client_id;
}

TEST(DiagnosisTest, ThrottlingIsOverAfterFiveMinutesAndDeadLettersAfterAnHour) {
  const auto problems_at = [](TimeMs now) {
    return Diagnose(
        {.now = now, .incidents = {{ProblemKind::kThrottled, 1}, {ProblemKind::kDeadLetter, 1}}});
  };
  EXPECT_EQ(problems_at(300'000).size(), 2u);
  ASSERT_EQ(problems_at(300'001).size(), 1u);
  EXPECT_EQ(problems_at(300'001)[0].kind, ProblemKind::kDeadLetter);
  EXPECT_TRUE(problems_at(Incident::kLifeMs + 1).empty());
}

TEST(CommandLogTest, OnlyAnotherClientPushesOutAClient) {
  CommandLog log(2);
  log.Add("quiet", {});
  for (int i = 0; i < 100; ++i)
    log.Add("busy", {});
  EXPECT_EQ(log.Of("quiet").size(), 1u);
  EXPECT_EQ(log.Of("busy").size(), CommandLog::kCommands);
  log.Add("third", {});
  EXPECT_TRUE(log.Of("quiet").empty());
  EXPECT_FALSE(log.Of("busy").empty());
}

TEST(ClientSearchTest, AnAddressMatchesByRangeOrByItsBeginning) {
  for (const char* const text : {"192.0.2.71", "192.0.", "192.0.2.0/24", "192.0.2.71:50"}) {
    EXPECT_TRUE(ClientSearch(text).MayMatchHost("192.0.2.71")) << text;
    EXPECT_TRUE(ClientSearch(text).MatchesAddress("192.0.2.71:50")) << text;
  }
  for (const char* const text : {"192.0.2.7", "192", "192.0.3.0/24", "192.0.2.71:6", ""})
    EXPECT_FALSE(ClientSearch(text).MatchesAddress("192.0.2.71:50")) << text;
  for (const char* const text : {"2001:DB8:0::7", "2001:db8:", "2001:db8::/32", "[2001:db8::7]:50"})
    EXPECT_TRUE(ClientSearch(text).MatchesAddress("[2001:db8::7]:50")) << text;
}

}  // namespace
}  // namespace skein::shard::inspect
