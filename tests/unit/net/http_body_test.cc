#include "broker/net/http_body.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <random>
#include <sstream>
#include <string>
#include <tuple>

namespace skein::net {
namespace {

using ::testing::HasSubstr;

constexpr char kChunkedHeader[] = "Transfer-Encoding: chunked\r\n";

HttpBody BodyAfter(const std::string& headers, uint32_t max_bytes = 1'000,
                   const std::string& version = "1.1") {
  const std::string text = "POST / HTTP/" + version + "\r\n" + headers + "\r\n";
  HttpHead head;
  EXPECT_EQ(ParseHttpHead(text, &head), "");
  HttpBody body(head);
  body.SetLimit(max_bytes, "allowed");
  return body;
}

int StatusOfFlaw(const HttpBody& body) {
  return body.flaw().value_or(HttpBody::Flaw{0, ""}).status;
}

TEST(HttpBodyTest, AHeadWithDoubtfulFramingIsRefused) {
  const std::string chunked = kChunkedHeader;
  for (const std::string& headers : std::initializer_list<std::string>{
           chunked + "Content-Length: 0\r\n", "content-length: 5\r\n" + chunked, chunked + chunked,
           "Content-Length: 0\r\nContent-Length: 5\r\n", "Content-Length: +5\r\n",
           "Content-Length: 5, 5\r\n", "Content-Length:\r\n", "Transfer-Encoding:\r\n",
           "Transfer-Encoding: gzip, chunked\r\n", "Transfer-Encoding: identity\r\n"})
    EXPECT_EQ(StatusOfFlaw(BodyAfter(headers)), 400) << headers;
  EXPECT_EQ(StatusOfFlaw(BodyAfter(chunked, 1'000, "1.0")), 400);
  EXPECT_EQ(StatusOfFlaw(BodyAfter("Content-Length: 1001\r\n")), 413);
  EXPECT_EQ(StatusOfFlaw(BodyAfter("Content-Length: 18446744073709551617\r\n")), 413);
  EXPECT_EQ(StatusOfFlaw(BodyAfter("Content-Length: 1000\r\n")), 0);
  EXPECT_EQ(StatusOfFlaw(BodyAfter("transfer-encoding: Chunked\r\n")), 0);
  EXPECT_TRUE(BodyAfter("").complete());
}

TEST(HttpBodyTest, AWrongChunkIsRefusedAtItsFirstWrongByte) {
  const std::tuple<std::string, int, std::string> cases[] = {
      {"z", 400, "hexadecimal"},
      {"-", 400, "hexadecimal"},
      {" ", 400, "hexadecimal"},
      {";", 400, "hexadecimal"},
      {"0x", 400, "hexadecimal"},
      {"1 1", 400, "hexadecimal"},
      {"\r\n", 400, "hexadecimal"},
      {"1\n", 400, "CRLF"},
      {"1;a\n", 400, "CRLF"},
      {"1\r\r", 400, "CRLF"},
      {"1\r\na\n", 400, "CRLF"},
      {"1;\x01", 400, "control"},
      {"1\r\nab", 400, "as long as"},
      {"0\r\nPOST ", 400, "last chunk"},
      {"0\r\n:", 400, "last chunk"},
      {"0\r\nname\r\n", 400, "last chunk"},
      {"3e9", 413, "at least 1001 bytes; allowed: 1000"},
      {"3E8\r\n" + std::string(1'000, 'x') + "\r\n1", 413, "at least 1001 bytes"},
      {std::string(HttpBody::kSpareFramingBytes + 1, '0'), 400, "too long"},
      {"0\r\na:" + std::string(HttpBody::kSpareFramingBytes - 4, 'b'), 400, "too long"}};
  for (const auto& [bytes, status, why] : cases) {
    SCOPED_TRACE(bytes.substr(0, 20));
    HttpBody body = BodyAfter(kChunkedHeader);
    EXPECT_EQ(body.Read(bytes + "0\r\n\r\n"), bytes.size());
    EXPECT_EQ(StatusOfFlaw(body), status);
    EXPECT_THAT(body.flaw().value_or(HttpBody::Flaw()).why, HasSubstr(why));
    EXPECT_FALSE(body.complete());
  }
}

class RandomChunks {
 public:
  explicit RandomChunks(uint32_t seed) : random_(seed) {}

  size_t Below(size_t bound) { return random_() % bound; }
  // Data that looks like framing.
  std::string Text(size_t size) {
    std::string text;
    while (text.size() < size)
      text += std::string_view("0\r\n5a;: \0", 9)[Below(9)];
    return text;
  }
  std::string Encode(std::string_view data) {
    std::ostringstream wire;
    for (size_t size = 1; size > 0; data.remove_prefix(size)) {
      size = std::min(data.size(), 1 + Below(300));
      wire << std::string(Below(3), '0') << std::hex
           << (Below(2) == 0 ? std::uppercase : std::nouppercase) << size
           << (Below(4) == 0 ? " ;a=\"b; c\"" : "") << "\r\n"
           << data.substr(0, size) << (size == 0 && Below(2) == 0 ? "Sum: 1\r\n" : "") << "\r\n";
    }
    return wire.str();
  }
  size_t ReadInPieces(std::string_view wire, HttpBody* body) {
    size_t taken = 0;
    for (size_t at = 0, size = 0; at < wire.size(); at += size) {
      size = 1 + Below(Below(2) == 0 ? 3 : 200);
      taken += body->Read(wire.substr(at, size));
    }
    return taken;
  }

 private:
  std::mt19937 random_;
};

TEST(HttpBodyTest, AnyChunksInAnyPiecesGiveTheirDataUpToTheLimit) {
  for (uint32_t seed = 0; seed < 1'000; ++seed) {
    SCOPED_TRACE(seed);
    RandomChunks random(seed);
    const std::string data = random.Text(1 + random.Below(2'000));
    const std::string wire = random.Encode(data);
    HttpBody body = BodyAfter(kChunkedHeader, static_cast<uint32_t>(data.size()));
    ASSERT_EQ(random.ReadInPieces(wire + random.Text(9), &body), wire.size());
    ASSERT_TRUE(body.complete());
    ASSERT_EQ(body.Take(), data);

    body = BodyAfter(kChunkedHeader, static_cast<uint32_t>(data.size()));
    random.ReadInPieces(wire.substr(0, random.Below(wire.size())), &body);
    ASSERT_FALSE(body.complete() || body.flaw());

    body = BodyAfter(kChunkedHeader, static_cast<uint32_t>(data.size() - 1));
    random.ReadInPieces(wire, &body);
    ASSERT_EQ(StatusOfFlaw(body), 413);
  }
}

TEST(HttpBodyTest, DamagedChunksHaveOneResultHoweverTheyAreCut) {
  for (uint32_t seed = 0; seed < 3'000; ++seed) {
    SCOPED_TRACE(seed);
    RandomChunks random(seed);
    std::string wire = random.Encode(random.Text(random.Below(20)));
    const size_t at = random.Below(wire.size());
    const size_t lost = random.Below(3);
    wire.replace(at, lost, random.Text(random.Below(3)));
    HttpBody whole = BodyAfter(kChunkedHeader);
    HttpBody cut = whole;
    ASSERT_EQ(random.ReadInPieces(wire, &cut), whole.Read(wire));
    ASSERT_EQ(StatusOfFlaw(cut), StatusOfFlaw(whole));
    ASSERT_EQ(cut.complete(), whole.complete());
    ASSERT_EQ(cut.Take(), whole.Take());
  }
}

}  // namespace
}  // namespace skein::net
