// Wills on their way.
//
// Purpose: publishes a session's will and sees to it that it goes out once: a crash after it has
// gone to some and before all have it sends it again, under the same deduplication id. So a will
// that others still have to answer for is kept in the store as an entry, until they
// have. Where partitions have copies, it leaves only when all of them know that it is due: an owner
// that was replaced publishes none, and the next owner finds those that were under way. Thread:
// confined to the shard. Limits: one a session.
#pragma once

#include <deque>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "broker/mqtt/packets.h"
#include "broker/shard/clients/edge_permits.h"
#include "broker/shard/clients/persisted_wills.h"
#include "broker/shard/clients/will_logins.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/dispatcher.h"

namespace skein::shard::clients {

// Null: the CONNECT has none.
// Its topics get the prefix of `tenant`, unless that is empty.
mqtt::MessagePtr WillOf(const Env& env, const Connection& connection, const mqtt::Connect& connect,
                        std::string_view tenant);

// A will that is older than the check of its topic does not name its client yet.
mqtt::MessagePtr WillForChecks(const Env& env, mqtt::MessagePtr will, const mqtt::Origin& client);

class Wills final : public Module, private Uses<Env, ClusterMap, Partitions, Journal> {
 public:
  struct Due {
    session::SessionKey key;  // under which it is kept; number 0: it is not
    mqtt::MessagePtr message;
    uint64_t dedup_id = 0;
    TimeMs since = 0;
    bool late = false;           // its client may have been back since
    std::function<void()> done;  // when all subscribers have it, maybe at once; may be empty
    uint64_t publisher = 0;      // the session's token
    session::Lsn kept_at = {};
    std::string client_id = {};
    // Only of a will of HeldWills.
    std::string user_name = {};
    TimeMs held_until = 0;
    ClaimId claim = 0;  // of a transient client, whose edge may repeat the will under this id
    WillLoginPtr login = {};
  };

  Wills(Uses uses, Access* access, publish::Dispatcher* dispatcher, publish::AckTracker* tracker,
        retained::Retained* retained, ClientEntries* entries, EdgePermits* permits,
        WillLogins* logins)
      : Uses(uses),
        access_(*access),
        dispatcher_(*dispatcher),
        tracker_(*tracker),
        retained_(*retained),
        entries_(*entries),
        permits_(*permits),
        logins_(*logins),
        persisted_(uses, entries) {}

  // The session's will is due, if it has one; it has none afterwards.
  void Publish(session::Session* session);

  // A message of the broker that leaves once, when it is durable under this new key; those of a
  // partition in order.
  void PublishKept(const session::SessionKey& key, std::string_view client_id,
                   mqtt::MessagePtr message);
  // How many have not reached all of their subscribers.
  size_t pending() const;

  // Takes the session's will; null: it has none, or may not publish it now.
  mqtt::MessagePtr TakeAllowed(session::Session* session);
  // Of a transient client whose own node could not ask.
  bool IsAllowed(const std::string& client_id, const std::string& user_name,
                 const mqtt::Message& will, const WillLoginPtr& login) {
    return access_.MayPublishWillOf(client_id, user_name, will, login);
  }
  // A will that is due now, under a new key. Keep() stores it.
  Due MakeDue(session::PartitionId partition, const std::string& client_id, mqtt::MessagePtr will);
  void Keep(Due* due);
  static Due DueOf(const session::ClientEntry& entry);
  // A later connection of the client has been served, and its wills that still wait would follow.
  void DropOvertaken(session::PartitionId partition, const std::string& client_id);
  // As the owner of due.key.partition; or in place of an owner that cannot be reached.
  void Publish(Due due);
  void PublishWithoutOwner(const Due& due) { Send(due); }
  // A late will is retained as of Due::since; that needs no subscribers, and may be repeated.
  void RetainLate(const Due& due);
  // That will is never delivered. If it is still the stored value, subscribers get a correction.
  void Withhold(const Due& due);
  // True if a check refuses the will of this CONNECT. Every will is also checked when it is due.
  bool FailsCheck(const Connection& connection, const mqtt::Connect& connect,
                  const auth::Grant& grant);
  // See PersistedWills; the same for a claim.
  void Persist(const session::Session& session) {
    persisted_.Persist(session);
    waits_ |= persisted_.any_deferred();
  }
  uint64_t Persist(const ClientClaim& claim, NodeNumber edge) {
    const uint64_t number = persisted_.Persist(claim, edge);
    waits_ |= persisted_.any_deferred();
    return number;
  }
  // The record of the last will that waits for the copies.
  session::Lsn last_kept() const { return last_kept_; }
  PersistedWills& persisted() { return persisted_; }
  WillLogins& logins() { return logins_; }

