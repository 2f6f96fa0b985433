// One node, or a cluster of them, without sockets, threads or a clock.
//
// Purpose: runs one or several Cores as broker/shard/node/shard.h does, but every step is the
// test's: bytes in, bytes out, mail between shards, the disk, time, a crash. The same run gives the
// same bytes every time. In a cluster the shards are numbered through: those of node 0, those of
// node 1, and so on. Thread: confined to the test. Limits: Settle() gives up, and fails, after
// kMaxRounds.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/shard/node/core.h"
#include "broker/shard/trace/book.h"
#include "storage/memory/retained_store.h"
#include "tests/unit/shard/client_sockets.h"
#include "tests/unit/shard/journal_store.h"
#include "tests/unit/shard/streamed_links.h"

namespace skein::shard {

struct NodeOptions {
  ShardId shards = 1;     // of each node
  NodeNumber nodes = 1;   // partition p belongs to node p % nodes
  NodeNumber copies = 1;  // of each partition; the next ones are with the nodes that follow
  uint32_t min_copies = 1;
  uint32_t partitions = ShardOptions().partitions;
  bool fixed = false;                  // there is no coordinator: partitions stay where they are
  Limits limits = {.ack_wait_ms = 0};  // else time has to pass for a commit
  QueueRules queue_rules;
  Logger* log = nullptr;  // null: nothing is logged
  ShareStrategies shares;
  uint32_t publish_rate = 0;  // of its listener
  uint64_t publish_bytes = 0;
  TimeMs publish_patience_ms = 0;
  uint32_t total_publish_rate = 0;
  std::vector<TopicLimit> topic_limits;
  auth::BanList* bans = nullptr;
  TimeMs digest_interval_ms = 0;  // of a cluster
  bool client_events = false;
  bool presence = false;
  std::vector<std::string> receipt_filters;
  uint32_t cluster_version = kNewestClusterVersion;
  // Between nodes, routes travel apart from mail; see Node::streamed(). Else they are mail.
  bool route_stream = false;
  OrderBug order_bug = OrderBug::kNone;
  // The coordinator of each node; empty: the harness plays one.
  std::function<Placement*(NodeNumber)> placement;
  std::vector<PlacedRow> placed;                        // in place of what `nodes` and `copies` say
  std::function<void(ShardOptions*, Ports*)> complete;  // each shard's, before it is made
  bool keep_connections = false;
  uint32_t drain_rate = 0;
  TimeMs move_wait_ms = 0;
  TimeMs hold_wills_ms = 0;
  TimeMs defer_acks_ms = 0;
  std::vector<DeclaredQueue> queues;
  std::vector<DeclaredStream> streams;
  bool payloads = false;  // frames and snapshots name some, see JournalPayloads
  bool vary_packet_ids = true;
  size_t table_slice = ShardOptions().table_slice;
  NodeNumber unsynced = kNoNode;  // its links lack LinkUp::retained_syncs
  std::vector<Site> sites;        // by node; empty: none is known
};

// Answers as the script in user name and data says.
//
//   user name "bad": denied; "later": asks for time, see answer; "root": a superuser; "token": with
//   rules of its own, until they expire; "for-X": the client id is X; all are who they say. Method
//   "M": "no" denies, "ok" allows, "later" asks for time, all else goes on with "again". Other
//   methods: 0x8C.
class ScriptedAuthenticator final : public auth::Authenticator {
 public:
  auth::Decision Begin(const auth::ConnectRequest& request, const Done& done,
                       std::unique_ptr<auth::Exchange>* exchange) override;
  auth::Decision Judge(std::string_view data, const Done& done);
  bool StillHolds(std::string_view, std::string_view user_name, uint64_t) override {
    return user_name != removed_user;
  }
  bool IsRemoved(std::string_view user_name, bool) override { return user_name == removed_user; }
  auth::Revocation RevocationOf(std::string_view user_name, const WillLogin& login) override {
    const bool gone = user_name == removed_user || login.credential.proof == revoked_proof;
    return gone ? auth::Revocation::kCredential : auth::Revocation::kNone;
  }

  std::vector<Done> answers;  // of those that asked for time
  std::shared_ptr<const auth::AccessRules> token_rules;
  TimeMs token_expires_at = kNever;
  std::vector<std::shared_ptr<auth::WatchedLogin>> watched;  // of the user "watched", in turn
  std::string removed_user;                                  // since the last reload
  uint64_t revoked_proof = 0;  // only wills notice it; each user has the proof 1
};

class Node : private Placement {
 public:
  static constexpr int kMaxRounds = 100'000;

