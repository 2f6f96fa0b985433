#include "cluster/link/route_service.h"

#include <grpcpp/alarm.h>

#include <algorithm>
#include <map>
#include <thread>
#include <utility>
#include <vector>

#include "broker/base/mutex.h"
#include "cluster/link/grpc_parts.h"
#include "cluster/link/route_call.h"

namespace skein::cluster {
namespace {

// What other threads ask of the service's thread. Queues may keep it beyond the service's life.
class RouteRequests {
 public:
  enum class Phase : uint8_t { kRunning, kEnding, kServerGone };
  struct Contents {
    std::vector<std::unique_ptr<OpenRouteLink>> opened;
    Phase phase = Phase::kRunning;
  };

  explicit RouteRequests(grpc::CompletionQueue* queue) : queue_(queue) {}

  // Makes the queue return this object as a tag.
  void Wake() {
    const MutexLock lock(mutex_);
    SetAlarm();
  }
  // False: the service ends.
  bool Open(std::unique_ptr<OpenRouteLink> link) {
    const MutexLock lock(mutex_);
    if (contents_.phase != Phase::kRunning) return false;
    contents_.opened.push_back(std::move(link));
    SetAlarm();
    return true;
  }
  void Enter(Phase phase) {
    const MutexLock lock(mutex_);
    contents_.phase = std::max(contents_.phase, phase);
    SetAlarm();
  }

  // woken: the queue has returned the tag. Once that happens in the phase kServerGone, no alarm is
  // set again.
  Contents Take(bool woken) {
    const MutexLock lock(mutex_);
    if (woken && contents_.phase != Phase::kServerGone) alarm_set_ = false;
    return {std::exchange(contents_.opened, {}), contents_.phase};
  }

 private:
  void SetAlarm() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (!std::exchange(alarm_set_, true)) alarm_.Set(queue_, gpr_time_0(GPR_CLOCK_MONOTONIC), this);
  }

  grpc::CompletionQueue* const queue_;
  Mutex mutex_;
  Contents contents_ ABSL_GUARDED_BY(mutex_);
  grpc::Alarm alarm_ ABSL_GUARDED_BY(mutex_);
  bool alarm_set_ ABSL_GUARDED_BY(mutex_) = false;
};

class RouteThread final : public RouteService {
 public:
  RouteThread(PeerService* service, grpc::ServerCompletionQueue* queue, Credentials credentials)
      : service_(service),
        queue_(queue),
        credentials_(std::move(credentials)),
        requests_(std::make_shared<RouteRequests>(queue)),
        thread_([this] { Run(); }) {}

  std::shared_ptr<RouteQueues> Open(RouteLink link) override {
    auto queues = std::make_shared<RouteQueues>(
        static_cast<ShardId>(link.hello.shards()), link.peer_shards,
        RouteQueues::Hooks{[requests = requests_] { requests->Wake(); }, link.wake_reader});
    if (!requests_->Open(std::make_unique<OpenRouteLink>(OpenRouteLink{std::move(link), queues})))
      queues->Close();
    return queues;
  }
  void EndStreams() override { requests_->Enter(Phase::kEnding); }
  void Join() override {
    requests_->Enter(Phase::kServerGone);
    if (thread_.joinable()) thread_.join();
  }

 private:
  using Phase = RouteRequests::Phase;

  void Run() {
    AwaitCaller();
    void* tag = nullptr;
    bool ok = false;
    bool server_gone = false;
    while (!(server_gone && calls_.empty()) && queue_->Next(&tag, &ok)) {
      if (tag == requests_.get()) {
        server_gone = OnWoken();
      } else {
        auto* const operation = static_cast<RouteCall::Operation*>(tag);
        operation->call->OnCompleted(operation, ok);
      }
      std::erase_if(calls_, [](const auto& call) { return call->done(); });
    }
    queue_->Shutdown();
    while (queue_->Next(&tag, &ok)) {
    }
  }

  // True: the server has shut down.
  bool OnWoken() {
    const Phase phase = TakeRequests(true);
    const bool ending = phase != Phase::kRunning;
    for (const auto& [key, link] : expected_) {
      if (ending) link->queues->Close();
    }
    std::erase_if(expected_, [](const auto& entry) { return entry.second->queues->closed(); });
    for (const auto& call : calls_) {
      if (ending && call->link() != nullptr) call->link()->queues->Close();
      call->Pump();
    }
    return phase == Phase::kServerGone;
  }

  Phase TakeRequests(bool woken) {
    RouteRequests::Contents contents = requests_->Take(woken);
    for (std::unique_ptr<OpenRouteLink>& link : contents.opened) {
      if (link->is.address.empty()) {
        const std::string key = link->is.hello.key();
        expected_[key] = std::move(link);
      } else {
        calls_.push_back(
            std::make_unique<OutgoingRouteCall>(std::move(link), credentials_, queue_));
      }
    }
    return contents.phase;
  }

  void AwaitCaller() {
    calls_.push_back(std::make_unique<IncomingRouteCall>(
        service_, queue_, [this](const grpc::ServerContext& caller) { return Admit(caller); }));
  }

  // A key is good for one stream, of the node that it was given to.
  std::unique_ptr<OpenRouteLink> Admit(const grpc::ServerContext& caller) {
    // The call may have overtaken the alarm for its link.
    if (TakeRequests(false) != Phase::kRunning) return nullptr;
    AwaitCaller();
    const v1::Hello hello = HelloOf(caller);
    const auto found = expected_.find(hello.key());
    if (found == expected_.end() || found->second->is.peer != hello.node()) return nullptr;
    if (credentials_.has_certificate()) {
      const std::vector<std::string> names = NamesOf(caller);
      if (std::find(names.begin(), names.end(), hello.node()) == names.end()) return nullptr;
    }
    return std::move(expected_.extract(found).mapped());
  }

  PeerService* const service_;
  grpc::ServerCompletionQueue* const queue_;
  const Credentials credentials_;
  const std::shared_ptr<RouteRequests> requests_;
  // Only thread_ uses these.
  std::map<std::string, std::unique_ptr<OpenRouteLink>> expected_;  // by key
  std::vector<std::unique_ptr<RouteCall>> calls_;
  std::thread thread_;  // the last: it uses all of the above
};

}  // namespace

std::unique_ptr<RouteService> RunRoutes(PeerService* service, grpc::ServerCompletionQueue* queue,
                                        Credentials credentials) {
  return std::make_unique<RouteThread>(service, queue, std::move(credentials));
}

}  // namespace skein::cluster
