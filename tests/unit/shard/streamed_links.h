// Links between the harness' nodes on which routes and mail travel apart.
//
// Purpose: the product's RouteSplitter, RouteQueues, batch codec and RouteMerger, joined as
// PeerLinks and RouteCall join them, with queues in place of connections and gRPC streams. The test
// says when each of them moves, so that either can overtake the other. Thread: confined to the
// test.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/shard/topology/mail.h"

namespace skein::shard {

// For tests of the simulator.
enum class OrderBug : uint8_t {
  kNone,
  kIgnoresMarkers,  // routes are applied when they arrive, and mail does not wait for them
  kAnyShardFirst,   // a turn's mail leaves without PutPartnersFirst()
};

class StreamedLinks {
 public:
  using Deliver = std::function<void(ShardAddress from, ShardAddress to, Mail mail)>;

  // shards: of each node.
  StreamedLinks(ShardId shards, OrderBug bug, Deliver deliver);
  ~StreamedLinks();

  // Takes the mail.
  void Send(ShardAddress from, ShardAddress to, std::vector<Mail>* mail);
  // So many records of a shard's connection, or frames of a node's stream, arrive. False: none did.
  bool CarryMail(ShardAddress from, NodeNumber to, size_t at_most);
  bool CarryRoutes(NodeNumber from, NodeNumber to, size_t at_most);
  bool CarryAll();
  // What is under way in this direction is lost.
  void Cut(NodeNumber from, NodeNumber to);

  // How often mail found that its routes had not arrived, and routes that no mail waited for them.
  size_t mail_first() const { return mail_first_; }
  size_t routes_first() const { return routes_first_; }

 private:
  struct Direction;

  Direction* Find(NodeNumber from, NodeNumber to);
  void Release(Direction* direction, ShardId from);
  void Hand(Direction* direction, ShardId from, ShardId to, Mail mail);

  const ShardId shards_;
  const OrderBug bug_;
  const Deliver deliver_;
  std::map<std::pair<NodeNumber, NodeNumber>, std::unique_ptr<Direction>> directions_;
  size_t mail_first_ = 0;
  size_t routes_first_ = 0;
};

// Passes route mail through the codec of the route stream. Returns its encoded size, or nothing for
// other mail.
std::optional<size_t> RecodeRoute(uint32_t partitions, Mail* mail);

}  // namespace skein::shard
