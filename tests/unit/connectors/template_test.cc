#include "broker/connectors/template.h"

#include <gtest/gtest.h>

#include "broker/mqtt/client_codec.h"

namespace skein::connectors {
namespace {

// The text, or the error behind "! ".
std::string Rendered(std::string_view text,
                     std::string_view payload = R"({"a":[7,{"b":"x\"y"}],"n":null})") {
  std::string properties;
  mqtt::AppendUserProperty("k.1", "v", &properties);
  const Delivery delivery{
      .message = mqtt::Message::Make(
          {.topic = "p//t", .properties = properties, .payload = payload, .received_at = 1'500}),
      .sequence = 9};
  Values values(delivery);
  const absl::StatusOr<Template> parsed = Template::Parse(text);
  const absl::StatusOr<std::string> rendered =
      parsed.ok() ? parsed->Render(&values) : parsed.status();
  return rendered.ok() ? *rendered : "! " + std::string(rendered.status().message());
}

TEST(TemplateTest, Values) {
  EXPECT_EQ(Rendered("$x ${topic} ${topic[1]}${topic[2]}${topic[3]} ${user.k.1}"), "$x p//t pt v");
  EXPECT_EQ(Rendered("${time} ${time_ms} ${qos} ${retain}"),
            "1970-01-01T00:00:01.500Z 1500 0 false");
  EXPECT_EQ(Rendered("${id}"), "00000000000005dc0000000000000009");
  EXPECT_EQ(Rendered("${payload.a[0]} ${payload.a[1].b} ${payload.a[1].b|json} ${payload.n|json}"),
            R"(7 x"y "x\"y" null)");
  EXPECT_EQ(Rendered("${payload|hex} ${payload|base64} ${payload|json}", "\n\xff"),
            "0aff Cv8= \"\\n\xEF\xBF\xBD\"");
}

TEST(TemplateTest, WhatIsMissingIsAnErrorOrItsDefault) {
  for (const std::string name : {"topic[4]", "payload.a[2]", "payload.a[0].b", "payload.n",
                                 "user.k", "key", "content_type"}) {
    EXPECT_EQ(Rendered("${" + name + "}"), "! the message has no ${" + name + "}");
    EXPECT_EQ(Rendered("${" + name + ":-none}"), "none");
  }
  EXPECT_EQ(Rendered("${payload.a:-0}", "no JSON"),
            "! the message has no ${payload.a}: the payload is not JSON");
  EXPECT_EQ(Rendered("${payload[0]:-0}", std::string(100'000, '[') + std::string(100'000, ']')),
            "! the message has no ${payload[0]}: the payload is nested more than 32 levels deep");
  EXPECT_EQ(Rendered("${payload[0]}", std::string(33, '[')),
            "! the message has no ${payload[0]}: the payload is nested more than 32 levels deep");
}

TEST(TemplateTest, EncodingsOfLineProtocol) {
  EXPECT_EQ(Rendered("${payload|tag} ${payload|quoted}", R"(a b,c=\d")"),
            R"(a\ b\,c\=\d" "a b,c=\\d\"")");
  EXPECT_EQ(Rendered("${payload|number} ${time_ns}", " -0.5E+3\r\n"), "-0.5E+3 1500000009");
  EXPECT_EQ(Rendered("${payload[0]|bool} ${payload[1]:-none|tag}", R"([true, ""])"), "true none");
  for (const char* text : {"", "1i", "01", "1.", ".5", "1e", "+1", "1 2", "NaN", "true"})
    EXPECT_EQ(Rendered("${payload|number}", text), "! ${payload} is not a number") << text;
  for (const char* text : {"a\n", "a\t", "\xff", "a\\", "a\\,", "a\\\\b", ""})
    EXPECT_TRUE(Rendered("${payload|tag}", text).starts_with("! ")) << text;
}

TEST(TemplateTest, InLinesAnEncodingHasToFitItsPlace) {
  for (const char* text : {"${topic[1]|tag},a=${topic|tag} "
                           "${topic|tag}=${payload|quoted},b=${payload|number}i ${time_ns}",
                           R"(m\ n,a=${topic|tag} s="x,y z",t=${payload|quoted})",
                           "m v=1\nn,a=${topic|tag} s=\"${id}\"",
                           R"({"a\"":${payload|json},"b":"${payload|base64}"})"})
    EXPECT_TRUE(Template::Parse(text)->CheckForLines().ok()) << text;
  for (const char* text :
       {"m v=${payload}", "m v=${payload|json}", "m v=${payload|tag}", "m,a=${topic|quoted} v=1",
        R"(m s="${payload|quoted}")", R"(m s="${payload|tag}")", R"(m s="a=${payload|quoted}")",
        R"(m,a=\${topic|tag} v=1)", "m v=1 ${payload|tag}", "  m,a=${topic|quoted} v=1",
        R"({"a":"${payload|json}"})", R"({"a":${payload}})", R"({"a":${payload|quoted}})"})
    EXPECT_FALSE(Template::Parse(text)->CheckForLines().ok()) << text;
}

TEST(TemplateTest, IdsOfOneConnectorRiseAndThoseOfTwoDiffer) {
  const auto id = [](TimeMs time, uint64_t sequence, uint64_t salt) {
    return IdOf({.message = mqtt::Message::Make({.received_at = time}),
                 .sequence = sequence,
                 .id_salt = salt});
  };
  constexpr TimeMs kNow = 1'798'190'043'201;
  for (const uint64_t salt : {uint64_t{1}, UINT64_MAX}) {
    EXPECT_LT(id(kNow, 9, salt), id(kNow, uint64_t{1} << 60, salt));
    EXPECT_LT(id(kNow, 9, salt), id(kNow + 1, 1, salt));
    EXPECT_LT(id(kNow, UINT64_MAX, salt), id(kNow, UINT64_MAX - 1, salt)) << "QoS 0 counts down";
    EXPECT_NE(id(kNow, 9, salt), id(kNow, 9, salt ^ 2));
    EXPECT_EQ(id(kNow, 9, salt).size(), 32u);
  }
}

TEST(TemplateTest, AMistakeNamesItsColumn) {
  for (const char* text : {"ab${topic", "ab${}", "ab${topik}", "ab${topic[0]}", "ab${user}",
                           "ab${id.x}", "ab${id|rot13}"})
    EXPECT_TRUE(Rendered(text).starts_with("! column 3: ")) << text;
  EXPECT_TRUE(Rendered("${clientid}").starts_with("! column 1: unknown variable 'clientid'"));
}

TEST(TemplateTest, OnlyOneWholeValueIsJson) {
  EXPECT_TRUE(IsJson(" {\"a\": \"" + std::string(99, '[') + "\"}\n"));
  for (const std::string& text :
       std::vector<std::string>{"", "1},{", {"1\0},{", 5}, "\xEF\xBB\xBF{}", "\"\xff\""})
    EXPECT_FALSE(IsJson(text)) << text;
}

}  // namespace
}  // namespace skein::connectors
