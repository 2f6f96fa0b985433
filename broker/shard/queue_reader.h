// Reads pages of stored queues for all parts of a shard.
//
// Purpose: asks the store for a page, and hands the page to the part that asked for it. Thread:
// confined to the shard. Limits: none here; each part bounds its own reads. The queue may change or
// end while its page is read, so a handler has to look its subject up again.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/session/store.h"

namespace skein::shard {

class QueueReader {
 public:
  using Handler = std::function<void(session::QueuePage* page)>;

  explicit QueueReader(session::SessionStore* store) : store_(store) {}

  // Sets the request's token, and returns it; it is never 0. A later Deliver() calls the handler.
  uint64_t Read(session::QueueRead request, Handler handler);

  // Calls the handlers of the pages that have arrived. Returns true if there were any.
  bool Deliver() {
    store_->TakePages(&pages_);
    if (pages_.empty()) return false;
    CallHandlers();
    return true;
  }

 private:
  void CallHandlers();

  session::SessionStore* const store_;
  uint64_t last_token_ = 0;
  absl::flat_hash_map<uint64_t, Handler> handlers_;  // by token
  std::vector<session::QueuePage> pages_;
};

}  // namespace skein::shard
