// The mail that a shard's parts write in a turn.
//
// Purpose: collects mail by receiver. The runner sends it at the end of the turn, so that the mail
// for one node leaves in one write. Thread: confined to the shard. Limits: while the runner has
// unsent mail, the shard does not read from publishers.
#pragma once

#include <utility>
#include <vector>

#include "broker/shard/kernel/env.h"
#include "broker/shard/kernel/uses.h"
#include "broker/shard/topology/cluster_map.h"

namespace skein::shard {

class Postbox : private Uses<Env, ClusterMap> {
 public:
  static constexpr int kMaxNesting = 16;

  explicit Postbox(Uses uses) : Uses(uses) {}

  // The box for another shard. Mail for this shard needs Post() or DeliverOwn().
  std::vector<Mail>& To(ShardAddress to) {
    if (boxes.size() <= to.index()) boxes.resize(to.index() + size_t{1});
    std::vector<Mail>& box = boxes[to.index()];
    if (box.empty()) addressed.push_back(to);
    return box;
  }
  // For any shard, this one included. The mail is dropped if that shard cannot be reached.
  void Post(ShardAddress to, Mail mail) {
    if (cluster_.IsUp(to)) (to == cluster_.self() ? own : To(to)).push_back(std::move(mail));
  }
  // Gives mail for this shard to its receiver at once. That may lead to more such mail, but only
  // kMaxNesting deep: the rest is posted, so that no chain or circle of mail exhausts the stack.
  template <class Receiver, class T>
  void DeliverOwn(Receiver* receiver, T&& mail) {
    if (nesting_ == kMaxNesting) [[unlikely]]
      return Post(cluster_.self(), std::forward<T>(mail));
    ++nesting_;
    receiver->OnMail(cluster_.self(), std::forward<T>(mail));
    --nesting_;
  }
  // Posts to this shard's partner at each peer.
  template <class T>
  void PostToPeers(const T& mail) {
    for (const ShardAddress partner : cluster_.partners())
      To(partner).emplace_back(mail);
  }
  // Posts to the partners, and to the other shards of this node.
  template <class T>
  void PostToAll(const T& mail) {
    for (ShardId shard = 0; shard < env_.options.count; ++shard) {
      if (shard != env_.options.id) To({env_.options.node, shard}).emplace_back(mail);
    }
    PostToPeers(mail);
  }
  // A peer sends some mail only to its partner here. This passes it on to the node's other shards.
  template <class T>
  void PassOn(ShardAddress from, const T& mail) {
    if (from.node() == env_.options.node || !cluster_.IsPartnerOf(from)) return;
    for (ShardId shard = 0; shard < env_.options.count; ++shard) {
      if (shard != env_.options.id) heard.push_back({from, shard, mail});
    }
  }

  // --- emptied by the runner and by Core
  struct Heard {
    ShardAddress from;
    ShardId to;
    Mail mail;
  };
  std::vector<std::vector<Mail>> boxes;  // by ShardAddress::index()
  std::vector<ShardAddress> addressed;   // all receivers that have mail, and perhaps others
  std::vector<Mail> own;
  std::vector<Heard> heard;  // see PassOn(); each goes behind the sender's earlier mail
  // The slow node for which the current client packet has produced mail, or kNoNode.
  NodeNumber slow_node = kNoNode;
  uint64_t unanswered_bytes = 0;  // of forwarded payloads, see AckTracker

 private:
  int nesting_ = 0;
};

}  // namespace skein::shard
