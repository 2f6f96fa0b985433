// The timers of connections and sessions.
//
// Purpose: what is due when a timer fires: a CONNECT that did not come, keep alive, credentials
// that expire, the end of a session. A network that goes away makes very many fire at once, so what
// they ask for is done a part a turn. Thread: confined to the shard. Limits: kATurn timers a turn.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "broker/shard/clients/backlogs.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/packet_reader.h"
#include "broker/shard/clients/session_manager.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

class Timers final : public Module, private Uses<Env, ConnectionTable, SessionTable, TimerWheel> {
 public:
  static constexpr size_t kATurn = 1'000;

  Timers(Uses uses, Lifecycle* lifecycle, SessionManager* manager, Backlogs* backlogs,
         PacketReader* reader)
      : Uses(uses),
        lifecycle_(*lifecycle),
        manager_(*manager),
        backlogs_(*backlogs),
        reader_(*reader) {}

  // True: more is due.
  bool OnTurn() override;

 private:
  struct Due {
    uint8_t kind;
    SlotAndGeneration connection;
    SessionRef session;
  };

  void OnTimer(const TimerEntry& entry);
  void OnConnectionTimer(Connection& connection);

  Lifecycle& lifecycle_;
  SessionManager& manager_;
  Backlogs& backlogs_;
  PacketReader& reader_;
  std::deque<Due> due_;
};

}  // namespace skein::shard::clients
