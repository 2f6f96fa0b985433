#include "cluster/coordinator/state_saver.h"

#include <utility>

namespace skein::cluster {

StateSaver::~StateSaver() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void StateSaver::Save(const NodeFile& file) {
  std::unique_lock lock(mutex_);
  next_ = file;
  changed_.notify_all();
  const Clock::time_point until = (writing_ ? began_ : Clock::now()) + kPatience;
  changed_.wait_until(lock, until, [this] { return !next_ && !writing_; });
}

void StateSaver::Probe(const NodeFile& file) {
  const std::lock_guard lock(mutex_);
  if (writing_ || Clock::now() - began_ < std::chrono::seconds(1)) return;
  next_ = file;
  changed_.notify_all();
}

DiskHealth StateSaver::Health() const {
  const std::lock_guard lock(mutex_);
  const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - began_);
  return {writing_ ? age.count() : 0, failed_};
}

void StateSaver::Run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return next_ || stopping_; });
    if (!next_) return;
    const NodeFile file = *std::exchange(next_, std::nullopt);
    writing_ = true;
    began_ = Clock::now();
    lock.unlock();
    const absl::Status saved = file.Save();
    lock.lock();
    if (!saved.ok() && !failed_)
      log_.Log(LogLevel::kError, "coordinator.not_saved", {{"error", saved}});
    failed_ = !saved.ok();
    writing_ = false;
    changed_.notify_all();
  }
}

}  // namespace skein::cluster
