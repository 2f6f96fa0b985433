#include "broker/connectors/io/threaded_channel.h"

#include <algorithm>
#include <chrono>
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

std::optional<Greeting> ThreadedChannel::greeting() const {
  const std::lock_guard lock(mutex_);
  return greeting_;
}

void ThreadedChannel::Greet() {
  constexpr std::chrono::milliseconds kFirstPause(250), kLongestPause(5'000);
  for (auto pause = kFirstPause;; pause = std::min(2 * pause, kLongestPause)) {
    const Result result = target_->Greet();
    std::unique_lock lock(mutex_);
    greeting_ = Greeting{false, result};
    if (result.ok() ||
        changed_.wait_for(lock, pause, [this] { return stopping_ || !batch_.empty(); }))
      return;
  }
}

void ThreadedChannel::Run() {
  if (greeting()) Greet();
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
