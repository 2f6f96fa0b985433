#include "broker/base/json_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>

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

}  // namespace
}  // namespace skein
