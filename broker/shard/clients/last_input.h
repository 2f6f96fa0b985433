// Looks into the input that a connection has left unhandled at its end. Thread: pure.
#pragma once

#include <string_view>

#include "broker/mqtt/codec.h"

namespace skein::shard::clients {

// Returns true if the packets lead up to a DISCONNECT 0x00, which discards the will
// [MQTT-3.1.2-10].
inline bool HasNormalDisconnect(std::string_view packets, mqtt::ProtocolVersion version) {
  for (;;) {
    const mqtt::FrameResult next = mqtt::NextFrame(packets, mqtt::kMaxPacketBytes, version);
    if (next.status != mqtt::FrameStatus::kComplete) return false;
    packets.remove_prefix(next.frame.size);
    if (next.frame.type != mqtt::PacketType::kDisconnect) continue;
    mqtt::Disconnect packet;
    return !mqtt::DecodeDisconnect(next.frame, version, &packet) &&
           packet.reason == mqtt::ReasonCode::kSuccess;
  }
}

}  // namespace skein::shard::clients
