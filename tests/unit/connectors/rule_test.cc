// The SQL of rules and checks: values, mistakes and bounds.
#include "broker/connectors/rule.h"

#include <string>
#include <tuple>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/connectors/selection.h"
#include "broker/rules/checks.h"

namespace skein::connectors {
namespace {

using testing::HasSubstr;
using SqlCases = std::vector<std::tuple<std::string, std::string, std::string>>;

Spec RuleSpec(const std::string& sql, const std::string& name = "r") {
  return {.name = name, .type = Type::kRepublish, .select = sql, .publish_to = {"a/+"}};
}

Delivery RuleInput(std::string_view payload, std::string_view properties = {},
                   std::string_view client_id = "d") {
  return {mqtt::Message::Make({"a/b", properties, payload}, mqtt::Origin{client_id, {}}), 1};
}

// The payloads of the rows, or the error.
std::string Selected(const std::string& sql, std::string_view payload) {
  const Spec spec = RuleSpec(sql);
  const absl::StatusOr<Batch> rows = Rule(spec).Apply(RuleInput(payload));
  if (!rows.ok()) return std::string(rows.status().message());
  std::string text;
  for (const Delivery& row : *rows)
    text += row.message->payload();
  return text;
}

std::string ListOfOnes(size_t count) {
  std::string list = "[1";
  for (size_t i = 1; i < count; ++i)
    list += ",1";
  return list + "]";
}

TEST(RuleSql, GivesValues) {
  for (const auto& [expression, payload, wanted] :
       SqlCases{{"typeof(number('t'))", R"({"t":"99"})", "null"},
                {"typeof(text('t'))", R"({"t":99})", "null"},
                {R"(number('$.a[1]."PM2.5"'))", R"({"a":[0,{"PM2.5":7}]})", "7"},
                {"number() * 1.8 + 32", "21.3", "70.34"},
                {"round(number() * 1.8 + 32, 1)", "-2.25", "28.0"},
                {"(text() LIKE 'A!%_' ESCAPE '!') || (text() GLOB 'A*')", "a%b", "10"},
                {"number() / 3.0", "1", "0.333333333333333"},
                {"number() > 0", "18446744073709551615", "1"},
                {"number('t')", std::string("\xEF\xBB\xBF{\"t\":1}\0", 11), "1"},
                {"number('t') || text('u')", "{\"t\":1,\"u\":\"\xB0\"}", "1\uFFFD"},
                {"payload", "[\"\xB0\"]", "[\"\xB0\"]"},
                {"json_array(payload)", "[\"\xB0\"]", "[[\"\uFFFD\"]]"},
                {"text() || '!'", "ON", "ON!"},
                {"payload", "ON", "ON"},
                {"payload", "", ""},
                {"json_type(payload)", "[1,]", "text"},
                {"json_object('p', payload)", R"({"a": 1})", R"({"p":{"a": 1}})"},
                {"json_object('p', text())", R"(","x":"1)", R"({"p":"\",\"x\":\"1"})"},
                {"payload->>'t'", R"({"\u0074":5})", "5"},
                {R"(payload->>'$."m/s"')", R"({"m\/s":5})", "5"},
                {"payload->>'s' = 'ok'", R"({"s":"ok\u0000no"})", "0"},
                {"hex(payload_bytes) || payload_base64 || typeof(payload)", "\xFF", "FF/w==null"},
                {"level(2) || client_id || n || retain || payload_size || time_ms", "x", "bd1010"},
                {"replace(trim(text()), '''[', '?') /* [ */", " a'[ ", "a?"},
                {"(SELECT sum(value) FROM json_each(payload))", ListOfOnes(5'000), "5000"}})
    EXPECT_EQ(Selected("SELECT " + expression + " AS payload FROM messages;", payload), wanted)
        << expression;
}

constexpr std::string_view kSensorFrame("\x01\x67\xFF\x38\x41\xAC\x00\x00", 8);

TEST(RuleSql, ConvertsWhatDevicesSend) {
  const std::string frame(kSensorFrame);
  for (
      const auto& [expression, payload, wanted] : SqlCases{
          {"as_number('t') + 1", R"({"t":" 85.5 "})", "86.5"},
          {"as_number('t') / 2", R"({"t":"+007"})", "3.5"},
          {"as_number('t')", R"({"t":"-1E3"})", "-1000.0"},
          {"as_number('leak') = true", R"({"leak":true})", "1"},
          {"as_number() = false", "False", "1"},
          {"as_number(payload, 't')", R"({"t":21})", "21"},
          {"(SELECT count(as_number(value, 't')) FROM json_each(payload))",
           R"([{"t":"85 C"},{"t":""},{"t":"0x10"},{"t":"nan"},{"t":"1e999"},{"t":[1]},{"t":null}])",
           "0"},
          {"as_text() = '1'", "1", "1"},
          {"as_text('a') || as_text('b') || as_text('c')", R"({"a":1.5,"b":true,"c":"x"})",
           "1.5truex"},
          {"typeof(as_text('a'))", R"({"a":{}})", "null"},
          {"base64(payload_bytes)", "\x01g\x01\x10", "AWcBEA=="},
          {"hex(unbase64(text('a'))) || hex(unbase64(text('b')))", R"({"a":"/w==","b":"_w"})",
           "FFFF"},
          {"int_be(payload_bytes, 3, 2) / 10.0", frame, "-20.0"},
          {"uint_be(payload_bytes, 3, 2)", frame, "65336"},
          {"uint_le(payload_bytes, 1, 2) || ' ' || int_le(payload_bytes, 2, 2)", frame,
           "26369 -153"},
          {"float_be(payload_bytes, 5, 4)", frame, "21.5"},
          {"float_le(unhex('0000000000803540'), 1, 8)", "", "21.5"},
          {"uint_be(unhex('ffffffffffffffff'), 1, 8) > 0", "", "1"},
          {"typeof(int_be(unhex(text('data')), 1, 1))", "{}", "null"},
          {"format_time(number())", "1798761600123", "2027-01-01T00:00:00.123Z"},
          {"format_time(number(), '%F %H:%M %u %Ez', '-03:30')", "1798761600123",
           "2026-12-31 20:30 4 -03:30"},
          {"parse_time(text())", "2027-01-01T02:00:00.5+02:00", "1798761600500"},
          {"parse_time(text(), '%d.%m.%Y %T', '+02:00')", "01.01.2027 02:00:00", "1798761600000"}})
    EXPECT_EQ(Selected("SELECT " + expression + " AS payload FROM messages", payload), wanted)
        << expression;
}

TEST(RuleSql, WhatCannotBeDecodedIsAnError) {
  const std::string frame(kSensorFrame);
  for (const auto& [expression, payload, cause] :
       SqlCases{{"unbase64(text())", "a*", "not base64"},
                {"int_be(payload_bytes, 8, 2)", frame, "end before"},
                {"int_be(payload_bytes, 0, 2)", frame, "position 1"},
                {"int_be(text(), 1, 1)", "ff", "pass payload_bytes"},
                {"float_be(unhex('7fc00000'), 1, 4)", "", "no finite"},
                {"unhex('abc')", "", "pairs"},
                {"unhex('ab', ' ')", "", "one argument"},
                {"parse_time(text())", "infinite-future", "does not fit"},
                {"format_time(1e300)", "", "milliseconds"},
                {"format_time(0, '%999999Y')", "", "format has"},
                {"format_time(0, '%F', 'Europe/Paris')", "", "offset"}})
    EXPECT_THAT(Selected("SELECT " + expression + " AS payload FROM messages", payload),
                HasSubstr(cause));
}

TEST(RuleSql, NamesAMistakeAndItsPosition) {
  const std::string where = "SELECT topic FROM messages WHERE\n";
  for (const auto& [sql, position, cause] :
       SqlCases{{where + "level[2] = 'a'", "line 2, column 6", "level(2)"},
                {where + "'ü' = payload.t", "line 2, column 7", "number('name')"},
                {where + "\"topik\" = 1", "line 2", "no such column"},
                {where + "number('a[x]')", "line 2, column 1", "a path is written"},
                {where + "text(payload, 'a.\"b')", "line 2, column 1", "a path is written"},
                {where + "json_object('a', min(1, 2), 'b')", "line 2, column 1", "without a value"},
                {where + "json_set(payload, '$.a')", "line 2, column 1", "without a value"},
                {where + "random()", "line 2, column 1", "random"},
                {where + "datetime('now')", "line 2", "datetime"},
                {where + "CURRENT_TIME", "line 2", "not authorized"},
                {where + "printf('%d', 1)", "line 2", "printf"},
                {where + "topic LIKE text()", "line 2, column 7", "literal"},
                {where + "topic GLOB '*' || text()", "line 2", "literal"},
                {where + "like(text(), topic)", "line 2", "literal"},
                {where + "\"instr\"(substr(topic, '1'), text())", "line 2", "literal"},
                {where + "${topic}", "line 2", "placeholders"},
                {where + "topic = ‘a’", "line 2, column 9", "typographic"},
                {where + "1; SELECT 2", "line 2, column 2", "one statement"},
                {where, "line 2", "incomplete"},
                {"SELECT topic FROM \"a/#\"", "line 1", "FROM messages"},
                {"SELECT 1 AS topik", "column 13", "AS topic"},
                {"SELECT name AS topic FROM sqlite_master", "line 1", "allowed"},
                {"SELECT name AS topic FROM pragma_function_list", "line 1", ""},
                {"WITH c(i) AS (SELECT 1 UNION SELECT i + 1 FROM c) SELECT i AS qos FROM c", "",
                 "recursion"},
                {"ATTACH ':memory:' AS a", "", "allowed"},
                {"VACUUM", "", "allowed"},
                {"-- nothing", "", "allowed"}}) {
    const Spec spec = RuleSpec(sql);
    EXPECT_THAT(Rule(spec).Check().ToString(), AllOf(HasSubstr(position), HasSubstr(cause))) << sql;
  }
}

TEST(RuleSql, BadAndCostlyMessagesAreErrors) {
  const std::string field = "SELECT number('t') AS payload";
  const std::string each = " FROM messages, json_each(payload)";
  for (const auto& [sql, payload, cause] : SqlCases{
           {field, "{t: 1}", "is not JSON"},
           {field, R"({"t":1,"\u0074":2})", "twice"},
           {field, std::string(5'000, '['), "nested"},
           {field, std::string(65'537, ' '), "allowed: 65536"},
           {field, "{}", "payload is NULL"},
           {"SELECT number('t') AS payload", R"({"t":"1"})", "is NULL: the field 't' is a JSON"},
           {"SELECT number() AS qos", "2", "neither 0 nor 1"},
           {"SELECT 'a/' || text() AS topic", "b/c", "outside publish_to"},
           {"SELECT 'a/' || text() AS topic", "#", "wildcard"},
           {"SELECT 1 AS payload" + each, ListOfOnes(1'001), "1000 rows"},
           {"SELECT topic" + each, ListOfOnes(999) + std::string(9'000, ' '), "8 MiB"},
           {"SELECT count(*) AS payload" + each + " a, json_each(payload) b", ListOfOnes(300),
            "steps"},
           {"SELECT sum(payload->>0) AS payload" + each, ListOfOnes(3'000), "steps"},
           {"SELECT hex(hex(hex(text()))) AS payload", std::string(60'000, 'a'), "too big"},
           {"SELECT count(hex((SELECT payload FROM messages))) AS payload" + each,
            ListOfOnes(2'000), "steps"},
           {"SELECT text() LIKE '%" + std::string(60, 'a') + "b' AS qos", std::string(60'000, 'a'),
            "steps"},
           {"SELECT count(ltrim(a.value, '" + std::string(63, 'b') + "a')) AS qos" + each +
                " a CROSS JOIN json_each(payload)",
            "[\"" + std::string(10'000, 'a') + "\"," + ListOfOnes(5'000).substr(1), "1000 ms"}})
    EXPECT_THAT(Selected(sql, payload), HasSubstr(cause)) << sql;
}

TEST(RuleSql, SplitsTheLargestBatch) {
  std::string batch = R"({"site":"s","all":[)";
  for (int i = 0; i < 1'000; ++i)
    batch += R"({"unit":"degrees Celsius","t":21.5,"id":"sensor-)" + std::to_string(i) + "\"},";
  batch.back() = ']';
  EXPECT_THAT(
      Selected("SELECT 'a/' || text('site') || text(value, 'id') AS topic, value AS payload FROM "
               "messages, json_each(payload, '$.all') WHERE number(value, 't') > 0",
               batch + "}"),
      testing::EndsWith("sensor-999\"}"));
}

TEST(RuleSql, ACheckWorksAfterItHasRunOutOfSteps) {
  rules::Query condition(rules::Query::Kind::kCondition,
                         "(SELECT count(DISTINCT key) FROM json_each(payload)) IN (1, 2, 3)");
  for (size_t count = 25'000; count < 30'000; count += 1'000) {
    EXPECT_TRUE(absl::IsResourceExhausted(Require(&condition, {{"a", {}, ListOfOnes(count)}})));
    EXPECT_TRUE(Require(&condition, {{"a", {}, "[1]"}}).ok());
  }
}

TEST(RuleSql, ACheckTellsItsLimitsFromABadMessage) {
  const auto unjudged = [](const char* condition, const std::string& payload) {
    rules::Checker checker;
    checker.Set({{"c", {"a"}, condition}});
    uint64_t steps = 0;
    const rules::Checker::Verdict verdict =
        checker.Judge(std::array{0U}, {{"a", {}, payload}}, &steps);
    EXPECT_TRUE(verdict.refused) << condition;
    return verdict.unjudged;
  };
  EXPECT_FALSE(unjudged("as_number('t') > 0", ListOfOnes(32'000)));
  EXPECT_FALSE(unjudged("as_number('t') > 0", "{t: 1}"));
  for (const char* condition : {"as_number('t') > 0", "payload->>'t' > 0", "hex(payload) = ''"})
    EXPECT_TRUE(unjudged(condition, ListOfOnes(33'000)));
  EXPECT_TRUE(unjudged("as_number('t') > 0", std::string(40, '[') + std::string(40, ']')));
  EXPECT_TRUE(unjudged("(SELECT count(*) FROM json_each(payload) a, json_each(payload) b)",
                       ListOfOnes(300)));
}

TEST(RuleSql, AStatementDoesNotPayForWhatTheBrokerAdds) {
  rules::Query condition(rules::Query::Kind::kCondition,
                         "(SELECT count(*) FROM json_each(payload) WHERE value > 0)");
  EXPECT_TRUE(Require(&condition, {{"a", {}, ListOfOnes(18'000)}}).ok());
}

TEST(RuleLoops, OnlyMarksFromARuleCount) {
  const Spec spec = RuleSpec("SELECT topic FROM messages");
  Rule rule(spec);
  const std::string marked(rule.Apply(RuleInput("x"))->at(0).message->properties());
  EXPECT_EQ(rule.Apply(RuleInput("x", marked, "$connector/r"))->size(), 0u);
  EXPECT_EQ(rule.Apply(RuleInput("x", marked, "$connector/bridge"))->size(), 1u);
  EXPECT_EQ(rule.Apply(RuleInput("x", marked, "device"))->at(0).message->properties(), marked);
  EXPECT_FALSE(rule.Apply(RuleInput("x", marked, "")).ok());
}

TEST(RuleLoops, AChainEndsAsADeadLetter) {
  Delivery delivery = RuleInput("x");
  for (int i = 0; i <= 16; ++i) {
    const Spec spec = RuleSpec("SELECT topic FROM messages", std::to_string(i));
    const absl::StatusOr<Batch> rows = Rule(spec).Apply(delivery);
    ASSERT_EQ(rows.ok(), i < 16);
    if (rows.ok()) delivery = {rows->at(0).message->From({QueueIdOf(spec.name), {}})};
  }
}

TEST(RuleSelection, HoldsABoundedAmountOfRows) {
  const Spec spec = RuleSpec("SELECT topic FROM messages, json_each(payload)");
  const Limits limits;
  Tally tally = {};
  LocalSessions local(spec, limits, &tally);
  Selection selection(spec, &local);
  for (int i = 0; i < 20; ++i)
    selection.Add(RuleInput(ListOfOnes(100) + std::string(60'000, ' ')));
  const Batch rows = selection.TakeRows(0);
  EXPECT_EQ(rows.size(), 1'200u);
  EXPECT_FALSE(selection.HasWork(0));
  for (const Delivery& row : rows)
    selection.Finish(row);
  EXPECT_EQ(selection.TakeRows(0).size(), 800u);
}

}  // namespace
}  // namespace skein::connectors
