#include "broker/mqtt/due.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <string>

#include "broker/base/time_text.h"
#include "broker/mqtt/client_codec.h"

namespace skein::mqtt {
namespace {

using ::testing::HasSubstr;

constexpr TimeMs kDueNow = 1'800'000'000'000;  // 2027-01-15T08:00:00Z

std::string CauseOf(const Due& due) {
  EXPECT_EQ(due.at, kNever);
  return due.error.rule == nullptr ? "" : due.error.rule;
}

TEST(DueTest, ReadsDelaysAndPointsInTime) {
  for (const auto& [text, ahead] :
       std::initializer_list<std::pair<const char*, TimeMs>>{{"0", 0},
                                                             {"15", 15'000},
                                                             {"0.25", 250},
                                                             {"250ms", 250},
                                                             {"5m", 300'000},
                                                             {"366d", kFurthestDueMs},
                                                             {"1800000060", 60'000},
                                                             {"1800000060000", 60'000},
                                                             {"1800000060000.0", 60'000},
                                                             {"2027-01-15T08:00:01Z", 1'000},
                                                             {"2027-01-15T09:00:00.0001+01:00", 1},
                                                             {"2027-01-15T07:00:00Z", -3'600'000}})
    EXPECT_EQ(ParseDue(text, kDueNow).at, kDueNow + ahead) << text;
}

TEST(DueTest, NamesWhatIsWrong) {
  for (const char* const text :
       {"", ".", "1.2.3", "-5", " 5", "5x", "02:00", "0200", "2027-01-15T09:00:00",
        "2027-02-30T09:00:00Z", "infinite-future", "nan", "1e3"})
    EXPECT_THAT(CauseOf(ParseDue(text, kDueNow)), HasSubstr("neither")) << text;
  for (const char* const text : {"367d", "999999999", "1800000060000000", "9999-01-01T00:00:00Z"})
    EXPECT_THAT(CauseOf(ParseDue(text, kDueNow)), HasSubstr("a year ahead")) << text;
  EXPECT_THAT(CauseOf(ParseDue("2020-01-01T00:00:00Z", kDueNow)), HasSubstr("a year ago"));
}

TEST(DueTest, AMessageHasExactlyOneDueTime) {
  std::string due;
  AppendUserProperty(kDueProperty, "7", &due);
  std::string id;
  AppendUserProperty(kDueIdProperty, "x", &id);
  EXPECT_EQ(ReadDue("a", id + due, kDueNow).at, kDueNow + 7'000);
  EXPECT_EQ(ReadDue("$delayed/3//a", id, kDueNow).at, kDueNow + 3'000);
  EXPECT_EQ(FinalTopicOf("$delayed/3//a"), "/a");
  EXPECT_THAT(CauseOf(ReadDue("a", id, kDueNow)), HasSubstr("needs a due time"));
  EXPECT_THAT(CauseOf(ReadDue("a", due + due, kDueNow)), HasSubstr("more than one"));
  EXPECT_THAT(CauseOf(ReadDue("$delayed/3/a", due, kDueNow)), HasSubstr("more than one"));
  EXPECT_THAT(CauseOf(ReadDue("$delayed/3/$delayed/3/a", "", kDueNow)), HasSubstr("more than one"));
  for (const char* const topic : {"$delayed/", "$delayed/3", "$delayed/3/"})
    EXPECT_THAT(CauseOf(ReadDue(topic, "", kDueNow)), HasSubstr("SECONDS/TOPIC")) << topic;
}

TEST(DueTest, EachFormOfATimeMeansThatTimeAndNoTextLeavesTheYear) {
  std::mt19937_64 random(78);  // NOLINT(cert-msc51-cpp,cert-msc32-c): each run has the same cases
  for (int i = 0; i < 5'000; ++i) {
    const auto ahead = static_cast<TimeMs>(random() % kFurthestDueMs);
    for (std::string text : {TimeText(kDueNow + ahead), std::to_string(kDueNow + ahead),
                             std::to_string(ahead) + "ms"}) {
      ASSERT_EQ(ParseDue(text, kDueNow).at, kDueNow + ahead) << text;
      text[random() % text.size()] = static_cast<char>(random());
      const Due due = ParseDue(text, kDueNow);
      ASSERT_TRUE(due.error.rule != nullptr || std::abs(due.at - kDueNow) <= kFurthestDueMs)
          << text;
    }
  }
}

}  // namespace
}  // namespace skein::mqtt
