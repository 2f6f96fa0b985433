// A cluster, its clients and everything that can go wrong, in one thread.
//
// Purpose: runs the real shards and membership cores of several nodes (Machines) under a seeded
// source of chance: what mail is delivered and when, which disk has written, who connects where,
// which node dies or is stopped, which link breaks or stays cut. Then lets everything settle and
// asks the books. The same seed gives the same run, to the byte. Thread: confined to the run.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/backlog.h"
#include "tests/sim/books.h"
#include "tests/sim/client.h"
#include "tests/sim/commands.h"
#include "tests/sim/history.h"
#include "tests/sim/machines.h"
#include "tests/sim/picture_watch.h"
#include "tests/sim/redefinitions.h"
#include "tests/sim/requests.h"
#include "tests/sim/rule_run.h"
#include "tests/sim/schedule_run.h"
#include "tests/sim/statuses.h"
#include "tests/sim/tenancy.h"
#include "tests/sim/work_queue.h"
#include "tests/sim/world_options.h"

namespace skein::sim {

class World {
 public:
  explicit World(const WorldOptions& options);

  // What was broken; nothing: all promises were kept.
  std::vector<std::string> Run();
  const Books& books() const { return books_; }
  const Commands& commands() const { return *commands_; }
  const Tenancy& tenancy() const { return *tenancy_; }
  const History& history() const { return *history_; }
  const Redefinitions& redefinitions() const { return *redefinitions_; }
  const RuleRun& rule() const { return *rule_; }
  const ScheduleRun& schedule() const { return *schedule_; }
  int faults() const { return faults_; }
  shard::NodeNumber nodes() const { return node_->nodes(); }
  const shard::StreamedLinks& streamed() const { return node_->streamed(); }

 private:
  void Step();
  void NoteExceptions();
  void CheckPictures();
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
  void JudgePresenceOfClients();
  bool Mutate(ShardId from, ShardId to, shard::Mail* mail);
  void MutateRecords();
  bool MutateAnswers(ShardId from, ShardId to, shard::Mail* mail);
  bool MutateClaims(ShardId from, ShardId to, shard::Mail* mail);
  bool MutateRetained(shard::Mail* mail);
  bool DelayWill(ShardId from, ShardId to, shard::Mail* mail);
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
  PictureWatch pictures_{&machines_, &books_};
  std::vector<std::unique_ptr<Client>> clients_;
  std::unique_ptr<Requests> requests_;            // null: there are none
  std::unique_ptr<Backlog> backlog_;              // the same
  std::unique_ptr<WorkQueue> work_queue_;         // the same
  std::unique_ptr<Commands> commands_;            // the same
  std::unique_ptr<Tenancy> tenancy_;              // the same
  std::unique_ptr<History> history_;              // the same
  std::unique_ptr<Statuses> statuses_;            // the same
  std::unique_ptr<Redefinitions> redefinitions_;  // the same
  std::unique_ptr<RuleRun> rule_;                 // the same
  std::unique_ptr<ScheduleRun> schedule_;         // the same
  std::vector<bool> stopping_;            // by node: it is started again as soon as it has ended
  std::map<ShardId, uint64_t> refusals_;  // as last counted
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
  struct DelayedMail {
    TimeMs until = 0;
    ShardId from = 0;
    ShardId to = 0;
    shard::Mail mail;
  };
  std::deque<DelayedMail> delayed_wills_;  // kGrantsBeforeWill
};

}  // namespace skein::sim
