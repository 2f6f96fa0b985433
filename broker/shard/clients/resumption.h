// Connections that stay open while their session moves to another node.
//
// Purpose: an idle connection is detached from its session and admitted again at the client's edge
// node, with its login and a CONNECT that is rebuilt from its settings. It waits for the partition
// like a new connection, and gets no CONNACK. Thread: confined to the shard. Limits: kHops relays;
// on any failure the connection is closed, and the client reconnects. Source of the rules:
// docs/adr/0028.
#pragma once

#include <cstdint>

#include "broker/shard/clients/dismissals.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/session_manager.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/hint_queue.h"

namespace skein::shard::clients {

class Resumption : private Uses<Env, ClusterMap, ConnectionTable> {
 public:
  // The edge may relay the client to the old owner until it has heard of the new owner.
  static constexpr uint8_t kHops = 8;
  // How long the will is delayed. This is longer than a connection waits for its partition.
  static constexpr TimeMs kWillWaitsMs = 15'000;
  // A session that could expire on the way loses its connection instead.
  static constexpr uint32_t kLeastExpirySeconds = 30;

  Resumption(Uses uses, Lifecycle* lifecycle, SessionManager* manager, const Dismissals* dismissals,
             const publish::HintQueue* outbox)
      : Uses(uses),
        lifecycle_(*lifecycle),
        manager_(*manager),
        dismissals_(*dismissals),
        outbox_(*outbox) {}

  // Takes a connected session offline before its partition moves, and puts its connection in
  // ConnectionTable::departures. Returns false and changes nothing if it cannot resume.
  bool Suspend(session::Session& session);

  // Returns false if Suspend() would fail even with nothing in flight.
  bool MayFollow(const session::Session& session) const;

  // Returns true if the session exists and no other connection has used it since Suspend().
  static bool Awaits(const session::Session* session, const auth::Decision& login, TimeMs now);

 private:
  bool IsQuiet(const Connection& connection, const session::Session& session) const;

  Lifecycle& lifecycle_;
  SessionManager& manager_;
  const Dismissals& dismissals_;
  const publish::HintQueue& outbox_;
};

}  // namespace skein::shard::clients
