// The wills of connections that a drain or a rebalance has ended, while their clients may return.
//
// Purpose: `cluster.hold_wills_ms` (docs/adr/0068). A held will is stored like a will that is due,
// with the end of its hold, so it moves with its partition. Thread: confined to the shard. Limits:
// one will for each client id and user. A will leaves up to kPollMs late.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "broker/shard/clients/wills.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class HeldWills final : public Module,
                        private Uses<Env, ClusterMap, Partitions, Journal, ConnectionTable> {
 public:
  static constexpr TimeMs kPollMs = 250;

  HeldWills(Uses uses, Wills* wills) : Uses(uses), wills_(*wills) {}

  // Returns true if the will of a connection that has ended for this reason is to be held.
  bool Applies(session::PartitionId partition, EndReason why) const;
  // Both need Applies(). A session keeps a will whose own delay is longer.
  void Hold(session::Session* session);
  void Hold(session::PartitionId partition, const std::string& client_id,
            std::string_view user_name, mqtt::MessagePtr will, WillLoginPtr login,
            ClaimId claim = 0);
  // The client has returned.
  void Drop(session::PartitionId partition, const std::string& client_id,
            const std::string& user_name);

  void RestoreEntry(const session::ClientEntry& entry) override;
  void OnPartitionLoaded(session::PartitionId partition) override;
  bool OnTurn() override {
    if (env_.now >= poll_at_) PublishDue();
    return false;
  }
  TimeMs NextWake() const override { return poll_at_; }

 private:
  using Part = std::map<std::pair<std::string, std::string>, Wills::Due>;  // by client id and user

  void Add(Wills::Due due);
  void PublishDue();

  Wills& wills_;
  PerPartition<Part> held_{partitions_};
  TimeMs poll_at_ = kNever;
};

}  // namespace skein::shard::clients
