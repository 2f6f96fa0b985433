// Three nodes that keep one partition, and everything that can go wrong between them.
//
// Purpose: real Replicas on modelled disks, links and a modelled cluster state, as one value that
// can be copied: so that a test can try all that may happen next. Nothing has a clock: whoever may
// do something may do it at any time. A frame that was sent can arrive at any time, late, twice, or
// never; a change of the row that was asked for can be made at any time, also when who asked has
// died. A crash loses what was not synced, and may take the applied position back to a checkpoint.
// A snapshot replaces a log in two steps; an owner keeps no frame before the last complete one.
// After each step it is checked: all that was acknowledged is on the disk of everybody in sync,
// there is one acknowledged history, and nobody has applied anything else. Thread: a value.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/shard/replication/replica.h"

namespace skein::replication {

// How a user of Replica would break the protocol. Kept to show that the model finds it.
enum class Bug : uint8_t {
  kNone,
  kAnswersBeforeSync,    // a copy answers what is not on its disk
  kAcknowledgesAlone,    // an owner does not wait for its copies
  kForgetsEpoch,         // what a copy has to keep is not kept
  kKeepsAfterApplying,   // ... or only with its next answer
  kActsBeforeKeeping,    // a new owner sends frames before that is on its disk
  kForgetsLife,          // an owner that is started uses the same life again
  kForgetsDoubt,         // an owner forgets whom it was taking in
  kTrustsItsLog,         // a start applies all that its log has
  kDropsFirst,           // a copy does not count any more when its removal is asked for
  kKeepsLostPlace,       // an empty disk is taken for the one before
  kTakesWithoutCompare,  // a change is made whatever the row is by now
  kOverwritesInSync,     // a snapshot replaces the log of a copy that counts
  kKeepsOldAnswers,      // what a learner answered before its snapshot still holds
  kDiscardsTooEarly,     // a copy that the row does not name is deleted while it is being added
};

struct Bounds {
  int records = 2;
  int epochs = 3;
  int crashes = 1;
  int disks = 1;
  int requests = 1;
  int wipes = 0;  // snapshots that begin, and copies that are discarded
};

class ClusterModel {
 public:
  static constexpr int kNodes = 3;

  ClusterModel(const Bounds& bounds, Bug bug);

  // Calls visit with the state after each step that is possible now, and with what that was.
  using Visit = std::function<void(ClusterModel next, const std::string& step)>;
  void ForEachStep(const Visit& visit) const;

  // Empty: all promises are kept.
  const std::string& broken() const { return broken_; }
  // Everything comes right when the faults end; one node never comes back (kNodes: all do).
  bool Heals(int dead) const;

  template <typename H>
  friend H AbslHashValue(H hash, const ClusterModel& model) {
    hash = H::combine(std::move(hash), model.row_, model.requests_, model.acknowledged_,
                      model.next_record_, model.crashes_, model.disks_, model.wipes_, model.since_);
    for (const Node& node : model.nodes_) {
      hash = H::combine(std::move(hash), node.up.has_value(), node.store, node.kept, node.log,
                        node.disk, node.applied, node.base, node.learning);
      if (node.up) hash = H::combine(std::move(hash), *node.up);
    }
    for (const Reign& reign : model.reigns_) {
      hash = H::combine(std::move(hash), reign.owner, reign.epoch, reign.life, reign.log,
                        reign.complete, reign.answers);
    }
    return hash;
  }

 private:
  // A frame as a log has it: its record, and what it says is complete.
  struct Entry {
    uint8_t record = 0;
    uint8_t complete = 0;
    template <typename H>
    friend H AbslHashValue(H hash, const Entry& entry) {
      return H::combine(std::move(hash), entry.record, entry.complete);
    }
  };
  using Log = std::vector<Entry>;
  struct Node {
    std::optional<Replica> up;
    StoreId store = 1;
    Kept kept;
    Log log;   // what the process has written
    Log disk;  // what a crash leaves
    uint64_t applied = 0;
    uint64_t base = 0;  // so much came as a snapshot: no start replays it
    bool learning = false;
  };
  // What an owner has sent in one life, and what it can hear of each node.
  struct Reign {
    uint8_t owner = 0;
    uint64_t epoch = 0;
    uint32_t life = 0;
    Log log;
    uint64_t complete = 0;
    std::map<std::pair<Copy, uint64_t>, uint64_t> answers;  // by copy and epoch
  };

  static uint64_t ChainOf(const Log& log, size_t size);
  static size_t Common(const Log& a, const Log& b);
  Copy SelfOf(int at) const { return {static_cast<NodeNumber>(at), nodes_[at].store}; }
  // The present life of the owner at that node; null: it is none.
  Reign* ReignOf(int at);

  bool Record(int at);
  bool Deliver(int at, size_t reign, size_t sequence);
  bool Sync(int at);
  bool Hear(int at, size_t reign, size_t answer);
  bool ReadRow(int at);
  bool Ask(int at, const std::optional<Change>& change);
  bool AskToAdd(int at, const Copy& copy);
  bool Make(size_t request);
  bool Crash(int at, bool back);
  bool Start(int at);
  bool LoseDisk(int at);
  bool BeginSnapshot(int at, int to);
  bool EndSnapshot(int at, int to);
  bool Discard(int at);
  // The log and the state are that of these frames from now on.
  void Replace(int at, Log log);

  // What is on its disk before an owner acts.
  void KeepNow(int at);
  void NoteReign(int at);
  void Answer(int at);
  void PretendAnswer(int at, const Copy& copy);
  void Tidy();
  void ExchangeAll();
  void Decide(int dead);
  // Everybody acknowledges and applies as soon as it may.
  void Proceed();
  void Check();
  bool AllRight() const;

  Bounds bounds_;
  Bug bug_;
  Row row_;
  std::vector<Node> nodes_;
  std::vector<Reign> reigns_;
  std::vector<Change> requests_;
  Log acknowledged_;
  int next_record_ = 1;
  int crashes_ = 0;
  int disks_ = 0;
  int wipes_ = 0;
  uint64_t since_ = 1;  // the epoch in which the row got its owner
  std::string broken_;
};

}  // namespace skein::replication
