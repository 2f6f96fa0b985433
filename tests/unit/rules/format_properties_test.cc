// Seeded properties of the decoders, against other libraries' encoders; and of the times' formats.
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/unknown_field_set.h>

#include <array>
#include <cmath>
#include <memory>
#include <nlohmann/json.hpp>
#include <random>
#include <string>

#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "broker/rules/time_formats.h"
#include "tests/unit/rules/format_samples.h"

namespace skein::rules {
namespace {

using WireWriter = google::protobuf::UnknownFieldSet;

class FormatProperties : public testing::TestWithParam<uint64_t> {
 protected:
  static constexpr int kRounds = 100;

  uint64_t Below(uint64_t bound) { return random_() % bound; }
  uint64_t AnyWidth() {
    const uint64_t unused = Below(64);
    return random_() >> unused;
  }

  std::string AnyText() {
    constexpr std::array kPieces = {"a", "\"", "\\", "\n", "é", "😀", "0123456789abcdef"};
    std::string text;
    for (uint64_t left = Below(3) == 0 ? Below(80) : Below(3); left > 0; --left)
      text += kPieces[Below(kPieces.size())];
    return text;
  }

  nlohmann::json AnyJson(int depth) {
    const uint64_t kind = Below(depth == 0 ? 6 : 8);
    if (kind == 0) return nullptr;
    if (kind == 1) return Below(2) == 1;
    if (kind == 2) return AnyWidth();
    if (kind == 3) return -1 - static_cast<int64_t>(AnyWidth() / 2);
    if (kind == 4) return std::ldexp(1.0 / 3, static_cast<int>(Below(200)) - 100);
    if (kind == 5) return AnyText();
    nlohmann::json all = kind == 6 ? nlohmann::json::array() : nlohmann::json::object();
    for (uint64_t left = Below(Below(4) == 0 ? 20 : 4); left > 0; --left) {
      nlohmann::json value = AnyJson(depth - 1);
      (kind == 6 ? all.emplace_back() : all[AnyText()]) = std::move(value);
    }
    return all;
  }

  static std::string BytesOf(const WireWriter& writer) {
    std::string bytes;
    writer.SerializeToString(&bytes);
    return bytes;
  }

  // Fields of kSchemaOfAllTypes in any order, with repetitions.
  std::string AnyProtobuf(int depth) {
    WireWriter writer;
    for (uint64_t left = Below(12); left > 0; --left) {
      const auto number = static_cast<int>(1 + Below(21));
      if (number == 6 || number == 8) {
        writer.AddFixed32(number, static_cast<uint32_t>(random_()));
      } else if (number == 7 || number == 9) {
        writer.AddFixed64(number, random_());
      } else if (number == 11 || number == 12) {
        writer.AddLengthDelimited(number, AnyText());
      } else if (number == 18 || number == 19) {
        writer.AddLengthDelimited(number, AnyMapEntry(number == 19, depth));
      } else if (number == 16 || number == 17 || number == 21) {
        writer.AddLengthDelimited(number, depth == 0 ? "" : AnyProtobuf(depth - 1));
      } else {
        writer.AddVarint(number, AnyWidth());
      }
    }
    return BytesOf(writer);
  }

  std::string AnyMapEntry(bool of_messages, int depth) {
    WireWriter entry;
    if (Below(4) > 0)
      of_messages ? entry.AddLengthDelimited(1, AnyText()) : entry.AddVarint(1, Below(3));
    if (depth > 0) entry.AddLengthDelimited(2, of_messages ? AnyProtobuf(depth - 1) : AnyText());
    return BytesOf(entry);
  }

  void ExpectSoundWhenDamaged(const Format& format, std::string payload) {
    EXPECT_TRUE(IsSoundResult(format, payload.substr(0, Below(payload.size() + 1))));
    for (int i = 0; i < 3 && !payload.empty(); ++i) {
      const uint64_t at = Below(payload.size());
      payload[at] = static_cast<char>(random_());
      EXPECT_TRUE(IsSoundResult(format, payload)) << absl::BytesToHexString(payload);
    }
  }

  static nlohmann::json DecodedJson(const Format& format, const std::string& payload) {
    const Decoded decoded = format.Decode("a", payload);
    EXPECT_TRUE(decoded.status.ok()) << decoded.status;
    return nlohmann::json::parse(decoded.json, nullptr, false);
  }

