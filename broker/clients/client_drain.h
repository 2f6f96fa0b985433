// Sends the clients of a shard to other nodes.
//
// Purpose: a node that is out of service or stops sends all clients away at once. A planned drain
// sends them at the rate of DrainPace, waits for the last packets of those that were on the
// move, and then says that the shard is empty. Thread: confined to the shard. Source of the rules:
// docs/adr/0028.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/clients/lifecycle.h"
#include "broker/clients/relays.h"
#include "broker/shard/services.h"

namespace skein::shard::clients {

class ClientDrain final : public Module, private Uses<Env, ConnectionTable, SessionTable> {
 public:
  // The longest wait for connections that follow their sessions, when all others have had their
  // turn.
  static constexpr TimeMs kSettleMs = 3'000;

  ClientDrain(Uses uses, Lifecycle* lifecycle, Relays* relays)
      : Uses(uses), lifecycle_(*lifecycle), relays_(*relays) {}

  void SendAllAway();
  // May be repeated, for a client that was between two shards.
  void BeginPaced();

  TimeMs NextWake() const override { return next_at_; }
  bool OnTurn() override {
    if (next_at_ <= env_.now) Run();
    return false;
  }

 private:
  enum class Phase : uint8_t { kNo, kUnderWay, kSettling, kDone };

  void Run();
  // True: every client has had its turn.
  bool SendSomeAway();
  // False: it is none to be sent away.
  bool SendAway(Connection& connection);
  // Sends those away that have come since their turn. True: nobody is waited for any more.
  bool Settle();

  Lifecycle& lifecycle_;
  Relays& relays_;
  Phase phase_ = Phase::kNo;
  TimeMs next_at_ = kNever;
  TimeMs settle_until_ = 0;
  TimeMs last_told_at_ = 0;
  ConnectionSlot next_client_ = 0;
  size_t next_relay_ = 0;
};

}  // namespace skein::shard::clients
