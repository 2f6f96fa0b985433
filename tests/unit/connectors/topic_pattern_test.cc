#include "broker/connectors/topic_pattern.h"

#include <gtest/gtest.h>

namespace skein::connectors {
namespace {

std::string Mapped(std::string_view line, std::string_view topic, bool inbound = false) {
  return TopicPattern::Parse(line).value().Map(topic, inbound).value_or("-");
}

TEST(TopicPatternTest, Prefixes) {
  EXPECT_EQ(Mapped("a/#", "a/b"), "a/b");
  EXPECT_EQ(Mapped("a/#", "a/b", true), "-");
  EXPECT_EQ(Mapped("# out", "$SYS/x"), "-");
  EXPECT_EQ(Mapped("a/+ both 1 l/ r/", "l/a/b"), "r/a/b");
  EXPECT_EQ(Mapped("a/+ both 1 l/ r/", "r/a/b", true), "l/a/b");
  EXPECT_EQ(Mapped("a/+ both 1 l/ r/", "r/a/b"), "-");
  EXPECT_EQ(Mapped("# out 1 l/ r/", "l"), "r");
  EXPECT_EQ(Mapped(R"(# out 2 "" r/)", "a"), "r/a");
  EXPECT_EQ(Mapped(R"("" out 0 here there)", "here"), "there");
  EXPECT_EQ(Mapped(R"("a b/#" in)", "a b/c", true), "a b/c");
  EXPECT_EQ(Mapped("$share/g/a/# in 1 l/", "a/b", true), "l/a/b");
}

TEST(TopicPatternTest, WhatIsNone) {
  for (const char* line : {"", "a#", "a up", "a in 3", "a in 1 +/ r/", "# in 1 l r",
                           "a in 1 l/ r/ x", R"("" in 1 l)", "$share/g/a both"})
    EXPECT_FALSE(TopicPattern::Parse(line)) << line;
}

}  // namespace
}  // namespace skein::connectors
