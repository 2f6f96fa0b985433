// The surroundings of a shard: its settings, its ports to the node, the time, its log and metrics.
//
// Purpose: the one service that nearly every part uses. It holds nothing of a client, a queue or a
// partition. No part touches a socket, a clock or another thread but through a port. Thread:
// confined to the shard.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "broker/access/auth/chain.h"
#include "broker/base/cluster_version.h"
#include "broker/base/stats.h"
#include "broker/rules/checks.h"
#include "broker/session/store.h"
#include "broker/shard/kernel/client_log.h"
#include "broker/shard/kernel/connection.h"
#include "broker/shard/kernel/job_counts.h"
#include "broker/shard/kernel/queue_finder.h"
#include "broker/shard/kernel/seats.h"
#include "broker/shard/topology/definition_index.h"
#include "broker/shard/topology/node_progress.h"
#include "broker/shard/topology/node_queues.h"
#include "broker/shard/topology/node_routes.h"
#include "broker/shard/topology/options.h"
#include "broker/shard/topology/peers.h"
#include "broker/shard/topology/retained_store.h"
#include "broker/shard/topology/sys_topics.h"
#include "broker/shard/trace/tracer.h"

namespace skein::catalog {
class Catalog;
}

namespace skein::shard {

class ConnectedUsers;
namespace clients {
class Listeners;
class Sockets;
}  // namespace clients

// Delivers the verdict of an authenticator that answers asynchronously.
using AuthAnswer = std::function<void(ConnectionSlot, uint32_t generation, auth::Decision)>;

// The ports that a broker is given, and passes on to each of its shards. Any shard may call them.
struct CommonPorts {
  RetainedStore* retained = nullptr;
  SysTopics* sys = nullptr;  // null: the broker says nothing about itself
  auth::Authenticator* authenticator = nullptr;
  const auth::BanList* bans = nullptr;   // null: nobody is banned
  catalog::Catalog* catalog = nullptr;   // of the node; null: it has none
  tenants::Registry* tenants = nullptr;  // likewise
  Placement* placement = nullptr;        // null: no partition moves
  std::function<void()> deposed;         // see Copies; the process has to restart
  // Hears of the bans of cluster version 1, which are retained messages, as other nodes have them.
  std::function<void(const mqtt::Message&)> on_kept;
  trace::Sink* traces = nullptr;  // null: nothing can be traced
  Logger* log = nullptr;
  std::function<uint32_t()> cluster_version;  // the version in force; empty: the newest
  std::function<uint64_t()> random;           // unpredictable: makes client ids
  // Returns true while the catalog has definitions that the shards lack. Empty: it has none.
  std::function<bool()> awaits_definitions;
};

// What a TopicAuthority has replied about a client.
struct AnsweredTopic {
  std::optional<ConnectionSlot> slot;  // none: the session is offline
  uint32_t generation = 0;
  std::optional<SessionSlot> session;         // none: a CONNECT waits
  std::weak_ptr<auth::TopicAnswers> answers;  // they may outlive the connection
  auth::TopicQuestion question;
  auth::TopicReply reply;
};

struct Ports : CommonPorts {
  session::SessionStore* store = nullptr;
  clients::Sockets* sockets = nullptr;
  clients::Listeners* listeners = nullptr;  // of the node
  NodeProgress* progress = nullptr;         // of the node
  ConnectedUsers* users = nullptr;          // of the node; needed if Definitions::has_users
  // Ends the link to a peer that has sent invalid mail. why: for the log.
  std::function<void(ShardAddress from, std::string why)> refuse_peer;
  replication::Logs* logs = nullptr;               // null: partitions stay, in one copy
  NodeRoutes* routes = nullptr;                    // of the node; null: there are no others
  NodeQueues* queues = nullptr;                    // of the node; null: this is the only shard
  NodeQueues* connector_queues = nullptr;          // the same for the connectors' quota
  std::atomic<uint64_t>* event_numbers = nullptr;  // of the node's EventLogs; null: one shard's own
  ShardStats* stats = nullptr;
  std::function<TimeMs()> wall_clock;  // see Clocks; empty: it is never set
  std::function<TimeMs()> clock_lead;  // see Peers::ClockLead(); empty: there is no cluster
  std::function<void()> wake;          // any thread; the shard takes a turn
  // Any thread; brings the decision back to Core::OnAuthDecision on the shard.
  AuthAnswer auth_answer;
  // Any thread; brings the reply to TopicQuestions::OnReply() in a later step of the shard.
  std::function<void(AnsweredTopic)> topic_reply;
};

// Timing every PUBLISH would cost more than all other metrics. So the shard times one PUBLISH in
// kTurns turns, and the first one after a pause.
struct Timing {
  static constexpr uint32_t kTurns = 16;
  static constexpr int64_t kPauseMicros = 10'000;
  static constexpr uint8_t kSentOf = 3;

