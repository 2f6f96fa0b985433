// The network between a test's clients and the shards of the harness.
//
// Purpose: implements the Sockets port with strings. A descriptor is the number of its Link. As
// with epoll, an event lasts as long as its cause, and only the shard that watches a descriptor
// hears of it. Thread: confined to the test.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/shard/kernel/sockets.h"
#include "broker/shard/topology/shard_address.h"

namespace skein::shard {

// A network connection.
struct Link {
  // The client's end.
  NodeNumber edge = 0;  // the node that it is connected to
  bool reading = true;
  bool closes_when_told = true;  // as soon as the broker has shut its end; else by Node::Close()
  std::string output;            // what came and was not looked at yet
  bool connected = true;         // neither end has finished
  bool cut = false;              // it has ended, and the broker has not shut it in order
  bool closed() const { return !connected; }

  // The broker's end.
  std::string input;
  bool input_ended = false;
  bool reset = false;
  bool open = true;
  ShardId shard = 0;  // that watches it, or did last
  std::optional<uint64_t> tag;
  bool wants_read = false;
  bool wants_write = false;
  TimeMs tolerated_silence_ms = 0;
};

class ClientSockets {
 public:
  explicit ClientSockets(ShardId shards);
  ~ClientSockets();

  clients::Sockets* PortOf(ShardId shard);
  int Open(NodeNumber edge);
  Link& link(int id) { return links_[static_cast<size_t>(id)]; }
  size_t size() const { return links_.size(); }

  // Something has happened at the client's end.
  void Touch(int id) { touched_[link(id).shard].insert(id); }
  // The links that may have an event for the shard.
  std::set<int> TakeTouched(ShardId shard);
  bool any_touched(ShardId shard) const { return !touched_[shard].empty(); }
  // Nothing: it has none.
  std::optional<clients::SocketEvents> EventsOf(int id);
  // The node's process has ended.
  void CloseAllAt(NodeNumber edge);

 private:
  class Port;

  std::deque<Link> links_;
  std::vector<std::set<int>> touched_;  // by shard
  std::vector<std::unique_ptr<Port>> ports_;
};

}  // namespace skein::shard
