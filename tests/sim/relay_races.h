// Two races of kept connections, planted between the shards to show that the judges find them.
//
// Purpose: in both, the last packets of a client cross the hand-back of its connection and are
// lost. Thread: confined to the run.
#pragma once

#include "tests/sim/machines.h"

namespace skein::sim {

// Does nothing for another flaw.
void PlantRelayRace(Flaw flaw, shard::Node* node);

}  // namespace skein::sim
