// A bridge and its MQTT client, against a remote broker that sends anything.
//
// Whatever comes, both brokers get valid MQTT only, and the bridge never spins. First byte: the
// bridge's settings. Then steps: a byte that says what happens, a length, and so many bytes.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/base/check.h"
#include "broker/connectors/bridge.h"
#include "broker/mqtt/client_codec.h"
#include "tests/support/decode_any.h"

namespace skein::connectors {
namespace {

using mqtt::PacketType;
using mqtt::ProtocolVersion;
using namespace std::string_view_literals;

// Takes all that a client has written, as a server would.
template <typename OnPacket>
void ReadAsServer(Client* client, const OnPacket& on_packet) {
  const std::string bytes = std::exchange(client->output(), {});
  testing_support::AnyPacket packet;
  for (std::string_view rest = bytes; !rest.empty();) {
    const mqtt::FrameResult next = mqtt::NextFrame(rest, mqtt::kMaxPacketBytes, client->version());
    SKEIN_CHECK(next.status == mqtt::FrameStatus::kComplete);
    const auto error = testing_support::DecodeAny(next.frame, client->version(), &packet);
    SKEIN_CHECK(!error) << error->rule;
    on_packet(next.frame.type, packet);
    rest.remove_prefix(next.frame.size);
  }
}

std::string AnswerTo(PacketId id, char first_byte, std::string_view rest = {}) {
  std::string packet = {first_byte, static_cast<char>(2 + rest.size()), static_cast<char>(id >> 8),
                        static_cast<char>(id)};
  return packet.append(rest);
}

class ScriptedLink final : public Link {
 public:
  explicit ScriptedLink(std::string* incoming) : incoming_(*incoming) {}

  void Open() override {}
  void Close() override { incoming_.clear(); }
  bool Read(Client* client, TimeMs now, bool wanted) override {
    if (wanted && !incoming_.empty()) client->Receive(std::exchange(incoming_, {}), now);
    return false;
  }
  void Write(Client* client) override {
    ReadAsServer(client, [](PacketType, const testing_support::AnyPacket&) {});
  }

 private:
  std::string& incoming_;
};

Spec SpecOf(uint8_t bits) {
  Spec spec;
  spec.name = spec.client_id = "b";
  spec.topics = {"out/# out 2", "in/# in 2", "both/# both 1 here/ there/"};
  spec.v5 = (bits & 1) != 0;
  spec.clean_session = (bits & 2) != 0;
  spec.window = (bits & 4) != 0 ? 2 : 100;
  spec.max_refusals = (bits & 8) != 0 ? 0 : 20;
  return spec;
}

// The bridge with a local broker that accepts everything.
class BridgeScene {
 public:
  explicit BridgeScene(uint8_t settings) : spec_(SpecOf(settings)) {
    local_.Open(&bridge_, {}, now_);
    Turn();
  }

  void Step(uint8_t what, std::string_view bytes) {
    switch (what % 8) {
      case 0:
        now_ += static_cast<TimeMs>(what / 8) * 2'000;
        break;
      case 1:
        Enqueue(static_cast<Qos>(what / 8 % 3), what >= 128, bytes);
        break;
      case 2:
        sending_ = what < 128;
        if (what / 8 == 1) bridge_.Skip();
        break;
      default:
        incoming_ += bytes;
    }
    Turn();
  }

 private:
  void Enqueue(Qos qos, bool retain, std::string_view payload) {
    if (queued_.size() >= spec_.window) return;
    const PacketId id = qos == Qos::kAtMostOnce ? PacketId{0} : ++last_id_;
    if (id != 0) queued_.insert(id);
    std::string packet;
    const mqtt::MessagePtr message = mqtt::Message::Make(
        {.topic = payload.size() % 2 == 0 ? "out/a" : "here/both/a", .payload = payload});
    mqtt::EncodePublish(*message, {ProtocolVersion::k5, false, qos, retain, id}, &packet);
    local_.queue().Receive(packet, now_);
  }

  std::string Answer(PacketType type, const testing_support::AnyPacket& packet) {
    if (type == PacketType::kPuback || type == PacketType::kPubcomp)
      queued_.erase(packet.ack.packet_id);
    if (type == PacketType::kPublish && packet.publish.qos != Qos::kAtMostOnce)
      return AnswerTo(packet.publish.packet_id,
                      packet.publish.qos == Qos::kAtLeastOnce ? '\x40' : '\x50');
    if (type == PacketType::kConnect) return std::string("\x20\x03\x00\x00\x00"sv);
    if (type == PacketType::kPingreq) return std::string("\xD0\x00"sv);
    if (type == PacketType::kPubrec) return AnswerTo(packet.ack.packet_id, '\x62');
    if (type == PacketType::kPubrel) return AnswerTo(packet.ack.packet_id, '\x70');
    if (type == PacketType::kSubscribe)
      return AnswerTo(packet.subscribe.packet_id, '\x90', "\x00\x01"sv);
    if (type == PacketType::kUnsubscribe)
      return AnswerTo(packet.unsubscribe.packet_id, '\xB0', "\x00\x00"sv);
    return "";
  }

  // False: the client had nothing to say.
  bool Serve(Client* client) {
    constexpr size_t kReleaseOfAllIds = 4 * size_t{UINT16_MAX};
    if (client->output().size() >= kReleaseOfAllIds) slow_steps_left_--;
    std::string answers;
    const bool any = !client->output().empty();
    ReadAsServer(client, [&](PacketType type, const testing_support::AnyPacket& packet) {
      answers += Answer(type, packet);
    });
    client->Receive(answers, now_);
    return any;
  }

  void Turn() {
    constexpr int kMostTurns = 10'000;
    bool more = true;
    for (int turns = 0; more && slow_steps_left_ > 0; ++turns) {
      SKEIN_CHECK(turns < kMostTurns);
      more = Serve(&local_.dead());
      more |= Serve(&local_.queue());
      SKEIN_CHECK(local_.failure().ok()) << local_.failure().why;
      more |= bridge_.Run(now_, sending_);
      more |= !local_.dead().output().empty() || !local_.queue().output().empty();
    }
    (void)bridge_.Look(now_);
  }

  const Spec spec_;
  const Limits limits_;
  Tally tally_ = {};
  std::string incoming_;
  LocalSessions local_{spec_, limits_, &tally_};
  Bridge bridge_{spec_, &local_, std::make_unique<ScriptedLink>(&incoming_)};
  TimeMs now_ = 1'000'000;
  bool sending_ = true;
  PacketId last_id_ = 0;
  std::set<PacketId> queued_;
  int slow_steps_left_ = 2;  // a lost remote session costs 65,535 packets
};

}  // namespace
}  // namespace skein::connectors

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  skein::connectors::BridgeScene scene(data[0]);
  for (size_t at = 1; at + 2 <= size;) {
    const size_t length = std::min<size_t>(data[at + 1], size - at - 2);
    scene.Step(data[at], {reinterpret_cast<const char*>(data) + at + 2, length});
    at += 2 + length;
  }
  return 0;
}
