// The client ids that this shard's transient clients have, as their edge.
//
// Purpose: tells the owner of a client id when a connection begins and when it ends, and tells all
// of it again whenever a node begins to serve the partition (the roll call). A will stays here
// until an owner says that it has been published. Thread: confined to the shard; used in a cluster
// only. Limits: one claim a connection. A will that has had no owner for Limits::hold_ms is
// published from here; see also full(). Source: docs/adr/0006.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/clients/wills.h"
#include "broker/shard/kernel/per_connection.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/sender.h"

namespace skein::shard::clients {

// Nobody waits longer for another node's word about a client id.
inline constexpr TimeMs kClaimPatienceMs = 1'000;
// A will that has left cannot be dropped, so its successor waits longer for slow subscribers.
inline constexpr TimeMs kWillPatienceMs = 4'000;

class Claims final : public Module,
                     private Uses<Env, ClusterMap, Postbox, ConnectionTable, SessionTable> {
 public:
  static constexpr uint64_t kMostUnansweredBytes = 32 << 20;
  // Further connections that no owner has heard of are not told afterwards.
  static constexpr size_t kMostUnheard = 65'536;

  Claims(Uses uses, publish::Sender* sender, publish::AckTracker* tracker, Wills* wills);

  // Gives the claim its id.
  void Open(const Connection& connection, ClientClaim claim);
  // Returns 0 unless the connection is that of a transient client in a cluster.
  ClaimId IdOf(const Connection& connection) const { return ids_.Of(connection); }
  // The client gets its CONNACK. Unless that was granted, all who may have an older will are told.
  void Serve(session::PartitionId partition, ClaimId id);
  // The transient session has lost its will. Its stored copy ends, here or at the owner of its
  // claim, which would publish it if this node failed.
  void DropWill(const session::Session& session);
  // See Announce().
  void OnMail(ShardAddress from, const ClientRelease& release);
  void OnPeerDown(NodeNumber peer) override;
  // The connection has ended, or was never served. will: null if none is due. The owner is told
  // when these publications are answered.
  void End(session::PartitionId partition, ClaimId id, mqtt::MessagePtr will,
           std::vector<PublicationId> publications = {}, EndReason why = EndReason::kOther);
  // Returns the open connection that the answer decides about; null: there is none.
  Connection* OnAnswer(ShardAddress from, const ClaimAnswer& answer);

  // Returns false if too many wills wait for their owners. Light holders have a reserve.
  bool MayTakeWill(std::string_view holder);
  // No end of a connection waits for an owner that is up.
  bool idle() const;

  void CheckEverything() const override;
  bool OnDurable(session::Lsn /*durable*/) override {
    if (!cluster_.clustered()) return false;
    if (seen_version_ != cluster_.version()) AnswerRollCalls();
    if (!ending_.empty()) ReleaseEnded();
    if (env_.now >= expire_at_) ExpireUnanswered();
    return false;
  }

 private:
  struct Held {
    ClientClaim claim;
    SlotAndGeneration connection;
    bool granted = false;
  };
  struct Ended {
    ClientRelease release;
    SlotAndGeneration connection;
    std::vector<PublicationId> publications;
    ClientClaim claim = {};  // from the release on
  };
  struct Part {
    std::map<ClaimId, Held> open;
    std::map<ClaimId, Ended> unanswered;
    std::map<std::string, ClientRelease> unheard;  // by client id, see TellUnheard()
    uint32_t told = 0;                             // PartitionView::servings at the last roll call
  };

  Part& Of(session::PartitionId partition) { return parts_[partition / env_.options.count]; }
  bool ReachesOwner(session::PartitionId partition) const;
  // The claim was served, and its owner is offline. Every edge drops the client's older wills,
  // which it would publish if no owner came.
  void Announce(const ClientClaim& claim);
  void DropOlderWills(const ClientRelease& unheard);
  // False: it cannot be sent now, and goes with the next roll call.
  bool Tell(session::PartitionId partition, Mail mail);
  // Of clients that have come and gone without an owner, the first connection.
  void TellUnheard(session::PartitionId partition);
  static uint64_t CostOf(const ClientRelease& release) {
    return 1024 + (release.will ? release.will->cost() : 0);
  }
  static UserKey PayerOf(const ClientClaim& claim) {
    return KeyOfUser(tenants::HolderOf(claim.client_id, claim.user_name));
  }
  void AnswerRollCalls();
  void ReleaseEnded();
  void Release(Ended ended);
  void OnReleased(const ClaimAnswer& answer);
  // The owner has published the will, and the client has sent DISCONNECT before that was known
  // here.
  void OnDisconnectTooLate(const Ended& ended);
  void ExpireUnanswered();
  void GiveUp(const Ended& ended);

  publish::Sender& sender_;
  publish::AckTracker& tracker_;
  Wills& wills_;
  const ClaimId first_;
  ClaimId next_;
  PerConnection<ClaimId> ids_;
  std::vector<Part> parts_;
  std::vector<Ended> ending_;  // they wait for their publications
  UserLedger unanswered_;      // in bytes
  size_t unheard_ = 0;
  uint64_t seen_version_ = 0;
  TimeMs expire_at_ = 0;
};

}  // namespace skein::shard::clients
