// What an http:// listener makes of a caller's bytes, with a broker that grants everything.
//
// Whatever arrives, the broker gets only packets that it can decode, and no response has a header
// that the caller has written.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "broker/base/check.h"
#include "broker/mqtt/client_codec.h"
#include "broker/net/http_head.h"
#include "broker/server/http_listener/gateway.h"

namespace skein::http {
namespace {

std::string AnswerOfBroker(const mqtt::Frame& frame) {
  constexpr auto kVersion = mqtt::ProtocolVersion::k5;
  std::string answer;
  if (frame.type == mqtt::PacketType::kConnect) {
    mqtt::Connect connect;
    SKEIN_CHECK(!mqtt::DecodeConnect(frame, &connect));
    mqtt::Connack connack;
    connack.properties.maximum_packet_size = 1 << 20;
    connack.properties.Mark(mqtt::PropertyId::kMaximumPacketSize);
    mqtt::EncodeConnack(connack, kVersion, &answer);
  } else if (frame.type == mqtt::PacketType::kSubscribe) {
    mqtt::Subscribe subscribe;
    SKEIN_CHECK(!mqtt::DecodeSubscribe(frame, kVersion, &subscribe));
    answer.assign("\x90\x04\x00\x02\x00\x01", 6);
  } else if (frame.type == mqtt::PacketType::kPublish) {
    mqtt::Publish publish;
    SKEIN_CHECK(!mqtt::DecodePublish(frame, kVersion, &publish));
    if (publish.qos != Qos::kAtMostOnce) answer.assign("\x40\x02\x00\x01", 4);
  } else if (frame.type == mqtt::PacketType::kPingreq) {
    answer = mqtt::kPingresp;
  }
  return answer;
}

void ServePackets(Gateway* gateway) {
  std::string packets;
  for (char buffer[4'096]; gateway->has_packets();)
    packets.append(buffer, gateway->TakePackets(buffer, sizeof buffer));
  for (std::string_view rest = packets; !rest.empty();) {
    const mqtt::FrameResult next = mqtt::NextFrame(rest, UINT32_MAX);
    SKEIN_CHECK(next.status == mqtt::FrameStatus::kComplete);
    gateway->OnMqtt(AnswerOfBroker(next.frame));
    if (next.frame.type == mqtt::PacketType::kSubscribe) gateway->EndRead();
    rest.remove_prefix(next.frame.size);
  }
}

void Converse(std::string_view input) {
  Gateway gateway(std::make_shared<ListenerOptions>(ListenerOptions{.origins = {"https://a"}}));
  gateway.OnHttp(input);
  for (TimeMs now = 0;;) {
    const Gateway::Progress progress = gateway.Advance(now);
    if (progress.next == Gateway::Progress::Next::kEnd) return;
    const std::string_view output = gateway.output();
    if (!output.empty()) {
      SKEIN_CHECK(output.starts_with("HTTP/1.1 "));
      SKEIN_CHECK(output.substr(0, net::HttpHeadSize(output)).find("Cookie") == output.npos);
      gateway.OnSent(output.size());
    } else if (gateway.has_packets()) {
      ServePackets(&gateway);
    } else if (int64_t budget = 500; progress.next == Gateway::Progress::Next::kParse) {
      gateway.Parse({}, &budget);
    } else {
      now = progress.deadline;
    }
  }
}

}  // namespace
}  // namespace skein::http

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::http::Converse({reinterpret_cast<const char*>(data), size});
  return 0;
}
