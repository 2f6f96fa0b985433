// The test plays both the caller and the broker of one HTTP connection.
#include "broker/server/http_listener/gateway.h"

#include <gmock/gmock.h>

#include <deque>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/base/base64.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/wire.h"

namespace skein::http {
namespace {

using mqtt::PacketType;
using mqtt::ReasonCode;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;
using Next = Gateway::Progress::Next;

std::string Post(const std::string& target, const std::string& body = "x",
                 const std::string& headers = "") {
  return absl::StrCat("POST ", target, " HTTP/1.1\r\n", headers, "Content-Length: ", body.size(),
                      "\r\n\r\n", body);
}

class GatewayTest : public ::testing::Test {
 protected:
  // The packets for the broker since the last call, as "1 12" for CONNECT and PINGREQ.
  std::string Packets() {
    std::string& bytes = kept_.emplace_back(1 << 16, '\0');
    bytes.resize(gateway_->TakePackets(bytes.data(), bytes.size()));
    std::string types;
    for (std::string_view rest = bytes; !rest.empty();) {
      const mqtt::Frame frame = mqtt::NextFrame(rest, UINT32_MAX).frame;
      absl::StrAppend(&types, types.empty() ? "" : " ", static_cast<int>(frame.type));
      if (frame.type == PacketType::kPublish) {
        EXPECT_FALSE(mqtt::DecodePublish(frame, mqtt::ProtocolVersion::k5, &published_));
      }
      rest.remove_prefix(frame.size);
    }
    return types;
  }
  std::string Output() {
    std::string output(gateway_->output());
    gateway_->OnSent(output.size());
    return output;
  }
  void Connack(ReasonCode reason = ReasonCode::kSuccess) {
    mqtt::Connack packet{.reason = reason};
    packet.properties.maximum_packet_size = 1'000'000;
    packet.properties.Mark(mqtt::PropertyId::kMaximumPacketSize);
    std::string bytes;
    mqtt::EncodeConnack(packet, mqtt::ProtocolVersion::k5, &bytes);
    gateway_->OnMqtt(bytes.append(mqtt::kPingresp));
  }
  void Puback(ReasonCode reason = ReasonCode::kSuccess) {
    gateway_->OnMqtt(std::string("\x40\x03\x00\x01", 4) + static_cast<char>(reason));
  }
  void Suback() { gateway_->OnMqtt(std::string("\x90\x04\x00\x02\x00\x01", 6)); }
  static mqtt::MessagePtr MessageOf(const std::string& topic, const std::string& payload,
                                    std::string_view id = {}) {
    std::string properties = "\x03";
    mqtt::wire::AddBinary(&properties, "a\r\nSet-Cookie: b");
    if (!id.empty()) mqtt::wire::AddBinary(&properties.append("\x09"), id);
    return mqtt::Message::Make({.topic = topic, .properties = properties, .payload = payload});
  }
  void Deliver(const std::string& topic, const std::string& payload, std::string_view id) {
    ParsedMessage parsed(MessageOf(topic, payload, id));
    gateway_->Deliver(topic, &parsed);
  }
  // Returns the number of slices.
  int ParseBody() {
    int slices = 0;
    for (; gateway_->Advance(0).next == Next::kParse; ++slices) {
      int64_t budget = 10'000;
      gateway_->Parse({}, &budget);
    }
    return slices;
  }
  void Begin(const std::string& request) {
    Reset();
    gateway_->OnHttp(request);
    ASSERT_EQ(Packets(), "1 12");
    Connack();
  }
  void Ask(const std::string& query, const std::string& body = "x") {
    Begin(Post("/topics/in?" + query, body));
    ParseBody();
    ASSERT_EQ(Packets(), "8");
    Suback();
    ASSERT_EQ(Packets(), "3");
  }
  void Reset() { gateway_.emplace(options_); }
  std::string_view id() const { return published_.properties.correlation_data; }

