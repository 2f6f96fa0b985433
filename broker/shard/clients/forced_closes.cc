#include "broker/shard/clients/forced_closes.h"

#include <algorithm>
#include <utility>

#include "broker/shard/streams/sources.h"
#include "broker/shard/streams/wish.h"

namespace skein::shard::clients {

void ForcedCloses::OnRedefined(const Definitions& before) {
  if (before.streams == env_.options.streams && before.has_all_queues) return;
  const auto has_just_lost = [&](const session::StreamReader& reader) {
    const bool had = !before.has_all_queues || streams::HasStreamIn(before.streams, reader);
    return had && !reader.replay && streams::HasLostStream(env_, reader);
  };
  sessions_.ForEach([&](session::Session& session) {
    if (session.connected() && std::ranges::any_of(session.readers(), has_just_lost))
      access_.Reject(connections_[session.connection], Termination::Of(EndCause::kStreamGone));
  });
}

void ForcedCloses::CloseUnwelcome() {
  for (const SessionRef& ref : access_.TakeDroppedWills()) {
    if (const session::Session* const session = sessions_.Find(ref)) claims_.DropWill(*session);
  }
  for (const Access::Unwelcome& each : access_.TakeUnwelcome()) {
    Connection* connection = connections_.Find(each.client.slot, each.client.generation);
    if (connection != nullptr) lifecycle_.Close(*connection, each.end);
  }
}

[[gnu::noinline]] void ForcedCloses::CloseOverflowed() {
  for (const SlotAndGeneration& each : std::exchange(connections_.overflowed, {})) {
    Connection* const connection = connections_.Find(each.slot, each.generation);
    if (connection == nullptr || !connection->open()) continue;
    report_.Overflowed(sessions_[connection->session]);
    lifecycle_.Close(*connection, EndCause::kSessionMemory);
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
      lifecycle_.Close(*connection, EndCause::kNodeCutOff);
      continue;
    }
    lifecycle_.Close(*connection,
                     connection->v5() ? EndCause::kRefusedBridge : EndCause::kRefusedWithoutCode);
  }
}

}  // namespace skein::shard::clients
