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
  ThreadedChannel(std::unique_ptr<Target> target, std::function<void()> wake)
      : target_(std::move(target)), wake_(std::move(wake)), thread_([this] { Run(); }) {}
  ~ThreadedChannel() override;

  void Begin(Batch batch) override;
  std::optional<std::vector<Result>> TakeResults() override;
  void Cancel() override { target_->Cancel(); }
  Result Trouble() const override { return target_->Trouble(); }

 private:
  void Run();

  const std::unique_ptr<Target> target_;
  const std::function<void()> wake_;
  std::mutex mutex_;  // guards the next three
  Batch batch_;
  std::optional<std::vector<Result>> results_;
  bool stopping_ = false;
  std::condition_variable changed_;
  std::thread thread_;
};

}  // namespace skein::connectors
