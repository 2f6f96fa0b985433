// What traces and explain say about connectors.
//
// Purpose: a message that a connector has taken from its queue has not arrived yet. These functions
// name the connector's state, and show when the message becomes a dead letter. Thread: the shard's.
// Limits: a change of state is told for the first kMaxToldMessages that the connector holds.
#pragma once

#include <cstddef>
#include <string>

#include "broker/shard/state.h"

namespace skein::shard {

inline constexpr size_t kMaxToldMessages = 100;

// Why messages wait, such as "connector crm is failing: HTTP 401". Empty: the session is not the
// queue of a connector that holds messages back.
std::string ConnectorTrouble(const ShardState& state, const session::Session& session);

// Takes a connector's report. queue_id: the client id of its queue.
void ReportConnector(ShardState& state, const std::string& queue_id, const ConnectorReport& report);

// While a trace is on, for a message that is published below $dead.
void TraceDeadLetter(ShardState& state, const mqtt::Message& letter);

}  // namespace skein::shard
