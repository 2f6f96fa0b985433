// Large payloads on their way to the copies.
//
// Purpose: frames and snapshots only name a large payload. A follower that lacks one holds the
// frame back, with all that follows it in that partition, and asks the sender; to the rules of
// replication that is a slow link. The shards of a node ask once together, so a payload crosses to
// a node once, or not at all if a publish has brought it. Thread: confined to the shard. Limits:
// of each node kWindowBytes of payloads, or one, are asked for or not yet on the disk; a
// partition's frames are given up beyond kMostHeldBytes, and the copy then needs a snapshot.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/replication/payloads.h"
#include "broker/shard/services.h"

namespace skein::shard {

class PayloadExchange : private Uses<Env, Journal, Postbox> {
 public:
  static constexpr uint64_t kWindowBytes = uint64_t{16} << 20;
  static constexpr uint64_t kMostHeldBytes = uint64_t{64} << 20;
  // For so long a shard relies on another shard's request, which may be to a node that hangs.
  static constexpr TimeMs kOthersAskMs = 750;

  // What an owner has sent, and what holds its payloads.
  struct Copied {
    struct GivenUp {};  // in place of all that was held back of the partition

    ShardAddress from;
    session::PartitionId partition = 0;
    std::variant<CopiedFrame, CopiedState, GivenUp> mail;
    replication::PayloadHolds payloads{};
  };

  explicit PayloadExchange(Uses uses) : Uses(uses) {}

  // True: this node has its payloads, and nothing waits before it. Otherwise it is moved from, and
  // comes back by Run().
  bool Admit(Copied* copied);
  void On(ShardAddress from, const PayloadWanted& wanted);
  void On(ShardAddress from, const PayloadSent& sent);
  // The link to the node has ended or is new.
  void OnLink(NodeNumber peer);

  // Sends the payloads that the store has read, and asks for more. synced: the last record on this
  // disk. Returns what can go on now, in order.
  std::vector<Copied> Run(session::Lsn synced);
  bool holding() const { return !lines_.empty(); }
  bool idle() const { return lines_.empty() && readers_.empty() && storing_.empty(); }

 private:
  // What one node has sent of one partition.
  struct Line {
    std::deque<Copied> held;
    uint64_t bytes = 0;
  };
  struct Storing {
    session::Lsn lsn = 0;
    NodeNumber from = kNoNode;
    replication::PayloadHold hold;
  };
  using Lines = std::map<std::pair<NodeNumber, session::PartitionId>, Line>;

  replication::Payloads* port() const {
    return env_.ports.logs == nullptr ? nullptr : env_.ports.logs->payloads();
  }
  void SendRead();
  // False: the window is full.
  bool Ask(const Copied& copied);
  static void GiveUp(Line* line);

  Lines lines_;
  absl::flat_hash_map<std::pair<PayloadId, NodeNumber>, replication::PayloadHold> asked_;
  std::deque<Storing> storing_;
  absl::flat_hash_map<NodeNumber, uint64_t> windows_;    // bytes of both
  absl::flat_hash_map<uint64_t, ShardAddress> readers_;  // by token; none: its link has ended
  uint64_t last_read_ = 0;
};

}  // namespace skein::shard
