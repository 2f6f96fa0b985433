// A denial denies the same in credentials, in an import and in a role.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/principal.h"
#include "broker/access/users/import/read.h"
#include "broker/access/users/user_json.h"

namespace skein::users {
namespace {

// Lists what the rules deny on the topic: Publish, Retain, Subscribe.
std::string DeniedBy(const auth::AccessRules& rules, const char* topic) {
  const auto letter = [&](auth::Action action, const char* text) -> std::string {
    return rules.Check({"id", "ann"}, action, topic).allowed ? "" : text;
  };
  return letter(auth::kPublish, "P") + letter(auth::kRetain, "R") + letter(auth::kSubscribe, "S");
}

std::string DeniedBy(const Role& role, const char* topic) {
  auth::AccessRules rules(true);
  for (const auth::Rule& rule : role.rules)
    EXPECT_TRUE(rules.Add(rule).ok());
  return DeniedBy(rules, topic);
}

nlohmann::json DenialBeforeGrant(const char* action, const char* filter,
                                 const nlohmann::json& retain = "all") {
  return {{{"permission", "deny"}, {"action", action}, {"topic", filter}, {"retain", retain}},
          {{"permission", "allow"}, {"action", "all"}, {"topic", "#"}}};
}

Role ImportedFromEmqx(const nlohmann::json& rules) {
  ImportSettings settings;
  settings.emqx_rules = {{"rules", R"({"rules": )" + rules.dump() + "}"}};
  return ReadUsers({"f", "name,password\nann,pw"}, settings).roles().at("emqx-all");
}

TEST(DenialsTest, RetainLimitsOnlyPublishing) {
  for (const nlohmann::json& retain : nlohmann::json::array({true, 1, "true", "1"})) {
    for (const auto& [action, denied] :
         {std::pair("all", "RS"), {"subscribe", "S"}, {"publish", "R"}}) {
      const nlohmann::json rules = DenialBeforeGrant(action, "keys/#", retain);
      EXPECT_EQ(DeniedBy(*auth::RulesOfClaim(rules).value(), "keys/a"), denied) << rules;
      EXPECT_EQ(DeniedBy(ImportedFromEmqx(rules), "keys/a"), denied) << rules;
    }
  }
}

TEST(DenialsTest, EverySourceDeniesAllReadings) {
  for (const auto& [filter, topic] : {std::pair("fleet/keys ", "fleet/keys"),
                                      {" fleet/#", "fleet/keys"},
                                      {"fleet/# ", "fleet/keys"},
                                      {"site-${username}/#", "site-ann/keys"},
                                      {"%u.%c", "ann.id"},
                                      {"${username}/keys ", "ann/keys"},
                                      {"a/b, fleet/keys", "fleet/keys"},
                                      {"+/keys ", "fleet/keys "},
                                      {"+/b,c/d", "a/b,c/d"}}) {
    SCOPED_TRACE(filter);
    const nlohmann::json rules = DenialBeforeGrant("all", filter);
    EXPECT_EQ(DeniedBy(*auth::RulesOfClaim(rules).value(), topic), "PRS");
    EXPECT_EQ(DeniedBy(*auth::RulesOfClaim(rules).value(), "open"), "");
    EXPECT_EQ(DeniedBy(ImportedFromEmqx(rules), topic), "PRS");
    const Json list = Json::array({{{"deny", "all"}, {"topics", filter}}});
    for (const Json& form : {list, Json(list.dump())}) {  // JSON, and YAML as a text
      Role role{"r"};
      ASSERT_TRUE(ReadRole({{"rules", form}}, {}, &role).ok());
      EXPECT_EQ(DeniedBy(role, topic), "PRS");
    }
  }
}

TEST(DenialsTest, AGrantMeansTheSameInCredentialsAndInAnImport) {
  const nlohmann::json list = nlohmann::json::parse(R"([
      {"permission": "allow", "action": "all", "topics": ["d-${clientid}/#", "%u"], "qos": "0,1,2"},
      {"permission": "allow", "action": "all", "topic": "slow", "qos": 0},
      {"permission": "allow", "action": "subscribe", "topic": "$share/g/jobs", "retain": null}])");
  auth::AccessRules imported(false);
  for (const auth::Rule& rule : ImportedFromEmqx(list).rules)
    ASSERT_TRUE(imported.Add(rule).ok());
  const auth::RulesPtr claimed = auth::RulesOfClaim(list).value();
  for (const auth::AccessRules* const rules : {&std::as_const(imported), claimed.get()}) {
    EXPECT_EQ(DeniedBy(*rules, "d-id/a") + DeniedBy(*rules, "ann"), "");
    EXPECT_EQ(DeniedBy(*rules, "slow") + DeniedBy(*rules, "jobs"), "PRSPRS");
    EXPECT_TRUE(rules->Check({"id", "ann"}, auth::kShare, "jobs", "jobs", "g").allowed);
    EXPECT_FALSE(rules->Check({"id", "ann"}, auth::kShare, "jobs", "jobs", "h").allowed);
  }
}

TEST(DenialsTest, BlanksAroundALiteralTopic) {
  for (const char* const filter : {"eq keys ", " eq keys", "eq  keys"}) {
    const nlohmann::json rules = DenialBeforeGrant("all", filter);
    EXPECT_EQ(DeniedBy(*auth::RulesOfClaim(rules).value(), "keys"), "PRS") << filter;
    EXPECT_EQ(DeniedBy(ImportedFromEmqx(rules), "keys"), "PRS") << filter;
  }
}

TEST(DenialsTest, ABlankInDynamicSecurity) {
  const Import import = ReadUsers({"f", R"({"clients": [], "roles": [{"rolename": "r",
      "acls": [{"acltype": "publishClientSend", "topic": "keys "}]}]})"},
                                  {});
  EXPECT_EQ(DeniedBy(import.roles().at("r"), "keys"), "PR");
}

TEST(DenialsTest, ADoubtfulDenialRefusesALoginAndDeniesMoreInAnImport) {
  for (const nlohmann::json& rules :
       {DenialBeforeGrant("all", "keys/#/a"), DenialBeforeGrant("all", "ke*"),
        DenialBeforeGrant("all", "keys", false), DenialBeforeGrant("all", "keys", "maybe")}) {
    EXPECT_FALSE(auth::RulesOfClaim(rules).ok()) << rules;
    EXPECT_EQ(DeniedBy(ImportedFromEmqx(rules), "keys"), "PRS") << rules;
  }
}

TEST(DenialsTest, ADoubtfulDenialFromAnOlderNodeLeavesNoRights) {
  const nlohmann::json rules = DenialBeforeGrant("all", " ");
  EXPECT_FALSE(auth::RulesOfClaim(rules).ok());
  EXPECT_EQ(DeniedBy(*auth::RulesOfClaimText(rules.dump()).value(), "open"), "PRS");
}

}  // namespace
}  // namespace skein::users
