// What the parts of one shard share.
//
// Purpose: the shard's tables, ports and outgoing effects in one place, so that each part (sender,
// dispatcher, lifecycle, packet handlers) is a small class over it. Parts change the tables and
// append to `out`, which is carried out at the end of the turn. No part touches a socket, a clock
// or another thread but through a port. Thread: confined to the shard.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/auth/access_rules.h"
#include "broker/auth/authenticator.h"
#include "broker/auth/chain.h"
#include "broker/auth/principal.h"
#include "broker/base/cluster_version.h"
#include "broker/base/limits.h"
#include "broker/base/log.h"
#include "broker/base/rate.h"
#include "broker/base/stats.h"
#include "broker/base/timer_wheel.h"
#include "broker/mqtt/out_queue.h"
#include "broker/retained/retained_store.h"
#include "broker/retained/sys_topics.h"
#include "broker/routing/subscription_table.h"
#include "broker/session/store.h"
#include "broker/shard/client_log.h"
#include "broker/shard/commit_delay.h"
#include "broker/shard/connector_states.h"
#include "broker/shard/departed_clients.h"
#include "broker/shard/drain_pace.h"
#include "broker/shard/event_log.h"
#include "broker/shard/heavy_users.h"
#include "broker/shard/incident_log.h"
#include "broker/shard/memory_watch.h"
#include "broker/shard/queue_budgets.h"
#include "broker/shard/queue_reader.h"
#include "broker/shard/tables.h"
#include "broker/shard/waiting_bytes.h"
#include "broker/topology/cluster_map.h"
#include "broker/topology/mail.h"
#include "broker/topology/node_progress.h"
#include "broker/topology/node_routes.h"
#include "broker/topology/options.h"
#include "broker/topology/peers.h"
#include "broker/trace/tracer.h"

namespace skein::catalog {
class Catalog;
}

