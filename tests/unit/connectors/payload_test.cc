// Payloads as firmware sends them, in templates, webhooks and databases.
#include "broker/rules/payload.h"

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/connectors/message_json.h"
#include "broker/connectors/template.h"

namespace skein::connectors {
namespace {

Delivery Carrying(std::string_view payload) {
  return {.message = mqtt::Message::Make({.topic = "t", .payload = payload, .received_at = 7})};
}

// The lines, or the error behind "! ".
std::string LinesOf(std::string_view text, std::string_view payload) {
  const Delivery delivery = Carrying(payload);
  Values values(delivery);
  const Template parsed = Template::Parse(text).value();
  const absl::Status allowed = parsed.CheckForLines();
  const absl::StatusOr<std::string> lines = allowed.ok() ? parsed.RenderLines(&values) : allowed;
  return lines.ok() ? *lines : "! " + std::string(lines.status().message());
}

nlohmann::json ElementOf(std::string_view payload, bool for_jsonb) {
  MessageArray array({.for_jsonb = for_jsonb});
  array.Add(Carrying(payload), Payload::Read(payload));
  return nlohmann::json::parse(std::move(array).Finish())[0];
}

TEST(PayloadTest, AllSinksFindTheSameReading) {
  const std::string json = R"({"t": 21.5})";
  for (const std::string& payload :
       {json + '\0', json + "\r\n" + std::string(9, '\0'), json + '\0' + "\xff old}",
        "\xEF\xBB\xBF" + json, std::string(R"({"t": 1, "t": 21.5})"),
        std::string(R"({"t": 21.5, "s": "a\u0000"})")}) {
    EXPECT_EQ(LinesOf("m t=${payload.t|number}", payload), "m t=21.5");
    EXPECT_EQ(ElementOf(payload, false)["payload"]["t"], 21.5) << payload;
    EXPECT_EQ(ElementOf(payload, true)["payload"]["t"], 21.5) << payload;
  }
}

TEST(PayloadTest, AClosingNulIsNoPartOfTheTextButOfTheBytes) {
  const std::string payload("21\0", 3);
  EXPECT_EQ(LinesOf(R"(m t=${payload|number},s=${payload|quoted},x="${payload|hex}")", payload),
            R"(m t=21,s="21",x="323100")");
  EXPECT_EQ(ElementOf(payload, false)["payload"], 21);
  EXPECT_EQ(ElementOf(payload, false)["payload_base64"], "MjEA");
}

TEST(PayloadTest, ABadCharacterInJsonCostsOnlyItself) {
  const std::string json = "{\"t\": 1, \"u\": \"\xB0\"}";
  for (const std::string& payload : {json, json + '\0'}) {
    EXPECT_EQ(LinesOf("m t=${payload.t|number},u=${payload.u|quoted}", payload),
              "m t=1,u=\"\uFFFD\"");
    EXPECT_EQ(ElementOf(payload, true)["payload"]["u"], "\uFFFD");
    EXPECT_TRUE(ElementOf(payload, false).contains("payload_base64"));
  }
  EXPECT_FALSE(ElementOf("{\"t\": \xB0}", false).contains("payload"));
}

TEST(PayloadTest, HalfASurrogatePairOrARawTabInJsonCostsAtMostItself) {
  const std::pair<std::string, std::string> texts[] = {
      {R"(a\ud83d)", "a\uFFFD"},
      {R"(\uDE00\ud83d\ude00\uD83D\u0041)", "\uFFFD\U0001F600\uFFFDA"},
      {"a\tb\\\"\n\\\\ud83d", "a\tb\"\n\\ud83d"}};
  for (const auto& [sent, read] : texts) {
    const nlohmann::json element = ElementOf("{\"t\": 1,\n\t\"u\": \"" + sent + "\"}", true);
    EXPECT_EQ(element.value("payload", nlohmann::json()), (nlohmann::json{{"t", 1}, {"u", read}}));
  }
  for (const char* const broken : {"{\"u\": \"\\ud83", "{\"u\": \"a\\", "{\"u\": \"a,\n\"t\": 1}"})
    EXPECT_EQ(ElementOf(broken, false)["payload"], broken);
}

TEST(PayloadTest, BinaryStaysBinary) {
  for (const std::string& payload : {std::string(4, '\0'), std::string("\1\0", 2),
                                     std::string("1\0\7", 3), std::string("\xff\0", 2)}) {
    EXPECT_FALSE(ElementOf(payload, true).contains("payload"));
    EXPECT_EQ(LinesOf("m t=${payload|number}", payload), "! ${payload} is not a number");
  }
}

TEST(PayloadTest, DatabasesGetNoNulAndNoEscapedCharacter) {
  EXPECT_EQ(JsonForDatabase(R"(["\u0000\u00b0C", "\\u0000\n\u0022\ud83d\ude00", 0.10])"),
            "[\"\uFFFD\u00b0C\", \"\\\\u0000\\n\\\"\U0001F600\", 0.10]");
  EXPECT_EQ(LinesOf("m s=${payload.s|quoted}", R"({"s": "a\u0000"})"), "m s=\"a\uFFFD\"");
}

TEST(PayloadTest, NoDefaultStandsInForAPayloadThatCannotBeRead) {
  const std::pair<std::string, std::string> cases[] = {
      {"offline", "is not JSON"},
      {"", "is not JSON"},
      {R"({"t": 21.5, "h": nan})", "is not JSON"},
      {"21.5", "is not a JSON object"},
      {R"([{"t": 21.5}])", "is not a JSON object"},
      {"{}" + std::string(kMaxJsonBytes, ' '), "has 1048578 bytes; allowed: 1048576"}};
  for (const auto& [payload, cause] : cases) {
    EXPECT_EQ(LinesOf("m t=${payload.t:-0|number}", payload),
              "! the message has no ${payload.t}: the payload " + cause);
  }
}

TEST(PayloadTest, ALongIntegerKeepsItsDigits) {
  const char* const payload =
      R"({"sim": {"iccid": 89882280666027595366, "more": [-9223372036854775809, "\"", 1e20, {}]}})";
  EXPECT_EQ(LinesOf("m,sim=${payload.sim.iccid|tag} v=1", payload),
            "m,sim=89882280666027595366 v=1");
  EXPECT_EQ(LinesOf(R"({"s":${payload.sim|json}})", payload),
            R"({"s":{"iccid":89882280666027595366,"more":[-9223372036854775809,"\"",1e+20,{}]}})");
}

