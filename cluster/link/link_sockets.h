// The TCP connections of one link, while they are being opened.
//
// Purpose: a link has a connection for mail for each shard of the node with more shards, and
// a witness, on which neither node sends: a process that ends closes it in order, while a firewall
// can only reset it. The node that has dialed opens them all, and greets with the key that the
// other node gave it. Owner and thread: LinkLoop. Life: from the peer's hello on; when the link is
// up, the sockets are moved out. Limits: Connect() waits for up to a second.
#pragma once

#include <string>
#include <vector>

#include "broker/net/socket.h"
#include "cluster/link/peer_net.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {

class LinkSockets {
 public:
  // hello: the peer's. dialed: this node has dialed the peer.
  LinkSockets(const PeerNetOptions* options, const v1::Hello& hello, bool dialed);

  // Opens all connections. Returns why that failed, or an empty string.
  std::string Connect(const std::string& address);
  // Adds a connection that the peer has opened. Returns false if the link does not lack it.
  bool Accept(net::Fd fd, ShardId number);

  const std::string& key() const { return key_; }
  // How many connections for mail the link needs.
  size_t count() const { return count_; }
  bool complete() const { return connections_.size() == count_ && !lacks_witness_; }
  std::vector<shard::PeerConnection>& connections() { return connections_; }
  net::Fd& witness() { return witness_; }

 private:
  void Add(net::Fd fd, ShardId number);

  const PeerNetOptions& options_;
  const std::string peer_;  // its node id
  const bool dialed_;
  const std::string key_;
  const size_t count_;
  bool lacks_witness_ = true;
  std::vector<shard::PeerConnection> connections_;
  net::Fd witness_;
};

}  // namespace skein::cluster
