// Which transient connections have the client ids that this shard owns, on any node.
//
// Purpose: one live connection a client id [MQTT-3.1.4-3]: a claim evicts the older ones, and is
// granted when these have ended and their wills are out. It publishes each will, on the edge's word
// or when the edge is gone. Nothing of it moves with a partition: edges tell the next owner (the
// roll call). Thread: confined to the shard; used in a cluster only. Limits: one entry for each
// connection that other nodes have; those of a node that is gone stay for kRememberMs. Source of
// the rules: docs/adr/0006.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/shard/clients/claim_entries.h"
#include "broker/shard/clients/late_wills.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/presence.h"
#include "broker/shard/clients/wills.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class ClientRegistry final
    : public Module,
      private Uses<Env, ClusterMap, Partitions, Journal, Postbox, Diagnostics> {
 public:
  static constexpr TimeMs kLinkGraceMs = PersistedWills::kLinkGraceMs;
  // A node that was thought to be gone may return with clients whose wills have been published.
  static constexpr TimeMs kRememberMs = 3'600'000;
  // Between looks at wills that were found in the store and are not due yet.
  static constexpr TimeMs kLookMs = 250;
  using Request = std::variant<ClientClaim, ClientRelease, RollCall>;

  ClientRegistry(Uses uses, Lifecycle* lifecycle, Wills* wills, HeldWills* held_wills,
                 Presence* presence, EdgePermits* permits)
      : Uses(uses),
        lifecycle_(*lifecycle),
        wills_(*wills),
        held_wills_(*held_wills),
        persisted_(wills->persisted()),
        presence_(*presence),
        permits_(*permits) {
    permits_.on_back = std::bind_front(&ClientRegistry::GrantIfAlone, this);
  }

  // Sessions may be touched from now on; what came before is handled.
  void OnRecovered() override;
  void OnMail(ShardAddress from, Request request);
  void OnPeerDown(NodeNumber peer) override;
  void OnRedefined(const Definitions& before) override;
  // Wills are due that the next owner of a partition would not know of, or would publish again.
  bool busy() const;
  // A node that is back has yet to say which of its clients are.
  bool DelaysHandover(session::PartitionId partition) override {
    return !AllCalled(partition) || late_.Has(partition);
  }
  void OnPartitionLeaving(session::PartitionId partition) override;

  // For a durable client: evicts who has the id. False: that is another user, who stays.
  bool Evict(session::PartitionId partition, const std::string& client_id,
             const auth::Grant& grant);
  // No transient connection has the id, on any node that can be reached.
  bool IsFree(session::PartitionId partition, const std::string& client_id);

  TimeMs NextWake() const override { return late_.next_at(); }
  void CheckEverything() const override;
  // True: an id may have become free, or there is more to do.
  bool OnDurable(session::Lsn /*durable*/) override {
    return cluster_.clustered() && waits_ && RunWaiting();
  }

 private:
  using Entry = ClaimEntry;
  using State = ClaimEntry::State;
  using Entries = ClaimEntries;
  using Place = Entries::iterator;
  struct Part {
    Entries entries;
    std::set<NodeNumber> called;  // they have answered the roll call, on their present link
  };
  struct Published {
    session::PartitionId partition = 0;
    std::string client_id;
    ClaimId id = 0;
  };
  struct HeldAnswer {
    session::Lsn lsn = {};
    ShardAddress to;
    ClaimAnswer answer;
  };
  // A node without a link. One partition a turn is searched for its clients.
  struct Lost {
    TimeMs since = 0;
    session::PartitionId next = 0;
  };

  bool AllCalled(session::PartitionId partition) const {
    const Part* const part = parts_.Find(partition);
    return part != nullptr && part->called.size() > cluster_.partners().size();
  }

  void Handle(ShardAddress from, const ClientClaim& claim);
  void Handle(ShardAddress from, const ClientRelease& release);
  void Handle(ShardAddress from, const RollCall& call);
  void KeepWill(const ClientClaim& claim, Entry* entry);
  void DropWill(session::PartitionId partition, Entry* entry) {
    entry->will = {};
    EndPersisted(partition, entry);
  }
  // kGranted: it is to have the id.
  ClaimAnswer Judge(const ClientClaim& claim);
  void EvictHolder(session::PartitionId partition, const std::string& client_id, TimeMs at);
  void GrantIfAlone(session::PartitionId partition, const std::string& client_id);
  void ReportOnline(session::PartitionId partition, const std::string& client_id,
                    const Entry& entry);
  void GrantAll(session::PartitionId partition);
  void Answer(session::PartitionId partition, const Entry& entry, ClaimAnswer::Kind kind,
              session::Lsn lsn = {});
  // Publishes its will, if it has one.
  void End(session::PartitionId partition, Place place, bool late);
  void SendWill(session::PartitionId partition, Place place, bool late);
  void SendLateWills();
  // The connection `served` may have published.
  void Overtake(session::PartitionId partition, const std::string& client_id, ClaimId served);
  bool IsOvertaken(session::PartitionId partition, Place place);
  // Tells the claim that waits, if there is one, of an older connection's will that has left.
  void AnnounceWill(session::PartitionId partition, const std::string& client_id);
  // Wills that were found in the store, after a complete roll call.
  void EndFound(session::PartitionId partition);
  void EndFound(const PersistedWills::Found& found);
  // True: there were some.
  bool EndFoundOf(session::PartitionId partition, const std::string& client_id);
  void LookAtFound();
  // Returns the record that says so; 0: there is none.
  session::Lsn EndPersisted(session::PartitionId partition, Entry* entry);
  // The edge cannot tell any more when its client was last seen.
  void NoteNodeLost(const std::string& client_id, const Entry& entry);
  bool RunWaiting();
  void OnPublished(const Published& published);
  // True: there was a partition left.
  bool ExpireNext(NodeNumber node, Lost* lost);

  Lifecycle& lifecycle_;
  Wills& wills_;
  HeldWills& held_wills_;
  PersistedWills& persisted_;
  Presence& presence_;
  EdgePermits& permits_;
  PerPartition<Part> parts_{partitions_};
  LateWills late_{&partitions_};
  bool begun_ = false;
  bool waits_ = false;          // RunWaiting() may have work
  TimeMs look_at_ = 0;          // for wills that were found in the store
  bool might_promise_ = false;  // at the last look
  std::vector<std::pair<ShardAddress, Request>> early_;
  std::vector<Published> published_;
  std::deque<HeldAnswer> answers_;
  static constexpr size_t kMostAnswered = 4096;
  std::deque<ClaimId> answered_;  // their wills are out; the edge may not have heard it
  std::map<NodeNumber, Lost> lost_;
};

}  // namespace skein::shard::clients
