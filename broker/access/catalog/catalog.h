// The catalog as the rest of a node sees it: bans, users and roles of the whole cluster.
//
// Purpose: provides this node's table, says whether the table is current, accepts batches, and
// notifies watchers of changes. One shard does the work behind this class (CatalogKeeper); a
// test may play that part through the last section. Owner: cmd/; it outlives the shards. Thread: as
// the sections say. Limits: kMaxSubmissions batches and kMaxWaiters waiters; more are refused at
// once. docs/adr/0030 has the rules.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/access/catalog/batch.h"
#include "broker/access/catalog/table.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"

namespace skein::catalog {

// Tells a watcher that the node has a new table.
struct Update {
  const Table& before;
  const Table& after;
  // The whole table was loaded from disk or came from another node. Any entry may differ, and the
  // revision may be lower.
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
  // Sets the function that names nodes in Outcome::silent_nodes. It is called on a shard's thread.
  void NameNodes(std::function<std::string(uint32_t number)> name) { name_ = std::move(name); }
  void AddKind(Kind kind, Validator validator) { validators_[kind] = std::move(validator); }
  // Adds a watcher, which is called on a shard's thread after table() has changed. The call comes
  // before the change is confirmed to its writer, and before the new table makes IsCurrent() true.
  // A watcher must not block or scan a kind with many entries.
  void Watch(std::function<void(const Update&)> watcher) {
    watchers_.push_back(std::move(watcher));
  }

  // --- any thread ---
  // Returns the node's table, which is empty until the disk has been read. Provisional changes
  // appear in it with revision 0. Holds a lock only to copy a few shared pointers.
  Table table() const;
  Revision revision() const { return revision_.load(std::memory_order_acquire); }

  // True if the table has every change that was confirmed as kApplied (docs/adr/0030: "the gate is
  // open"). Call this before table(). It is false from the start until the node has caught up, and
  // whenever the other nodes may confirm changes without this node.
  bool IsCurrent() const;
  // Returns the time by the shards' clock, or 0 if no shard runs.
  TimeMs Now() const;

  // Calls `done` once: with true as soon as IsCurrent() and the table has `at_least`, with false
  // after kAwaitMs. The call comes at once on this thread, or later on a shard's thread.
  void Await(Revision at_least, std::function<void(bool)> done);
  // The same for a thread that may block, which a shard's may not.
  bool WaitFor(Revision at_least);

  // Calls `done` once, within about 6 s: at once on this thread, or later on a shard's. If the
  // outcome is committed(), this node's table has the batch, unless this node is among the silent
  // nodes.
  void Submit(Batch batch, std::function<void(Outcome)> done);
  // Like Submit(), but blocks. Never call it on a shard's thread.
  Outcome SubmitAndWait(Batch batch);

  // For metrics: the highest revision that this node has heard of.
  Revision newest_revision() const { return newest_.load(std::memory_order_relaxed); }

  // --- the keeper's thread ---
  struct Submission {
    Batch batch;
    std::function<void(Outcome)> done;
  };
  // `clock` and `wake` may be called on any thread until Detach(). `wake` is called when asked()
  // has become true.
  void Attach(std::function<TimeMs()> clock, std::function<void()> wake);
  // Makes IsCurrent() false, and fails all pending and future calls of Await() and Submit().
  void Detach();
  // True if there is work for TakeSubmissions() or AnswerWaiters(). TakeSubmissions() resets the
  // flag.
  const std::atomic<bool>& asked() const { return asked_; }
  std::string NameOfNode(uint32_t number) const { return name_(number); }
  const Validators& validators() const { return validators_; }
  void Publish(const Table& table, std::span<const Write> writes) { Set(table, false, writes); }
  void Replace(const Table& table) { Set(table, true, {}); }
  // Makes IsCurrent() true until this time of the shards' clock. 0 makes it false at once.
  void SetCurrentUntil(TimeMs until) { current_until_.store(until, std::memory_order_release); }
  void SetNewestRevision(Revision newest) { newest_.store(newest, std::memory_order_relaxed); }
  std::vector<Submission> TakeSubmissions();
  // Returns the deadline of the next waiter, or kNever if no waiter is left.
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
