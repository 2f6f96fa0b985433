// What a statement means with every version of SQLite. tests/sqlite_versions.sh runs it with
// others.
#include <array>
#include <cstdint>
#include <iostream>
#include <span>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sqlite3.h>

#include "broker/rules/query.h"
#include "broker/rules/sql_warnings.h"

namespace skein::rules {
namespace {

constexpr const char* kPayloadOfMeanings =
    R"~({"a":{"b":1},"a.b":2,"40001":3,"x y":4,"l":[1,2.50,{"z":true}],"m\/s")~"
    R"~(:5,"":6,"in":"{a:1}","ok":"{\"\\u0061\":7}","k":"a.b"})~";

using Meaning = std::pair<const char*, const char*>;

constexpr auto kMeanings = std::to_array<Meaning>({
    {"payload->>'a.b'", "2"},
    {"payload->'a.b'", "2"},
    {"payload->>'$.a.b'", "1"},
    {"payload->'a'->>'b'", "1"},
    {R"~(payload->>'"a.b"')~", "2"},
    {"payload->>'40001'", "3"},
    {"payload->>40001", "NULL"},
    {"payload->>'x y'", "4"},
    {"payload->>'m/s'", "5"},
    {"payload->>''", "6"},
    {"payload->>'l[0]'", "NULL"},
    {"payload->>text('k')", "2"},
    {"payload->>('400' || '01')", "3"},
    {"payload->>CASE WHEN n THEN 'a.b' END", "2"},
    {"CASE WHEN n THEN payload END->>'a.b'", "2"},
    {"1 + messages.payload->>/* key */'a.b' * 2", "5"},
    {"payload COLLATE nocase ->> 'a.b'", "2"},
    {"payload->>NULL", "NULL"},
    {"payload->'l'->1", "2.50"},
    {"payload->'l'->>'0'", "NULL"},
    {"payload->'l'->>'[0]'", "1"},
    {"payload->'l'->-1->>'z'", "1"},
    {"payload->'l'->>1.0", "NULL"},
    {"payload->>'$.l[#-3]'", "1"},
    {"payload->>'$.a[x]'", "ERROR"},
    {"json_type(payload, '$.a[')", "ERROR"},
    {"json_set('{}', '$.no[x]', 1)", "ERROR"},
    {R"~(json_extract(payload, '$.k"q'))~", "ERROR"},
    {R"~(json_extract(payload, '$."\u0061"'))~", "ERROR"},
    {"json_extract(payload, '$.' || text('k'))", "1"},
    {"json_extract('1', '$', NULL)", "ERROR"},
    {"payload->>'in'->>'a'", "ERROR"},
    {"payload->>'ok'->>'a'", "7"},
    {"json(text('in'))", "ERROR"},
    {"json('[1,]')", "ERROR"},
    {"json('NaN')", "ERROR"},
    {"(SELECT count(*) FROM json_each(text('in')))", "ERROR"},
    {R"~(hex('"\u0000a"'->>'$'))~", "EFBFBD61"},
    {"json(x'01')", "ERROR"},
    {"json(x'33313233')", "3123"},
    {"json_array(x'01')", "ERROR"},
    {"json_object('a', CAST(char(1) AS BLOB))", "ERROR"},
    {"json_array(payload->'a', hex(x'01'))", R"~([{"b":1},"01"])~"},
    {"json_set('{}', '$.a', json('{}'), '$.a.b', 1, '$.c', 2)", R"~({"a":{"b":1},"c":2})~"},
    {"json_set('{}', '$', 'a')", R"~("a")~"},
    {"(SELECT sum(value) = 0.6 FROM json_each('[0.1,0.2,0.3]'))", "1"},
    {"(SELECT avg(value) FROM json_each('[1e100,3,-1e100,null]'))", "1.0"},
    {"(SELECT json_array(sum(value), total(value), avg(value)) FROM json_each('[]'))",
     "[null,0.0,null]"},
    {R"~((SELECT sum(DISTINCT value) FROM json_each('[1,1,"2"]')))~", "3"},
    {"(SELECT sum(value) FROM json_each('[9223372036854775807,1]'))", "ERROR"},
    {"(SELECT sum(value) > 0 FROM json_each('[9223372036854775807,1,0.5]'))", "1"},
    {"(SELECT sum(value) OVER (ROWS 1 PRECEDING) FROM json_each('[1,2,4]') LIMIT 2, 1)", "6"},
    {"floor(log10(1000)) + log2(8)", "6.0"},
    {"log10(0)", "NULL"},
    {"round(27.95, 1)", "28.0"},
    {"1_000 + 1.5e+1 + .5", "1015.5"},
    {"strftime('%F %T', 1700000000, 'unixepoch')", "2023-11-14 22:13:20"},
    {"unixepoch('2023-11-14T23:13:20.5+01:00') - unixepoch('2023-11-14')", "80000"},
    {"unixepoch(time, 'subsec')", "ERROR"},
    {"unixepoch('n' || 'ow')", "ERROR"},
    {"unixepoch()", "ERROR"},
});

constexpr auto kMeaningsOfElements = std::to_array<Meaning>({
    {"(SELECT json_group_array(value) FROM json_each(payload, '$.l'))", R"~([1,2.5,{"z":true}])~"},
    {"(SELECT json_object('v', e.value) FROM json_each('[[1]]') e)", R"~({"v":[1]})~"},
    {"(SELECT json_array(coalesce(value, 1), (e.value)) FROM json_each('[[1]]') e)", "[[1],[1]]"},
    {"(SELECT json_array(CASE WHEN n THEN value END) FROM json_each('[[1]]'))", "[[1]]"},
    {"(SELECT json_array(json_array(max(value))) FROM json_each('[[1]]'))", "[[[1]]]"},
    {"(SELECT json_array(CAST(value AS TEXT)) FROM json_each('[[1]]'))", "[[1]]"},
    {"(SELECT json_group_array(value) FROM json_each('[[1]]') GROUP BY value->>0)", "[[1]]"},
    {"(SELECT json_array(coalesce(value, 0)) FROM json_each('[[1]]') GROUP BY key)", "[[1]]"},
    {"(SELECT json_group_array(value) OVER () FROM json_each('[[1]]'))", "[[1]]"},
    {"(SELECT json_array(e.value) FROM (SELECT '[[1]]' AS value) m, json_each(m.value) e)",
     "[[1]]"},
    {"json_array((SELECT value FROM json_each('[[1]]')))", "[[1]]"},
    {"(SELECT json_array(value || '', value->>0) FROM json_each('[[1]]'))", R"~(["[1]",1])~"},
    {"(SELECT json_array(value) FROM (SELECT 1 value))", "[1]"},
});

void ExpectMeanings(std::span<const Meaning> meanings) {
  std::cout << meanings.size() << " statements with SQLite " << sqlite3_libversion() << "\n";
  for (const auto& [expression, wanted] : meanings) {
    SCOPED_TRACE(expression);
    Query query(Query::Kind::kSelect, std::string("SELECT coalesce(") + expression +
                                          ", 'NULL') AS payload FROM messages");
    EXPECT_TRUE(query.status().ok()) << query.status();
    EXPECT_THAT(query.Warnings(), testing::Each(testing::StartsWith("line"))) << "not rewritten";
    const auto rows = query.Run({{"a", {}, kPayloadOfMeanings}});
    EXPECT_EQ(rows.ok() ? rows->at(0).payload.value_or("") : "ERROR", wanted) << rows.status();
  }
}

TEST(SqliteVersions, AStatementHasOneMeaning) {
  ExpectMeanings(kMeanings);
}

TEST(SqliteVersions, AnObjectFromJsonEachStaysJson) {
  ExpectMeanings(kMeaningsOfElements);
}

TEST(SqliteVersions, WhatStillDiffersGetsAWarning) {
  for (const char* condition :
       {"payload->>'lat' = 59.74634", "-59.74634 <> as_number('lat')",
        "as_number('lat') IN (1.5, 59.74634)", "(SELECT id FROM json_each(payload))",
        "(SELECT e.ID FROM json_each(payload) AS e)", "(SELECT rowid FROM (SELECT 1))",
        "as_number('lat') IS NOT 59.74634", "as_number('lat') >= 59.74634",
        "as_number('lat') BETWEEN 1 AND 5974.634e-2", "abs(as_number('lat') - 59.74634) <> 0",
        "(SELECT json_array(v) FROM (SELECT coalesce(value, 0) v FROM json_each(payload)))",
        "CASE as_number('lat') WHEN 1 THEN 1 WHEN 59.74634 THEN 2 END",
        "(SELECT json_array(ifnull(v, 0)) FROM messages, (SELECT value v FROM json_each('[]')))",
        "(SELECT json_array(v) FROM (SELECT value AS v FROM json_each(payload)))",
        "(WITH e AS (SELECT * FROM json_each(payload)) SELECT json_array(value) FROM e)"}) {
    EXPECT_THAT(Query(Query::Kind::kCondition, condition).Warnings(),
                testing::ElementsAre(testing::HasSubstr("version of SQLite")))
        << condition;
  }
}

TEST(SqliteVersions, WhatMeansTheSameGetsNoWarning) {
  for (const char* condition :
       {"as_number('t') = 21.0625", "(SELECT value->>'a' id FROM json_each(payload))",
        "(SELECT json_array(a) FROM (SELECT value, value->>'a' a FROM json_each(payload)))",
        "as_number('lat') > 59.74635", "abs(as_number('lat') - 59.74634) < 0.000001",
        "(SELECT messages.id FROM json_each(payload))", "EXISTS (SELECT * FROM json_each(payload))",
        "(SELECT json_array(v) FROM (SELECT atom AS v FROM json_each(payload)))",
        "(SELECT json_array(json(v)) FROM (SELECT value AS v FROM json_each(payload)))",
        "(SELECT json_array(value) FROM json_each(payload))"})
    EXPECT_THAT(Query(Query::Kind::kCondition, condition).Warnings(), testing::IsEmpty())
        << condition;
}

// Each reader of numbers gets a value exactly on the bound.
TEST(SqliteVersions, AFractionIsReadExactlyOrGetsAWarning) {
  constexpr int kFractions = 20'000;
  Query on_bound(Query::Kind::kCondition,
                 "as_number() = payload->>'$' AND as_number() = CAST(payload AS REAL)");
  int warned = 0;
  for (int64_t i = 1; i <= kFractions; ++i) {
    const std::string decimals = std::to_string(i * 2'654'435'761'123 % 999'999'999'989);
    const std::string fraction = std::to_string(i % 180) + "." + decimals.substr(0, 3 + i % 10);
    if (SqlWarnings("as_number() >= " + fraction).empty()) {
      EXPECT_EQ(on_bound.Run({{"a", {}, fraction}})->size(), 1U) << fraction;
    } else {
      ++warned;
    }
  }
  EXPECT_LT(warned, kFractions / 50);
}

}  // namespace
}  // namespace skein::rules
