// What operators do to a shard.
//
// Purpose: ends connections and sessions, publishes, and looks into queues, in the shard's own
// words, so that clients, stores and other nodes see nothing that they do not know already. Owner
// and thread: Core, confined to the shard; orders of Question call it. Limits: kPeeks looks into
// queues at a time. Errors: values.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "broker/mqtt/message.h"
#include "broker/session/store.h"
#include "broker/shard/clients/declared_queues.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/jobs/ordered_queues.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/dispatcher.h"

namespace skein::shard::inspect {

class OperatorDesk : private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable, Quota> {
 public:
  static constexpr size_t kPeeks = 16;
  static constexpr uint64_t kMostPeekedBytes = 4u << 20;

  OperatorDesk(Uses uses, publish::Dispatcher* dispatcher, publish::AckTracker* tracker,
               clients::Lifecycle* lifecycle, clients::SessionManager* manager,
               groups::DeclaredQueues* declared, jobs::OrderedQueues* ordered)
      : Uses(uses),
        dispatcher_(*dispatcher),
        tracker_(*tracker),
        lifecycle_(*lifecycle),
        manager_(*manager),
        declared_(*declared),
        ordered_(*ordered) {}

  enum class Result : uint8_t { kDone, kUnknown, kMoving };

  // Ends the client's connection, wherever its network end is: DISCONNECT 0x98. kUnknown: it has
  // none.
  Result Kick(std::string_view client_id);
  // Ends the session, its connection before. *lsn: it is gone for good when that is durable.
  // A declared queue begins again at once.
  Result EndSession(std::string_view client_id, session::Lsn* lsn);

  // A publish on its way. What it has to wait for is over when Arrived() says so.
  struct Sent {
    bool matched = false;        // somebody wants it
    bool retained_full = false;  // it asked to be retained, and there is no room
    bool refused = false;        // a durable session could not take it, or its topic is too large
    session::Lsn lsn = {};
    bool answered = true;           // by all it went to
    std::string failed_check = {};  // why a check has refused it, or its due time is wrong
    TimeMs due = kNever;
  };
  // As from a client without access rules and rates; received now.
  std::shared_ptr<Sent> Publish(mqtt::MessagePtr message);
  // What the broker keeps for itself: retained here and on all nodes, delivered to nobody.
  std::shared_ptr<Sent> Keep(const mqtt::MessagePtr& message);
  bool Arrived(const Sent& sent) const { return sent.answered && sent.lsn <= journal_.durable(); }

  // The first messages of a queue, in flight or waiting.
  struct Peek {
    std::vector<session::StoredDelivery> messages;
    bool done = false;
    uint64_t read_to = 0;  // of a durable session: the next look goes on after this sequence
    bool end = false;      // no message follows
    session::QueueCursor cursor;
  };
  // Null: there is no such session, or too many look already (*busy). after: only messages with a
  // greater sequence.
  std::shared_ptr<Peek> PeekQueue(std::string_view client_id, size_t limit, bool* busy,
                                  uint64_t after = 0);
  void TakePages();

 private:
  // The bounds of a client's topic.
  bool Admits(std::string_view topic);
  bool Moves(const session::Session& session) const { return !cluster_.Serves(session.key); }

  publish::Dispatcher& dispatcher_;
  publish::AckTracker& tracker_;
  clients::Lifecycle& lifecycle_;
  clients::SessionManager& manager_;
  groups::DeclaredQueues& declared_;
  jobs::OrderedQueues& ordered_;
  PageReads<std::shared_ptr<Peek>> pages_{&journal_.queues(),
                                          {.bytes = kMostPeekedBytes, .free_reads = kPeeks}};
};

}  // namespace skein::shard::inspect
