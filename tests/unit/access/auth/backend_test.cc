// What a back end's answer means, when it is asked, and what is remembered.
#include <gtest/gtest.h>

#include "broker/access/auth/answer_cache.h"
#include "broker/access/auth/breaker.h"
#include "broker/access/auth/http_backend.h"

namespace skein::auth {
namespace {

using Kind = Decision::Kind;
using mqtt::ReasonCode;

FetchAnswer Answer(int status, std::string body = "", std::string type = "application/json") {
  FetchAnswer answer;
  answer.status = status;
  answer.body = std::move(body);
  answer.content_type = std::move(type);
  return answer;
}

Decision Decide(const FetchAnswer& answer, bool wants_failure = false) {
  bool failed = false;
  Decision decision = DecideByAnswer(answer, "ann", &failed);
  EXPECT_EQ(failed, wants_failure) << answer.status << " " << answer.body;
  return decision;
}

TEST(HttpAnswerTest, WhatIsUnderstood) {
  EXPECT_EQ(Decide(Answer(204)).kind, Kind::kAllow);
  EXPECT_EQ(Decide(Answer(204)).grant.user_name, "ann");
  EXPECT_EQ(Decide(Answer(401)).reason, ReasonCode::kBadUserNameOrPassword);
  for (const int status : {400, 403, 404, 413, 431, 499})
    EXPECT_EQ(Decide(Answer(status)).reason, ReasonCode::kBadUserNameOrPassword) << status;
  EXPECT_EQ(Decide(Answer(404)).detail, "status 404") << "the URL may be mistyped";
  EXPECT_EQ(Decide(Answer(200, R"({"result":"deny"})")).kind, Kind::kDeny);
  EXPECT_EQ(Decide(Answer(200, R"({"result":"ignore"})")).kind, Kind::kIgnore);
  const Decision full =
      Decide(Answer(200,
                    R"({"result":"allow","is_superuser":true,"client_id":"c","expire_at":99,)"
                    R"("acl":{"pub":["a"]}})",
                    "application/json; charset=utf-8"));
  ASSERT_EQ(full.kind, Kind::kAllow);
  EXPECT_TRUE(full.grant.superuser);
  EXPECT_EQ(full.grant.client_id, "c");
  EXPECT_EQ(full.grant.expires_at, 99'000);
  EXPECT_NE(full.grant.rules, nullptr);
}

TEST(HttpAnswerTest, WhatIsNoDecisionLetsNobodyIn) {
  for (const FetchAnswer& answer :
       {Answer(0), Answer(500), Answer(302), Answer(408), Answer(429), Answer(200, ""),
        Answer(200, "yes"), Answer(200, R"({"result":"allow"})", "text/html"),
        Answer(200, R"({"result":"ALLOW"})"), Answer(200, R"({"result":true})"),
        Answer(200, R"([{"result":"allow"}])"),
        Answer(200, R"({"result":"deny","result":"allow"})"),
        Answer(200, R"({"result":"allow","is_superuser":"maybe"})"),
        Answer(200, R"({"result":"allow","expire_at":-1})"),
        Answer(200,
               R"({"result":"allow","acl":[{"permission":"deny","action":"all","topic":"a/*"}]})"),
        Answer(200, R"({"result":"allow","acl":"none"})")}) {
    const Decision decision = Decide(answer, true);
    EXPECT_EQ(decision.kind, Kind::kDeny) << answer.body;
    EXPECT_EQ(decision.reason, ReasonCode::kServerUnavailable) << answer.body;
  }
}

TEST(HttpAnswerTest, ValuesAreReadAsThoseOfTables) {
  const auto grant_with = [](const std::string& fields) {
    return Decide(Answer(200, R"({"result":"allow",)" + fields + "}")).grant;
  };
  for (const std::string no : {R"("false")", R"("0")", R"("")", "0", "null"})
    EXPECT_FALSE(grant_with(R"("is_superuser":)" + no).superuser) << no;
  for (const std::string yes : {R"("true")", R"("1")", "1"})
    EXPECT_TRUE(grant_with(R"("is_superuser":)" + yes).superuser) << yes;
  EXPECT_EQ(grant_with(R"("client_id":null,"expire_at":null)").expires_at, kNever);
}

TEST(HttpAnswerTest, AFailureNamesItsStatus) {
  EXPECT_EQ(Decide(Answer(502), true).detail, "status 502");
  EXPECT_TRUE(Decide(Answer(307), true).detail.starts_with("status 307; a redirect"));
}

using Verdict = Breaker::Verdict;

TEST(BreakerTest, OnlyAQuestionOfItsOwnOpensIt) {
  Breaker breaker(3, 1'000);
  for (int i = 0; i < 2; ++i)
    EXPECT_FALSE(breaker.Answered(true, 0));
  EXPECT_TRUE(breaker.Answered(true, 0)) << "many fail: it wants to know";
  EXPECT_FALSE(breaker.Answered(true, 0)) << "once";
  EXPECT_EQ(breaker.Judge(0), Verdict::kAsk);
  EXPECT_FALSE(breaker.Probed(false, 0)) << "it was the clients' fault";
  EXPECT_EQ(breaker.Judge(0), Verdict::kAsk);
  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(breaker.Answered(true, 0), i == 2);
  EXPECT_TRUE(breaker.Probed(true, 0));
  EXPECT_EQ(breaker.Judge(999), Verdict::kRefuse);
}

TEST(BreakerTest, AfterEachPauseItTriesAgain) {
  Breaker breaker(1, 1'000);
  EXPECT_TRUE(breaker.Answered(true, 0));
  EXPECT_TRUE(breaker.Probed(true, 0));
  EXPECT_EQ(breaker.Judge(1'000), Verdict::kProbe) << "one is let through";
  EXPECT_EQ(breaker.Judge(1'000), Verdict::kRefuse);
  EXPECT_FALSE(breaker.Answered(true, 1'500)) << "a stranger's";
  EXPECT_FALSE(breaker.Probed(true, 1'500)) << "it was open before";
  EXPECT_EQ(breaker.Judge(2'499), Verdict::kRefuse);
  EXPECT_EQ(breaker.Judge(2'500), Verdict::kProbe);
  EXPECT_FALSE(breaker.Probed(false, 2'600));
  EXPECT_EQ(breaker.Judge(2'600), Verdict::kAsk);
}

TEST(BreakerTest, FailuresCountWithinATimeAndAsAShare) {
  Breaker breaker(2, 1'000);
  EXPECT_FALSE(breaker.Answered(true, 0));
  EXPECT_FALSE(breaker.Answered(true, 1'000)) << "the first is long ago";
  for (int i = 0; i < 3; ++i)
    EXPECT_FALSE(breaker.Answered(false, 1'000));
  EXPECT_FALSE(breaker.Answered(true, 1'000)) << "most are answered";
  EXPECT_TRUE(breaker.Answered(true, 1'000)) << "half are not";
}

TEST(AnswerCacheTest, RulesCountTowardsItsBytes) {
  auto rules = std::make_shared<AccessRules>(false);
  AnswerCache cache(1'000, 100 * rules->OwnBytes());
  const auto count_kept = [&](const Grant& grant) {
    for (int i = 0; i < 1'000; ++i)
      cache.Keep(std::to_string(i), Decision::Allow(grant), 1);
    int kept = 0;
    for (int i = 0; i < 1'000; ++i)
      kept += cache.Knows(std::to_string(i)) ? 1 : 0;
    return kept;
  };
  Grant grant;
  const int without_rules = count_kept(grant);
  EXPECT_LT(without_rules, 1'000);
  grant.rules = rules;
  EXPECT_LT(count_kept(grant), without_rules);
}

TEST(AnswerCacheTest, RemembersABoundedNumberForATime) {
  AnswerCache cache(2);
  const std::string a = cache.KeyOf({"ab", "c"}), b = cache.KeyOf({"a", "bc"});
  EXPECT_NE(a, b);
  EXPECT_EQ(a, cache.KeyOf({"ab", "c"}));
  EXPECT_NE(a, AnswerCache(2).KeyOf({"ab", "c"})) << "keyed";
  cache.Keep(a, Decision::Allow(), 100);
  EXPECT_TRUE(cache.Find(a, 99).has_value());
  EXPECT_FALSE(cache.Find(a, 100).has_value());
  EXPECT_FALSE(cache.Find(b, 0).has_value());
  cache.Keep(a, Decision::Ignore(), 200);
  ASSERT_TRUE(cache.Find(a, 100).has_value());
  EXPECT_EQ(cache.Find(a, 100)->kind, Kind::kIgnore);
  cache.Keep(b, Decision::Allow(), 200);
  cache.Keep(cache.KeyOf({"d"}), Decision::Allow(), 200);
  EXPECT_FALSE(cache.Find(a, 100).has_value()) << "the oldest went";
  EXPECT_TRUE(cache.Find(b, 100).has_value());
  EXPECT_FALSE(cache.Find(b, 200).has_value());
  EXPECT_TRUE(cache.Knows(b)) << "it was good once";
  EXPECT_FALSE(cache.Knows(a));
}

}  // namespace
}  // namespace skein::auth
