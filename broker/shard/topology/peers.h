// The port to the other nodes of the cluster.
//
// Purpose: brings connections to peers, over which shards send each other mail, and turns mail into
// their bytes and back. Owner: cmd/, outlives the shards. Thread: its functions on any shard's;
// PeerEvents are brought on any thread and taken over by the shard in its next turn. Order: mail
// from one shard to one other arrives in the order it was sent, as long as the link holds; a peer
// that went down and came up again has lost what was under way.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/net/socket.h"
#include "broker/net/transport.h"
#include "broker/shard/topology/cluster_event.h"
#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/shared_messages.h"

namespace skein::shard {

// Of a link to a peer: the shard with that number sends its mail over it, on either side. Where a
// node has fewer shards than the other, some of them read several.
struct PeerConnection {
  net::Fd fd;
  std::unique_ptr<net::Transport> transport;  // null: plain TCP
  ShardId number = 0;
};

// A connection of a link, for the one shard that uses it.
struct LinkConnection {
  NodeNumber node = 0;
  uint32_t epoch = 0;  // see LinkUp
  PeerConnection connection;
};

// A batch of a peer's routes has arrived, and this shard holds mail back for it.
struct RoutesArrived {
  NodeNumber node = 0;
};

// Mail of a peer's shard that another shard of this node has read.
struct PassedMail {
  ShardAddress from;
  uint32_t epoch = 0;  // see LinkUp
  std::vector<Mail> mail;
  size_t bytes = 0;  // approximate size of the mail
};

// What reaches one shard from the cluster. Only a ClusterEvent goes on to Core.
using PeerEvent = std::variant<ClusterEvent, LinkConnection, RoutesArrived, PassedMail>;

// What a peer's bytes are. kUnknown: of a newer version; they are left out. kBad: no node that
// works says this; the link to it has to end.
enum class Decoded : uint8_t { kOk, kUnknown, kBad };

class Peers {
 public:
  virtual ~Peers() = default;

  // Appends the mail for a shard of a peer, as records. A record begins with its size: 4 bytes,
  // little-endian, which do not count themselves. shared: what has been appended since the last
  // EncodeEnd(); null if the peer has one shard only.
  virtual void Encode(std::vector<Mail>* mail, ShardAddress to, TimeMs now, SharedMessages* shared,
                      std::string* out) = 0;
  // The other side forgets what was shared.
  virtual void EncodeEnd(std::string* out) = 0;
  // record: without its size. shared: of the connection. *mail is only of use with kOk, *why (for
  // the log) with kBad.
  virtual Decoded Decode(std::string_view record, NodeNumber from, TimeMs now,
                         SharedMessages* shared, ShardId* to, Mail* mail, std::string* why) = 0;

  // epoch: as LinkUp had it; what is said of another life of the link is ignored.
  //
  // A connection has ended: the link follows. orderly: the peer has said all that it had to say;
  // then the other connections may still do so.
  virtual void OnEnded(NodeNumber node, uint32_t epoch, bool orderly, std::string why) = 0;
  // What came from the node cannot be right: the link ends. why: for the log.
  virtual void Refuse(NodeNumber node, uint32_t epoch, std::string why) = 0;
  // For the figures of the link.
  virtual void CountBytes(NodeNumber node, uint64_t in, uint64_t out) = 0;
  // What one of its connections has sent and lost since the last call.
  virtual void CountSegments(NodeNumber node, net::Segments segments) {}
  // How the connection stands on which a shard sends. Up to four times a second, at least once.
  virtual void NoteSendQueue(NodeNumber /*node*/, uint32_t /*epoch*/, ShardId /*from*/,
                             net::SendQueue /*queue*/) {}

  // How far the fastest clock of the cluster is ahead of this node's. Any thread.
  virtual TimeMs ClockLead() const { return 0; }
};

// The port to the coordinator. Any shard's thread.
class Placement {
 public:
  virtual ~Placement() = default;
  // To be written if the row is what it was made from. Whatever becomes of it, a row of a later
  // epoch comes as RowsChanged: if nobody knows, or it was refused, the present owner has taken the
  // partition once more, and the change can never be made.
  virtual void Ask(session::PartitionId partition, const replication::Change& change) = 0;
  // Acknowledgements have waited so long for a copy on the node. Repeated while it lasts.
  virtual void ReportLag(NodeNumber /*node*/, TimeMs /*ms*/) {}
  // The snapshot of the partition for the node did not end, and is tried again. why: for operators.
  virtual void ReportCopyGivenUp(session::PartitionId /*partition*/, NodeNumber /*node*/,
                                 const std::string& /*why*/) {}
  // A shard refuses every publish for lack of routes. Repeated each second while it lasts.
  virtual void ReportRefusing() {}
  // An in-sync copy has applied more than the owner's log here has: the store has lost writes.
  virtual void ReportReverted() {}
  // The row of the partition names no owner; the log here ends with this frame.
  virtual void ReportOrphan(session::PartitionId /*partition*/, uint64_t /*log_end*/) {}
};

}  // namespace skein::shard
