// Finds a DISCONNECT in a client's input that is not handled yet. Thread: pure.
#pragma once

#include <string_view>

#include "broker/mqtt/codec.h"

namespace skein::shard::clients {

// Only DISCONNECT 0x00 does [MQTT-3.1.2-10].
inline bool WithdrawsWill(const mqtt::Frame& frame, mqtt::ProtocolVersion version) {
  mqtt::Disconnect packet;
  return frame.type == mqtt::PacketType::kDisconnect &&
         !mqtt::DecodeDisconnect(frame, version, &packet) &&
         packet.reason == mqtt::ReasonCode::kSuccess;
}

// Returns true if the first DISCONNECT among the packets withdraws the will.
inline bool HasNormalDisconnect(std::string_view packets, mqtt::ProtocolVersion version) {
  for (;;) {
    const mqtt::FrameResult next = mqtt::NextFrame(packets, mqtt::kMaxPacketBytes, version);
    if (next.status != mqtt::FrameStatus::kComplete) return false;
    packets.remove_prefix(next.frame.size);
    if (next.frame.type == mqtt::PacketType::kDisconnect) return WithdrawsWill(next.frame, version);
  }
}

}  // namespace skein::shard::clients
