// Whether the presence events of a run tell one story.
//
// Purpose: a durable session subscribes before anything happens, and reads its queue in the end.
// Thread: confined to the run.
#pragma once

#include <set>
#include <string>

#include "tests/sim/books.h"
#include "tests/unit/shard/harness.h"

namespace skein::sim {

// Both while everything runs by itself.
void WatchPresence(shard::Node* node);
// online: the client ids that are connected now.
void JudgePresence(shard::Node* node, std::set<std::string> online, Books* books);

}  // namespace skein::sim
