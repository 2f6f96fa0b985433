// Ends a delayed will when a web server or a database revokes the login that gave it.
//
// Purpose: the node that has had the client's socket repeats the login's question (docs/adr/0049).
// So its shard keeps the login while the will waits, wherever the session is by then, and reports a
// revocation until the session's owner has answered. That node may be gone when a session is
// loaded, so the shard that loads it repeats a database's question, too. Thread: confined to the
// shard. Limits: one entry for each such login with a delayed will; kSlice of them a turn.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>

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

  WillLogins(Uses uses, Access* access) : Uses(uses), access_(*access) {}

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
  void OnDisconnected(const Connection& connection);
  // Call before a will is published or discarded.
  void OnWillEnd(const session::Will& will);
  void OnMail(ShardAddress from, const WillCheck& check);

  bool OnTurn() override { return !entries_.empty() && ReviewSome(); }
  TimeMs NextWake() const override {
    return entries_.empty() ? kNever : std::min(pass_at_, repeat_at_);
  }

 private:
  struct Entry {
    Login login;
    WillWatch will = {};
    TimeMs ended_at = kNever;  // of its connection
    TimeMs asks_at = kNever;
    bool reported = false;  // it is in `reported_`
  };

  bool ReviewSome();
  void Review(Entry* entry);
  void RepeatReports();
  void AskOwner(const Entry& entry);

  Access& access_;
  std::map<uint64_t, Entry> entries_;  // by WillWatch::login
  uint64_t next_ = 0;                  // of the pass; 0: none is under way
  uint32_t seen_epoch_ = 0;            // Permissions::epoch(), which a revocation changes
  TimeMs pass_at_ = 0;
  uint32_t restored_ = 0;          // counts the logins of OnRestored()
  std::deque<uint64_t> reported_;  // revoked logins, which are reported in turn
  TimeMs repeat_at_ = kNever;
};

}  // namespace skein::shard::clients