  const std::shared_ptr<const ListenerOptions> options_ =
      std::make_shared<ListenerOptions>(ListenerOptions{.origins = {"*", "https://app.example"}});
  std::optional<Gateway> gateway_{options_};
  std::deque<std::string> kept_;
  mqtt::Publish published_;
};

TEST_F(GatewayTest, ARequestMayArriveByteByByte) {
  for (const char byte :
       Post("/topics/a%20b/c?retain=true&expiry=1d", "on", "Content-Type: text/plain\r\n"))
    gateway_->OnHttp({&byte, 1});
  EXPECT_EQ(Packets(), "1 12");
  Connack();
  EXPECT_EQ(Packets(), "3");
  EXPECT_EQ(published_.topic, "a b/c");
  EXPECT_EQ(published_.payload, "on");
  EXPECT_TRUE(published_.retain);
  EXPECT_EQ(published_.properties.message_expiry_interval, 86'400U);
  EXPECT_EQ(published_.properties.content_type, "text/plain");
  EXPECT_EQ(Output(), "");
  Puback();
  EXPECT_THAT(Output(), HasSubstr(std::string(id())));
}

TEST_F(GatewayTest, AWrongHeadIsRefusedBeforeAnyLogin) {
  const std::pair<std::string, std::string> cases[] = {
      {Post("/other"), "404"},
      {"PUT /topics/a HTTP/1.1\r\n\r\n", "405"},
      {"GET /api/v5/publish HTTP/1.1\r\n\r\n", "405"},
      {Post("/topics/a", "x", "Transfer-Encoding: chunked\r\n"), "400"},
      {"POST /topics/a HTTP/1.1\r\nContent-Length: -1\r\n\r\n", "400"},
      {"POST /topics/a HTTP/1.1\r\nContent-Length: 9999999999\r\n\r\n", "413"},
      {Post("/topics/a", "x", "Content-Length: 0\r\n"), "400"},
      {Post("/topics/a", "x", "Content-Encoding: gzip\r\n"), "415"},
      {Post("/topics/a", "x", "Origin: https://other.example\r\n"), "403"},
      {Post("/topics/a", "x", "Authorization: Digest a\r\n"), "401"},
      {Post("/topics/a", "x", "A: " + std::string(kMaxHeadBytes, 'a') + "\r\n"), "431"},
      {"\x10\x0c", "400"}};
  for (const auto& [request, status] : cases) {
    Reset();
    gateway_->OnHttp(request);
    EXPECT_THAT(Output(), StartsWith("HTTP/1.1 " + status)) << request.substr(0, 80);
    EXPECT_EQ(Packets(), "");
    EXPECT_EQ(gateway_->Advance(0).next, Next::kEnd);
  }
}

TEST_F(GatewayTest, AWrongCallPublishesNothingAndKeepsTheConnection) {
  for (const char* target :
       {"", "a/+", "a/%23", "%ff", "a%00", "a?qos=2", "a?qso=1", "a?qos=1&qos=1",
        "a?retain=", "a?reply=b/+", "a?reply=b&match=id", "a?match=any", "a?timeout=6m",
        "a?expiry=0", "a?device=d&qos=0", "a?reply=b&id=1", "a?reply=$share/g/b"}) {
    Begin(Post(std::string("/topics/") + target));
    ParseBody();
    EXPECT_THAT(Output(), StartsWith("HTTP/1.1 400")) << target;
    EXPECT_EQ(Packets(), "");
    EXPECT_EQ(gateway_->Advance(0).next, Next::kGoOn);
  }
}

TEST_F(GatewayTest, TheBodyIsAskedForOnlyAfterTheLogin) {
  gateway_->OnHttp("POST /topics/a HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n");
  EXPECT_EQ(Output(), "");
  Connack();
  EXPECT_THAT(Output(), StartsWith("HTTP/1.1 100"));
  gateway_->Advance(0);
  gateway_->Advance(Gateway::kTransferMs);
  EXPECT_THAT(Output(), StartsWith("HTTP/1.1 408"));
}

TEST_F(GatewayTest, OnlyTheMessageWithItsCorrelationDataIsTheReply) {
  Ask("reply=out&timeout=1500ms");
  EXPECT_EQ(published_.properties.response_topic, "out");
  EXPECT_EQ(published_.properties.message_expiry_interval, 2U);
  Puback();
  Deliver("out", "none", "");
  Deliver("out", "other", "other");
  Deliver("elsewhere", "topic", id());
  EXPECT_EQ(Output(), "");
  Deliver("out", "right", id());
  const std::string response = Output();
  EXPECT_THAT(response, EndsWith("\r\n\r\nright"));
  EXPECT_THAT(response, Not(HasSubstr("Cookie")));
  EXPECT_EQ(Packets(), "");
}

TEST_F(GatewayTest, AFieldMatchesAReplyWithoutCorrelationData) {
  Ask("reply=out&match=id", R"({"id": 7})");
  Deliver("out", R"({"id":"7"})", "");
  Deliver("out", R"({"id":7})", "of another caller");
  Deliver("out", R"({"id":7,"ok":1})", "");
  EXPECT_EQ(Output(), "");  // its PUBACK would be taken for that of the next request
  Puback();
  EXPECT_THAT(Output(), EndsWith(R"({"id":7,"ok":1})"));
}

TEST_F(GatewayTest, AReceiptDecidesOrIsReported) {
  const auto receipt = [this](const std::string& outcome) {
    Deliver("$events/receipts/d/" + outcome,
            absl::StrCat(R"({"topic":"in","outcome":")", outcome, R"(","correlation_base64":")",
                         Base64(id()), "\"}"),
            "");
  };
  for (const auto& [outcome, status] :
       {std::pair("acknowledged", "200"), {"withdrawn", "502"}, {"expired", "504"}}) {
    Ask("device=d");
    Puback();
    receipt(outcome);
    EXPECT_THAT(Output(), StartsWith(std::string("HTTP/1.1 ") + status));
  }
  Ask("device=d&reply=out");
  Puback();
  receipt("acknowledged");
  gateway_->Advance(gateway_->Advance(0).deadline);
  EXPECT_THAT(Output(), HasSubstr(R"("acknowledged":true)"));
  EXPECT_EQ(gateway_->Advance(kUsualTimeoutMs).next, Next::kGoOn);
}

TEST_F(GatewayTest, APublishWithoutAnAcknowledgementEndsWithItsConnection) {
  Ask("reply=out");
  gateway_->Advance(gateway_->Advance(0).deadline);
  EXPECT_THAT(Output(), StartsWith("HTTP/1.1 504"));
  EXPECT_EQ(gateway_->Advance(kUsualTimeoutMs).next, Next::kEnd);
}

TEST_F(GatewayTest, OtherCredentialsBeginAnotherClient) {
  Begin(Post("/topics/a", "x", "Authorization: Bearer one\r\n"));
  Packets();
  Puback();
  Output();
  gateway_->OnHttp(Post("/topics/a"));
  EXPECT_EQ(Packets(), "");
  EXPECT_EQ(gateway_->Advance(0).next, Next::kAnotherClient);
  EXPECT_EQ(Packets(), "1 12");
  Connack(ReasonCode::kNotAuthorized);
  EXPECT_THAT(Output(), StartsWith("HTTP/1.1 401"));
  EXPECT_EQ(Packets(), "");
}

TEST_F(GatewayTest, TheSeventeenthSubscriptionEndsTheOldest) {
  Ask("reply=0");
  for (size_t number = 1; number <= KeptFilters::kMost; ++number) {
    Puback(ReasonCode::kNoMatchingSubscribers);
    EXPECT_THAT(Output(), StartsWith("HTTP/1.1 404"));
    gateway_->OnHttp(Post(absl::StrCat("/topics/in?reply=", number)));
    EXPECT_EQ(Packets(), number < KeptFilters::kMost ? "8" : "10 8");
    Suback();
    Packets();
  }
}

TEST_F(GatewayTest, ALargeReplyIsWrittenFromItsMessageAndCounts) {
  Ask("reply=out&match=any");
  Puback();
  const mqtt::MessagePtr reply = MessageOf("out", std::string(100'000, 'x'));
  ParsedMessage parsed(reply);
  gateway_->Deliver("out", &parsed);
  EXPECT_GT(gateway_->buffered_bytes(), 100'000U);
  EXPECT_THAT(Output(), EndsWith("Content-Length: 100000\r\n\r\n"));
  gateway_->OnSent(10);
  EXPECT_TRUE(gateway_->output().data() == reply->payload().data() + 10);
  EXPECT_EQ(Output().size(), 99'990U);
  EXPECT_EQ(gateway_->buffered_bytes(), 0U);
}

TEST_F(GatewayTest, OnlyTheFirstCallerParsesAReply) {
  const mqtt::MessagePtr reply = MessageOf("out", R"({"a":1,"b":2})");
  ParsedMessage parsed(reply);
  size_t bytes = 0;
  for (const auto& [field, matches] : {std::pair("a", false), {"b", true}, {"c", false}}) {
    Ask(std::string("reply=out&match=") + field, R"({"a":2,"b":2,"c":2})");
    Puback();
    const size_t before = parsed.members.parsed_bytes();
    gateway_->Deliver("out", &parsed);
    bytes += parsed.members.parsed_bytes() - before;
    EXPECT_EQ(!Output().empty(), matches) << field;
  }
  EXPECT_EQ(bytes, reply->payload().size());
}

TEST_F(GatewayTest, ALargeBodyIsParsedInSlicesAndCountsUntilItIsPublished) {
  const std::string message = R"({"topic":"t","payload":")" + std::string(50'000, 'x') + "\"}";
  Begin(Post("/api/v5/publish/bulk", "[" + message + "," + message + "]"));
  EXPECT_FALSE(gateway_->has_packets());
  EXPECT_GT(gateway_->buffered_bytes(), 100'000U);
  EXPECT_GT(ParseBody(), 5);
  EXPECT_GT(gateway_->buffered_bytes(), 100'000U);
  EXPECT_EQ(Packets(), "3 12");
  EXPECT_EQ(published_.payload.size(), 50'000U);

  Begin(Post("/api/v5/publish/bulk", "[" + message + "," + std::string(100'000, '\n') + "x"));
  EXPECT_GT(ParseBody(), 5);
  EXPECT_THAT(Output(), StartsWith("HTTP/1.1 400"));
  EXPECT_EQ(gateway_->buffered_bytes(), 0U);

  Begin(Post("/topics/in?reply=out&match=topic", message));
  EXPECT_EQ(ParseBody(), 1);
  EXPECT_EQ(Packets(), "8");
}

TEST_F(GatewayTest, ADismissedCallerLeavesWithItsResponseOrWhenItIsIdle) {
  Ask("reply=out");
  Puback();
  gateway_->EndAfterResponse(100);
  EXPECT_EQ(gateway_->Advance(200).next, Next::kGoOn);
  Deliver("out", "right", id());
  EXPECT_THAT(Output(), testing::AllOf(StartsWith("HTTP/1.1 200"), HasSubstr("Connection: close")));
  EXPECT_EQ(gateway_->Advance(200).next, Next::kEnd);

  Reset();
  gateway_->EndAfterResponse(100);
  EXPECT_EQ(gateway_->Advance(0).deadline, 100);
  EXPECT_EQ(gateway_->Advance(100).next, Next::kEnd);
}

TEST_F(GatewayTest, ARequestMayFollowABodyInChunks) {
  Begin("POST /topics/a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\no");
  gateway_->OnHttp("n\r\n1\r\n!\r\n");
  EXPECT_EQ(Packets(), "");
  EXPECT_EQ(gateway_->buffered_bytes(), 3U);
  gateway_->OnHttp("0\r\n\r\n" + Post("/topics/b", "next"));
  for (const char* payload : {"on!", "next"}) {
    EXPECT_EQ(Packets(), "3");
    EXPECT_EQ(published_.payload, payload);
    Puback();
    EXPECT_THAT(Output(), StartsWith("HTTP/1.1 200"));
  }
}

TEST_F(GatewayTest, WaitingGivesARetainedMessageNoExpiry) {
  for (const std::string waits : {"reply=out", "device=d"}) {
    Ask(waits + "&retain=true");
    EXPECT_FALSE(published_.properties.Has(mqtt::PropertyId::kMessageExpiryInterval));
    Ask(waits + "&retain=true&expiry=1h");
    EXPECT_EQ(published_.properties.message_expiry_interval, 3'600U);
  }
}

TEST_F(GatewayTest, AReadEndsBeforeOrAfterItsSuback) {
  for (const bool suback_first : {false, true}) {
    Begin("GET /topics/a HTTP/1.1\r\n\r\n");
    EXPECT_EQ(Packets(), "8");
    if (suback_first) Suback();
    gateway_->DeliverRetained(MessageOf("a", "value"));
    gateway_->DeliverRetained(MessageOf("b", "of an earlier request"));
    EXPECT_EQ(Output(), "");
    gateway_->EndRead();
    if (!suback_first) Suback();
    EXPECT_THAT(Output(), EndsWith("\r\n\r\nvalue"));
    EXPECT_EQ(gateway_->Advance(0).next, Next::kGoOn);
  }
  Begin("GET /topics/a HTTP/1.1\r\n\r\n");
  Suback();
  gateway_->Advance(gateway_->Advance(0).deadline);
  EXPECT_THAT(Output(), testing::AllOf(StartsWith("HTTP/1.1 503"), HasSubstr("Connection: close")));
}

TEST_F(GatewayTest, AConnectionOutlastsALoadBalancersButATransferDoesNot) {
  constexpr TimeMs kOfBalancerMs = 600'000;
  Begin(Post("/topics/a"));
  Packets();
  Puback();
  EXPECT_EQ(gateway_->Advance(0).deadline, Gateway::kTransferMs);
  Output();
  EXPECT_GT(gateway_->Advance(0).deadline, kOfBalancerMs);
  gateway_->OnHttp("POST");
  EXPECT_EQ(gateway_->Advance(kOfBalancerMs).deadline, kOfBalancerMs + Gateway::kTransferMs);
  gateway_->Advance(kOfBalancerMs + Gateway::kTransferMs);
  EXPECT_THAT(Output(), StartsWith("HTTP/1.1 408"));
}

TEST_F(GatewayTest, AnIdleConnectionEndsWithoutAResponse) {
  EXPECT_EQ(gateway_->Advance(5).deadline, 5 + Gateway::kIdleMs);
  EXPECT_EQ(gateway_->Advance(5 + Gateway::kIdleMs).next, Next::kEnd);
  EXPECT_EQ(Output(), "");
}

}  // namespace
}  // namespace skein::http
