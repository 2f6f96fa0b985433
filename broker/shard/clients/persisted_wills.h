// Wills of transient clients in the store, so that they outlive a crash.
//
// Purpose: the owner of a client id records the will when the connection begins, and erases the
// record when it ends. Nothing waits for the record, but it precedes all that the client publishes.
// Retained wills are always recorded, other wills only with replication. A record that is found at
// a start or a failover stays here until the roll call has shown whether its connection still
// exists, and whether the client has reconnected (docs/adr/0025). Thread: confined to the shard.
// Limits: one record a connection. Records wait in memory while the disk is full or a partition
// lacks copies.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/client_entries.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class PersistedWills : private Uses<Env, ClusterMap, Partitions, Journal> {
 public:
  // Without a coordinator, a node counts as failed when its link has been down for this long.
  static constexpr TimeMs kLinkGraceMs = 3'000;
  // A message published this shortly before a crash may be only on other nodes' disks.
  static constexpr TimeMs kUnsyncedMs = 1'000;

  // A will that an earlier process or owner has recorded.
  struct Found {
    std::string client_id;
    session::SessionKey key;
    ClaimId claim = 0;
    mqtt::MessagePtr will;
    NodeNumber edge = kNoNode;  // where the connection may still exist; kNoNode: it has ended
    TimeMs found_at = 0;
    TimeMs ended_by = 0;         // a message retained after this time is newer than the will
    bool at_start = false;       // this node may still lack what was retained while it was down
    bool has_status = false;     // the will replaces what was retained during its connection
    bool succeeded = false;      // a later connection of the client has been served
    TimeMs retained_at = 0;      // its time as a retained message before its delivery; 0: none
    std::string user_name = {};  // empty also where release 25255be has recorded the will
    WillLoginPtr login = {};
  };

  PersistedWills(Uses uses, ClientEntries* entries)
      : Uses(uses), entries_(*entries), started_at_(env_.now) {}

  // --- connections that exist ---
  // Returns the number of the record's key, or 0 if this kind of will is not persisted.
  uint64_t Persist(const ClientClaim& claim, NodeNumber edge);
  // For a connection that the owner serves without a claim. The will is recorded as a session
  // without an expiry interval, which ends when it is loaded.
  void Persist(const session::Session& session);
  bool IsPersisted(const session::Session& session) const {
    return of_sessions_.contains(session.token());
  }
  // Erases the session's will. Returns true if that appended a record.
  bool End(const session::Session& session);
  // Erases any persisted will. Returns the last LSN, or kNoLsn if no such key was written.
  session::Lsn End(const session::SessionKey& key);
  // Records that the connection ended at `since`, for a later recovery. number: from Persist().
  void MarkDue(const ClientClaim& claim, NodeNumber edge, uint64_t number, TimeMs since);
  bool any_deferred() const { return !deferred_.empty(); }
  void WriteDeferred();

  // --- wills found in the store ---
  void Restore(const session::ClientEntry& entry);
  void OnPeerDown() { peer_down_at_ = env_.now; }
  PartitionSet partitions_with_found() const { return found_.ids(); }
  bool any_found() const { return !found_.empty(); }

  // Both return the key number of the record that was found for this very connection, or 0. The
  // caller owns that record from now on.
  uint64_t On(const ClientClaim& claim);
  uint64_t On(const ClientRelease& release);
  void On(NodeNumber edge, const RollCall& call);

  // The methods below need a complete roll call. They take no will while subscribers are unknown.
  // Takes the wills whose connection has ended, or whose edge node has failed.
  std::vector<Found> TakeDue(session::PartitionId partition);
  // Takes all wills of a client id whose next connection is about to be served.
  std::vector<Found> TakeBeforeSuccessor(session::PartitionId partition,
                                         const std::string& client_id);
  // Retained wills of ended connections that cannot be taken yet; each is returned once.
  std::vector<Found> ListUnretained(session::PartitionId partition);
  // Subscribers have a newer message on the will's topic, which has to stay their last one.
  bool IsSuperseded(const Found& found) const;

 private:
  struct Record {
    session::ClientEntry entry;  // without a claim: it is written as the client's session
    bool trusted = true;
    uint64_t account = 0;
  };
  using Part = std::multimap<std::string, Found>;  // by client id

  bool HasRoom(session::PartitionId partition) const {
    return !journal_.disk_full() && !cluster_.starved().Has(partition);
  }
  session::ClientEntry EntryOf(const ClientClaim& claim, NodeNumber edge, uint64_t number) const;
  uint64_t Add(Record record);
  void Write(const Record& record);
  // Returns true if the record was still waiting in memory.
  bool EraseDeferred(const session::SessionKey& key) {
    auto* const records = deferred_.Find(key.partition);
    return records != nullptr && records->erase(key.number) > 0;
  }
  void EstimateEnd(TimeMs due, Found* found) const;
  // Calls `take` for the wills of the partition, or of one client id, and removes those for which
  // it returns true.
  template <class Take>
  std::vector<Found> TakeIf(session::PartitionId partition, const std::string* client_id,
                            Take take);
  uint64_t OnConnection(session::PartitionId partition, const std::string& client_id, ClaimId claim,
                        std::optional<TimeMs> connected_at, bool served);

  ClientEntries& entries_;
  const TimeMs started_at_;
  TimeMs peer_down_at_ = 0;
  absl::flat_hash_map<uint64_t, uint64_t> of_sessions_;  // key numbers, by Session::token()
  PerPartition<std::map<uint64_t, Record>> deferred_{partitions_};  // by key, until HasRoom()
  PerPartition<Part> found_{partitions_};
};

}  // namespace skein::shard::clients