  void ExpectRoundTrips(FormatType type, void (*encode)(const nlohmann::json&, std::string*)) {
    const Format format = FormatOfType(type);
    for (int round = 0; round < kRounds; ++round) {
      const nlohmann::json value = AnyJson(3);
      std::string payload;
      encode(value, &payload);
      EXPECT_EQ(DecodedJson(format, payload).dump(), value.dump());
      EXPECT_FALSE(format.Decode("a", payload.substr(0, Below(payload.size()))).status.ok());
      ExpectSoundWhenDamaged(format, payload);
    }
  }

  std::mt19937_64 random_{GetParam()};
};

TEST_P(FormatProperties, CborGivesWhatWasEncoded) {
  ExpectRoundTrips(FormatType::kCbor, [](const nlohmann::json& value, std::string* payload) {
    nlohmann::json::to_cbor(value, *payload);
  });
}

TEST_P(FormatProperties, MsgpackGivesWhatWasEncoded) {
  ExpectRoundTrips(FormatType::kMsgpack, [](const nlohmann::json& value, std::string* payload) {
    nlohmann::json::to_msgpack(value, *payload);
  });
}

// The library merges, replaces, narrows and packs the fields, and then writes each of them once.
TEST_P(FormatProperties, ProtobufMeansWhatLibprotobufReads) {
  const Format format = FormatOfType(FormatType::kProtobuf);
  google::protobuf::DynamicMessageFactory factory;
  const std::unique_ptr<google::protobuf::Message> message(
      factory.GetPrototype(format.schema().get())->New());
  for (int round = 0; round < kRounds; ++round) {
    const std::string payload = AnyProtobuf(2);
    ASSERT_TRUE(message->ParseFromString(payload));
    EXPECT_EQ(DecodedJson(format, payload), DecodedJson(format, message->SerializeAsString()))
        << absl::BytesToHexString(payload);
    ExpectSoundWhenDamaged(format, payload);
  }
}

TEST_P(FormatProperties, SparkplugKeepsTheSignHoweverItIsExtended) {
  const Format format = FormatOfType(FormatType::kSparkplug);
  for (int round = 0; round < kRounds; ++round) {
    const uint64_t type = 1 + Below(4);  // Int8 to Int64
    const uint64_t unused = 64 - (uint64_t{4} << type);
    const int64_t value = static_cast<int64_t>(random_()) >> unused;
    const auto bits = static_cast<uint64_t>(value);
    const uint64_t alias = AnyWidth();
    WireWriter metric;
    metric.AddVarint(2, alias);
    metric.AddVarint(4, type);
    metric.AddVarint(type == 4 ? 11 : 10, Below(2) == 0 ? bits : bits << unused >> unused);
    WireWriter payload;
    payload.AddLengthDelimited(2, BytesOf(metric));
    const nlohmann::json read = DecodedJson(format, BytesOf(payload))["metrics"][0];
    EXPECT_EQ(read["value"].dump(), std::to_string(value));
    EXPECT_EQ(read["alias"], alias);
    ExpectSoundWhenDamaged(format, BytesOf(payload));
    ExpectSoundWhenDamaged(format, AnyProtobuf(2));
  }
}

TEST_P(FormatProperties, ATimeIsReadAsItWasWrittenOrItsFormatIsRefused) {
  constexpr std::array kPieces = {"%Y", "%m", "%d", "%H", "%M", "%S", "%E3S", "%F",
                                  "%T", "%u", "%w", "%j", "%s", "%z", "%Ez",  "%%",
                                  "-",  ":",  " ",  ".",  "T",  "0"};
  const absl::TimeZone zone = absl::FixedTimeZone(-12'600);
  for (int round = 0; round < 10 * kRounds; ++round) {
    std::string format = Below(2) == 0 ? "%Y%m%d%H%M%E3S" : "%E3S%M%H%j%Y";
    for (uint64_t left = Below(5); left > 0; --left) {
      const char* const piece = kPieces[Below(kPieces.size())];
      format = Below(2) == 0 ? format + piece : piece + format;
    }
    if (FlawOfTimeFormatToRead(format) != nullptr) continue;
    const absl::Time time = absl::FromUnixMillis(static_cast<int64_t>(Below(200'000'000'000'000)));
    absl::Time read;
    EXPECT_TRUE(ReadTime(format, absl::FormatTime(format, time, zone), zone, &read)) << format;
    EXPECT_EQ(read, time) << format;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, FormatProperties, testing::Values(1, 2, 3));

}  // namespace
}  // namespace skein::rules
