// Hashes, dates and rules as other programs write them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/expiry.h"
#include "broker/access/auth/password_hash.h"
#include "broker/access/auth/principal.h"

namespace skein::auth {
namespace {

using nlohmann::json;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(ForeignFormsTest, Hashes) {
  const std::string hashes_of_secret[] = {
      "pbkdf2_sha256$1000$saltsaltsalt$sVaWem31qy3rw+Ldi3plA/XzhMSNi9/XHnnD1Ytj05o=",
      "pbkdf2_sha1$1000$saltsaltsalt$KoeIRlhBTyFrU8q8BApSMIIhObk=",
      // NOLINTNEXTLINE(bugprone-suspicious-missing-comma): one hash on two lines
      "scrypt$16$saltsaltsalt$8$5$TA6BAFUXfiVMiLr8BWhXJgTKCCr//WEOl1/yb6fkKszN8fAgu4kEE/dKw5aTi"
      "KdzXuQgiYKAeuvZiF5Dq7dhzA==",
      "md5$saltsaltsalt$b588db0172f6a40218c9ba1b17907411",
      "bcrypt$$2b$04$CCCCCCCCCCCCCCCCCCCCC.4K7lyz.nKATbsiu/RcZjqWyDNnj87qG",
      "bcrypt_sha256$$2b$04$CCCCCCCCCCCCCCCCCCCCC.r8jV2FoP7fIMxc9n6cWpZYGl7jWCSU6",
      "pbkdf2:sha256:1000$DXbCy9Xp3VS0TV8Z$7b91a368ecc780a810c0830428863d57cd832df4798ff7fc9816"
      "db0d370395d9",
      "scrypt:1024:8:1$4iEBIkKf7A7zYDL0$fb3495d4a02e6f582145ef6aa176865970356073bd1923786f95151"
      "89c6bae470cf06dc5304f274ac3bd36b1664d8a46c2fe779f0097b93ae5e83f52689abea1",
      "PBKDF2$sha512$1000$+/v7+/v7+/v7+/v7+/v7+w==$VasfqW3BKQLoddF1OTxTi0qYpeFkS4LM7R9opUmZlB8=",
      "$pbkdf2-sha512$i=1000,l=32$+/v7+/v7+/v7+/v7+/v7+w$VasfqW3BKQLoddF1OTxTi0qYpeFkS4LM7R9opU"
      "mZlB8",
      "$pbkdf2-sha512$1000$./v7./v7./v7./v7./v7.w$VasfqW3BKQLoddF1OTxTi0qYpeFkS4LM7R9opUmZlB8",
      "$1$saltsalt$9xy1btjgzLYfb7hivXtC//",
      "$5$saltsalt$0IyaXrmV7.sGNS6tirgqHLqX/G.FBvgkYA.lpPdS5sA",
      "$6$rounds=1000$saltsalt$LAV5VE5Y7w1d73x1mFNspYWUpazfmwv2SoepNXNKJ/otop/Zok96Hr8Q13LEv0DR"
      "Y/x8v0/crpIjl8NJSAqXV/",
      "$6$saltsalt$TVLlQcbpFVof5W3Yz4DTP6gRstiNuHwwTt6GLc1E5n0U0aDehy0S5knV8wiOQSpT0Y77vwPZN.Pq"
      ".H91p5hVO1",
      "argon2$argon2id$v=19$m=64,t=2,p=8$c2FsdHNhbHRzYWx0$iVlSwOkkSGc+IJkcegqyrA",
      "argon2$argon2i$v=19$m=64,t=2,p=8$c2FsdHNhbHRzYWx0$nPQU/tUVgKNkh9GwQA+tkg"};
  for (const std::string& text : hashes_of_secret) {
    const std::optional<PasswordHash> hash = PasswordHash::Parse(text);
    ASSERT_TRUE(hash.has_value()) << text;
    EXPECT_TRUE(hash->Verify("secret")) << text;
    EXPECT_FALSE(hash->Verify("secreT")) << text;
    EXPECT_TRUE(PasswordHash::Parse(hash->ToText()).value().Verify("secret")) << text;
    for (size_t size = 0; size < text.size(); ++size) {
      const std::optional<PasswordHash> cut = PasswordHash::Parse(text.substr(0, size));
      EXPECT_FALSE(cut.has_value() && cut->Verify("")) << text.substr(0, size);
    }
  }
}

TEST(ForeignFormsTest, TheDefaultCostsOfDjangoAndWerkzeugAreTakenAndALimitIsNamed) {
  const std::string hex(64, 'a');
  const std::pair<std::string, const char*> cases[] = {
      {"pbkdf2:sha256:1500000$salt$" + hex, ""},
      {"scrypt:32768:8:1$salt$" + hex, ""},
      {"scrypt$16384$salt$8$5$" + hex, ""},
      {"pbkdf2:sha256:5000001$salt$" + hex,
       "the pbkdf2 hash has 5000001 iterations; the limit is 5000000"},
      {"scrypt:1048576:8:1$salt$" + hex,
       "the scrypt hash has 1048576 KiB of memory; the limit is 262144"},
      {"$2b$15$" + hex.substr(11), "the bcrypt hash has 15 as its cost; the limit is 14"},
      {"$5$rounds=1000001$salt$" + hex.substr(21),
       "the crypt hash has 1000001 rounds; the limit is 1000000"}};
  for (const auto& [text, wanted] : cases) {
    std::string limit;
    EXPECT_EQ(PasswordHash::Parse(text, &limit).has_value(), *wanted == '\0') << text;
    EXPECT_EQ(limit, wanted);
  }
}

TEST(ForeignFormsTest, Dates) {
  const std::pair<json, TimeMs> cases[] = {{99.9, 99'000},
                                           {"1970-01-02", 86'400'000},
                                           {"1970-01-01T02:00:07.25+02:00", 7'000},
                                           {"1970-01-01 00:00:07", 7'000},
                                           {"1969-01-01", 0},
                                           {"-infinity", 0},
                                           {253'402'214'400, 253'402'214'400'000},
                                           {"infinity", kNever},
                                           {"Infinity", kNever},
                                           {"99999-12-31T00:00:00", kNever},
                                           {INT64_MAX, kNever}};
  for (const auto& [value, wanted] : cases)
    EXPECT_EQ(ReadExpiry(value).value_or(-1), wanted) << value;
  for (const json& value : json::array({-1, true, "", "soon", 1'800'000'000'000, 1.8e15}))
    EXPECT_FALSE(ReadExpiry(value).ok()) << value;
}

json RuleFor(const char* permission, const char* topic, const json& more = json::object()) {
  json rule = {{"permission", permission}, {"action", "all"}, {"topic", topic}};
  rule.update(more);
  return rule;
}

bool May(const RulesPtr& rules, Action action, const char* topic, const char* group = "") {
  return rules->Check({"id", "ann"}, action, topic, {}, group).allowed;
}

TEST(ForeignFormsTest, AnUnusableGrantCostsThatGrantAndAnUnusableDenialTheLogin) {
  const std::pair<json, const char*> cases[] = {
      {{{"qos", 1}}, "rule 1 for 'a': it cannot depend on 'qos'"},
      {{{"action", "write"}}, "rule 1 for 'a': a rule has a topic"},
      {{{"topic", nullptr}}, "rule 1: a rule has a topic"},
      {{{"topic", "a/#/b"}}, "rule 1 for 'a/#/b': it is no topic filter: '#' is the last level"},
      {{{"topic", "${zone}/a"}}, "unknown placeholder '${zone}'"},
      {{{"topic", "$share/%u/a"}}, "write $share/GROUP/FILTER"}};
  for (const auto& [fields, cause] : cases) {
    const RulesPtr rules =
        RulesOfClaim({RuleFor("allow", "a", fields), RuleFor("allow", "b")}).value();
    EXPECT_TRUE(May(rules, kPublish, "b") && !May(rules, kPublish, "a")) << fields;
    EXPECT_THAT(rules->claim().flaws, ElementsAre(HasSubstr(cause)));
    const absl::Status denial =
        RulesOfClaim({RuleFor("deny", "a", fields), RuleFor("allow", "#")}).status();
    EXPECT_THAT(std::string(denial.message()), HasSubstr(cause));
  }
}

TEST(ForeignFormsTest, ASharedFilterIsAboutItsGroupOnly) {
  const RulesPtr rules =
      RulesOfClaim({RuleFor("deny", "$share/bad/#"), RuleFor("allow", "$share/+/any"),
                    RuleFor("allow", "$share/g/a/#", {{"shared", false}}),
                    RuleFor("allow", "$queue/q")})
          .value();
  EXPECT_TRUE(May(rules, kShare, "a/1", "g") && May(rules, kSubscribe, "a/1", "g"));
  EXPECT_TRUE(May(rules, kShare, "any", "h") && May(rules, kShare, "q", "$queue"));
  EXPECT_FALSE(May(rules, kShare, "a/1", "h") || May(rules, kShare, "any", "bad"));
  EXPECT_FALSE(May(rules, kSubscribe, "a/1") || May(rules, kSubscribe, "any"));
  EXPECT_FALSE(May(rules, kPublish, "a/1") || May(rules, kPublish, "q"));
}

TEST(ForeignFormsTest, TheCommonNameIsOneLevelOrNothing) {
  const RulesPtr rules =
      RulesOfClaim({RuleFor("deny", "k/${cert_common_name}"), RuleFor("allow", "k/#"),
                    RuleFor("allow", "d/${cert_common_name}")})
          .value();
  const RulesPtr pump = WithCommonName(rules, "pump");
  EXPECT_TRUE(May(pump, kPublish, "d/pump") && May(pump, kPublish, "k/valve"));
  EXPECT_FALSE(May(pump, kPublish, "k/pump") || May(pump, kPublish, "d/valve"));
  for (const char* name : {"", "#", "+", "%u", "a/b", "a\"", "${username}"}) {
    const RulesPtr odd = WithCommonName(rules, name);
    EXPECT_FALSE(May(odd, kPublish, "d/ann") || May(odd, kPublish, "k/ann")) << name;
  }
}

}  // namespace
}  // namespace skein::auth
