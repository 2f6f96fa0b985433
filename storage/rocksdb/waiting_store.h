// A session store for a thread that has nothing else to do.
//
// Purpose: reads and ends sessions before the broker starts; each call waits for the disk. Thread:
// confined. Life: it takes the place of shard 0, so no broker can use the same Store afterwards.
#pragma once

#include <memory>
#include <semaphore>
#include <span>
#include <utility>
#include <vector>

#include "storage/rocksdb/store.h"

namespace skein::storage {

class WaitingStore {
 public:
  explicit WaitingStore(Store* store)
      : store_(store->MakeSessionStore(0, [woken = woken_] { woken->release(); })) {}

  session::SessionPage Sessions(session::PartitionId partition, uint64_t from) {
    store_->ReadSessions({partition, from, kReadAtOnce});
    std::vector<session::SessionPage> pages;
    for (store_->TakeSessions(&pages); pages.empty(); store_->TakeSessions(&pages))
      woken_->acquire();
    return std::move(pages.front());
  }

  session::QueuePage Queue(const session::SessionKey& key, uint64_t from, uint64_t max_bytes) {
    store_->ReadQueue({key, 0, from, kReadAtOnce, max_bytes});
    std::vector<session::QueuePage> pages;
    for (store_->TakePages(&pages); pages.empty(); store_->TakePages(&pages))
      woken_->acquire();
    return std::move(pages.front());
  }

  // Ends the sessions in one commit, so a crash ends either all of them or none.
  void End(std::span<const session::SessionKey> sessions) {
    session::Lsn last = {};
    for (const session::SessionKey& key : sessions)
      last = store_->Append(key, session::Ended{});
    store_->Commit();
    while (store_->durable() < last)
      woken_->acquire();
  }

 private:
  static constexpr uint32_t kReadAtOnce = 4'096;

  const std::shared_ptr<std::counting_semaphore<>> woken_ =
      std::make_shared<std::counting_semaphore<>>(0);
  const std::unique_ptr<session::SessionStore> store_;
};

}  // namespace skein::storage