  // True, and counted: the topic of a will is beyond a bound.
  bool IsBeyondBound(std::string_view topic);

  void CheckEverything() const override;
  void RestoreEntry(const session::ClientEntry& entry) override;
  // The other shards and nodes are there: what was on its way goes again.
  void OnRecovered() override {
    begun_ = true;
    OnTurn();
  }
  // Sends those that had to wait for their partition, or until all subscribers were known.
  bool OnTurn() override {
    if (waits_) RunWaiting();
    return false;
  }
  // Call before a client's input is handled. Since the last turn, a parked will may have become
  // free to leave, and its successor's messages must follow it.
  void SendParked();
  // False: no will is parked.
  bool waits() const { return waits_; }
  // A node without a lease still delivers QoS 0, so the client's parked wills would follow that.
  void DropParked(session::PartitionId partition, const std::string& client_id);
  // A will of the partition waits for answers; another owner would send it again, or never.
  bool DelaysHandover(session::PartitionId partition) override {
    const Parked* const parked = parked_.Find(partition);
    const auto is_unkept = [](const Due& due) { return due.key.number == 0; };
    return sending_.contains(partition) ||
           (parked != nullptr && absl::c_any_of(parked->wills, is_unkept));
  }
  // Sends those that have waited for the copies.
  bool OnDurable(session::Lsn /*durable*/) override {
    if (!waiting_.empty()) SendDurable();
    return false;
  }

 private:
  struct Parked {
    std::vector<Due> wills;
    std::set<std::string> client_ids;  // of those that are no messages of the broker
  };

  // Unlike RunChecks(), it counts and logs only a refusal.
  bool IsRefusedByCheck(const rules::Input& will);
  // Returns what has to be answered before the will is safe.
  Gate Send(const Due& due);
  // As it is published at that time. Its stamps count in `stats`, which may be null.
  mqtt::MessagePtr MessageOf(const Due& due, TimeMs at, ShardStats* stats) const;
  // A kept will leaves the store when the gate is open.
  void EndBehind(const Gate& gate, const Due& due);
  // The will has waited for the messages that its client's edge has routed.
  void SendHeld(Due due);
  void SendDurable();
  void Park(Due due);
  void RunWaiting();
  bool MaySend(session::PartitionId partition) const {
    return begun_ && cluster_.IsServedHere(partition) &&
           (env_.ports.logs == nullptr || cluster_.MayPromise(env_.now));
  }

  Access& access_;
  publish::Dispatcher& dispatcher_;
  publish::AckTracker& tracker_;
  retained::Retained& retained_;
  ClientEntries& entries_;
  EdgePermits& permits_;
  WillLogins& logins_;
  PersistedWills persisted_;
  session::Lsn last_kept_ = {};
  bool begun_ = false;
  bool waits_ = false;  // a will is parked, or its record is deferred
  PerPartition<std::deque<Due>> waiting_{partitions_};  // for Due::kept_at
  PerPartition<Parked> parked_{partitions_};            // until MaySend()
  std::multiset<session::PartitionId> sending_;
  std::set<std::pair<std::string, PublicationId>> under_way_;  // clients' wills, by client id
};

}  // namespace skein::shard::clients
