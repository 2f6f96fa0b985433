// Declared values as JSON and as requests, and back.
#include <gmock/gmock.h>

#include <array>
#include <nlohmann/json.hpp>

#include "broker/admin/nodes.h"
#include "broker/admin/operations/common.h"
#include "broker/admin/operations/openapi.h"

namespace skein::ops {
namespace {

struct Sample : Page {
  SKEIN_LOCAL_STRUCT(Sample, kAnswer);
  SKEIN_FIELD(uint32_t, count);
  SKEIN_INHERIT(Page);
  SKEIN_FIELD(std::optional<std::string>, note);
  SKEIN_FIELD(Map<std::vector<Time>>, times);
};

constexpr std::array<std::string_view, 2> kColours = {"red", "green"};

struct Paint {
  SKEIN_LOCAL_STRUCT(Paint, kStrictRequest);
  SKEIN_FIELD(std::string, colour, "", {.required = true, .one_of = kColours});
  SKEIN_FIELD_OR(int32_t, coats, 2, "", {.least = -1, .most = 9});
  SKEIN_FIELD(Texts, walls, "", {.one_or_list = true});
  SKEIN_FIELD(std::optional<Nullable<std::string>>, label);
};

struct PaintRoom : Operation {
  SKEIN_OPERATION(PaintRoom, .method = "PUT", .path = "/floors/{floor}/rooms/{room}",
                  .statuses = {{201}});
  struct Parameters : PageQuery {
    SKEIN_LOCAL_STRUCT(Parameters, kRequest);
    SKEIN_FIELD(std::string, room);
    SKEIN_FIELD(std::string, floor);
    SKEIN_FIELD(std::optional<bool>, dry);
    SKEIN_INHERIT(PageQuery);
  };
  using Body = Paint;
  using Answer = Sample;
};

template <class T>
std::string ErrorIn(std::string_view text) {
  return std::string(Decode<T>(text).status().message());
}

TEST(CodecTest, AnAnswerHasItsNullsAndLacksItsEmptyOptionals) {
  const std::string text = R"({"count":0,"next":null,"times":{"a":["1970-01-01T00:00:01.500Z"]}})"
                           "\n";
  Sample sample;
  sample.times["a"] = {{1'500}};
  EXPECT_EQ(Encode(sample), text);
  EXPECT_EQ(Encode(Decode<Sample>(text).value()), text);
}

TEST(CodecTest, ALineIsWhatTheLibraryPrintsOfTheTree) {
  Sample sample;
  EXPECT_EQ(Encode(sample), LineOf(ToAny(sample)));
  for (const std::string text : {"", ",", "a\"b", "a\\b", "\n", "\x7f", "\xc3\xa4", "\xff"}) {
    sample.note = text;
    sample.times[text] = {};
    EXPECT_EQ(Encode(sample), LineOf(ToAny(sample)));
  }
  EXPECT_EQ(Encode(std::vector{-1, 2}), "[-1,2]\n");
  EXPECT_EQ(Encode(std::vector{1.0, 0.25}), "[1.0,0.25]\n");
}

TEST(CodecTest, AFieldThatAnAnswerLacksIsUnknownOrAnErrorButNeverZero) {
  EXPECT_FALSE(Decode<Sample>(R"({"count":1,"next":null,"times":{},"later":1})").value().note);
  EXPECT_EQ(ErrorIn<Sample>(R"({"next":null,"times":{}})"), "count: is missing");
  const admin::NodeAnswers<Sample> nodes({{{"a", {200, "{}"}}, {"b", {404, "{}"}}}, {}});
  EXPECT_THAT(nodes.silent, testing::ElementsAre("a"));
  EXPECT_FALSE(nodes.answers.at(0).value);
}

TEST(CodecTest, AnEnumTravelsAsItsNameAndANewerNameIsNoneOfOurs) {
  EXPECT_EQ(Encode(NodeState::kOutOfService), "\"out of service\"\n");
  EXPECT_EQ(Decode<NodeState>(R"("drained")").value(), NodeState::kDrained);
  const NodeState newer = Decode<NodeState>(R"("asleep")").value();
  EXPECT_EQ(TextOf(newer), "unknown");
  EXPECT_EQ(Encode(newer), "\"unknown\"\n");
  EXPECT_EQ(ErrorIn<NodeState>("3"), "allowed: a text");
}

TEST(CodecTest, AWrongRequestNamesTheFieldAndWhatItAllows) {
  EXPECT_EQ(ErrorIn<Paint>("{}"), "colour: is missing");
  EXPECT_EQ(ErrorIn<Paint>(R"({"colour":"blue"})"), "colour: allowed: red, green");
  for (const std::string coats : {"-2", "10", "1.5", "\"1\"", "null", "18446744073709551615"}) {
    EXPECT_EQ(ErrorIn<Paint>(R"({"colour":"red","coats":)" + coats + "}"),
              "coats: allowed: a whole number from -1 to 9");
  }
  EXPECT_EQ(ErrorIn<Paint>(R"({"colour":"red","walls":[1]})"), "walls: allowed: a list of texts");
  EXPECT_EQ(ErrorIn<Paint>(R"({"color":"red"})"),
            "unknown field 'color'; allowed: colour, coats, walls, label");
  EXPECT_EQ(ErrorIn<Sample>(R"({"count":1,"next":null,"times":{"a":[7]}})"),
            "times.a[0]: allowed: a time such as 2026-11-28T17:03:47Z");
}

TEST(CodecTest, ARequestTellsAnAbsentFieldFromNull) {
  const Paint paint = Decode<Paint>(R"({"colour":"red","walls":"north","label":null})").value();
  EXPECT_EQ(paint.coats, 2);
  EXPECT_THAT(paint.walls, testing::ElementsAre("north"));
  EXPECT_TRUE(paint.label && !*paint.label);
  EXPECT_EQ(Encode(paint), R"({"colour":"red","walls":["north"],"label":null})"
                           "\n");
}

TEST(CodecTest, ParametersTravelInThePathAndWithoutTheirDefaults) {
  PaintRoom::Parameters sent;
  sent.floor = "1/2";
  sent.room = "{floor}";
  sent.dry = false;
  admin::Request request = RequestOf<PaintRoom>(sent, {.colour = "red"});
  EXPECT_EQ(request.path, "/floors/1%2F2/rooms/%7Bfloor%7D");
  EXPECT_THAT(request.query, testing::ElementsAre(testing::Pair("dry", "false")));
  PaintRoom::Parameters got;
  ASSERT_TRUE(ReadParameters(SignatureOf<PaintRoom>(), request, {"1/2", "hall"}, &got).ok());
  EXPECT_TRUE(got.floor == "1/2" && got.room == "hall" && got.dry == false && got.limit == 100);
  request.query.emplace("limit", "0");
  EXPECT_EQ(ReadParameters(SignatureOf<PaintRoom>(), request, {"1", "hall"}, &got).message(),
            "limit: a number from 1 to 1000");
}

TEST(CodecTest, TheDocumentFollowsTheDeclaration) {
  const ops::Json document = ops::Json::parse(OpenApiDocument({SignatureOf<PaintRoom>()}));
  const ops::Json& operation = document["paths"]["/floors/{floor}/rooms/{room}"]["put"];
  EXPECT_EQ(operation["operationId"], "paintRoom");
  EXPECT_TRUE(operation["responses"].contains("201") && !operation["responses"].contains("200"));
  const ops::Json& schemas = document["components"]["schemas"];
  EXPECT_EQ(schemas["Sample"]["required"], ops::Json({"count", "next", "times"}));
  EXPECT_EQ(schemas["Paint"]["properties"]["coats"].dump(),
            R"({"type":"integer","minimum":-1,"maximum":9,"default":2})");
}

}  // namespace
}  // namespace skein::ops
