#include "broker/base/json_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

namespace skein {
namespace {

std::string JsonErrorOf(const std::string& text, const JsonOptions& options = {}) {
  return std::string(ReadJson(text, options).status().message());
}

std::string ObjectWithKeys(size_t count) {
  nlohmann::json object;
  for (size_t i = 0; i < count; ++i)
    object[std::to_string(i)] = i;
  return object.dump();
}

TEST(JsonReaderTest, GivesWhatTheLibraryGives) {
  for (const char* const text :
       {R"({"a": [1, -2, 3.5, [], {}, [null]], "b": {"a": "\u00e4", "c": [{"a": true}]}})", "7",
        "\xEF\xBB\xBF{}", " [[1], [2, [3]], 4] "})
    EXPECT_EQ(ReadJson(text).value(), nlohmann::json::parse(text)) << text;
}

TEST(JsonReaderTest, EachLimitHoldsExactlyAndIsNamed) {
  EXPECT_EQ(JsonErrorOf(std::string(32, '[') + std::string(32, ']')), "");
  EXPECT_EQ(JsonErrorOf("\n" + std::string(33, '[')), "line 2 is nested more than 32 levels deep");
  EXPECT_EQ(JsonErrorOf(ObjectWithKeys(1'000)), "");
  EXPECT_EQ(JsonErrorOf(ObjectWithKeys(1'001)), "line 1 has an object with more than 1000 keys");
  EXPECT_EQ(JsonErrorOf("[1,2]", {.max_bytes = 5, .max_values = 3}), "");
  EXPECT_EQ(JsonErrorOf("[1,2]", {.max_bytes = 4}), "it has 5 bytes; allowed: 4");
  EXPECT_EQ(JsonErrorOf("[1,2]", {.subject = "x", .max_values = 2}), "x has more than 2 values");
}

TEST(JsonReaderTest, WhatIsAmbiguousIsRefusedButInAPayload) {
  for (const std::string& text :
       {std::string(R"({"a": 1, "\u0061": 2})"), std::string("{\"a\": 2}\0{}", 11)}) {
    EXPECT_FALSE(ReadJson(text).ok());
    EXPECT_EQ(ReadJson(text, {.payload = true}).value().dump(), R"({"a":2})");
  }
  EXPECT_TRUE(ReadJson(ObjectWithKeys(1'001), {.payload = true}).ok());
}

TEST(JsonReaderTest, AnErrorHasNoValue) {
  for (const char* const text : {"", R"({"a": secret})", R"({"a": "secret", "a": 1})", "1e999"}) {
    EXPECT_THAT(JsonErrorOf(text), testing::StartsWith("line 1 "));
    EXPECT_THAT(JsonErrorOf(text), testing::Not(testing::HasSubstr("secret")));
  }
}

TEST(JsonReaderTest, BlanksCountOnlyInsideStrings) {
  EXPECT_EQ(ReadJson("[\n\t\"a \\\"  \\\\\" ,\r\n\"  \"]").value().dump(), R"(["a \"  \\","  "])");
  EXPECT_FALSE(ReadJson("\"a\nb\"").ok());
  EXPECT_FALSE(ReadJson("[1\n2]").ok());
  EXPECT_THAT(JsonErrorOf("[\n\n\n x"), testing::StartsWith("line 4 "));
}

// Also checks that no slice does much more than its budget.
absl::StatusOr<nlohmann::json> ReadInSlices(std::string_view text) {
  SlicedJsonReader reader(text, {.subject = "it", .max_values = 8});
  for (;;) {
    int64_t budget = 1;
    const absl::StatusOr<nlohmann::json*> read = reader.Read(&budget);
    EXPECT_GT(budget, -10'000);
    if (!read.ok()) return read.status();
    if (*read != nullptr) return **read;
  }
}

void ExpectSameInSlices(const std::string& text) {
  const auto whole = ReadJson(text, {.subject = "it", .max_values = 8});
  const auto sliced = ReadInSlices(text);
  ASSERT_EQ(sliced.ok(), whole.ok()) << text.substr(0, 80);
  EXPECT_TRUE(!whole.ok() || *sliced == *whole) << text.substr(0, 80);
}

TEST(SlicedJsonReaderTest, AgreesWithTheLibraryOnEachShortRunOfTokens) {
  const std::vector<std::string> tokens = {"[", "]", "{", "}", ",", ":", "\"a\"", "1", " "};
  for (const char* const begin : {"", "[1", "{\"b\":", "[{\"a\":1"}) {
    for (size_t number = 0; number < 9 * 9 * 9 * 9; ++number) {
      std::string text = begin;
      for (size_t rest = number, i = 0; i < 4; ++i, rest /= 9)
        text += tokens[rest % 9];
      ExpectSameInSlices(text);
    }
  }
  for (const char* const text : {"", "\xEF\xBB\xBF[true,false,null,-1.5e3]", "[tru]", "01", "1e999",
                                 "\"a", "\"a\\", "\"\\u12\"", "\"\n\"", "\"\xFF\"",
                                 R"({"a":1,"a":2})", R"({"a":1,"b":{}})", "[1,2,3,4,5,6,7,8]"})
    ExpectSameInSlices(text);
}

TEST(SlicedJsonReaderTest, ALongStringIsDividedBetweenItsCharacters) {
  for (const char* const character : {"\\\"", "\\\\", "\\u00e4", "\\uD83D\\uDE00", "\\ud83d\\udfff",
                                      "\xF0\x9F\x98\x80", "\x80"}) {
    for (size_t shift = 0; shift < 12; ++shift) {
      std::string text = '"' + std::string(shift, 'x');
      while (text.size() < 20'000)
        text += character;
      ExpectSameInSlices(text + '"');
    }
  }
}

TEST(SlicedJsonReaderTest, NoLongRunEscapesItsSlice) {
  for (const char each : {'\n', '1', 'e', '[', '"', '\\'})
    ExpectSameInSlices('[' + std::string(100'000, each) + ']');
}

}  // namespace
}  // namespace skein
