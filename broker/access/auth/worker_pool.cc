#include "broker/access/auth/worker_pool.h"

#include <optional>
#include <utility>

namespace skein::auth {

WorkerPool::WorkerPool(int threads, size_t max_queue) : jobs_(max_queue) {
  for (int i = 0; i < threads; ++i)
    threads_.emplace_back([this] { Run(); });
}

void WorkerPool::Post(Job job, const Turn& turn) {
  std::optional<Job> out;
  {
    const std::lock_guard lock(mutex_);
    if (stopping_) return;
    out = jobs_.Push(turn, std::move(job));
  }
  wake_.notify_one();
  if (!out.has_value()) return;
  refused_.fetch_add(1, std::memory_order_relaxed);
  if (out->refuse) out->refuse();
}

void WorkerPool::Run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return stopping_ || !jobs_.empty(); });
    if (stopping_) return;
    const std::optional<Job> job = jobs_.Pop();
    lock.unlock();
    job->run();
    lock.lock();
  }
}

void WorkerPool::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    jobs_.Clear();
  }
  wake_.notify_all();
  for (std::thread& thread : threads_)
    thread.join();
  threads_.clear();
}

}  // namespace skein::auth
