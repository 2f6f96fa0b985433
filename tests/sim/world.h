// A cluster, its clients and everything that can go wrong, in one thread.
//
// Purpose: runs the real shards and membership cores of several nodes (Machines) under a seeded
// source of chance: what mail is delivered and when, which disk has written, who connects where,
// which node dies or is stopped, which link breaks or stays cut. Then lets everything settle and
// asks the books. The same seed gives the same run, to the byte. Thread: confined to the run.
#pragma once

#include <functional>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/backlog.h"
#include "tests/sim/books.h"
#include "tests/sim/client.h"
#include "tests/sim/commands.h"
#include "tests/sim/machines.h"
#include "tests/sim/requests.h"
#include "tests/sim/tenancy.h"
#include "tests/sim/work_queue.h"

namespace skein::sim {

// How a broken protocol would behave: each takes away one thing that a promise rests on. Kept to
// show that the books find it.
enum class Mutation : uint8_t {
  kNone,
  kAnswersBeforeDisk,   // acknowledged before it is durable
  kSubackWithoutWait,   // peers say that they know a route, and do not
  kLosesForwards,       // a message for a peer is lost now and then
  kAnswersForPeers,     // ... and the publisher is told that it arrived
  kDoublesForwards,     // a message is forwarded twice
  kReordersForwards,    // two messages for a peer change places
  kLosesDurableRoutes,  // peers are not told of an offline session's filter
  kForgetsUnserved,     // what a partition that moves did not take is not sent again
  kAnswersForCopies,    // a frame for a copy is lost, and the owner is told that it arrived
  kCopiesWithoutState,  // a copy is made without what the log began with
  kLosesRetained,       // peers do not hear of a retained message
  kForgetsRemovals,     // peers do not hear that a retained message was removed
  kGhostRoutes,         // routes are never withdrawn
  kForgetsClaims,       // the owner of a client id does not hear who has it
  kReleasesEarly,       // ... takes a connection for ended that its edge still serves
  kWillByBoth,          // the edge publishes a will, too
  kTwoOwners,           // a node does not hear that a partition has moved
  kSkipsMissedFrames,   // a copy that catches up is taken in without the frames that it has missed
  kWillDoneEarly,       // a will is recorded as done before its subscribers have it
  kTakenIsDelivered,    // the next owner takes a QoS 2 message that was only taken for delivered
  kRetainedOnOneDisk,   // a retained message is acknowledged before other nodes have stored it
  kReceiptsInMemory,    // a receipt is not stored with the end of its message
  kRepeatsCommands,     // a command that is forwarded again is not recognized
  kForgetsTenant,       // a relayed login arrives without its tenant
  // These two run with a route stream and without faults.
  kIgnoresMarkers,  // mail does not wait for the routes before it
  kAnyShardFirst,   // a publish for another shard leaves before the routes of its turn
};
inline constexpr int kMutations = static_cast<int>(Mutation::kAnyShardFirst);
const char* NameOf(Mutation mutation);

struct WorldOptions {
  uint64_t seed = 1;
  shard::NodeNumber nodes = 0;  // 0: 2, 3 or 5, by the seed
  int steps = 600;
  int clients = 6;
  bool faults = true;
  uint64_t calm = 25;     // steps from one attempt at a fault to the next, on average
  bool presence = false;  // its events are published, and judged
  bool receipts = false;  // Commands are sent, and judged
  bool leavers = false;   // clients publish many QoS 2 jobs, and often leave their shared group
  bool tenants = false;   // Tenancy runs beside the other clients
  // Routes and mail overtake each other between nodes; without faults, Requests are judged. Else
  // routes are mail, and each pair of shards has its own pace.
  bool route_stream = false;
  bool payloads = false;  // copies have to fetch large payloads before they store a frame
  Mutation mutation = Mutation::kNone;
  bool trace = false;  // tell what happens on stdout
};

class World {
 public:
  explicit World(const WorldOptions& options);

  // What was broken; nothing: all promises were kept.
  std::vector<std::string> Run();
  const Books& books() const { return books_; }
  const Commands& commands() const { return *commands_; }
  const Tenancy& tenancy() const { return *tenancy_; }
  int faults() const { return faults_; }
  shard::NodeNumber nodes() const { return node_->nodes(); }
  const shard::StreamedLinks& streamed() const { return node_->streamed(); }

 private:
  void Step();
  void NoteOutbox();
  void ClientActs();
  void ConnectSomewhere(Client* client);
  void Traffic();
  void CarryBetweenNodes();
  void Fault();
  void HurtNetwork(shard::NodeNumber node);
  void OnDeath(shard::NodeNumber node);
  void Heal(shard::NodeNumber node);
  void Settle();
  void Rest(int ticks);
  void Judge();
  bool Mutate(ShardId from, ShardId to, shard::Mail* mail);
  void MutateRecords();
  bool MutateAnswers(ShardId from, ShardId to, shard::Mail* mail);
  bool MutateClaims(ShardId from, ShardId to, shard::Mail* mail);
  shard::CopyAnswer AnswerFor(ShardId to, const shard::CopiedFrame& copied) const;

  uint64_t Chance(uint64_t below) { return random_() % below; }
  bool OneIn(uint64_t n) { return Chance(n) == 0; }
  void Say(const std::string& text) const;
  void TellMail(ShardId from, ShardId to, const shard::Mail& mail) const;
  void CountFault(const std::string& what);

  const WorldOptions options_;
  std::mt19937_64 random_;
  Machines machines_;
  shard::Node* const node_ = &machines_.node();
  Books books_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::unique_ptr<Requests> requests_;     // null: there are none
  std::unique_ptr<Backlog> backlog_;       // the same
  std::unique_ptr<WorkQueue> work_queue_;  // the same
  std::unique_ptr<Commands> commands_;     // the same
  std::unique_ptr<Tenancy> tenancy_;       // the same
  std::vector<bool> stopping_;             // by node: it is started again as soon as it has ended
  Event last_fault_ = 0;
  int faults_ = 0;
  // Mail that is late during a takeover, from the session's owner to the old connection's edge.
  struct {
    int from = 0;
    int to = 0;
    int steps = 0;
  } lag_;
  std::unique_ptr<shard::Mail> kept_back_;  // kReordersForwards
  std::pair<ShardId, ShardId> kept_back_from_;
};

}  // namespace skein::sim