TEST(PayloadTest, AnIntegerFieldTakesOnlyWholeNumbers) {
  const char* const line = "m a=${payload.v|number}i,b=${payload.v|number}u,c=${payload.v|number}";
  EXPECT_EQ(LinesOf(line, R"({"v": 20.0})"), "m a=20i,b=20u,c=20.0");
  EXPECT_EQ(LinesOf(line, R"({"v": "100.00"})"), "m a=100i,b=100u,c=100.00");
  for (const char* const payload : {R"({"v": 20.5})", R"({"v": 1e20})", R"({"v": "1.0e10"})"})
    EXPECT_EQ(LinesOf(line, payload), "! ${payload.v} is not an integer") << payload;
  EXPECT_EQ(LinesOf(R"(m,d=${payload|number}in s="${payload|number}in")", "1.5"),
            R"(m,d=1.5in s="1.5in")");
}

TEST(PayloadTest, ATombstoneGetsTheDefaults) {
  const Delivery delivery = Carrying("");
  Values values(delivery, /*tombstone=*/true);
  EXPECT_EQ(Template::Parse("${payload.unit:-none}")->Render(&values).value(), "none");
}

TEST(PayloadTest, QuotesReachAnyKey) {
  const char* const payload =
      R"({"d": {"PM2.5": 7.5}, "a|b:-}[0]": [7.5], "\"": 7.5, "": 7.5, "a b": 7.5})";
  for (const std::string path : {R"(.d["PM2.5"])", ".d['PM2.5']", R"(.d."PM2.5")",
                                 R"(["a|b:-}[0]"][0])", R"(["\""])", R"([""])", ".a b"})
    EXPECT_EQ(LinesOf("m v=${payload" + path + ":-1|number}", payload), "m v=7.5") << path;
}

TEST(PayloadTest, QuotesAroundAPartOfAKeyBelongToTheKey) {
  EXPECT_EQ(LinesOf(R"(m v=${payload."a":0|number})", R"({"\"a\":0": 1})"), "m v=1");
}

