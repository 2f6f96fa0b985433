// Ends a delayed or held will when a web server or a database revokes the login that gave it.
//
// Purpose: the node that has had the client's socket repeats the login's question (docs/adr/0049).
// So its shard keeps the login while the will waits, wherever the session is by then, and reports a
// revocation until the session's owner has answered. If that node may be gone, the owner repeats a
// database's question itself. Thread: confined to the shard. Limits: one entry for each such login
// with a waiting will; kSlice of them a turn. Where wills are held, the owner names a will after
// the connection's end, so each such login of a relayed client is kept for kMarginMs.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>

#include "broker/shard/clients/will_doubts.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class WillLogins final
    : public Module,
      private Uses<Env, ClusterMap, Postbox, ConnectionTable, SessionTable, Permissions> {
 public:
  using Login = std::shared_ptr<const auth::WatchedLogin>;

  static constexpr size_t kSlice = 1'000;
  // Between two passes over the entries, unless the node revokes a login.
  static constexpr TimeMs kPassMs = 10'000;
  // Between two questions whether a will still waits. A session that has moved does not report
  // the end of its will.
  static constexpr TimeMs kAskMs = 60'000;
  // Between two reports of a revocation that has no answer.
  static constexpr TimeMs kRepeatMs = 250;
  // A login is kept so much longer than its will's delay, which a failover can start late.
  static constexpr TimeMs kMarginMs = 30'000;
  // So long after a node's failure its clients' logins are rechecked. Most are back by then.
  static constexpr TimeMs kReturnMs = 10'000;

  WillLogins(Uses uses, Access* access, WillDoubts* doubts)
      : Uses(uses), access_(*access), doubts_(*doubts) {}

  // --- where the socket is. relay: its id.
  // answered: the owner has written to the client, so it has named the will if there is one.
  void OnRelayEnd(uint64_t relay, const Login& login, bool answered);
  // login: of the relay that `will` names. Null if that has ended, or its login is not watched.
  void OnWatch(WillWatch will, const Login& login);

  // --- where the session is
  // The durable session has a delayed will of this connection.
  void OnConnected(const Connection& connection, const auth::Grant& grant,
                   session::Session* session);
  // The session has been loaded with a will.
  void OnRestored(session::Session* session);
  // Call while LoginTerms has the connection. drained: a drain or a rebalance has ended it.
  void OnDisconnected(const Connection& connection, bool drained);
  // A held will is about to be published. Its device has had the time to return.
  void OnHoldEnding(const WillDoubt& held);
  void OnPeerDown(NodeNumber peer) override;
  // Call before a will is published or discarded.
  void OnWillEnd(const session::Will& will);
  // For a will that is not held.
  void OnCheck(ShardAddress from, const WillCheck& check);

  bool OnTurn() override {
    if (AdoptsAt() <= env_.now) return AdoptSome();
    return !entries_.empty() && ReviewSome();
  }
  TimeMs NextWake() const override {
    return std::min(AdoptsAt(), entries_.empty() ? kNever : std::min(pass_at_, repeat_at_));
  }

 private:
  struct Entry {
    Login login;
    WillWatch will = {};
    TimeMs ended_at = kNever;  // of its connection
    TimeMs asks_at = kNever;
    bool reported = false;  // it is in `reported_`
  };

  // A node that may have ended while it watched logins.
  struct LostEdge {
    NodeNumber node = kNoNode;
    TimeMs walk_at = 0;
    SessionSlot next = 0;
  };

  // Has the shard of the connection's socket watch the login. login: null for a relayed client.
  void Watch(const Connection& connection, const Login& login, uint32_t seconds,
             session::Session* session);
  // Repeats a database's question here. Returns the id of the new entry, or 0 for other logins.
  uint64_t WatchAgain(WillWatch will, std::string_view own_name, const WillLoginPtr& login);
  void WatchAgain(session::Session* session);
  TimeMs AdoptsAt() const { return lost_edges_.empty() ? kNever : lost_edges_.front().walk_at; }
  bool AdoptSome();
  bool ReviewSome();
  void Review(Entry* entry);
  void RepeatReports();
  void AskOwner(const Entry& entry);

  Access& access_;
  WillDoubts& doubts_;
  std::map<uint64_t, Entry> entries_;  // by WillWatch::login
  uint64_t next_ = 0;                  // of the pass; 0: none is under way
  uint32_t seen_epoch_ = 0;            // Permissions::epoch(), which a revocation changes
  TimeMs pass_at_ = 0;
  uint32_t restored_ = 0;          // counts the logins of WatchAgain()
  std::deque<uint64_t> reported_;  // revoked logins, which are reported in turn
  TimeMs repeat_at_ = kNever;
  std::deque<LostEdge> lost_edges_;  // by walk_at
};

}  // namespace skein::shard::clients