  uint32_t turns_left = kTurns;
  bool next = false;     // the next PUBLISH is timed
  bool at_hand = false;  // the acknowledgement of the current PUBLISH is timed
  LatencyBook book;      // messages acknowledged (kind: QoS) or sent (kSentOf + QoS) in this turn
};

struct Env {
  static constexpr TimeMs kLeastStallMs = 250;

  Env(const ShardOptions& o, const Ports& p, TimeMs start)
      : options(o), limits(o.limits), ports(p), stats(*p.stats), client_log(p.log), now(start) {
    stats.listeners.resize(options.listeners.size());
    checks.Set(options.checks);
    checks.set_formats(options.formats);
  }

  // Only for Core::Redefine(). Returns the definitions that it has replaced.
  Definitions Redefine(const Definitions& next) {
    Definitions before = std::exchange(static_cast<Definitions&>(options), next);
    limits = options.limits;
    definitions.Reset(options);
    if (options.checks != before.checks) checks.Set(options.checks);
    checks.set_formats(options.formats);
    job_counts.Rebase(options.queues, before.queues);
    declared.Reset(options.queues, before.queues);
    shares = options.shares.With(options.queues);
    return before;
  }

  void Log(LogLevel level, std::string_view event,
           std::initializer_list<LogField> fields = {}) const {
    ports.log->Log(level, event, fields);
  }

  // The time by which the credentials of clients are judged.
  TimeMs WallNow() const { return ports.wall_clock ? ports.wall_clock() : now; }
  // Sessions and messages that end at this time or before have expired.
  TimeMs ExpiryNow() const { return trusts_clock ? now : 0; }

  static constexpr TimeMs kAfterStallMs = 1'000;
  // Clients may give up on a stall of 2 s. The shard may take one of them for its wait for events.
  static constexpr TimeMs kClientsPatienceMs = 1'000;
  // Returns true if the shard has stood still for at least so long, and may not yet have read all
  // that came meanwhile.
  bool HasJustStalled(TimeMs at_least = kLeastStallMs) const {
    return stall_ms >= at_least && now < stall_ended_at + kAfterStallMs;
  }
  void NoteStall(TimeMs lasted) {
    stall_ms = HasJustStalled(lasted) ? stall_ms : lasted;
    stall_ended_at = now;
  }

  // Records up to this version may be written.
  uint32_t ClusterVersion() const {
    return ports.cluster_version ? ports.cluster_version() : kNewestClusterVersion;
  }

  // This shard's part of a bound that holds for the node.
  uint64_t PartOf(uint64_t bound) const {
    return (bound / options.count) + (bound % options.count != 0 ? 1 : 0);
  }

  // The routes of all shards and partitions, by ClusterMap::ToRoute(). Needs
  // ClusterMap::has_others(). Change them through ports.routes, while no view is held.
  NodeRoutes::View Routes() const { return ports.routes->Read(options.id); }

  // Returns true if the user was removed or has a new password. proof: see auth::Grant.
  bool IsOutdated(uint16_t listener, std::string_view user_name, uint64_t proof) const {
    return proof != 0 &&
           !ports.authenticator->StillHolds(options.listeners[listener].name, user_name, proof);
  }

  // Only Redefine() changes these two. No pointer into them may outlive a turn.
  ShardOptions options;
  Limits limits;
  const Ports ports;
  ShardStats& stats;
  ClientLog client_log;
  rules::Checker checks;

  TimeMs now;                 // of the event being handled
  int64_t now_micros = 0;     // the same time, for latencies
  int64_t busy_micros = 0;    // the duration of all earlier turns
  bool trusts_clock = false;  // the node is admitted, and its clock is not disputed
  uint32_t identities = 0;    // that this shard has given to messages; it wraps
  TimeMs stall_ms = 0;
  TimeMs stall_ended_at = 0;
  Timing timing;
  // The work that clients' packets have caused so far. One step is a visit to a node of the filter
  // index, or other work that takes about as long. See PacketReader::Process().
  uint64_t steps = 0;
  tenants::Seats tenants{ports.tenants, options.id, ports.log, &now};
  JobCounts job_counts{options.queues};
  QueueFinder declared{options.queues};
  ShareStrategies shares = options.shares.With(options.queues);
  DefinitionIndex definitions{options};
};

}  // namespace skein::shard
