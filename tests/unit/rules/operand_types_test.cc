// A mix of types is reported however the statement spells it.
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/rules/query.h"

namespace skein::rules {
namespace {

// The warnings about the statement, and the notes about one message.
std::vector<std::string> ReportsOfCondition(const std::string& condition) {
  Query query(Query::Kind::kSelect, "SELECT 1 AS payload FROM messages WHERE " + condition);
  const auto rows = query.Run({{"a/7", {}, R"({"t": "85.5", "on": "true", "n": 7})"}});
  EXPECT_TRUE(rows.ok()) << rows.status();
  std::vector<std::string> reports = query.Warnings();
  reports.insert(reports.end(), query.notes().mistyped.begin(), query.notes().mistyped.end());
  return reports;
}

TEST(OperandTypes, ATextThatIsComparedWithANumberIsReported) {
  for (const char* condition :
       {"payload->>'t' > (100)", "payload->>'t' > (90 + 10)",
        "payload->>'t' > iif(level(2) = '7', 100, 200)",
        "payload->>'t' > coalesce(as_number('max'), NULL, 100)",
        "payload->>'t' > CASE WHEN 1 THEN level(2) * 2 ELSE 3 END", "payload->>'t' > pow(10, 2)",
        "payload->>'t' > (SELECT count(*) FROM json_each(payload))",
        "(WITH l AS (SELECT 100 AS m) SELECT payload->>'t' > m FROM l)",
        "(WITH l(k, m) AS (VALUES ('7', 100)) SELECT payload->>'t' > m FROM l)",
        "(SELECT t > 100 FROM (SELECT as_text('t') AS t))", "coalesce(as_text('t'), '0') > 100",
        "payload->>'t' IS 85.5", "payload->>'t' IS NOT 85.5", "level(2) IS 7"})
    EXPECT_THAT(ReportsOfCondition(condition),
                testing::ElementsAre(testing::HasSubstr("with a number")))
        << condition;
}

TEST(OperandTypes, ATextThatIsAConditionIsReported) {
  for (const char* condition :
       {"payload->>'on';", "payload->>'on' LIMIT 1", "payload->>'on' UNION SELECT 2",
        "payload->>'on' ORDER BY 1", "1 GROUP BY 1 HAVING payload->>'on'",
        "iif(payload->>'on', 1, 2)", "iif(NOT payload->>'on', 1, 2)", "(payload->>'on' OR 0)",
        "payload->>'on' IS TRUE",
        "CASE WHEN 0 THEN CASE 1 WHEN 1 THEN 1 END WHEN payload->>'on' THEN 1 END"})
    EXPECT_THAT(ReportsOfCondition(condition),
                testing::ElementsAre(testing::HasSubstr("used as a number")))
        << condition;
}

TEST(OperandTypes, ASoundStatementIsNotReported) {
  for (const char* condition :
       {"payload->>'on' IS NOT NULL", "payload->>'on' IS 'true'", "(level(2) + 0) = 7",
        "(level(2) = '7') = 1", "CASE WHEN 1 THEN level(2) + 0 END = 7",
        "CASE WHEN 1 THEN level(2) = '7' END = 1", "iif(payload->>'n', 1, 2) < payload->>'n'",
        "CASE 'true' WHEN payload->>'on' THEN 1 END", "iif('true' = payload->>'on', 1, 2)",
        "iif(1, payload->>'on', 'x') = 'true'", "(SELECT level(2) + 0) = 7", "iif(1, 1, 'a') = 1",
        "(SELECT a = 7 AND b = 1 FROM (SELECT 0 + level(2) AS a, level(2) = '7' AS b))",
        "(SELECT a = 7 FROM (SELECT a + 0 AS a FROM (SELECT level(2) AS a)))",
        "(SELECT 'k' || key AS key FROM json_each('[1]') WHERE key = 0)",
        "(SELECT m = 7 FROM (SELECT CAST(level(2) AS TEXT) AS m))"})
    EXPECT_THAT(ReportsOfCondition(condition), testing::IsEmpty()) << condition;
}

}  // namespace
}  // namespace skein::rules