  explicit Node(const NodeOptions& options = {});
  ~Node();

  // internal: as a connector.
  int Open(ShardId at = 0, bool internal = false);
  Link& link(int id) { return sockets_.link(id); }
  size_t links() const { return sockets_.size(); }
  void Feed(int id, std::string_view bytes);
  // The client closes its end in order; or the connection is reset.
  void Close(int id);
  void Drop(int id);
  void SetReading(int id, bool reading);
  // Null once the broker has let go of it, while it moves, and if it is relayed.
  Connection* Find(int id);

  // What happens by itself, and what waits for the test.
  bool disk_runs = true;
  bool mail_runs = true;
  bool work_runs = true;  // one slice after the other, until nothing is left

  void MakeDurable(ShardId shard);
  void DeliverMail(ShardId from, ShardId to, size_t at_most = SIZE_MAX);
  // The bytes of mail that wait between two shards of different nodes; so many of them arrive.
  size_t WaitingBytes(ShardId from, ShardId to) const;
  void DeliverBytes(ShardId from, ShardId to, int64_t* credit);
  // With route_stream: where mail between nodes is until it has been read. DeliverMail() is then
  // for what the reader has passed on.
  StreamedLinks& streamed() { return *streamed_; }
  void Settle();
  void Step();  // one tick on every shard, nothing more
  void Step(ShardId shard);
  void Advance(TimeMs ms);
  void Sneak(TimeMs ms) { now_ += ms; }  // no timer is looked at before the next event
  // Every shard that runs, or those of one node, begin to stop.
  void Stop();
  void Stop(NodeNumber node);
  // Its disk is nearly full, or has room again.
  void SetFull(bool full, ShardId shard = 0) { stores_[shard]->set_full(full); }
  // Other access rules; null: everything is allowed.
  void SetRules(std::shared_ptr<const auth::AccessRules> rules);
  void SetQueueRules(const QueueRules& rules);
  // On all nodes, and for later starts.
  void Redefine(const std::function<void(Definitions*)>& change);
  // The same in two steps, so that each node can hear of a change at its own time.
  Definitions& definitions() { return definitions_; }
  void AdoptDefinitions(NodeNumber node);
  // The process dies and a new one starts on the same disk. In a cluster: all of them.
  void Crash();
  // One node of a cluster dies, and its peers notice; or starts again.
  void Kill(NodeNumber node);
  void Revive(NodeNumber node);
  // Another node gets a copy of a partition, beside the owner.
  void Copy(session::PartitionId partition, NodeNumber to);
  // The owner of a partition hands it over to another node, which gets a copy first if everything
  // runs. What the coordinator decides is known when table_runs.
  void Give(session::PartitionId partition, NodeNumber to);
  // These should have it from now on, the owner-to-be first.
  void Want(session::PartitionId partition, std::vector<NodeNumber> nodes);
  // See PlacedRow::home; the nodes hear it with the next row.
  void SetHome(session::PartitionId partition, NodeNumber home) { placed_[partition].home = home; }
  // A node is to own it that has not been given it: the owner was thought to be gone.
  void Take(session::PartitionId partition, NodeNumber to);
  bool table_runs = true;
  PartitionRow RowOf(session::PartitionId partition) const {
    return {placed_[partition].since, OwnerOf(partition)};
  }
  NodeNumber OwnerOf(session::PartitionId partition) const { return placed_[partition].row.owner; }
  bool HasCopy(session::PartitionId partition, NodeNumber node) const {
    return placed_[partition].row.Has({node, disks_[node]});
  }
  // Nodes whose process has to begin anew, since last asked; Settle() sees to it by itself.
  std::vector<NodeNumber> TakeDeposed() { return std::exchange(deposed_, {}); }
  replication::StoreId DiskOf(NodeNumber node) const { return disks_[node]; }
  // A dead node's disk is gone: it will come back with an empty one.
  void LoseDisk(NodeNumber node);
  // Each partition has another copy that is in sync, whatever becomes of what was asked for.
  bool MayLoseDisk(NodeNumber node) const;
  // Others see that the process is gone.
  void Refuse(NodeNumber node);
  // Two nodes lose sight of each other, and find each other again.
  void Part(NodeNumber a, NodeNumber b);
  // same_processes: as their last link had.
  void Join(NodeNumber a, NodeNumber b, bool same_processes = false);

