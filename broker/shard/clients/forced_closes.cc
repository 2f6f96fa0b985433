#include "broker/shard/clients/forced_closes.h"

#include <utility>

namespace skein::shard::clients {

using mqtt::ReasonCode;

void ForcedCloses::CloseUnwelcome() {
  for (const Access::Unwelcome& each : access_.TakeUnwelcome()) {
    Connection* connection = connections_.Find(each.client.slot, each.client.generation);
    if (connection != nullptr) lifecycle_.Close(*connection, each.reason, each.why);
  }
}

[[gnu::noinline]] void ForcedCloses::CloseOverflowed() {
  for (const SlotAndGeneration& each : std::exchange(connections_.overflowed, {})) {
    Connection* const connection = connections_.Find(each.slot, each.generation);
    if (connection == nullptr || !connection->open()) continue;
    report_.Overflowed(sessions_[connection->session]);
    lifecycle_.Close(*connection, ReasonCode::kQuotaExceeded,
                     "limits.max_session_memory: too many messages wait for this client");
  }
}

void ForcedCloses::EndClosing() {
  std::erase_if(connections_.closing, [this](const SlotAndGeneration& closing) {
    Connection* connection = connections_.Find(closing.slot, closing.generation);
    if (connection == nullptr) return true;
    if (connection->linger_until > journal_.durable()) return false;
    connections_.MarkDirty(*connection);
    return true;
  });
  for (const SlotAndGeneration& refused : promises_.TakeRefused()) {
    Connection* connection = connections_.Find(refused.slot, refused.generation);
    if (connection == nullptr) continue;
    if (connection->half_delivered) {
      lifecycle_.Close(
          *connection, ReasonCode::kUseAnotherServer,
          "this node is cut off, and cannot tell whether a message has reached everybody");
      continue;
    }
    lifecycle_.Close(*connection, ReasonCode::kQuotaExceeded,
                     connection->v5()
                         ? "a message was refused, and a bridge has to repeat it in order"
                         : "a message was refused, and MQTT 3.x has no reason code for it");
  }
}

}  // namespace skein::shard::clients
