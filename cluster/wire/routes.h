// Route mail as protobuf messages and back.
//
// Purpose: batches for the route stream (proto/skein/cluster/v1/routes.proto). Thread: pure.
// Errors: input from a peer is validated here, as in records.h.
#pragma once

#include <cstdint>

#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/peers.h"
#include "broker/shard/topology/route_stream.h"

namespace skein::cluster::v1 {
class RouteBatch;
}  // namespace skein::cluster::v1

namespace skein::cluster {

// Both move the filters out of what they are given. partitions: of the cluster.

void EncodeRouteBatch(shard::RouteBatch* batch, v1::RouteBatch* out);
// Returns false if the batch is invalid. Updates of a newer version are left out.
bool DecodeRouteBatch(v1::RouteBatch* in, uint32_t partitions, shard::RouteBatch* batch);

}  // namespace skein::cluster
