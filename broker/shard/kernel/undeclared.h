// The sessions of connectors, queues and streams whose definition has vanished.
//
// Purpose: a renamed entry or a rollback must not cost acknowledged messages. So such a session
// takes no new messages, and keeps what it has until it is declared again or deleted. Thread: pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/session/session.h"
#include "broker/session/streams.h"
#include "broker/shard/topology/definitions.h"

namespace skein::shard {

struct Undeclared {
  std::string_view kind;  // "connectors", "queues" or "streams"
  std::string name;

  auto operator<=>(const Undeclared&) const = default;
};

// Returns the definition that the session lacks. A session with dead letters counts, too.
inline std::optional<Undeclared> FindUndeclared(const Definitions& all,
                                                const session::Session& session) {
  if (session.of_client() || !all.has_all_queues) return std::nullopt;
  const std::string_view id = session::PartitionKey(session.client_id());
  const std::string name(id.substr(id.find('/') + 1));
  if (session.of_stream && FindStream(all.streams, name) == nullptr) return {{"streams", name}};
  if (session.of_queue() && FindQueue(all.queues, name) == nullptr) return {{"queues", name}};
  if (session.of_connector() && all.connectors && !all.connectors->contains(name))
    return {{"connectors", name}};
  return std::nullopt;
}

}  // namespace skein::shard
