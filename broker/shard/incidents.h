// Notes denied requests and lost messages for operators.
//
// Purpose: counts each in the shard's IncidentLog, and words its event. ClientHistory does the same
// for connections. Thread: the shard's. Limits: one event of an incident in
// Incident::kEventEveryMs.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/shard/state.h"

namespace skein::shard {

struct Denial {
  ProblemKind kind;  // kPublishDenied or kSubscribeDenied
  std::string_view client_id;
  std::string_view user_name;
  std::string_view topic;
  std::string_view rule;  // or a limit; empty: the default of the access rules
  DeniedAction action = DeniedAction::kNone;
};

// connection: null if the client has none.
void NoteDenial(ShardState& state, const Connection* connection, const Denial& denial);

// For messages that no bound of the queue has cost; DropReport notes the others.
void NoteLoss(ShardState& state, const session::Session& session, DropReason reason,
              uint64_t messages);

}  // namespace skein::shard
