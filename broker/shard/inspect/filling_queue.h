// A queue that is full or will be, as alerts, the dashboard and a client's problems show it.
// Thread: a value.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/base/stats.h"
#include "broker/base/types.h"

namespace skein::shard::inspect {

enum class QueueKind : uint8_t { kSession, kWorkQueue, kConnector, kDeadLetters };
inline constexpr auto kQueueKindNames =
    std::to_array<std::string_view>({"session", "work_queue", "connector", "dead_letters"});

QueueKind QueueKindOf(std::string_view client_id);

struct FillingQueue {
  // The client id of a session, or the name of the definition.
  std::string_view name() const;
  std::string_view kind_name() const;
  uint64_t room() const { return refusing || used > most ? 0 : most - used; }
  // The state, the time left and the remedy, in sentences.
  std::string Describe(TimeMs now) const;

  std::string client_id;
  std::string user_name = {};
  uint64_t messages = 0;
  uint64_t bytes = 0;
  TimeMs offline_since = kNever;  // kNever: the client is connected, or the queue has no client

  LimitHit limit = LimitHit::kMaxTotalQueuedBytes;
  std::string key = {};  // of the configuration, which sets that limit
  // Bytes, or messages for kMaxQueuedMessages. For a quota, `used` is that of all its queues.
  uint64_t used = 0;
  uint64_t most = 0;

  bool refuses = false;  // when it is full; else it drops
  bool refusing = false;
  std::optional<uint64_t> seconds_left = {};  // at least 1; none: it refuses, or does not grow
};

}  // namespace skein::shard::inspect