  // The disk of a node, with all of its shards.
  void MakeNodeDurable(NodeNumber node);
  bool AwaitsDisk(NodeNumber node) const;
  // For what does not wait for the mail to be delivered (tests/sim):
  // Dies, and nobody notices yet; is started, and reads its disk, but has joined nobody.
  void Die(NodeNumber node);
  // The retained store outlives a process. This cuts a dead node's back to what its disk has.
  void LoseUnsyncedRetained(NodeNumber node);
  void Boot(NodeNumber node, bool damaged = false, TimeMs clock_ahead_ms = 0);
  bool Joined(NodeNumber node);
  // Admits it, and runs its shards until they serve.
  void FinishBoot(NodeNumber node);
  bool Serves(NodeNumber node) const {
    return Lives(node) && processes_[node]->progress.serving == options_.shards;
  }
  bool IsEmptied(NodeNumber node) const {
    return processes_[node]->progress.emptied == options_.shards;
  }
  bool HavePeersSynced(NodeNumber node) const { return processes_[node]->progress.peers_synced; }
  bool LacksRetained(NodeNumber node) const { return processes_[node]->progress.lacks_retained; }
  // Only `at` notices that the link has broken; nothing goes through it any more.
  void Lose(NodeNumber at, NodeNumber peer);
  bool Sees(NodeNumber at, NodeNumber peer) const { return sees_[at][peer]; }
  bool Lives(NodeNumber node) const { return Alive(First(node)); }
  // The coordinator takes what it was asked for; a node hears of its decisions so far.
  void Decide();
  void Hear(NodeNumber node);
  void SetMembers(NodeNumber node, const std::vector<NodeNumber>& members);
  void SetLease(NodeNumber node, bool held);
  // With NodeOptions::placement: a decision for all shards of a node; the row as the store has it.
  void Tell(NodeNumber node, const ClusterEvent& event);
  void Beat(NodeNumber node);  // as the shards do once a second
  void Place(const PlacedRow& placed) { placed_[placed.partition] = placed; }
  // Looks at each mail before it is delivered and may change it; false: it is lost.
  std::function<bool(ShardId from, ShardId to, Mail* mail)> on_mail;
  // What a shard has said cannot be right, and the product ends the link. By default it aborts.
  std::function<void(const std::string& why)> on_refusal;
  // As if `from` had sent it.
  void Bring(ShardId from, ShardId to, Mail mail);
  // The payload that the node retains under the topic.
  std::optional<std::string> Retains(NodeNumber node, const std::string& topic);
  // Where nodes' routes differ from what the owners of the routes have; when all is settled.
  std::vector<std::string> CompareRoutes() const;
  // What has to hold of its copies at every moment; empty: it does.
  std::string CheckCopies(session::PartitionId partition);
  // Those of every shard that runs; it aborts.
  void CheckInvariants() const;
  // What is said to be durable is lost all the same.
  void LieAboutDisk() {
    for (auto& store : stores_)
      store->lie();
  }

  Core& core(ShardId shard = 0) { return *cores_[shard]; }
  ShardStats& stats(ShardId shard = 0) { return *stats_[shard]; }
  JournalStore& store(ShardId shard) { return *stores_[shard]; }
  NodeNumber nodes() const { return options_.nodes; }
  session::PartitionId PartitionOf(std::string_view client_id) const {
    return shard::clients::PartitionOf(client_id, options_.partitions);
  }
  uint64_t Dropped(DropReason reason, ShardId shard = 0) {
    return stats(shard).messages_dropped[static_cast<size_t>(reason)].value();
  }
  session::Session* session(std::string_view client_id);
  storage::MemoryRetainedStore& retained(NodeNumber node = 0) { return *retained_[node]; }
  ScriptedAuthenticator& authenticator() { return authenticator_; }
  // Starts a trace on all shards; what each of them says is in traces(), together.
  void Trace(const std::string& client_id, const std::string& filter);
  trace::Book& traces() { return traces_; }
  ShardId shards() const { return static_cast<ShardId>(options_.shards * options_.nodes); }
  TimeMs now() const { return now_; }
  // How far the clock of the node's last process is ahead of now().
  TimeMs ClockAhead(NodeNumber node) const { return processes_[node]->clock_ahead_ms; }
  // The machine's clock is set: so far ahead of now().
  void SetWallClock(TimeMs ahead) { wall_ahead_ = ahead; }

 private:
  // What the shards of a node share, and lose with their process.
  struct Process {
    explicit Process(ShardId shards) : routes(shards), queues(shards), connector_queues(shards) {
      listeners.Add(nullptr);
    }

