#include "broker/shard/queue_reader.h"

#include <utility>

#include "broker/base/check.h"

namespace skein::shard {

uint64_t QueueReader::Read(session::QueueRead request, Handler handler) {
  request.token = ++last_token_;
  handlers_[request.token] = std::move(handler);
  store_->ReadQueue(request);
  return request.token;
}

// Out of line, so that a turn without pages pays nothing for them.
[[gnu::noinline]] void QueueReader::CallHandlers() {
  for (session::QueuePage& page : pages_) {
    const auto handler = handlers_.extract(page.token);
    SKEIN_CHECK(!handler.empty()) << "the store sent a page that nobody waits for";
    handler.mapped()(&page);
  }
  pages_.clear();
}

}  // namespace skein::shard
