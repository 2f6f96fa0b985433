// Mail that is rare between nodes, as protobuf messages and back.
//
// Purpose: rows of the partition table, claims, retained messages, the beginnings of relays, and
// routes for a peer without a route stream (proto/skein/cluster/v1/peer.proto). A part of
// records.h, which says what holds for all. Thread: pure.
#pragma once

#include <string>

#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/peers.h"

namespace skein::cluster::v1 {
class Letter;
}  // namespace skein::cluster::v1

namespace skein::cluster {

// What has a record of its own, or does not leave its node: a failed check.
void EncodeLetter(shard::Mail* mail, TimeMs now, v1::Letter* letter);

// from: the node that sent it. partitions: of the cluster. *mail is only of use with kOk.
shard::Decoded DecodeLetter(v1::Letter* letter, shard::NodeNumber from, uint32_t partitions,
                            TimeMs now, shard::Mail* mail);

// The kind of letter it is, for the log.
std::string NameOf(const v1::Letter& letter);

}  // namespace skein::cluster
