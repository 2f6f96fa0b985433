#include "broker/connectors/io/threaded_channel.h"

#include <utility>

namespace skein::connectors {

ThreadedChannel::~ThreadedChannel() {
  target_->Cancel();
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void ThreadedChannel::Begin(Batch batch) {
  {
    const std::lock_guard lock(mutex_);
    batch_ = std::move(batch);
  }
  changed_.notify_one();
}

std::optional<std::vector<Result>> ThreadedChannel::TakeResults() {
  const std::lock_guard lock(mutex_);
  return std::exchange(results_, std::nullopt);
}

void ThreadedChannel::Run() {
  for (;; wake_()) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return stopping_ || !batch_.empty(); });
    if (stopping_) return;
    const Batch batch = std::exchange(batch_, {});
    lock.unlock();
    std::vector<Result> results = target_->Send(batch);
    lock.lock();
    results_ = std::move(results);
  }
}

}  // namespace skein::connectors
