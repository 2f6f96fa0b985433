// Ends a waiting will whose credential no node has, though the will's owner has never had it.
//
// Purpose: the owner alone cannot tell a credential that has yet to arrive from one that was
// revoked before the owner joined (docs/adr/0077). So a WillDoubt goes from node to node. A node
// that has the credential drops the mail, and the last node reports the revocation. Thread:
// confined to the shard. Limits: one entry for each such will; kSlice of them a turn.
#pragma once

#include <cstddef>
#include <map>

#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class WillDoubts final : public Module, private Uses<Env, ClusterMap, Postbox, SessionTable> {
 public:
  static constexpr size_t kSlice = 1'000;
  static constexpr TimeMs kFirstPauseMs = 5'000;
  static constexpr TimeMs kLongestPauseMs = 300'000;

  explicit WillDoubts(Uses uses) : Uses(uses) {}

  // Asks the other nodes once, if this node does not know the credential.
  void Ask(const WillDoubt& doubt);
  // The same for a session's delayed will, after pauses that double while the will waits.
  void Follow(const session::Session& session, TimeMs pause_ms = kFirstPauseMs);
  void OnMail(ShardAddress from, const WillDoubt& doubt);

  bool OnTurn() override { return NextWake() <= env_.now && AskSome(); }
  TimeMs NextWake() const override { return wills_.empty() ? kNever : wills_.begin()->first; }

 private:
  struct Waiting {
    WillWatch will;
    TimeMs pause_ms = 0;
  };

  bool IsUnknown(const WillDoubt& doubt) const;
  // Sends it to the first node from this number on. Without such a node, the will is revoked.
  void PassOn(const WillDoubt& doubt, int first);
  bool AskSome();

  std::multimap<TimeMs, Waiting> wills_;  // by the time of the next question
};

}  // namespace skein::shard::clients
