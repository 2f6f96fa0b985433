// A NodeReport as pings carry it.
//
// Purpose: converts both ways; values from a peer that are out of range are clamped or dropped. The
// fields of v1::Report that PeerNet itself measures, clocks and losses, are not touched. Thread:
// pure.
#pragma once

#include <cstdint>

#include "cluster/link/peer_net.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {

v1::Report ToWire(const NodeReport& report);
NodeReport FromWire(const v1::Report& wire, uint32_t partitions);

}  // namespace skein::cluster