TEST(PayloadTest, ADefaultIsEncodedOnce) {
  EXPECT_EQ(LinesOf(R"(m,a=${payload.x:-a b|tag},b=${payload.x:-a\ b|tag} v=1)", "{}"),
            R"(m,a=a\ b,b=a\ b v=1)");
  EXPECT_EQ(LinesOf(R"(m a=${payload.x:-ok|quoted},b=${payload.x:-"ok"|quoted})", "{}"),
            R"(m a="ok",b="ok")");
  EXPECT_EQ(LinesOf(R"({"a":${payload.x:-ok|json},"b":${payload.x:-null|json}})", "{}"),
            R"({"a":"ok","b":null})");
}

TEST(PayloadTest, AnEmptyDefaultLeavesATagOrFieldOut) {
  const char* const line =
      "m,k=${payload.k:-|tag} a=${payload.a:-|number}i,s=${payload.s:-|quoted},"
      "b=${payload.b:-|bool} ${payload.at:-|number}000";
  EXPECT_EQ(LinesOf(line, R"({"a": 1, "b": null, "k": "", "at": 5})"), "m a=1i 5000");
  EXPECT_EQ(LinesOf(line, R"({"s": "x=, \"y\\", "k": "\"a, b="})"),
            R"(m,k="a\,\ b\= s="x=, \"y\\")");
  EXPECT_EQ(LinesOf(line, R"({"s": "", "b": false})"), R"(m s="",b=false)");
  EXPECT_EQ(LinesOf(line, R"({"at": 5})"),
            "! the message has no ${payload.b} and no other field of the line");
  EXPECT_EQ(LinesOf("a v=${payload.a:-|number}\nb v=${payload.b:-|number}\n", R"({"b": 2})"),
            "b v=2");
  EXPECT_EQ(LinesOf(R"(m v=1,raw="${payload.raw:-|hex}")", "{}"), "m v=1");
  EXPECT_EQ(LinesOf("${payload.a:-|number},${payload.b|number}", R"({"b": 2})"), ",2") << "CSV";
}

TEST(PayloadTest, AnEmptyDefaultLeavesAJsonMemberOut) {
  const char* const json =
      R"({"a":${payload.a:-|json},"b,":${payload.b:-|number},"c":${payload.c:-|json}})";
  EXPECT_EQ(LinesOf(json, "{}"), "{}");
  EXPECT_EQ(LinesOf(json, R"({"b": 1})"), R"({"b,":1})");
  EXPECT_EQ(LinesOf(json, R"({"a": "\",{", "c": 3})"), R"({"a":"\",{","c":3})");
}

TEST(PayloadTest, ADevicesOwnLinesAreCompleteAndHaveTimestamps) {
  EXPECT_EQ(LinesOf("${payload|lines}", "# note\r\nm,a=b\\ c s=\"x, \\\"y\" 5\r\n\nn v=1i\n"),
            "m,a=b\\ c s=\"x, \\\"y\" 5\nn v=1i 7000000");
  for (const char* payload : {"", "offline", "# note", "m s=\"open", "m v=1\\", "m v=1 \"",
                              "m \"v=1", "m v=a=b,c=1", "m v=", R"({"t": 1})"})
    EXPECT_THAT(LinesOf("${payload|lines}", payload), testing::HasSubstr("is not line protocol"))
        << payload;
  EXPECT_THAT(LinesOf("m ${payload|lines}", "v=1"), testing::HasSubstr("the whole template"));
}

TEST(PayloadTest, ATemplateThatLosesPointsGetsAWarning) {
  EXPECT_THAT(Template::Parse("m v=${payload.v:-n/a|number}")->WarningsForLines(),
              testing::ElementsAre(testing::HasSubstr("no timestamp"),
                                   testing::HasSubstr("is not a number")));
  for (const char* text :
       {"m v=${payload.v:-|number} ${time_ns}\n", "${payload|lines}", "{\"a\": ${qos}}"})
    EXPECT_THAT(Template::Parse(text)->WarningsForLines(), testing::IsEmpty()) << text;
}

}  // namespace
}  // namespace skein::connectors
