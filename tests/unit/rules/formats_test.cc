// Binary payloads as JSON: values, faults, bounds and schemas.
#include "broker/rules/formats/formats.h"

#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/base/varint.h"
#include "broker/rules/checks.h"
#include "tests/unit/rules/format_samples.h"

namespace skein::rules {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using DecodingCases = std::vector<std::pair<std::string, std::string>>;

std::string BytesOfHex(const std::string& hex) {
  return absl::HexStringToBytes(absl::StrReplaceAll(hex, {{" ", ""}}));
}

std::string Repeated(const std::string& text, size_t times) {
  std::string all;
  for (size_t i = 0; i < times; ++i)
    all += text;
  return all;
}

// The JSON, or the fault.
std::string JsonOrFault(const Format& format, const std::string& payload) {
  const Decoded decoded = format.Decode("tenants/a/spBv1.0/g/NDATA/n", payload);
  return decoded.status.ok() ? decoded.json : std::string(decoded.status.message());
}

void ExpectJson(const Format& format, const DecodingCases& cases) {
  for (const auto& [hex, json] : cases)
    EXPECT_EQ(JsonOrFault(format, BytesOfHex(hex)), json) << hex;
}

void ExpectParts(const Format& format, const DecodingCases& cases) {
  for (const auto& [hex, part] : cases)
    EXPECT_THAT(JsonOrFault(format, BytesOfHex(hex)), HasSubstr(part)) << hex.substr(0, 80);
}

Format ProtobufFormat(std::string proto, std::string message = {}, ProtoFiles imports = {}) {
  return Format({"f",
                 {"#"},
                 FormatType::kProtobuf,
                 std::move(proto),
                 std::move(imports),
                 std::move(message)});
}

TEST(Cbor, ReadsTheExamplesOfItsRfc) {
  ExpectJson(
      FormatOfType(FormatType::kCbor),
      {{"1bffffffffffffffff", "18446744073709551615"},
       {"3bffffffffffffffff", "-18446744073709551616"},
       {"c249010000000000000000", "18446744073709551616"},
       {"c349010000000000000000", "-18446744073709551617"},
       {"c48221196ab3", "27315e-2"},
       {"85 f93c00 f98000 f97bff f90001 f97e00", "[1.0,-0.0,65504.0,5.960464477539063e-08,null]"},
       {"83 fa3dcccccd fb3ff199999999999a fa7f800000", "[0.1,1.1,null]"},
       {"84f4f5f6f7", "[false,true,null,null]"},
       {"c11a514b67b0", "1363896240"},
       {"63225c0a", R"("\"\\\u000a")"},
       {"5f42010243030405ff", R"("AQIDBAU=")"},
       {"7f657374726561646d696e67ff", R"("streaming")"},
       {"bf61610161629f0203ffff", R"({"a":1,"b":[2,3]})"},
       {"a3 0102 2180 f5a0", R"({"1":2,"-2":[],"true":{}})"}});
}

TEST(Cbor, NamesAFault) {
  ExpectParts(FormatOfType(FormatType::kCbor), {{"", "at byte 0, the data ends"},
                                                {"8201", "at byte 2, the data ends"},
                                                {"0101", "at byte 1, more data"},
                                                {"81ff", "at byte 1, this byte begins no value"},
                                                {"a18001", "at byte 1, a map's key"},
                                                {"5f6161ff", "another type"},
                                                {"d81900", "references"},
                                                {"9bffffffffffffffff", "the data ends"},
                                                {"5bffffffffffffffff", "the data ends"},
                                                {"c250" + Repeated("ff", 16), "up to 15 bytes"},
                                                {Repeated("81", 100'000), "nested more than 32"},
                                                {Repeated("c1", 100'000), "the data ends"}});
}

TEST(Msgpack, ReadsEachFamily) {
  ExpectJson(FormatOfType(FormatType::kMsgpack),
             {{"96 7f e0 ccff d080 cfffffffffffffffff d38000000000000000",
               "[127,-32,255,-128,18446744073709551615,-9223372036854775808]"},
              {"95 c0 c2 c3 ca3dcccccd cb4055400000000000", "[null,false,true,0.1,85.0]"},
              {"de0002 01a161 d90162 c40100", R"({"1":"a","b":"AA=="})"},
              {"d40507", R"({"type":5,"data":"Bw=="})"},
              {"d6ff00000001", R"("1970-01-01T00:00:01Z")"},
              {"d7ff7735940000000001", R"("1970-01-01T00:00:01.5Z")"},
              {"c70cff00000000ffffffffffffffff", R"("1969-12-31T23:59:59Z")"}});
}

TEST(Msgpack, NamesAFault) {
  ExpectParts(FormatOfType(FormatType::kMsgpack), {{"91c1", "at byte 1, this byte begins no value"},
                                                   {"ddffffffff", "at byte 5, the data ends"},
                                                   {"c6ffffffff", "the data ends"},
                                                   {"d4ff00", "4, 8 or 12"},
                                                   {"d7ffffffffffffffffff", "out of range"},
                                                   {Repeated("91", 100'000), "nested"}});
}

TEST(Protobuf, AnAbsentFieldHasItsDefaultUnlessItHasPresence) {
  ExpectJson(FormatOfType(FormatType::kProtobuf),
             {{"", R"({"i32":0,"s32":0,"s64":0,"u32":0,"u64":0,"f32":0,"f64":0,"single":0.0,)"
                   R"("twice":0.0,"flag":false,"text":"","data":"","mode":"OFF","list":[],)"
                   R"("children":[],"names":{},"members":{}})"}});
  ExpectJson(ProtobufFormat("message M { optional int32 a = 1 [default = 7]; }"), {{"", "{}"}});
}

TEST(Protobuf, ReadsValues) {
  ExpectParts(FormatOfType(FormatType::kProtobuf),
              {{"08ffffffffffffffffff01 1003", R"("i32":-1,"s32":-2)"},
               {"28ffffffffffffffffff01", R"("u64":18446744073709551615)"},
               {"45cdcccc3d", R"("single":0.1,)"},
               {"6801", R"("mode":"ON")"},
               {"6807", R"("mode":7)"},
               {"7000", R"("maybe":0)"},
               {"7a020102 7803", R"("list":[-1,1,-2])"},
               {"9201050801120161 9201050801120162 920100", R"("names":{"1":"b","0":""})"},
               {"aa0100 a00105", R"("members":{},"number":5})"}});
}

TEST(Protobuf, NamesAFault) {
  ExpectParts(FormatOfType(FormatType::kProtobuf),
              {{"0801 5a05 61", "at byte 4, the data ends"},
               {"08ff", "at byte 1, a number does not end"},
               {"00", "at byte 0, this byte begins no field"},
               {"4001", "at byte 1, field 8 is no float, as the schema has it for All.single"},
               {Repeated("820100", 300'000), "too many values for 8388608 bytes"},
               {Repeated("0801", 600'000), "1200000 bytes; allowed: 1048576"}});
  ExpectParts(ProtobufFormat("message M { required int32 a = 1; }"), {{"", "M.a is missing"}});
  std::string deep;
  for (int i = 0; i < 1'000; ++i) {
    std::string outer = BytesOfHex("8a01");
    AppendSized(deep, &outer);
    deep = outer;
  }
  EXPECT_THAT(JsonOrFault(FormatOfType(FormatType::kProtobuf), deep), HasSubstr("nested"));
}

TEST(Protobuf, FieldsThatWriteNothingAreWorkToo) {
  std::string proto = "message M { repeated M all = 1;";
  for (int i = 2; i < 5'000; ++i)
    absl::StrAppend(&proto, "optional bool f", i, " = ", i, ";");
  ExpectParts(ProtobufFormat(proto + "}"), {{Repeated("0a00", 500'000), "too many values"}});
}

TEST(Protobuf, CountsUnknownFields) {
  const Decoded decoded = ProtobufFormat("message M {}").Decode("a", BytesOfHex("0801 3a00"));
  EXPECT_EQ(decoded.json, "{}");
  EXPECT_EQ(decoded.unknown.count, 2U);
  EXPECT_EQ(decoded.unknown.example, "field 7 of M");
}

TEST(Sparkplug, ReadsMetrics) {
  const Format format = FormatOfType(FormatType::kSparkplug);
  ExpectJson(format, {{"0805 1204 1000 7001 1800",
                       R"({"group":"g","event":"NDATA","node":"n","device":null,"seq":0,)"
                       R"("time_ms":5,"metrics":[{"name":null,"alias":0,"type":null,"value":true,)"
                       R"("number":1,"time_ms":5,"historical":false}]})"}});
  ExpectParts(format, {{"1205 2001 50fb01", R"("type":"Int8","value":-5,"number":-5)"},
                       {"1208 2001 50fbffffff0f", R"("value":-5,)"},
                       {"120d 2003 50fbffffffffffffffff01", R"("value":-5,)"},
                       {"1203 50fb01", R"("type":null,"value":251)"},
                       {"1206 50fbffffff0f", R"("type":null,"value":-5,"number":-5)"},
                       {"120b 50fbffffffffffffffff01", R"("type":null,"value":-5,)"},
                       {"120b 58fbffffffffffffffff01", R"("type":null,"value":-5,)"},
                       {"1206 58fbffffff0f", R"("type":null,"value":4294967291,)"},
                       {"1208 2007 50fbffffff0f", R"("type":"UInt32","value":4294967291,)"},
                       {"7b7d", "it is JSON"},
                       {"1206 2003 3801 5000", R"("value":null,"number":null)"},
                       {"1205 200c 7a0137", R"("value":"7","number":null)"},
                       {"1208 2017 820103ffff01", "at byte 9, the data ends"},
                       {"120a 2020 820105ffffffff00", "the data ends"},
                       {"1202 6001", "field 12 has another type"},
                       {"2212" + absl::BytesToHexString("SPBV1.0_COMPRESSED"), "compressed"}});
}

TEST(Formats, ABadCharacterCostsOnlyItself) {
  ExpectJson(FormatOfType(FormatType::kCbor),
             {{"a1 61e9 64b0432200", "{\"\uFFFD\":\"\uFFFDC\\\"\\u0000\"}"},
              {"68 c3a9 e282 41 f09f98", "\"é\uFFFDA\uFFFD\""}});
  ExpectJson(FormatOfType(FormatType::kMsgpack), {{"92 a2b043 01", "[\"\uFFFDC\",1]"}});
  ExpectJson(ProtobufFormat("message M { optional string unit = 1; optional int32 t = 2; }"),
             {{"0a02b043 1041", "{\"unit\":\"\uFFFDC\",\"t\":65}"}});
  ExpectParts(FormatOfType(FormatType::kSparkplug),
              {{"120d 4a0b 0a0175 1206 080c 4202b043", "\"properties\":{\"u\":\"\uFFFDC\"}"},
               {"1204 0a02b043", "\"name\":\"\uFFFDC\""},
               {"1208 2021 820103b04300", "\"value\":[\"\uFFFDC\"]"}});
}

TEST(Formats, JsonObjectsAndListsShareATopicWithBinaryPayloads) {
  const std::string json = R"({"temperature": 20.5})";
  for (const FormatType type : {FormatType::kProtobuf, FormatType::kCbor, FormatType::kMsgpack}) {
    for (const auto& [payload, read] : DecodingCases{{json, json},
                                                     {"[1, 2]", "[1, 2]"},
                                                     {"\n" + json, "\n" + json},
                                                     {"\xEF\xBB\xBF" + json + '\0', json},
                                                     {"[\"\xB0\"]", "[\"\uFFFD\"]"}})
      EXPECT_EQ(JsonOrFault(FormatOfType(type), payload), read);
    EXPECT_THAT(JsonOrFault(FormatOfType(type), R"({"t": )"), HasSubstr("cannot decode"));
  }
}

TEST(Formats, BinaryPayloadsThatResembleJsonStayBinary) {
  ExpectJson(FormatOfType(FormatType::kCbor), {{"31", "-18"}});
  ExpectJson(FormatOfType(FormatType::kMsgpack), {{"7b", "123"}});
  ExpectJson(ProtobufFormat("message M { optional int32 a = 4; optional float b = 15; }"),
             {{"207b 7d00000000", R"({"a":123,"b":0.0})"}});
}

TEST(Schemas, CommentsDoNotCountAndMoveNoMistake) {
  const std::string comments =
      Repeated("  // it's /* a comment\r\n/* \"so\n is this // */\n", 9'000);
  const std::string option = R"(option go_package = "a\"//b/*";)";
  ExpectJson(
      ProtobufFormat(comments + option + "import 'a.proto'; message M { optional/**/A a = 1; }", "",
                     {{"a.proto", "message A {}" + comments + "// the end"}}),
      {{"0a00", R"({"a":{}})"}});
  EXPECT_THAT(ProtobufFormat(comments + "/* a */ mesage M {}").status().ToString(),
              HasSubstr("line 27001, column 9: "));
  EXPECT_FALSE(ProtobufFormat(comments + "message M {} /* no end").status().ok());
}

TEST(Schemas, TooManyImportsAreNamed) {
  ProtoFiles imports;
  while (imports.size() <= kMaxImports)
    imports[absl::StrCat(imports.size(), ".proto")] = "";
  EXPECT_EQ(ProtobufFormat("message M {}", "", imports).status().message(),
            "imports: there are too many; allowed: 64 files");
}

TEST(Schemas, NameAMistakeAndItsPlace) {
  const std::string begin = "syntax = \"proto3\";\n";
  for (const auto& [proto, fault] : DecodingCases{
           {begin + "message M { float a = 1 }", "proto: line 2, column 25: Expected \";\""},
           {begin + "message M { flaot a = 1; }", "line 2, column 13: the type 'flaot' is not"},
           {begin + "message M { bool a = 1; bool b = 1; }", "line 2, column 34: Field number 1"},
           {begin + "import \"a.proto\"; message M { A a = 1; }", "`imports` lacks a.proto"},
           {begin + "message A {} message B {}", "message: it is needed; `proto` has: A, B"},
           {"message M { optional group G = 1 {} }", "groups are not supported"},
           {Repeated("message M {", 20'000), "column 363: it is nested more than 32"},
           {"option (a) = {" + Repeated("a<", 50'000), "nested"},
           {Repeated(";", 300'000), "have 300000 bytes without comments; allowed: 262144 bytes"},
           {"// new\nedition = \"2023\"; message M {}", "line 2, column 1: editions are not"},
           {"reading.proto", "`skeinmqctl apply`"}}) {
    const Format format = ProtobufFormat(proto);
    EXPECT_THAT(format.status().ToString(), HasSubstr(fault));
    EXPECT_THAT(JsonOrFault(format, ""), HasSubstr(fault));
  }
  EXPECT_THAT(ProtobufFormat("import 'a.proto'; message M {}", "", {{"a.proto", "\nmesage A {}"}})
                  .status()
                  .ToString(),
              HasSubstr("imports: a.proto: line 2, column 1"));
  EXPECT_FALSE(
      ProtobufFormat("import 'a.proto'; message M {}", "", {{"a.proto", "import 'a.proto';"}})
          .status()
          .ok());
}

TEST(Schemas, TakeImportsPackagesAndForeignOptions) {
  const std::string proto = R"(syntax = "proto3"; package acme.v1;
      import "nanopb.proto"; import "google/protobuf/timestamp.proto"; import "a/unit.proto";
      message Other {}
      message M { string id = 1 [(nanopb).max_size = 8]; google.protobuf.Timestamp at = 2;
                  Unit unit = 3; })";
  const ProtoFiles imports = {{"a/unit.proto", "syntax = 'proto3'; enum Unit { KELVIN = 0; }"}};
  for (const char* const name : {"M", "acme.v1.M"})
    ExpectJson(ProtobufFormat(proto, name, imports),
               {{"12020807", R"({"id":"","at":{"seconds":7,"nanos":0},"unit":"KELVIN"})"}});
}

TEST(Schemas, ImportsAreFoundBesideAndAboveTheirFile) {
  const ProtoFiles disk = {{"x/y/m.proto", "import 'a.proto'; import public 'y/b.proto';"},
                           {"x/y/a.proto", "import '../c.proto'; import 'gone.proto';"},
                           {"x/y/b.proto", "import 'a.proto';"},
                           {"x/y/../c.proto", ""}};
  const auto read = [&disk](const std::string& path) {
    return disk.contains(path) ? std::optional(disk.at(path)) : std::nullopt;
  };
  std::string proto = "x/y/m.proto";
  ProtoFiles imports;
  ASSERT_TRUE(LoadProtoFiles(read, &proto, &imports));
  EXPECT_EQ(proto, disk.at("x/y/m.proto"));
  EXPECT_THAT(imports, ElementsAre(testing::Key("a.proto"), testing::Key("y/b.proto")));
}

TEST(Schemas, AFieldThatChangesItsTypeIsNamed) {
  const auto schema = [](const std::string& inner) {
    return ProtobufFormat("syntax = 'proto3'; message M { M m = 1; N n = 2; message N {" + inner +
                          "} }")
        .schema();
  };
  EXPECT_THAT(RetypedFields(schema("int32 a = 1; bool b = 2;"), schema("sint32 a = 1;")),
              ElementsAre("field 1 of N changes from int32 to sint32"));
  EXPECT_THAT(RetypedFields(schema("int32 a = 1;"), schema("int32 renamed = 1; bool b = 2;")),
              testing::IsEmpty());
}

TEST(Formats, TheFirstMatchAppliesToAllButDeletionsAndStates) {
  const Formats formats(
      {{"a", {"x/1"}, FormatType::kCbor}, {"b", {"x/+", "spBv1.0/#"}, FormatType::kSparkplug}});
  EXPECT_EQ(formats.Of({.topic = "x/1"}), formats.Named("a"));
  EXPECT_EQ(formats.Of({.topic = "x/2"}), formats.Named("b"));
  EXPECT_EQ(formats.Of({.topic = "spBv1.0/STATE/NDATA/n"}), formats.Named("b"));
  EXPECT_EQ(formats.Of({.topic = "x/1", .retain = true}), nullptr);
  EXPECT_EQ(formats.Of({.topic = "spBv1.0/STATE/host"}), nullptr);
  EXPECT_EQ(Formats({formats.Named("b")->spec()}, formats).Named("b"), formats.Named("b"));
}

TEST(Formats, ACheckReadsTheJsonAndPaysForIt) {
  Checker checker;
  const std::array covering = {0U};
  checker.Set({{"c", {"a"}, "as_number('single') = 21.5"}});
  checker.set_formats(Formats({FormatOfType(FormatType::kProtobuf).spec()}));
  uint64_t steps = 0;
  const auto why = [&](const std::string& hex) {
    steps = 0;
    return checker.Judge(covering, {{"a", {}, BytesOfHex(hex)}}, &steps).why;
  };
  EXPECT_EQ(why("450000ac41"), "");
  EXPECT_THAT(why("450000ac"), HasSubstr("check 'c': the format 'f' cannot decode"));
  EXPECT_THAT(why(Repeated("0801", 32'769)), HasSubstr("allowed: 65536"));
  EXPECT_THAT(why(Repeated("820100", 16'000)), HasSubstr("too many values"));
  EXPECT_GE(steps, kMaxSteps / 2);
  EXPECT_TRUE(checker.Judge(covering, {{"a", {}, BytesOfHex(Repeated("820100", 16'000))}}, &steps)
                  .unjudged);
  EXPECT_FALSE(checker.Judge(covering, {{"a", {}, BytesOfHex("450000ac")}}, &steps).unjudged);
}

TEST(Formats, ARuleRepublishesTheJsonOnlyIfItSelectsThePayload) {
  const Format format = FormatOfType(FormatType::kCbor);
  const auto payload = [&](const std::string& columns, const std::string& hex) {
    Query query(Query::Kind::kSelect, "SELECT " + columns + " FROM messages");
    const std::string bytes = BytesOfHex(hex);
    return query.Run({.message = {"a", {}, bytes}, .format = &format})->at(0).payload;
  };
  EXPECT_EQ(payload("payload", "a10102"), R"({"1":2})");
  EXPECT_EQ(payload("as_number('1') || hex(payload_bytes) AS payload", "a10102"), "2A10102");
  EXPECT_EQ(payload("as_text() AS payload", "c249010000000000000000"), "18446744073709551616");
  EXPECT_EQ(payload("topic", "ff"), std::nullopt);
}

}  // namespace
}  // namespace skein::rules
