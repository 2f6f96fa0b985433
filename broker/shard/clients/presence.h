// Who is online, as events that can be relied on.
//
// Purpose: the owner of a client id publishes one QoS 1 event for each change, to
// $events/clients/{client_id}/connected, disconnected or ended (docs/presence.md). What it has
// reported as online is in the partition's log, in one commit with the event, so the next owner
// reports only what differs. An event travels as a kept will does (Wills), and the number of its
// key, which never goes back in a partition, is its number. Thread: confined to the shard. Limits:
// one entry a connected client. While the disk is full, a partition lacks copies or kMaxPending
// events wait, new connections are reported later; one that ends meanwhile is only counted.
#pragma once

#include <deque>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "broker/shard/clients/claims.h"
#include "broker/shard/clients/wills.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class Presence final
    : public Module,
      private Uses<Env, ClusterMap, Partitions, Journal, ConnectionTable, SessionTable> {
 public:
  static constexpr size_t kMaxPending = 100'000;
  // A connection that was taken over is reported if its successor has not come by then.
  static constexpr TimeMs kSuccessorMs = 3'000;

  struct Who {
    session::PartitionId partition = 0;
    const std::string& client_id;
    ClaimId claim = 0;  // 0: the owner serves the connection
  };

  Presence(Uses uses, Wills* wills, const Claims* claims, ClientEntries* entries);

  // Saying the same of a claim again changes nothing.
  void Connected(const Who& who, std::string_view user_name, const ClientOrigin& origin,
                 bool session_present);
  void Disconnected(const Who& who, EndReason why);
  // Presence has just been switched on, and the client was connected before.
  void Adopt(const Who& who, std::string_view user_name, const ClientOrigin& origin);
  // The connection is gone, and the node that could say why is, too.
  void Lost(const Who& who);
  // A session that has outlived its connection ends.
  void Ended(const session::Session& session, std::string_view why);

  // A client that was reported as online is in doubt from then on.
  void RestoreEntry(const session::ClientEntry& entry) override;
  // A roll call follows: all connections of the partition are in doubt.
  void Doubt(session::PartitionId partition);
  // All nodes have named their clients: those still in doubt are lost.
  void Settle(session::PartitionId partition);
  // Without a cluster there is no roll call.
  void OnRecovered() override;
  void OnRedefined(const Definitions& before) override;
  bool OnTurn() override {
    if (!taken_.empty()) ReportTaken();
    return !deferred_.empty() && ReportDeferred();
  }

 private:
  struct Online {
    uint64_t number = 0;  // of its key in the store
    ClaimId claim = 0;
    std::string user_name;
    bool doubtful = false;
    bool taken = false;
  };
  // The store forgets the numbers of keys that have ended, so one key says how far they may go.
  struct Reserved {
    uint64_t number = 0;  // of that key
    uint64_t up_to = 0;
  };
  struct Deferred {
    ClaimId claim = 0;
    std::string user_name;
    ClientOrigin origin;
    bool session_present = false;
  };
  struct Taken {
    TimeMs due = 0;
    session::SessionKey key;
    std::string client_id;
  };

  bool Reports(session::PartitionId partition) const {
    return env_.options.presence && journal_.MayWrite(partition);
  }
  // Null: the client id is not reported as online.
  Online* Find(session::PartitionId partition, const std::string& client_id);
  void ReportOffline(const Who& who, std::string_view why);
  void ReportTaken();
  bool HasRoom(session::PartitionId partition) const;
  // Returns true if it has stopped at the limit of a turn.
  bool ReportDeferred();
  void DropDeferred(const Who& who);
  session::SessionKey NextKey(session::PartitionId partition);
  void Report(const Who& who, std::string_view event, std::string_view user_name,
              const nlohmann::ordered_json& details);

  Wills& wills_;
  const Claims& claims_;
  ClientEntries& entries_;
  PerPartition<std::map<std::string, Online>> online_{partitions_};
  PerPartition<Reserved> reserved_{partitions_};
  PerPartition<std::map<std::string, Deferred>> deferred_{partitions_};
  std::deque<Taken> taken_;
  bool recovered_ = false;
};

// Empty unless presence is reported.
ClientOrigin OriginOf(Uses<Env, ConnectionTable> uses, const Connection& connection);

}  // namespace skein::shard::clients
