// The cluster's state in memory.
//
// Purpose: StateStore for several coordinators of one process, and what can go wrong with one: it
// does not answer, it carries a change out and says nothing, and it does what it was asked long
// ago. Thread: any.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "cluster/coordinator/state_store.h"

namespace skein::cluster {

class MemoryState {
 public:
  absl::StatusOr<std::string> Read() {
    std::unique_lock lock(mutex_);
    thawed_.wait(lock, [this] { return !frozen_; });
    ++reads_;
    if (away_) return absl::UnavailableError("away");
    return text_;
  }
  absl::Status Swap(const std::string& seen, const std::string& text) {
    const std::lock_guard lock(mutex_);
    if (away_) return absl::UnavailableError("away");
    if (mute_ > 0) {
      --mute_;
      late_.emplace_back(seen, text);
      return absl::UnavailableError("no answer");
    }
    if (seen != text_) return absl::AbortedError("another one");
    text_ = text;
    return absl::OkStatus();
  }

  void SetAway(bool away) {
    const std::lock_guard lock(mutex_);
    away_ = away;
  }
  // Reads do not return.
  void SetFrozen(bool frozen) {
    const std::lock_guard lock(mutex_);
    frozen_ = frozen;
    thawed_.notify_all();
  }
  // So many changes get no answer, and wait.
  void Mute(int changes) {
    const std::lock_guard lock(mutex_);
    mute_ = changes;
  }
  // Carries out what waits. How much of it still fitted.
  int Release() {
    const std::lock_guard lock(mutex_);
    int made = 0;
    for (const auto& [seen, text] : std::exchange(late_, {})) {
      if (seen != text_) continue;
      text_ = text;
      ++made;
    }
    return made;
  }
  std::string text() {
    const std::lock_guard lock(mutex_);
    return text_;
  }
  int reads() {
    const std::lock_guard lock(mutex_);
    return reads_;
  }

 private:
  std::mutex mutex_;
  std::string text_;
  bool away_ = false;
  bool frozen_ = false;
  std::condition_variable thawed_;
  int mute_ = 0;
  int reads_ = 0;
  std::vector<std::pair<std::string, std::string>> late_;
};

class MemoryStore final : public StateStore {
 public:
  explicit MemoryStore(MemoryState* state) : state_(*state) {}
  absl::StatusOr<std::string> Read() override { return state_.Read(); }
  absl::Status Swap(const std::string& seen, const std::string& text) override {
    return state_.Swap(seen, text);
  }
  void Cancel() override {}

 private:
  MemoryState& state_;
};

}  // namespace skein::cluster
