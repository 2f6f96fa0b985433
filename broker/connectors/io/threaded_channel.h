// A Target with a thread that waits for it.
//
// Thread: the connector's; `wake` is called on the other one when there are results. Life cycle:
// the destructor cancels what is under way.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include "broker/connectors/target.h"

namespace skein::connectors {

class ThreadedChannel final : public Channel {
 public:
  // greets: calls Target::Greet() until that succeeds or the first batch comes.
  ThreadedChannel(std::unique_ptr<Target> target, std::function<void()> wake, bool greets = false)
      : target_(std::move(target)),
        wake_(std::move(wake)),
        greeting_(greets ? std::optional(Greeting()) : std::nullopt),
        thread_([this] { Run(); }) {}
  ~ThreadedChannel() override;

  void Begin(Batch batch) override;
  std::optional<std::vector<Result>> TakeResults() override;
  void Cancel() override { target_->Cancel(); }
  Result Trouble() const override { return target_->Trouble(); }
  std::optional<Greeting> greeting() const override;

 private:
  void Run();
  void Greet();

  const std::unique_ptr<Target> target_;
  const std::function<void()> wake_;
  mutable std::mutex mutex_;  // guards the next four
  std::optional<Greeting> greeting_;
  Batch batch_;
  std::optional<std::vector<Result>> results_;
  bool stopping_ = false;
  std::condition_variable changed_;
  std::thread thread_;
};

}  // namespace skein::connectors
