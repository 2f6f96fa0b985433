// A StateStore whose caller goes on working while it waits.
//
// Purpose: a call to a store that hangs takes many seconds, in which a node must go on renewing its
// lease and following its peers. Each call runs on a thread of its own; the calling thread runs
// `meanwhile` until it returns. Thread: as StateStore.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "cluster/coordinator/state_store.h"

namespace skein::cluster {

class PatientStore final : public StateStore {
 public:
  using Meanwhile = std::function<void(std::chrono::milliseconds waited)>;
  static constexpr std::chrono::milliseconds kEvery{100};

  // meanwhile: must not call the store.
  PatientStore(std::unique_ptr<StateStore> store, Meanwhile meanwhile)
      : store_(std::move(store)), meanwhile_(std::move(meanwhile)) {}

  absl::StatusOr<std::string> Read() override {
    return Await([this] { return store_->Read(); });
  }
  // Copies the arguments: `meanwhile` may change what the arguments refer to.
  absl::Status Swap(const std::string& seen, const std::string& text) override {
    return Await([this, seen, text] { return store_->Swap(seen, text); });
  }
  absl::StatusOr<State1Keys> ReadState1() override { return store_->ReadState1(); }
  absl::Status ReplaceState1(const State1Keys& seen, const std::string& text) override {
    return store_->ReplaceState1(seen, text);
  }
  void Cancel() override { store_->Cancel(); }

 private:
  template <class Call>
  auto Await(Call call) -> decltype(call()) {
    auto answer = std::async(std::launch::async, std::move(call));
    for (auto waited = kEvery; answer.wait_for(kEvery) != std::future_status::ready;
         waited += kEvery)
      meanwhile_(waited);
    return answer.get();
  }

  const std::unique_ptr<StateStore> store_;
  const Meanwhile meanwhile_;
};

}  // namespace skein::cluster
