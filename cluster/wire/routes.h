// Route mail as protobuf messages and back.
//
// Purpose: batches for the route stream (proto/skein/cluster/v1/routes.proto), and single messages
// (v1::Letter) for a peer that has no such stream. Thread: pure. Errors: input from a peer is
// validated here, as in records.h.
#pragma once

#include <cstdint>

#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/peers.h"
#include "broker/shard/topology/route_stream.h"

namespace skein::cluster::v1 {
class Letter;
class RouteBatch;
}  // namespace skein::cluster::v1

namespace skein::cluster {

// All four move the filters out of what they are given. partitions: of the cluster.

void EncodeRouteBatch(shard::RouteBatch* batch, v1::RouteBatch* out);
// Returns false if the batch is invalid. Updates of a newer version are left out.
bool DecodeRouteBatch(v1::RouteBatch* in, uint32_t partitions, shard::RouteBatch* batch);

void EncodeRouteLetter(shard::RouteMail route, v1::Letter* letter);
// Returns kUnknown if the letter is not about routes.
shard::Decoded DecodeRouteLetter(v1::Letter* letter, uint32_t partitions, shard::Mail* mail);

}  // namespace skein::cluster
