// Disconnects some of a shard's clients, so that they connect to emptier nodes.
//
// Purpose: carries out a CloseSockets event as a drain would, at the rate of DrainPace. Durable
// clients go first, because they lose nothing. Connectors stay. Thread: confined to the shard.
// Limits: kSlice slots a turn. A drain or a lost link ends the work. Source of the rules:
// docs/adr/0028.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/shard/clients/dismissals.h"
#include "broker/shard/clients/relays.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/topology/cluster_event.h"

namespace skein::shard::clients {

class SurplusClients final : public Module, private Uses<Env, ConnectionTable, SessionTable> {
 public:
  static constexpr size_t kSlice = 1'000;

  SurplusClients(Uses uses, Dismissals* dismissals, Relays* relays)
      : Uses(uses), dismissals_(*dismissals), relays_(*relays) {}

  // Replaces an earlier order.
  void Begin(const CloseSockets& order);
  void Stop() { next_at_ = kNever; }

  void OnPeerDown(NodeNumber /*peer*/) override { Stop(); }
  TimeMs NextWake() const override { return next_at_; }
  bool OnTurn() override {
    if (next_at_ <= env_.now) Run();
    return next_at_ <= env_.now;
  }

 private:
  // Only its owner knows whether a relayed client is idle.
  enum class Pass : uint8_t { kIdleDurable, kRelayed, kOthers };

  void Run();
  bool IsCandidate(size_t slot) const;
  void Disconnect(size_t slot);

  Dismissals& dismissals_;
  Relays& relays_;
  CloseSockets order_;
  TimeMs lap_began_ = kNever;
  TimeMs next_at_ = kNever;
  Pass pass_ = Pass::kIdleDurable;
  size_t next_slot_ = 0;
};

}  // namespace skein::shard::clients
