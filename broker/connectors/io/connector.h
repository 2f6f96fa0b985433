// One configured connector, with its thread.
//
// Purpose: runs a Worker while this node serves the partition of the connector's sessions, so the
// partition table is the election. When a connection to the broker ends, everything begins anew.
// Thread: the public functions on any. Limits: one order waits at a time.
#pragma once

#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <thread>

#include "broker/base/log.h"
#include "broker/base/mutex.h"
#include "broker/connectors/control.h"
#include "broker/connectors/dead_letters.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/republisher.h"
#include "broker/net/event_loop.h"

namespace skein::connectors {

// The port to the broker. Thread: any.
class Host {
 public:
  virtual ~Host() = default;

  virtual TimeMs Now() const = 0;
  // False while the broker starts.
  virtual bool serving() const = 0;
  virtual Limits limits() const = 0;
  // Waits for the shard. Nothing: this node does not serve the connector's sessions now.
  virtual std::optional<ConnectorFacts> Look(const std::string& connector) = 0;
  virtual rules::Formats formats() const = 0;
  // Tells that shard whose messages have become dead letters, or have had unknown fields.
  virtual void Report(const Spec& connector, PublisherCounts dead_letters,
                      PublisherCounts unknown_fields) = 0;
  // A new connection to that shard.
  virtual absl::StatusOr<net::Fd> Attach(const std::string& connector) = 0;
  // See TenantCheck.
  virtual absl::Status CheckTenant(const mqtt::Message& row) const = 0;
  // See DeadLetters::IsErased.
  virtual bool IsErased(std::string_view topic, TimeMs received_at) const = 0;
  // See TenantFacts.
  virtual std::string TenantOf(std::string_view topic) const = 0;
  // See ReplayGuard::Find.
  virtual std::optional<RetainedFacts> FindRetained(std::string_view topic) const = 0;
};

class Connector {
 public:
  static constexpr int kTickMs = 100;
  // For the target's last answers, so that nothing is repeated after a planned stop.
  static constexpr TimeMs kStopMs = 2'000;
  static constexpr TimeMs kOrderMs = 1'500;
  static constexpr TimeMs kLongestHoldMs = 5'000;

  // target: see Status. hold: keeps clients from publishing before the connector has subscribed.
  // It is released then, or when another node runs the connector, or after kLongestHoldMs.
  Connector(Spec spec, std::string target, Host* host, Logger* log,
            std::unique_ptr<net::EventLoop> loop, std::shared_ptr<void> hold);

  // removed: it is no longer configured. Join() has to follow.
  void Stop(bool removed);
  void Join() { thread_.join(); }

  const Spec& spec() const { return spec_; }
  Status status() const;
  // See Control.
  // With a letter, kReplay and kDrop are only about that one.
  absl::StatusOr<uint64_t> Carry(Order order, std::optional<StoredLetter> letter = {});

 private:
  struct Pending {
    Order order;
    std::optional<StoredLetter> letter;
    bool waits = false;  // for the letter's replay
    std::promise<absl::StatusOr<uint64_t>> promise = {};
    absl::StatusOr<uint64_t> result = 0;  // told when it is durable
  };
  class Life;

  void Run();
  // Until a connection to the broker ends, which it returns, or until it has stopped.
  Result Serve(const ConnectorFacts& facts);
  std::shared_ptr<Pending> PendingOrder() const;
  void FollowOrder(Life* life);
  absl::StatusOr<uint64_t> Execute(Order order, Life* life);
  static void ExecuteForLetter(Life* life);
  void Post(State state, const Worker::Standing& standing);
  void Post(const ConnectorFacts& facts);
  void Post(const Notice& notice);
  void PostSubscribed(bool subscribed);
  void CountExpired(uint64_t in_queue);

  const Spec spec_;
  Host& host_;
  Logger& log_;
  const std::unique_ptr<net::EventLoop> loop_;
  std::shared_ptr<void> hold_;
  Tally tally_ = {};
  uint64_t expired_in_queue_ = 0;  // SessionFacts::expired, as far as the tally has it
  SentRows sent_rows_;
  State logged_ = State::kElsewhere;
  TimeMs log_at_ = 0;
  TimeMs warn_at_ = 0;
  std::array<TimeMs, kNoticeNames.size()> log_notice_at_ = {};
  bool refused_ = false;  // see LocalSessions::refused()
  std::atomic<TimeMs> stop_by_ = kNever;
  std::atomic<bool> removed_ = false;
  mutable Mutex mutex_;
  Status status_ ABSL_GUARDED_BY(mutex_);
  std::weak_ptr<Pending> pending_ ABSL_GUARDED_BY(mutex_);  // until it is answered
  std::thread thread_;
};

}  // namespace skein::connectors
