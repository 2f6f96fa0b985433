// Rules as people type them: what reads as a restriction restricts, or the file is refused.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/access/auth/principal.h"
#include "broker/access/auth/rules_file.h"
#include "tests/unit/access/auth/client.h"

namespace skein::auth {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// "allowed", "denied" or the error.
std::string Judge(const absl::StatusOr<RulesPtr>& rules, const Principal& client,
                  const std::string& topic) {
  if (!rules.ok()) return std::string(rules.status().message());
  return (*rules)->Check(client, kPublish, topic).allowed ? "allowed" : "denied";
}

std::string JudgeAnn(const std::string& rule, Remarks* remarks = nullptr) {
  return Judge(ParseRules("r.yaml", "rules:\n  - " + rule + "\n  - {allow: all}\n", remarks),
               Client("c1", "ann", "10.0.0.1"), "door/ann");
}

TEST(RuleFormsTest, DenialsThatAct) {
  for (const char* rule :
       {"{deny: all, users: [an*]}", "{deny: all, users: ['*']}", "{deny: all, anonymous: False}",
        "{deny: Publish, users: ann}", "{deny: all, users: ['ann ']}",
        "{deny: all, users: ['bob,ann']}", "deny: all\n    users: ann, bob",
        "deny: all\n    clients: c0, c1", "deny: subscribe, publish",
        "deny: all\n    from: 192.0.2.1, 10.0.0.0/8", "deny: all\n    topics: lock/#, door/#",
        "deny: all\n    topics: |\n      door/ann", "{deny: all, topics: ['door/${username}']}",
        "{<<: {deny: all, users: [bob]}, users: [ann]}",
        "{<<: [{users: [ann]}, {deny: all, users: [bob]}]}"})
    EXPECT_EQ(JudgeAnn(rule), "denied") << rule;
  for (const char* rule : {"{deny: all, users: [bo*]}", "{deny: all, anonymous: yes}",
                           "{deny: all, users: ['CN=x,OU=ann']}", "{deny: all, users: ['*.ann']}",
                           "{deny: all, topics: ['door/ann,2']}"})
    EXPECT_EQ(JudgeAnn(rule), "allowed") << rule;
}

TEST(RuleFormsTest, DenialsThatCannotActAreRefused) {
  const std::pair<const char*, const char*> cases[] = {
      {"{deny: all, topics: [door/#]}\nrules:", "r.yaml:3:1: key 'rules' is given twice"},
      {"{<<: {deny: all, users: [ann], users: [bob]}}", "key 'users' is given twice"},
      {"deny: all\n    topics:\n      - door/ann\n        - door/bob", "r.yaml:4:9: a list item"},
      {"deny: all\n    topics:\n      door/ann\n      door/bob", "spans lines"},
      {"deny: all\n    topics: >\n      door/ann\n      door/bob", "spans lines"},
      {"deny: all\n    users: \"ann", "r.yaml:3:12: the quote that begins here is not closed"},
      {"deny: all\n    users: 'ann\n    topics: a'", "r.yaml:3:12: the quote"},
      {"deny: all\n    users: !ann x", "YAML tags"},
      {"deny: all\n    topics:\n      - #", "in quotes"},
      {"deny: all\n\tusers: ann", "r.yaml:3:1: the line is indented with a tab"},
      {"&r {<<: *r, deny: all}", "inside of its own anchor"},
      {"{deny: all, users: ['']}", "an entry is empty"},
      {"{allow: all, users: ['']}", "an entry is empty"},
      {"{deny: all, users: ['*nn']}", "no wildcard"},
      {"{deny: all, clients: ['c*1']}", "no wildcard"},
      {"{deny: all, users: ['{{ user }}']}", "unknown placeholder '{{ user }}'"},
      {"{deny: all, users: [ann], anonymous: true}", "no client is anonymous and"},
      {"{deny: all, users: [\u201Cann\u201D]}", "has quotes"},
      {"{deny: all, users: [ann\u00A0]}", "invisible"},
      {"{deny: all, users: [J\xFCrgen]}", "not UTF-8"},
      {"{deny: all, topics: [door/*]}", "'*', which is no wildcard"},
      {"{deny: all, topics: [door/%U]}", "unknown placeholder '%U'"},
      {"{deny: all, topics: ['door/{username}']}", "unknown placeholder"},
      {"{allow: all, topics: ['door/${user}']}", "unknown placeholder '${user}'"},
      {"{deny: all, topics: [door/%u], literal: true}", "literal rule does not replace"},
      {"{deny: publish, topics: [door/#], literal: true}", "compared as text"},
      {"{deny: all, literal: true}", "'literal' needs 'topics'"}};
  for (const auto& [rule, error] : cases)
    EXPECT_THAT(JudgeAnn(rule), HasSubstr(error)) << rule;
}

TEST(RuleFormsTest, ANameMayBeAPartOfALevel) {
  const auto rules =
      ParseRules("r.yaml", "rules: [{deny: all, topics: [door-%u/#]}, {allow: all}]");
  EXPECT_EQ(Judge(rules, Client("c", "ann"), "door-ann/1"), "denied");
  EXPECT_EQ(Judge(rules, Client("c", "ann"), "door-bob/1"), "allowed");
}

TEST(RuleFormsTest, AGrantIsNeverWidenedByAGuess) {
  Remarks remarks;
  const auto rules = ParseRules("r.yaml", "rules:\n- allow: all\n  users: Doe, John\n", &remarks);
  EXPECT_EQ(Judge(rules, Client("c", "Doe, John"), "a"), "allowed");
  EXPECT_EQ(Judge(rules, Client("c", "John"), "a"), "denied");
  EXPECT_THAT(remarks.warnings, ElementsAre(HasSubstr("r.yaml:3: 'Doe, John' is one entry")));
  for (const char* named : {"anonymous: false", "users: ['*']"}) {
    const auto some = ParseRules("r.yaml", std::string("rules: [{allow: all, ") + named + "}]");
    EXPECT_EQ(Judge(some, Client("c"), "a"), "denied");
    EXPECT_EQ(Judge(some, Client("c", "ann"), "a"), "allowed");
  }
}

TEST(RuleFormsTest, OnlyADenialWithoutEffectIsWarnedOf) {
  for (const char* rule : {"{deny: all, users: [an*]}", "{deny: all, anonymous: false}",
                           "{deny: all, topics: ['door/${clientid}']}"}) {
    Remarks remarks;
    JudgeAnn(rule, &remarks);
    EXPECT_THAT(remarks.warnings, IsEmpty()) << rule;
  }
  Remarks remarks;
  JudgeAnn("{allow: all, topics: ['#']}\n  - {deny: all, topics: [door/#]}", &remarks);
  EXPECT_THAT(remarks.warnings, ElementsAre(HasSubstr("r.yaml:3: an earlier rule allows")));
}

TEST(RuleFormsTest, AnAclFileDecidesAsInMosquitto) {
  struct Case {
    const char* acl;
    Principal client;
    const char* topic;
    const char* verdict;
  };
  const Case cases[] = {
      {"pattern deny a\nuser ann\ntopic readwrite #", Client("c", "ann"), "a", "allowed"},
      {"pattern #\nuser ann\ntopic deny a", Client("c", "ann"), "a", "denied"},
      {"pattern write dev-%c/#", Client("c1"), "dev-c1/t", "allowed"},
      {"pattern write dev-%c/#", Client("c1"), "dev-c12/t", "denied"},
      {"pattern write %u-%c", Client("c", "ann"), "ann-c", "allowed"},
      {"pattern write x%u", Client("c"), "x", "denied"},
      {"topic d/%u", Client("c"), "d/%u", "allowed"},
      {"user ann\ntopic d/%u", Client("c", "ann"), "d/ann", "denied"},
      {"user an*\ntopic a", Client("c", "ann"), "a", "denied"},
      {"topic read $share/g/a\ntopic a", Client("c"), "a", "allowed"},
      {"pattern a", Client("c+"), "a", "denied"},
      {"pattern #\npattern deny d/%u", Client("c"), "d/x", "allowed"},
      {"pattern #\npattern deny d/%c/key", Client("hall/1"), "d/hall/1/key", "denied"},
      {"topic $SYSTEM/#", Client("c"), "$SYSTEM/a", "denied"},
      {"\xEF\xBB\xBFtopic a\r\n", Client("c"), "a", "allowed"},
      {"topic #\ntopic Deny door/#", Client("c"), "door/1", "acl:2: unknown access 'Deny'"},
      {"rules:\n", Client("c"), "a", "acl:1: this is YAML"}};
  for (const Case& each : cases) {
    EXPECT_THAT(Judge(ParseMosquittoRules("acl", each.acl), each.client, each.topic),
                HasSubstr(each.verdict))
        << each.acl;
  }
}

TEST(RuleFormsTest, UselessLinesOfAnAclFileAreWarnedOf) {
  for (const char* line : {"topic d/%u", "topic read $share/g/a", "topic deny", "topic deny \"a\"",
                           "topic deny door/*", "pattern deny d/${username}", "user ann # admin"}) {
    Remarks remarks;
    EXPECT_TRUE(ParseMosquittoRules("acl", std::string("\n") + line, &remarks).ok()) << line;
    EXPECT_THAT(remarks.warnings, ElementsAre(HasSubstr("acl:2: "))) << line;
  }
}

}  // namespace
}  // namespace skein::auth
