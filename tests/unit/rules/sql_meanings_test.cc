// SQL gives the result that its author means, or is refused, however the statement spells it.
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/rules/query.h"

namespace skein::rules {
namespace {

using testing::HasSubstr;
using ExpectedValues = std::vector<std::pair<std::string, std::string>>;

constexpr const char* kReading =
    R"({"level": 95, "t": "21.5", "max": "100", "limit": 80, "on": "true", "n": 7, "id": "007",)"
    R"( "bad": "fault", "unit": "85 C", "state": "ON", "list": [4, 5, 6], "texts": ["9", "10"]})";

void ExpectValues(const ExpectedValues& cases, std::string_view payload = kReading) {
  for (const auto& [expression, wanted] : cases) {
    SCOPED_TRACE(expression);
    Query query(Query::Kind::kSelect,
                "SELECT '' || coalesce(" + expression + ", 'NULL') AS payload FROM messages");
    EXPECT_THAT(query.Warnings(), testing::IsEmpty());
    const auto rows = query.Run({{"in/7", {}, payload}});
    ASSERT_TRUE(rows.ok()) << rows.status();
    EXPECT_EQ(rows->at(0).payload.value_or(std::string(payload)), wanted);
  }
}

void ExpectAll(const char* wanted, const std::vector<std::string>& conditions,
               std::string_view payload = kReading) {
  for (const std::string& condition : conditions)
    ExpectValues({{condition, wanted}}, payload);
}

TEST(SqlMeanings, ADivisionKeepsItsFraction) {
  ExpectValues({{"as_number('level') / 100", "0.95"},
                {"as_number('level') / 5", "19"},
                {"1 - 3 * -5 / 2 / 5", "2.5"},
                {"~1 / 4 + 7 % 4 / 2", "1.0"},
                {"level(2) / 2", "3.5"},
                {"round(as_number('t') * 10) / 10", "21.5"},
                {"CASE WHEN 1 THEN 1 END / CASE WHEN 1 THEN 4 END", "0.25"},
                {"(SELECT count(*) FILTER (WHERE value > 4) / 4 FROM json_each('[4,5]'))", "0.25"},
                {"(SELECT value / sum(value) OVER () FROM json_each('[1,3]'))", "0.25"},
                {"(SELECT sum(value) OVER w / 8 FROM json_each('[1,3]') WINDOW w AS ())", "0.5"},
                {"json_array(1 / 2, hex(x'01'))", R"([0.5,"01"])"},
                {"trunc(1716806412999999999 / 1000)", "1716806412999999"},
                {"CAST(-7 / 2 AS INTEGER)", "-3"},
                {"(-9223372036854775807 - 1) / -1 > 0", "1"},
                {"(-9223372036854775807 - 1) % -1", "0"},
                {"1 / 0", "NULL"},
                {"as_number('n') % 0", "NULL"},
                {"as_number('t') % 10", "1.5"},
                {"as_number('level') % 10", "5"},
                {"(floor(95 / 10) * 10) || round(1.5) || ceil(0.5) || trunc(2.5)", "90212"}});
}

TEST(SqlMeanings, ANumericTextIsComparedAsANumber) {
  ExpectAll("0", {"payload > 80", "80 <= messages.payload", "payload NOT BETWEEN 20 AND 22"},
            "21.5");
  ExpectAll("1", {"payload < 80", "payload * 2 = 43", "payload IN (1, 21.5)"}, R"("21.5")");
  ExpectAll("1", {"level(2) = 7",
                  "level(2) IS 7",
                  "level(2) IN (7, 8)",
                  "level(2) < 10",
                  "level(1) <> 7",
                  "CASE level(2) WHEN 6 THEN 0 WHEN 7 THEN 1 END",
                  "as_number('n') = '7'",
                  "as_number('n') IN ('a', '7')",
                  "payload->>'n' = level(2)",
                  "payload->>'n' IN ('7')",
                  "level(2) IN (SELECT value + 3 FROM json_each(payload, '$.list'))",
                  "'5' IN (SELECT value FROM json_each(payload, '$.list'))",
                  "payload->>'t' < 40 * 2",
                  "payload->'t' BETWEEN 21 AND '22'",
                  "payload->>'t' < payload->>'max'",
                  "payload->>'t' < payload->>'limit'",
                  "payload->>'max' > '80'",
                  "payload->>'t' < iif(level(2) = '7', 100, 200)",
                  "coalesce(as_text('t'), '0') < 100",
                  "max(payload->>'t', 80) = 80",
                  "nullif(payload->>'t', 21.5) IS NULL",
                  "(SELECT max(value) FROM json_each(payload, '$.texts')) = 10",
                  "(WITH l(k, m) AS (VALUES ('7', 100)) SELECT payload->>'t' < m AND k = 7 FROM l)",
                  "(SELECT t < 100 FROM (SELECT as_text('t') AS t))",
                  "strftime('%m', time) = 1",
                  "(1 AND payload->>'on')",
                  "iif(1, payload->>'on' OR 0, 0)",
                  "coalesce(payload->'t', payload->>'n') = 21.5",
                  "payload->>'on' IS TRUE",
                  "payload->'on' = true",
                  "iif(NOT payload->>'on', 0, 1)",
                  "CAST(payload->>'unit' AS REAL) = 85"});
}

TEST(SqlMeanings, TextsStayTexts) {
  ExpectAll("0",
            {"payload->>'id' = '7'", "payload->>'id' IN ('7', '8')", "payload->>'id' = level(2)",
             "as_text('t') < as_text('max')", "payload->>'bad' = 0"});
  ExpectAll("1", {"payload->>'state' = 'on' COLLATE nocase", "payload->>'state' > 'OFF'",
                  "(SELECT s = 'on' FROM (SELECT payload->>'state' COLLATE nocase AS s))",
                  "(payload->>'n', 1) = (7, 1)", "2 BETWEEN 1 AND 3 = payload->>'n' - 6",
                  "CAST(level(2) AS STRING) || CAST('a' AS STRING) = '7a'"});
}

TEST(SqlMeanings, ATextWithoutANumberGivesNullAndANote) {
  for (const char* expression : {"payload->>'bad' > 80", "payload->>'bad' > payload->>'limit'",
                                 "payload->>'bad' * 1.8 + 32", "payload->>'bad' BETWEEN 1 AND 2",
                                 "round(payload->>'bad')", "CAST(payload->>'bad' AS REAL)"}) {
    Query query(Query::Kind::kCondition, std::string("(") + expression + ") IS NULL");
    EXPECT_EQ(query.Run({{"a", {}, kReading}})->size(), 1U) << expression;
    EXPECT_THAT(query.notes().mistyped, testing::ElementsAre(HasSubstr("payload->>'bad'")));
  }
}

TEST(SqlMeanings, AJsonStringIsReadWithoutItsQuotes) {
  ExpectAll("1",
            {"payload = 'ON'", R"(payload = '"ON"')", "payload IN ('ON', 'OFF')",
             "payload LIKE '%n'", "CASE payload WHEN 'ON' THEN 1 END", "lower(payload) = 'on'",
             "length(payload) = 2", "substr(payload, 1 + 0, 1) = 'O'", "hex(payload) = '4F4E'",
             "(SELECT payload = 'ON' FROM (SELECT payload FROM messages))"},
            "ON");
  ExpectValues({{"payload->'state' = 'ON'", "1"},
                {"length(payload->'list') || length(payload->>'list')", "33"},
                {"json_object('on', true, 'off', false)", R"({"on":true,"off":false})"}});
  ExpectValues({{"hex(payload) || base64(messages.payload)", "01FFC4Af/E"}}, "\x01\xFF\xC4");
}

TEST(SqlMeanings, LettersBeyondAsciiHaveACase) {
  ExpectValues(
      {{"upper('Küche straße łódź ış привет việt € 😀')", "KÜCHE STRASSE ŁÓDŹ IŞ ПРИВЕТ VIỆT € 😀"},
       {"lower('KÜCHE ΟΔΟΣ ΣΟΣ × Ÿ')", "küche οδος σος × ÿ"},
       {"'KÜCHE' LIKE 'kü_he'", "1"},
       {"'STRAßE Ü' LIKE 'stra_e ü'", "1"},
       {"upper('ⓐ𐐨') || lower('')", "Ⓐ𐐀"},
       {"hex(upper(CAST(x'61FF62' AS TEXT)))", "41EFBFBD42"}});
}

TEST(SqlMistakes, EachIsNamedWithTheRightFormButStillRuns) {
  for (const auto& [condition, form] :
       ExpectedValues{{"username <> NULL", "IS NOT NULL"},
                      {"level(1) NOT IN ('a', NULL)", "IS NOT NULL"},
                      {"10 < 1 + as_number() * 2 < 20", "BETWEEN"},
                      {"topic IN ('a/b', 'a/+')", "level()"},
                      {"topic =~ 'a/+'", "level()"},
                      {"level(0) = 'a'", "level(1)"},
                      {"'a/' + topic", "||"},
                      {"payload_bytes = 'ON'", "as_text()"},
                      {"time > 1700000000", "time_ms"},
                      {"time_ms > '2027-01-01'", "parse_time()"},
                      {"-payload->>'t' * 2", "-as_number"},
                      {"as_number(payload->>'t')", "as_number('name')"},
                      {"length(payload_base64)", "base64(payload)"},
                      {"hex(255)", "pass bytes"},
                      {"CAST(level(1) AS BOOLEAN)", "as_number()"},
                      {"substr(topic, 0, 4)", "1 + 0, 4"},
                      {"format_time(time_ms, 'yyyy')", "%Y"},
                      {"(SELECT id FROM json_each('[]'))", "`key`"},
                      {"1 -- hot ones AND as_number() > 80", "/* */"},
                      {"1 IN (1) / 2", "parentheses"}}) {
    Query query(Query::Kind::kCondition, condition);
    EXPECT_THAT(std::string(query.Mistake().message()), HasSubstr(form)) << condition;
    EXPECT_TRUE(query.Run({{"a", {}, "1"}}).ok()) << condition;
  }
}

TEST(SqlMistakes, WhatCanBeRightIsNoMistake) {
  for (const char* condition :
       {"as_number('t') <> ''", "1 = ~1", "60 * level(1) + level(2)", "payload->'a' + payload->'b'",
        "substr(topic, 0, instr(topic, '/'))", "json_array(payload, payload_base64)",
        "(SELECT topic = '#' FROM (SELECT 1 AS topic))", "1 -- hot and cold", "1 < 2 AND 2 < 3"})
    EXPECT_EQ(Query(Query::Kind::kCondition, condition).Mistake(), absl::OkStatus()) << condition;
}

}  // namespace
}  // namespace skein::rules
