// Rules of other brokers decide as they did there.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "broker/access/auth/principal.h"
#include "broker/access/auth/rules_file.h"

namespace skein::users {
namespace {

TEST(ForeignRulesTest, VerneMqsLinesHaveVerneMqsMeaning) {
  const auth::RulesPtr rules = auth::ParseVerneMqRules("f",
                                                       "topic read all/#\n"
                                                       "user root\n"
                                                       "topic #\n"
                                                       "user ann\n"
                                                       "topic two words\n"
                                                       "topic read $share/+/jobs\n"
                                                       "pattern write %m/%u/%c\n")
                                   .value();
  const auto may = [&](const char* user, auth::Action action, const char* topic) {
    return rules->CheckFilter({"id", user}, action, topic).access == auth::Access::kAllow;
  };
  EXPECT_TRUE(may("bob", auth::kSubscribe, "all/+") && may("", auth::kSubscribe, "all/+"));
  EXPECT_FALSE(may("bob", auth::kPublish, "all/a") || may("bob", auth::kShare, "all/a"));
  EXPECT_EQ(rules->CheckFilter({"id", "bob"}, auth::kSubscribe, "#").access, auth::Access::kDeny);
  EXPECT_TRUE(may("root", auth::kSubscribe, "$SYS/#") && may("root", auth::kShare, "a"));
  EXPECT_TRUE(may("ann", auth::kPublish, "two words") && may("ann", auth::kShare, "jobs"));
  EXPECT_FALSE(may("bob", auth::kPublish, "two words") || may("ann", auth::kPublish, "jobs"));
  EXPECT_TRUE(may("bob", auth::kPublish, "/bob/id"));
}

TEST(ForeignRulesTest, ALineThatVerneMqReadsDifferentlyIsRefused) {
  for (const char* const line :
       {"topic deny a", "topic readwrite a", "pattern dev-%c", "topic read $share/g*/a",
        "pattern read $share/%u/a", "topic read", "user", "user ann # old"}) {
    const absl::Status status = auth::ParseVerneMqRules("f", std::string("\n") + line).status();
    EXPECT_THAT(std::string(status.message()), testing::StartsWith("f:2: ")) << line;
  }
}

// A node that does not know the field would grant more.
TEST(ForeignRulesTest, OnlyADenialCanBeLimitedToWildcards) {
  EXPECT_TRUE(auth::ParseRuleList("f", "[{deny: subscribe, wildcards_only: true}]").ok());
  EXPECT_FALSE(auth::ParseRuleList("f", "[{allow: subscribe, wildcards_only: true}]").ok());
  EXPECT_FALSE(auth::ParseRuleList("f", "[{deny: publish, wildcards_only: true}]").ok());
}

}  // namespace
}  // namespace skein::users
