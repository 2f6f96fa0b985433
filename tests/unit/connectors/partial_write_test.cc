// Which answers of InfluxDB prove that the other lines of a request were stored.
#include "broker/connectors/partial_write.h"

#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace skein::connectors {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;

constexpr char kThreeLines[] = "m v=1 1\nm v=\"a\" 2\nm v=1e999 3\n";

std::string Line(const std::string& number) {
  return R"({"error_message":"why )" + number + R"(","line_number":)" + number +
         R"(,"original_line":"m v="})";
}
std::string Partial(const std::string& lines) {
  return R"({"error":"partial write of line protocol occurred","data":[)" + lines + "]}";
}

TEST(PartialWriteTest, NamesLinesWithTheirCauses) {
  EXPECT_THAT(ReadPartialWrite(kThreeLines, 3, Partial(Line("2") + "," + Line("3"))),
              ElementsAre(Pair(1, "why 2"), Pair(2, "why 3")));
}

TEST(PartialWriteTest, OtherAnswersProveNothing) {
  const std::string answers[] = {
      // InfluxDB 3 at /write, or with accept_partial=false: it has stored nothing.
      R"({"error":"line protocol parsing error","data":)" + Line("2") + "}",
      R"({"error":"parsing failed for write_lp endpoint","data":[)" + Line("2") + "]}",
      // At /api/v2/write, and InfluxDB 1.
      R"({"code":"invalid","line":2,"message":"partial write of line protocol occurred"})",
      R"({"error":"partial write: field type conflict dropped=1"})",
      R"({"error":"partial write of line protocol occurred"})", Partial(""), Partial("2"),
      Partial(R"({"line_number":"2","error_message":"why"})"), Partial(R"({"line_number":2})"),
      Partial(Line("0")), Partial(Line("-1")), Partial(Line("1.5")),
      Partial(Line("2") + "," + Line("4")), Partial(Line("2") + "," + Line("2")),
      Partial(Line("2")).substr(0, 70), "[]", ""};
  for (const std::string& answer : answers)
    EXPECT_THAT(ReadPartialWrite(kThreeLines, 3, answer), IsEmpty()) << answer;
}

TEST(PartialWriteTest, AListOf100LinesMayBeCutShort) {
  std::string request, lines;
  for (int i = 0; i < 200; ++i)
    request += "m v=1\n";
  for (size_t count = 1; count <= 101; ++count) {
    lines += (count > 1 ? "," : "") + Line(std::to_string(count));
    EXPECT_EQ(ReadPartialWrite(request, 200, Partial(lines)).size(), count == 100 ? 0 : count);
  }
}

TEST(PartialWriteTest, NumbersCountOnlyIfEachLineIsOnePoint) {
  for (const char* request : {"m v=1\n\nm v=2\n", "m v=1\n # m v=0\nm v=2\n",
                              "m s=\"a\nb\"\nm v=2\n", "m v=1\\\nm v=2\nm v=3\n"})
    EXPECT_THAT(ReadPartialWrite(request, 3, Partial(Line("2"))), IsEmpty()) << request;
}

std::string OtherUrl(const std::string& url, const char* answer = "write buffer error: parsing") {
  return PartialWriteEndpoint(url, answer).value_or(WriteEndpoint()).url;
}

TEST(PartialWriteTest, TheOtherEndpointHasTheSameDatabaseAndPrecision) {
  const std::string start = "http://h/api/v3/write_lp?precision=";
  EXPECT_EQ(OtherUrl("http://h/api/v2/write?org=&bucket=a%2Fb&rp=x"),
            start + "nanosecond&db=a%2Fb");
  EXPECT_EQ(OtherUrl("http://h/write?precision=ms&db=a&rp=Week"), start + "millisecond&db=a/week");
  EXPECT_EQ(OtherUrl("http://h/write?db=a&rp=autogen&precision=s"), start + "second&db=a");
  EXPECT_EQ(OtherUrl("http://h/write?db=a&flag&precision=u"), start + "microsecond&db=a");
}

TEST(PartialWriteTest, OtherServersAndPathsGetNoSecondRequest) {
  EXPECT_EQ(OtherUrl("http://h/write?db=a", R"({"error":"unable to parse 'm v=x'"})"), "");
  EXPECT_EQ(OtherUrl("http://h/api/v3/write_lp?db=a&accept_partial=false"), "");
  EXPECT_EQ(OtherUrl("http://write?db=a"), "");
}

}  // namespace
}  // namespace skein::connectors
