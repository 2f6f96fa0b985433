// The wills of connections that a drain or a rebalance has ended, while their clients may return.
//
// Purpose: `cluster.hold_wills_ms` (docs/adr/0025). A will is held only if the broker can see its
// device return: by a durable session's client id, or by a newer retained value, over which Wills
// never sends it. A held will is stored like a will that is due, with the end of its hold, so it
// moves with its partition. Thread: confined to the shard. Limits: one will for each client id and
// user. A will leaves up to kPollMs late.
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
  // So long before a hold ends, its login is rechecked. Most devices are back by then.
  static constexpr TimeMs kRecheckMs = 5'000;

  HeldWills(Uses uses, Access* access, Wills* wills)
      : Uses(uses), access_(*access), wills_(*wills) {}

  // Takes the will of a session whose connection has ended, if it is to be held. A session keeps a
  // will whose own delay is longer.
  void HoldIfPlanned(session::Session* session, EndReason why);
  // Returns true if the will of a transient client is to be held. Hold() needs that.
  bool Applies(const ClientRelease& release) const {
    return Applies(release.partition, release.client_id, release.why) && release.will->retain();
  }
  void Hold(const ClientRelease& release, std::string_view user_name, WillLoginPtr login);
  // The client has returned.
  void Drop(session::PartitionId partition, const std::string& client_id,
            const std::string& user_name);

  // Drops the will that the client has given at that time, if it is still held.
  void Revoke(const std::string& client_id, TimeMs given_at);
  void OnMail(ShardAddress from, const WillCheck& check);
  template <class Visit>
  void ForEach(Visit visit) const {
    held_.ForEach([&](session::PartitionId, const Part& wills) {
      for (const auto& [client, held] : wills)
        visit(held.due);
    });
  }

  void RestoreEntry(const session::ClientEntry& entry) override;
  void OnPartitionLoaded(session::PartitionId partition) override;
  bool OnTurn() override {
    if (env_.now >= poll_at_) PublishDue();
    return false;
  }
  TimeMs NextWake() const override { return poll_at_; }

 private:
  struct Held {
    Wills::Due due;
    bool rechecked = false;
  };
  using Part = std::map<std::pair<std::string, std::string>, Held>;  // by client id and user

  bool Applies(session::PartitionId partition, std::string_view client_id, EndReason why) const;
  void Hold(Wills::Due due, std::string_view user_name, WillLoginPtr login);
  // Returns null if that will is not held, or its partition is not served here.
  const Wills::Due* Find(const std::string& client_id, TimeMs given_at) const;
  void Recheck(const Wills::Due& due);
  void Add(Wills::Due due);
  // Returns true if the will has been published or dropped.
  bool EndIfDue(Held* held);
  void PublishDue();

  Access& access_;
  Wills& wills_;
  PerPartition<Part> held_{partitions_};
  TimeMs poll_at_ = kNever;
};

}  // namespace skein::shard::clients