    NodeRoutes routes;
    NodeQueues queues;
    NodeQueues connector_queues;
    clients::Listeners listeners;
    NodeProgress progress;
    TimeMs clock_ahead_ms = 0;
  };
  struct Letter {
    Mail mail;
    size_t bytes = 0;  // on the wire; 0: it stays within its node
  };

  void Ask(session::PartitionId partition, const replication::Change& change) override;
  void SetRow(session::PartitionId partition, const replication::Row& row);
  TimeMs ClockOf(ShardId shard) const { return now_ + ClockAhead(NodeOf(shard)); }
  void TellTable();
  void Start();
  void Make(ShardId index, bool damaged = false);
  ShardOptions OptionsOf(ShardId index) const;
  Ports PortsOf(ShardId index);
  // Reads what its disk has; nobody else hears of it.
  void Load(NodeNumber node);
  Site SiteOf(NodeNumber node) const {
    return options_.sites.empty() ? Site() : options_.sites[node];
  }
  NodeNumber NodeOf(ShardId index) const { return index / options_.shards; }
  ShardId First(NodeNumber node) const { return static_cast<ShardId>(node * options_.shards); }
  ShardId IndexOf(ShardAddress address) const {
    return static_cast<ShardId>(First(address.node()) + address.shard());
  }
  ShardAddress AddressOf(ShardId index) const {
    return {NodeOf(index), static_cast<ShardId>(index % options_.shards)};
  }
  // By filter and destination, with its weight.
  using Routes = std::map<std::pair<std::string, routing::Destination>, uint32_t>;
  Routes RoutesOfSessions() const;
  bool Alive(ShardId index) const { return cores_[index] != nullptr; }
  bool Round();
  void Tick(ShardId shard);
  // Tells the shard that watches the link of its event, if it has one.
  void Poll(int id);
  bool MoveMail();
  bool DiskIsBusy() const;
  bool DeliverAll(ShardId from, ShardId to, size_t at_most);
  // What nodes say to each other goes through the bytes of the wire, and none of it may be refused.
  void Enqueue(ShardId from, ShardId to, Mail mail);
  void Hand(ShardId from, ShardId to, Mail mail);
  void LoseMail(ShardId from, ShardId to);
  // Takes the mail, and puts it on its way.
  void Post(ShardId from, ShardId to, std::vector<Mail>* mail);
  void OnRead(ShardAddress from, ShardAddress to, Mail mail);

  const NodeOptions options_;
  std::vector<std::unique_ptr<storage::MemoryRetainedStore>> retained_;  // by node
  std::vector<std::unique_ptr<SysTopics>> sys_;                          // by node
  std::vector<std::unique_ptr<Process>> processes_;                      // by node
  bool woken_ = false;                                                   // some shard by another
  Definitions definitions_{.limits = options_.limits,
                           .queues = options_.queues,
                           .streams = options_.streams,
                           .queue_rules = options_.queue_rules,
                           .topic_limits = options_.topic_limits,
                           .receipt_filters = options_.receipt_filters,
                           .presence = options_.presence};
  ScriptedAuthenticator authenticator_;
  const std::shared_ptr<SharedRates> total_ = std::make_shared<SharedRates>();
  NullLogger log_;
  trace::Book traces_;
  std::shared_ptr<const auth::AccessRules> rules_;
  TimeMs now_ = 1'000'000;
  TimeMs wall_ahead_ = 0;
  uint64_t random_ = 1;
  ClientSockets sockets_{shards()};
  std::vector<std::unique_ptr<ShardStats>> stats_;
  std::vector<std::unique_ptr<JournalStore>> stores_;
  std::vector<std::unique_ptr<Core>> cores_;
  std::vector<std::vector<std::deque<Letter>>> mail_;  // [from][to]
  std::vector<PlacedRow> placed_;                      // as the coordinator has them
  std::unique_ptr<StreamedLinks> streamed_;
  // Asked for, not decided.
  std::vector<std::pair<session::PartitionId, replication::Change>> changes_;
  std::vector<std::vector<PlacedRow>> decided_;  // by node: what it has not heard
  std::vector<std::vector<bool>> sees_;          // [at][peer]
  std::vector<replication::StoreId> disks_;      // by node
  std::vector<NodeNumber> deposed_;
  // Chain hashes of the frames that some node has applied; 0: not seen.
  std::map<session::PartitionId, std::vector<uint64_t>> histories_;
};

}  // namespace skein::shard
