// What the store's threads tell a shard.
//
// Purpose: how far its records are, and the pages it asked for. Thread: the numbers are written by
// the committer, the pages by the reader, both read by the shard; wake() runs on either. Life: as
// long as the store; `wake` is set before the shard's first record and stays callable until the
// store has stopped.
#pragma once

#include <atomic>
#include <functional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/session/store.h"
#include "broker/shard/replication/logs.h"
#include "broker/shard/replication/payloads.h"

namespace skein::storage {

// Pages on their way to a shard. Put() comes before the shard is woken.
template <typename Page>
class PageBox {
 public:
  void Put(Page page) {
    MutexLock lock(mutex_);
    pages_.push_back(std::move(page));
    any_.store(true, std::memory_order_relaxed);
  }
  // Called often, so it takes no lock when there is nothing.
  void Take(std::vector<Page>* pages) {
    if (!any_.load(std::memory_order_relaxed)) return;
    MutexLock lock(mutex_);
    for (Page& page : pages_)
      pages->push_back(std::move(page));
    pages_.clear();
    any_.store(false, std::memory_order_relaxed);
  }

 private:
  std::atomic<bool> any_{false};
  Mutex mutex_;
  std::vector<Page> pages_ ABSL_GUARDED_BY(mutex_);
};

class ShardLink {
 public:
  // All records up to this one are durable; can be read from the state.
  session::Lsn durable() const { return durable_.load(std::memory_order_acquire); }
  session::Lsn applied() const { return applied_.load(std::memory_order_acquire); }
  // Never goes back.
  void set_durable(session::Lsn lsn) {
    session::Lsn known = durable_.load(std::memory_order_relaxed);
    while (known < lsn && !durable_.compare_exchange_weak(known, lsn, std::memory_order_release)) {
    }
  }
  void set_applied(session::Lsn lsn) { applied_.store(lsn, std::memory_order_release); }

  // Of a shard whose partitions other nodes have, too: all records up to this one are in complete
  // frames. It says so itself; before, nothing of it can be read.
  bool shared() const { return shared_.load(std::memory_order_acquire); }
  void share() { shared_.store(true, std::memory_order_release); }
  session::Lsn complete() const { return complete_.load(std::memory_order_acquire); }
  void set_complete(session::Lsn lsn) { complete_.store(lsn, std::memory_order_release); }

  void set_wake(std::function<void()> wake) { wake_ = std::move(wake); }
  void Wake() const {
    if (wake_) wake_();
  }

  PageBox<session::QueuePage> queue_pages;
  PageBox<session::SessionPage> session_pages;
  PageBox<session::EntryPage> entry_pages;
  PageBox<replication::Written> written;
  PageBox<replication::StatePart> state_parts;
  PageBox<replication::StoredFrames> frames;
  PageBox<replication::PayloadRead> payloads;

 private:
  alignas(64) std::atomic<session::Lsn> durable_{};
  std::atomic<session::Lsn> applied_{};
  std::atomic<session::Lsn> complete_{};
  std::atomic<bool> shared_{false};
  std::function<void()> wake_;
};

}  // namespace skein::storage
