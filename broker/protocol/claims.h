// The client ids that this shard's transient clients have, as their edge.
//
// Purpose: tells the owner of a client id when a connection begins and when it ends, and tells all
// of it again whenever a node begins to serve the partition (the roll call). A will stays here
// until an owner says that it has been published. Thread: confined to the shard; used in a cluster
// only. Limits: one claim a connection. A will that has had no owner for Limits::hold_ms, or is one
// of more than kMostUnanswered of a partition, is published from here. Source: docs/adr/0017.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "broker/dispatch/ack_tracker.h"
#include "broker/protocol/wills.h"
#include "broker/shard/state.h"

namespace skein::shard {

// Nobody waits longer for another node's word about a client id.
inline constexpr TimeMs kClaimPatienceMs = 1'000;

class Claims {
 public:
  static constexpr size_t kMostUnanswered = 4'096;

  Claims(ShardState* state, AckTracker* tracker, Wills* wills);

  // Gives the claim its id, which Connection::claim has from now on.
  void Open(Connection& connection, ClientClaim claim);
  // The client gets its CONNACK.
  void Serve(session::PartitionId partition, ClaimId id) {
    Of(partition).open.at(id).claim.served = true;
  }
  // The connection has ended, or was never served. will: null if none is due. The owner is told
  // when these publications are answered.
  void End(session::PartitionId partition, ClaimId id, mqtt::MessagePtr will,
           std::vector<uint64_t> publications = {});
  // Returns the open connection that the answer decides about; null: there is none.
  Connection* OnAnswer(ShardAddress from, const ClaimAnswer& answer);

  void Run() {
    if (seen_version_ != state_.cluster.version()) AnswerRollCalls();
    if (!ending_.empty()) ReleaseEnded();
    if (state_.now >= expire_at_) ExpireUnanswered();
  }

 private:
  struct Held {
    ClientClaim claim;
    SlotAndGeneration connection;
  };
  struct Ended {
    ClientRelease release;
    SlotAndGeneration connection;
    std::vector<uint64_t> publications;
  };
  struct Part {
    std::map<ClaimId, Held> open;
    std::map<ClaimId, Ended> unanswered;
    uint32_t told = 0;  // Partition::servings at the last roll call
  };

  Part& Of(session::PartitionId partition) { return parts_[partition / state_.options.count]; }
  // What cannot be sent now goes with the next roll call.
  void Tell(session::PartitionId partition, Mail mail);
  void AnswerRollCalls();
  void ReleaseEnded();
  void Release(Ended ended);
  void OnReleased(const ClaimAnswer& answer);
  void ExpireUnanswered();
  void GiveUp(const ClientRelease& release);

  ShardState& state_;
  AckTracker& tracker_;
  Wills& wills_;
  const ClaimId first_;
  ClaimId next_;
  std::vector<Part> parts_;
  std::vector<Ended> ending_;  // they wait for their publications
  uint64_t seen_version_ = 0;
  TimeMs expire_at_ = 0;
};

}  // namespace skein::shard
