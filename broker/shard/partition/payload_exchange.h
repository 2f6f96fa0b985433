// Large payloads on their way to the copies.
//
// Purpose: frames and snapshots only name a large payload. A follower that lacks the payload asks
// the sender, and holds back the frame and all later frames of that partition. To replication this
// looks like a slow link. A node's shards share one request, so a payload crosses to a node once,
// or never if a publish has brought it. Thread: confined to the shard. Limits: for each sending
// node, kWindowBytes of payloads (or one payload) are requested or not yet on disk. Beyond
// kMostHeldBytes a partition's frames are discarded, and the copy then needs a snapshot.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/replication/payloads.h"

namespace skein::shard::partition {

class PayloadExchange : private Uses<Env, Journal, Postbox> {
 public:
  static constexpr uint64_t kWindowBytes = uint64_t{16} << 20;
  static constexpr uint64_t kMostHeldBytes = uint64_t{64} << 20;
  // How long a shard relies on another shard's request, which may be to a node that hangs.
  static constexpr TimeMs kOthersAskMs = 750;

  // Replication mail from an owner, with the holds on its payloads.
  struct Copied {
    struct GivenUp {};  // replaces all discarded mail of the partition

    ShardAddress from;
    session::PartitionId partition = 0;
    std::variant<CopiedFrame, CopiedState, GivenUp> mail;
    replication::PayloadHolds payloads{};
  };

  explicit PayloadExchange(Uses uses) : Uses(uses) {}

  // Returns true if this node has the payloads and no earlier mail waits. Otherwise takes
  // `*copied`, and a later Run() returns it.
  bool Admit(Copied* copied);
  void On(ShardAddress from, const PayloadWanted& wanted);
  void On(ShardAddress from, const PayloadSent& sent);
  // The link to the node has ended or is new.
  void OnLink(NodeNumber peer);

  // Sends the payloads that the store has read, and asks for more. synced: the last record on this
  // disk. Returns the mail that is ready now, in order.
  std::vector<Copied> Run(session::Lsn synced);
  bool holding() const { return !lines_.empty(); }
  bool idle() const { return lines_.empty() && readers_.empty() && storing_.empty(); }

 private:
  // The held mail from one node for one partition.
  struct Line {
    std::deque<Copied> held;
    uint64_t bytes = 0;
  };
  struct Storing {
    session::Lsn lsn = {};
    NodeNumber from = kNoNode;
    replication::PayloadHold hold;
  };
  using Lines = std::map<std::pair<NodeNumber, session::PartitionId>, Line>;

  replication::Payloads* port() const {
    return env_.ports.logs == nullptr ? nullptr : env_.ports.logs->payloads();
  }
  void SendRead();
  // Returns false if the window is full.
  bool Ask(const Copied& copied);
  static void GiveUp(Line* line);

  Lines lines_;
  absl::flat_hash_map<std::pair<PayloadId, NodeNumber>, replication::PayloadHold> asked_;
  std::deque<Storing> storing_;
  absl::flat_hash_map<NodeNumber, uint64_t> windows_;    // bytes in asked_ and storing_
  absl::flat_hash_map<uint64_t, ShardAddress> readers_;  // by token; empty: the link has ended
  uint64_t last_read_ = 0;
};

}  // namespace skein::shard::partition
