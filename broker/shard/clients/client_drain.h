// Sends the clients of a shard to other nodes.
//
// Purpose: a node that stops or is out of service disconnects all clients at once. A planned drain
// dismisses them at the rate of DrainPace, waits for the last packets of moving connections, and
// then reports the shard as empty. The HTTP callers of all shards leave first, because they may
// wait for the other clients' replies. Thread: confined to the shard. Source of the rules:
// docs/adr/0028.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/shard/clients/dismissals.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/relays.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class ClientDrain final : public Module, private Uses<Env, ConnectionTable, SessionTable> {
 public:
  // The longest wait for connections that follow their sessions, after all others are sent away.
  static constexpr TimeMs kSettleMs = 3'000;

  ClientDrain(Uses uses, Lifecycle* lifecycle, Dismissals* dismissals, Relays* relays)
      : Uses(uses), lifecycle_(*lifecycle), dismissals_(*dismissals), relays_(*relays) {}

  void DisconnectAll();
  // Dismisses the HTTP callers, and counts the shard in NodeProgress::answered once they have left.
  void BeginCallers();
  // May be called again, to catch a client that was moving between two shards.
  void BeginPaced();

  TimeMs NextWake() const override { return next_at_; }
  bool OnTurn() override {
    if (next_at_ <= env_.now) Run();
    return false;
  }

 private:
  enum class Phase : uint8_t { kNo, kUnderWay, kSettling, kDone };
  enum class Callers : uint8_t { kServed, kLeaving, kGone };

  void Run();
  void DismissCallers();
  bool NodeHasCallers() const;
  // Returns true once every client has been visited.
  bool DisconnectSome();
  // Returns false if the connection is closed, has no session, or has a durable one.
  bool Disconnect(Connection& connection);
  // Sends away clients that arrived after their slot's visit. Returns true when the wait is over.
  bool Settle();

  Lifecycle& lifecycle_;
  Dismissals& dismissals_;
  Relays& relays_;
  Phase phase_ = Phase::kNo;
  Callers callers_ = Callers::kServed;
  TimeMs callers_until_ = 0;
  TimeMs next_at_ = kNever;
  TimeMs settling_since_ = 0;
  TimeMs last_told_at_ = 0;
  ConnectionSlot next_client_ = 0;
  size_t next_relay_ = 0;
};

}  // namespace skein::shard::clients
