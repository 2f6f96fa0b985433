#include "cmd/skeinmq-bench/demo_scenario.h"

#include <algorithm>
#include <cmath>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "cmd/skeinmq-bench/clock.h"
#include "cmd/skeinmq-bench/devices/client_pool.h"

namespace skein::bench::demo {
namespace {

using devices::PooledClient;
using devices::Task;

// Sensors and workers count from 1.
constexpr uint32_t kSensors = 50;
constexpr uint32_t kWorkers = 2;
constexpr uint32_t kHotSensor = 3;
constexpr uint32_t kSensorWithBrokenJson = 7;
constexpr uint32_t kSensorWithWrongTopic = 13;
constexpr uint32_t kFirstSleepingSensor = 41;

// The sensors take turns. In a round, which lasts about a second, each has one turn.
constexpr uint64_t kTurnNanos = kNanosPerSecond / kSensors;
constexpr uint64_t kRoundsPerJob = 10;
constexpr uint64_t kRoundsPerCommand = 15;
constexpr uint64_t kRoundsPerSleep = 40;  // and as many awake

constexpr size_t kMaxUnanswered = 8;  // of one client; more messages are skipped
constexpr uint32_t kSessionExpirySeconds = 3600;

std::string TopicOf(uint32_t sensor, const char* subject) {
  return absl::StrCat("fleet/sensor-", sensor, "/", subject);
}

Publication ReadingOf(uint32_t sensor, uint64_t round) {
  const double wave = std::sin(static_cast<double>(round + sensor) / 5);
  const double celsius = sensor == kHotSensor ? 78 + 7 * wave : 21.5 + 2 * wave;
  const std::string json = absl::StrFormat(R"({"temperature": %.1f})", celsius);
  if (sensor == kSensorWithBrokenJson)
    return {.topic = TopicOf(sensor, "telemetry"), .text = R"({"temperature": nan})"};
  if (sensor == kSensorWithWrongTopic) return {.topic = TopicOf(sensor, "data"), .text = json};
  // The demo's rule answers each retained normal reading with an empty alarm.
  return {.topic = TopicOf(sensor, "telemetry"), .retain = sensor == kHotSensor, .text = json};
}

bool IsAsleep(uint32_t sensor, uint64_t round) {
  if (sensor < kFirstSleepingSensor) return false;
  const uint64_t head_start = uint64_t{sensor - kFirstSleepingSensor} * 3;
  return (round + head_start) / kRoundsPerSleep % 2 == 1;
}

class ExampleFleet : private devices::PoolHandler {
 public:
  explicit ExampleFleet(const Options& options)
      : options_(options), pool_(options, TlsContext(), *this) {}

  [[noreturn]] void Run() {
    PooledClient& backend = pool_.Start(Task::kBackend, 1);
    for (uint32_t worker = 1; worker <= kWorkers; ++worker)
      pool_.Start(Task::kWorker, worker);
    for (uint64_t round = 0;; ++round) {
      for (uint32_t sensor = 1; sensor <= kSensors; ++sensor) {
        if (round > 0 && (round + sensor) % kRoundsPerCommand == 0)
          Publish(backend, {.topic = TopicOf(sensor, "commands"), .text = "reboot"});
        PlaySensor(sensor, round);
        WaitForNextTurn();
      }
      PrintNewProblems();
    }
  }

 private:
  void PlaySensor(uint32_t sensor, uint64_t round) {
    PooledClient*& client = sensors_[sensor];
    if (IsAsleep(sensor, round)) {
      if (client != nullptr && client->ready()) pool_.Leave(*std::exchange(client, nullptr));
      return;
    }
    if (client == nullptr) client = &pool_.Start(Task::kDevice, sensor);
    Publish(*client, ReadingOf(sensor, round));
    if ((round + sensor) % kRoundsPerJob == 0)
      Publish(*client, {.topic = TopicOf(sensor, "job"), .text = "calibrate"});
  }

  void Publish(PooledClient& client, Publication message) {
    if (client.ready() && client.unanswered.size() < kMaxUnanswered)
      pool_.Publish(client, std::move(message));
  }

  // Turns that were missed, for example while the process was stopped, are not made up for.
  void WaitForNextTurn() {
    next_turn_ns_ = std::max(next_turn_ns_ + kTurnNanos, NowNanos());
    while (NowNanos() < next_turn_ns_)
      pool_.Turn();
  }

  void PrintNewProblems() {
    for (const auto& [cause, count] : pool_.problems()) {
      if (printed_.insert(cause).second) std::cerr << "A simulated client got: " << cause << "\n";
    }
  }

  Login LoginOf(const PooledClient& client) override {
    Login login{.password = options_.password, .keep_alive_s = options_.keep_alive};
    if (client.task == Task::kDevice) {
      login.client_id = absl::StrCat("sensor-", client.number);
    } else {
      login.client_id =
          absl::StrCat(client.task == Task::kWorker ? "worker-" : "backend-", client.number);
      login.username = "backend";
    }
    login.clean = client.task == Task::kWorker;
    if (!login.clean) login.session_expiry_s = kSessionExpirySeconds;
    return login;
  }

  std::vector<std::string> OnAccepted(PooledClient& client, bool /*session_present*/) override {
    if (client.task == Task::kDevice) return {TopicOf(client.number, "commands")};
    if (client.task == Task::kWorker) return {"$share/jobs/fleet/+/job"};
    return {"fleet/+/telemetry", "alarms/#"};
  }

  void OnReady(PooledClient& /*client*/) override {}
  void OnAnswered(PooledClient& /*client*/, const Stamp& /*stamp*/, bool /*accepted*/) override {}
  void OnDelivery(PooledClient& /*client*/, const Delivery& /*delivery*/) override {}
  void OnInterrupted(PooledClient& /*client*/) override {}

  const Options& options_;
  devices::ClientPool pool_;
  std::map<uint32_t, PooledClient*> sensors_;  // null while a sensor sleeps
  std::set<std::string> printed_;
  uint64_t next_turn_ns_ = 0;
};

}  // namespace

void Run(const Options& options) {
  ExampleFleet(options).Run();
}

}  // namespace skein::bench::demo