namespace skein::shard {

class ConnectedUsers;
class Listeners;  // broker/clients
class Sockets;

// The other end of a connection, as its transport knows it.
struct Peer {
  std::string name;     // "192.0.2.7:51234", for log lines
  std::string address;  // "192.0.2.7"
  // What a verified client certificate says; null: there is none. Lives as long as the connection.
  const auth::ClientCertificate* certificate = nullptr;
  // Of a relayed client: the listener that it connected to at its edge. Lives as long, too.
  std::string_view edge_listener = {};
};

// A verdict of an authenticator that answered later.
using AuthAnswer = std::function<void(ConnectionSlot, uint32_t generation, auth::Decision)>;

struct Ports {
  session::SessionStore* store = nullptr;
  RetainedStore* retained = nullptr;
  Sockets* sockets = nullptr;
  Listeners* listeners = nullptr;    // of the node
  NodeProgress* progress = nullptr;  // of the node
  // Of the node. Null: it has no authenticator, so all clients are one user.
  ConnectedUsers* users = nullptr;
  // What came from that peer cannot be right: the link to it ends. why: for the log.
  std::function<void(ShardAddress from, std::string why)> refuse_peer;
  SysTopics* sys = nullptr;  // null: the broker says nothing about itself
  auth::Authenticator* authenticator = nullptr;
  const auth::BanList* bans = nullptr;             // null: nobody is banned
  catalog::Catalog* catalog = nullptr;             // of the node; null: it has none
  Placement* placement = nullptr;                  // null: no partition moves
  replication::Logs* logs = nullptr;               // null: partitions stay, in one copy
  std::function<void()> deposed;                   // see Copies; the process has to begin anew
  NodeRoutes* routes = nullptr;                    // of the node; null: there are no others
  NodeQueues* queues = nullptr;                    // of the node; null: this shard's are all
  std::atomic<uint64_t>* event_numbers = nullptr;  // of the node's EventLogs; null: one shard's own
  // Hears of the bans that other nodes keep as retained messages, below cluster version 2.
  std::function<void(const mqtt::Message&)> on_kept;
  trace::Sink* traces = nullptr;  // null: nothing can be traced
  Logger* log = nullptr;
  ShardStats* stats = nullptr;
  std::function<uint32_t()> cluster_version;    // that is in force; empty: the newest
  std::function<TimeMs()> wall_clock;           // see Clocks; empty: it is never set
  std::function<uint64_t()> random;             // unpredictable: makes client ids
  std::function<Peer(const Connection&)> peer;  // of an open connection; Core sets it
  std::function<void()> wake;                   // any thread; the shard takes a turn
  AuthAnswer
      auth_answer;  // any thread; brings the decision back to Core::OnAuthDecision on the shard
};

// Effects of a turn: the runner sends the mail, Clients carries out the rest.
struct Outputs {
  // Connections with bytes to write, or whose state or wish to read has changed.
  std::vector<ConnectionSlot> dirty;
  // By address of the shard that it is for.
  std::vector<std::vector<Mail>> mail;
  std::vector<ShardAddress> addressed;  // all that have some, and perhaps others
  std::vector<Mail> own;                // for this shard itself; Core delivers it
  // What a peer's shard has told this one, its partner, and another shard of this node has to hear,
  // too, behind what it has from there.
  struct Heard {
    ShardAddress from;
    ShardId to;
    Mail mail;
  };
  std::vector<Heard> heard;
  // Connections that leave for another shard: with all bytes from their CONNECT on. If that is one
  // of a peer, the network connection stays here and its bytes are relayed.
  struct Move {
    ConnectionSlot slot;
    ShardAddress target;
    std::string unread;
    std::unique_ptr<auth::Decision> login;
  };
  std::vector<Move> moves;
  // The client's packet at hand has made mail for this node, which is slow; kNoNode: for none.
  NodeNumber slow_node = kNoNode;
  std::vector<SessionRef> reviews;  // see ShardState::Review()
  // Transient sessions that hold more than Limits::max_session_memory.
  std::vector<SlotAndGeneration> overflowed;
  // Subscribers for which kBehind messages have been queued. Clients writes to them and reads
  // their acknowledgements before the shard goes on with publishers, and then clears queued_behind.
  // Else a subscriber would get one window a turn, in which each of many publishers can send one.
  static constexpr uint8_t kBehind = 64;
  std::vector<SlotAndGeneration> behind;
};

// Where the numbers of a shard begin that starts at this time.
constexpr uint64_t FirstSessionNumber(TimeMs start) {
  return static_cast<uint64_t>(start / 1'000) << 22;
}

// The table of departed clients never brings a node near limits.max_client_memory.
constexpr uint64_t LastSeenBytes(const Limits& limits) {
  if (limits.max_client_memory == 0) return limits.max_last_seen_bytes;
  return std::min(limits.max_last_seen_bytes, limits.max_client_memory / 16);
}

struct ShardState {
  ShardState(const ShardOptions& o, const Ports& p, TimeMs start)
      : options(o),
        limits(o.limits),
        ports(p),
        stats(*p.stats),
        cluster(options),
        events(p.event_numbers),
        client_log(p.log),
        departed(PartOf(LastSeenBytes(o.limits))),
        budgets(o, p.queues, p.wake),
        queue_reader(p.store),
        waiting_bytes(o.limits.max_waiting_bytes),
        commit_delay(o.limits.ack_wait_ms),
        sessions(cluster.self().index()),
        shallow_levels(static_cast<uint32_t>(std::bit_width(o.limits.max_match_steps + 1u)) - 2),
        wheel(start),
        tracer(p.traces, p.stats),
        now(start) {
    // No number of a session is ever used twice, also not by those that owned its partition before.
    if (cluster.clustered()) SkipEarlierSessionNumbers();
    stats.listeners.resize(options.listeners.size());
  }

  void MarkDirty(Connection& connection) {
    if (connection.dirty) return;
    connection.dirty = true;
    out.dirty.push_back(connection.slot);
  }

  // The connection goes on elsewhere, see Outputs::Move. Nothing more is read of it here.
  void Move(Connection& connection, ShardAddress target, std::string unread,
            std::unique_ptr<auth::Decision> login) {
    connection.state = Connection::State::kMoved;
    connection.read_paused = true;
    wheel.Cancel(&connection.timer);
    out.moves.push_back({connection.slot, target, std::move(unread), std::move(login)});
  }

  NodeNumber EdgeOf(const Connection& connection) const {
    return connection.edge ? connection.edge.node() : options.node;
  }

  // The listener that the client connected to, for operators. Connection::listener is this node's
  // counterpart of it, which may have another name.
  std::string_view ListenerName(const Connection& connection) const {
    const std::string_view at_edge = connection.edge ? ports.peer(connection).edge_listener : "";
    return at_edge.empty() ? std::string_view(options.listeners[connection.listener].name)
                           : at_edge;
  }

  // The user has been removed, or has another password than at the login. proof: see auth::Grant.
  bool IsOutdated(uint16_t listener, std::string_view user_name, uint64_t proof) const {
    return proof != 0 &&
           !ports.authenticator->StillHolds(options.listeners[listener].name, user_name, proof);
  }

  // What the credentials of clients are judged by.
  TimeMs WallNow() const { return ports.wall_clock ? ports.wall_clock() : now; }

  // Sessions and messages that end at this time or before have expired.
  TimeMs ExpiryNow() const { return trusts_clock ? now : 0; }

  // Records up to this version may be written.
  uint32_t ClusterVersion() const {
    return ports.cluster_version ? ports.cluster_version() : kNewestClusterVersion;
  }

  // The next number in the store is beyond all that an earlier process or owner has used.
  void SkipEarlierSessionNumbers() {
    last_session_number = std::max(last_session_number, FirstSessionNumber(now));
  }

  // This shard's part of a bound that holds for the node.
  uint64_t PartOf(uint64_t bound) const {
    return bound / options.count + (bound % options.count != 0 ? 1 : 0);
  }

  HeavyUsers& heavy(Resource resource) { return heavy_users.at(static_cast<size_t>(resource)); }
  const HeavyUsers& heavy(Resource resource) const {
    return heavy_users.at(static_cast<size_t>(resource));
  }

  // What is done to the session now is not lost: its partition is neither leaving nor loading.
  bool Serves(const session::Session& session) const {
    return !session.recorded() || cluster.IsServedHere(session.key.partition);
  }

  // The session's queue has changed: FullQueues looks at it in this turn, if it may be full.
  void Review(session::Session& session) {
    if ((!tight && session.fullness == routing::Fullness::kNone) || session.in_review) return;
    session.in_review = true;
    out.reviews.push_back({session.slot(), session.token()});
  }

  // See QueueTrimmer::SweepDue().
  void NoteSweep(TimeMs due, TimeMs thorough_due) {
    sweep_due = std::min(sweep_due, due);
    thorough_sweep_due = std::min(thorough_sweep_due, thorough_due);
  }

  // Mail for another shard; what is for this one is a mistake.
  std::vector<Mail>& MailTo(ShardAddress to) {
    if (out.mail.size() <= to.index()) out.mail.resize(to.index() + size_t{1});
    std::vector<Mail>& mail = out.mail[to.index()];
    if (mail.empty()) out.addressed.push_back(to);
    return mail;
  }
  // For any shard, this one included; dropped if it cannot be reached.
  void Post(ShardAddress to, Mail mail) {
    if (cluster.IsUp(to)) (to == cluster.self() ? out.own : MailTo(to)).push_back(std::move(mail));
  }
  // The same for this shard's partner at each peer.
  template <class T>
  void TellPeers(const T& mail) {
    for (const ShardAddress partner : cluster.partners())
      MailTo(partner).emplace_back(mail);
  }
  // And for the other shards of this node.
  template <class T>
  void TellAll(const T& mail) {
    for (ShardId shard = 0; shard < options.count; ++shard) {
      if (shard != options.id) MailTo({options.node, shard}).emplace_back(mail);
    }
    TellPeers(mail);
  }

  // Of all shards and partitions, by ClusterMap::ToRoute(); used when there are others. Changed
  // through ports.routes, when no view is held.
  NodeRoutes::View Routes() const { return ports.routes->Read(options.id); }

  // Appends a record if the session is durable; the gate then waits for it. Returns its number, 0 =
  // none.
  session::Lsn Record(session::Session& session, const session::RecordBody& body, Gate* gate) {
    return session.recorded() ? RecordDurable(session, body, gate) : 0;
  }
  session::Lsn RecordDurable(session::Session& session, const session::RecordBody& body,
                             Gate* gate);

  // All records go through here. Only who serves a partition writes its log: what comes of one that
  // has left is nobody's business any more. Returns the last record's number.
  session::Lsn Append(const session::SessionKey& key, const session::RecordBody& body);
  // See SessionStore::AppendRetained().
  session::Lsn AppendRetained(const mqtt::MessagePtr& message);

  // So many bytes of the message's cost the store keeps once, however many queues have it.
  uint64_t SharedBytes(const mqtt::Message& message) const {
    return message.has_large_payload() && ports.store->shares_payloads() ? message.payload().size()
                                                                         : 0;
  }

  // A delivery's handshake is over, or it was dropped: the store need not keep it.
  void RecordFinished(session::Session& session, const session::Finished& finished) {
    if (!session.recorded()) return;
    if (finished.lsn == 0 || !ports.store->Cancel(finished.lsn)) {
      RecordDurable(session, session::Completed{finished.sequence, finished.cost}, nullptr);
    } else if (session.has_payloads()) {
      session.RemovePayload(finished.sequence);
    }
  }

  const ShardOptions options;
  const Limits limits;
  const Ports ports;
  ShardStats& stats;
  ClusterMap cluster;
  EventLog events;
  IncidentLog incidents;
  ClientLog client_log;
  DepartedClients departed;
  ConnectorStates connectors;

  QueueBudgets budgets;    // outlives the sessions
  QueueRules queue_rules;  // the same; changed by SessionManager::SetQueueRules()
  QueueReader queue_reader;
  WaitingBytes waiting_bytes;
  CommitDelay commit_delay;
  uint64_t forwarded_bytes = 0;  // of payloads that other shards and nodes have not answered for
  // No queue has to be searched for expired messages before then.
  TimeMs sweep_due = kNever;
  TimeMs thorough_sweep_due = kNever;
  ConnectionTable connections;
  SessionTable sessions;
  routing::SubscriptionTable subscriptions;
  // A topic of so many levels never takes more than limits.max_match_steps, see
  // Dispatcher::CostsTooMuch().
  const uint32_t shallow_levels;
  // What clients' packets have cost so far, in places of the filter index that were visited or what
  // takes about as long; see Core::Process().
  uint64_t steps = 0;
  TimerWheel wheel;
  trace::Tracer tracer;  // ask on() first
  mqtt::ChunkPool chunks;
  Outputs out;

  std::shared_ptr<const auth::AccessRules> rules;  // of the node; null: everything is allowed
  uint32_t access_epoch = 0;                       // moves when they change

  Pressure pressure = Pressure::kNone;  // of the node's memory
  std::array<HeavyUsers, kResources> heavy_users;
  // A PUBLISH has to be looked at before anybody is given it: it may be refused for want of room.
  bool tight = false;
  uint64_t stranger_bytes = 0;  // kept of clients that have not logged in

  TimeMs now;                 // of the event being handled
  int64_t now_micros = 0;     // the same, for what is timed
  bool trusts_clock = false;  // the node is admitted, and its clock is not disputed
  // Timed is one PUBLISH in that many turns of the loop, and the first one after a pause: how many
  // are left, whether the next PUBLISH is, and whether that at hand is.
  static constexpr uint32_t kTimedTurns = 16;
  static constexpr int64_t kTimedPauseMicros = 10'000;
  uint32_t turns_to_timed = kTimedTurns;
  // What the next message may need besides; in one byte, so that a plain PUBLISH tests once.
  static constexpr uint8_t kTimingDue = 1;
  static constexpr uint8_t kOriginsWanted = 2;  // origin_filters is not empty
  uint8_t message_extras = 0;
  bool timing = false;
  // Timed ones that were acknowledged (by QoS) or sent (by QoS, and kSentOf) in this turn.
  static constexpr uint8_t kSentOf = 3;
  LatencyBook timed;
  session::Lsn last_lsn = 0;
  session::Lsn durable = 0;             // all up to there are on every disk where they have to be
  session::Lsn last_will = 0;           // a will leaves when this record is durable, see Wills
  uint64_t last_session_number = 0;     // in the store
  uint64_t subscription_epoch = 0;      // moves with every change of a subscription
  uint64_t route_sequence = 0;          // of the last RouteChange sent
  std::vector<ConnectionSlot> waiting;  // connections with held replies to look at
  // Connections whose end is held back until Connection::linger_until is durable.
  std::vector<SlotAndGeneration> closing;
  bool draining = false;
  DrainPace drain_pace{PartOf(options.drain_rate)};
  std::vector<std::string> origin_filters;  // see broker/shard/origins.h
};

}  // namespace skein::shard
