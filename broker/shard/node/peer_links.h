// The links to the other nodes, as one shard uses them.
//
// Purpose: sends the shard's mail for peers and takes theirs, over connections that are read and
// written as those of clients are: what a turn has for a node leaves at its end, in one write. A
// shard sends over the connection with its own number; who reads one passes on what is for other
// shards of its node, in order. Routes travel on the link's RouteStream, in one order with the rest
// (route_order.h). Each life of a link has a number (LinkUp::epoch), so that nothing of one
// reaches the next. Owner: Shard. Thread: confined to the shard. Limits: a node that has not taken
// kSlowBytes is slow, which holds up those who publish to it (ClusterMap::IsSlow()); at
// kMostWaiting, or kMostUnsentRoutes, the shard reads no client until there is room. While a shard
// of this node is behind with what peers sent it, they are not read; nor is a connection whose mail
// waits for routes, so that it holds one read at most.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/net/event_loop.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/route_sync/route_order.h"
#include "broker/shard/topology/peers.h"
#include "broker/shard/topology/route_stream.h"

namespace skein::shard {

class PeerLinks : private Uses<Env, ClusterMap> {
 public:
  static constexpr size_t kSlowBytes = 1u << 20;
  static constexpr size_t kMostWaiting = 64u << 20;
  // Of memory, where a route takes about twice what it does on the wire.
  static constexpr size_t kMostUnsentRoutes = 2 * kMostWaiting;

  struct Hooks {
    // Mail for this shard.
    std::function<void(ShardAddress from, Mail* mail)> take;
    // For another one of this node.
    std::function<void(ShardId to, PassedMail mail)> pass_on;
    // One of them is behind with that.
    std::function<bool()> behind;
  };
  // peers: null: there is no cluster.
  PeerLinks(Uses uses, net::EventLoop* loop, Peers* peers, Hooks hooks)
      : Uses(uses), loop_(*loop), peers_(peers), hooks_(std::move(hooks)) {}

  // routes: null: they travel as mail.
  void OnUp(NodeNumber node, uint32_t epoch, std::shared_ptr<RouteStream> routes);
  void OnConnection(NodeNumber node, uint32_t epoch, PeerConnection connection);
  void OnDown(NodeNumber node);
  // A batch has arrived that mail of the node waits for.
  void OnRoutes(NodeNumber node);
  // id: of its EventTag.
  void OnEvent(uint64_t id, uint32_t events);
  // Whether what another shard has read is of the link's present life.
  bool IsCurrent(NodeNumber node, uint32_t epoch) const {
    return node < links_.size() && links_[node].up && links_[node].epoch == epoch;
  }

  // Names the link's present life.
  uint32_t EpochOf(NodeNumber node) const { return links_[node].epoch; }

  // What no event announces.
  void ReadAgain();
  bool has_unread() const { return !unread_.empty(); }

  // Takes the mail, or leaves all of it when too much waits for the node.
  void Send(ShardAddress to, std::vector<Mail>* mail);
  // At the end of a turn: writes what was sent.
  void Flush();
  // Once a second: an empty record on each idle connection, so that a dead one is noticed; and
  // Peers hears how many segments the connections have lost.
  void Beat();
  // Not between Send() and Flush(). See LinkProbe. The first shard does it.
  void Probe(NodeNumber node);
  // This shard has nothing more to say. True: its peers have said all, too, and the links are over.
  bool Finish();
  // What came from there cannot be right: the link to the node ends. why: for the log.
  void Refuse(ShardAddress from, std::string why) {
    peers_->Refuse(from.node(), links_[from.node()].epoch, std::move(why));
  }

 private:
  static constexpr size_t kReadBytes = 64 * 1024;
  static constexpr int kReadsATurn = 4;

  struct Connection {
    uint64_t id = 0;
    PeerConnection is;
    NodeNumber node = 0;
    std::string partial;  // of a record
    SharedMessages shared;
    routes::RouteMerger merger;
    net::Segments counted;  // as Peers was told
    bool read_armed = true;
    bool write_armed = false;
    bool over = false;  // the peer has finished, or it is broken
    bool shut = false;  // by us
  };
  struct Link {
    bool up = false;
    uint32_t epoch = 0;
    Connection* writer = nullptr;  // for this shard's mail; null: it has not come yet
    std::string out;
    size_t sent = 0;  // of `out`
    SharedMessages shared;
    bool flushing = false;
    std::shared_ptr<RouteStream> routes;
    routes::RouteSplitter splitter;
    std::vector<RouteBatch> batches;  // of this turn
    // As of the last Flush(): within a turn no mail is taken after some was left.
    size_t unsent_routes = 0;
    size_t waiting() const { return out.size() - sent; }
  };

  // One read. False: nothing more can be read now.
  bool Read(Connection* connection);
  // How many of the bytes were whole records. Nothing: they cannot be right.
  std::optional<size_t> Take(Connection* connection, std::string_view bytes);
  // To this shard, or into onward_.
  void Deliver(ShardAddress from, ShardId to, Mail* mail, size_t bytes);
  // Delivers what the connection holds, as far as its routes have arrived.
  void Release(Connection* connection);
  void ReadLater(uint64_t id);
  // Nothing more is read from it or written to it.
  void Abandon(Connection* connection);
  void PassOn(NodeNumber node);
  // What its transport holds, and what the link has for it.
  void Write(Connection* connection);
  void Watch(Connection* connection);
  void MeasureSendQueues();
  void End(Connection* connection, const net::IoResult& result);

  net::EventLoop& loop_;
  Peers* const peers_;
  const Hooks hooks_;
  std::vector<Link> links_;  // by NodeNumber
  absl::flat_hash_map<uint64_t, std::unique_ptr<Connection>> connections_;
  uint64_t last_id_ = 0;
  TimeMs measure_at_ = 0;
  std::vector<uint64_t> unread_;
  std::vector<NodeNumber> flushing_;
  std::vector<PassedMail> onward_;  // by shard: what was just read for others
  std::unique_ptr<char[]> buffer_;
};

}  // namespace skein::shard
