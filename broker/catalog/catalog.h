// The catalog as the rest of a node sees it: bans, users and roles of the whole cluster.
//
// Purpose: gives out this node's table, says whether that is current (the gate), takes batches, and
// tells of changes. One shard does the work behind it (shard::CatalogKeeper); a test may play that
// part through the last section. Owner: cmd/; it outlives the shards. Thread: as the sections say.
// Limits: kMaxSubmissions batches and kMaxWaiters waiters; more are refused at once.
// docs/adr/0030 has the rules.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"
#include "broker/catalog/batch.h"
#include "broker/catalog/table.h"

namespace skein::catalog {

// The node's table was exchanged.
struct Update {
  const Table& before;
  const Table& after;
  // Any entry may differ, and the revision may be lower: it was loaded, or came from another node.
  bool replaced = false;
  std::span<const Write> writes;  // unless replaced: what differs
};

class Catalog {
 public:
  static constexpr size_t kMaxSubmissions = 64;
  static constexpr size_t kMaxWaiters = 100'000;
  // How long Await() waits.
  static constexpr TimeMs kAwaitMs = 2'000;

  Catalog();

  // --- before the shards start ---
  // For Outcome::silent_nodes; called on a shard's thread.
  void NameNodes(std::function<std::string(uint32_t number)> name) { name_ = std::move(name); }
  void AddKind(Kind kind, Validator validator) { validators_[kind] = std::move(validator); }
  // Called on a shard's thread after table() has changed, and before the change is confirmed to its
  // writer or the gate opens on it. It must not block or scan a large kind.
  void Watch(std::function<void(const Update&)> watcher) {
    watchers_.push_back(std::move(watcher));
  }

  // --- any thread ---
  // Takes a lock for the time of a few reference counts. Empty until the disk has been read.
  // Provisional changes show in it, with the revision 0.
  Table table() const;
  Revision revision() const { return revision_.load(std::memory_order_acquire); }

  // The gate: the table has every change that was confirmed as kApplied. Ask this first, and take
  // table() afterwards. It is closed from the start until the node has caught up, and while the
  // other nodes may go on without this one.
  bool IsCurrent() const;
  // The time of the shards; 0: none runs.
  TimeMs Now() const;

  // Calls `done` once: with true as soon as IsCurrent() and the table has `at_least`, with false
  // after kAwaitMs. At once on this thread, or later on a shard's.
  void Await(Revision at_least, std::function<void(bool)> done);

  // Calls `done` once, within about 6 s: at once on this thread, or later on a shard's. If the
  // outcome is committed(), this node's table has the batch, unless it is among the silent nodes.
  void Submit(Batch batch, std::function<void(Outcome)> done);
  // The same for a thread that may block; never a shard's.
  Outcome SubmitAndWait(Batch batch);

  // For metrics: the highest revision that this node has heard of.
  Revision newest_revision() const { return newest_.load(std::memory_order_relaxed); }

  // --- the keeper's thread ---
  struct Submission {
    Batch batch;
    std::function<void(Outcome)> done;
  };
  // Both are called on any thread until Detach(). wake: asked() has become true.
  void Attach(std::function<TimeMs()> clock, std::function<void()> wake);
  // Closes the gate, and answers everything that waits or comes later.
  void Detach();
  // There is something for TakeSubmissions(), which resets it, or for AnswerWaiters().
  const std::atomic<bool>& asked() const { return asked_; }
  std::string NameOfNode(uint32_t number) const { return name_(number); }
  const Validators& validators() const { return validators_; }
  void Publish(const Table& table, std::span<const Write> writes) { Set(table, false, writes); }
  void Replace(const Table& table) { Set(table, true, {}); }
  // IsCurrent() until this time of the clock; 0 closes the gate.
  void SetCurrentUntil(TimeMs until) { current_until_.store(until, std::memory_order_release); }
  void SetNewestRevision(Revision newest) { newest_.store(newest, std::memory_order_relaxed); }
  std::vector<Submission> TakeSubmissions();
  // Returns when the next waiter's time is over; kNever: none is left.
  TimeMs AnswerWaiters();

 private:
  struct Waiter {
    Revision at_least = 0;
    TimeMs until = 0;
    std::function<void(bool)> done;
  };

  void Set(const Table& table, bool replaced, std::span<const Write> writes);
  bool IsCurrentAt(Revision at_least) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  void Wake() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::function<std::string(uint32_t)> name_;
  Validators validators_;
  std::vector<std::function<void(const Update&)>> watchers_;
  std::atomic<bool> asked_{false};
  std::atomic<Revision> revision_{0};
  std::atomic<Revision> newest_{0};
  std::atomic<TimeMs> current_until_{0};
  mutable Mutex mutex_;
  std::function<TimeMs()> clock_ ABSL_GUARDED_BY(mutex_);  // empty: no keeper is attached
  std::function<void()> wake_ ABSL_GUARDED_BY(mutex_);
  Table table_ ABSL_GUARDED_BY(mutex_);
  std::vector<Submission> submissions_ ABSL_GUARDED_BY(mutex_);
  std::vector<Waiter> waiters_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::catalog
