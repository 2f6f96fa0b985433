// From Kafka into this broker.
//
// Purpose: takes a window of records, publishes each as its templates say, and commits when the
// broker has acknowledged all. So a restart repeats one window at most. Thread: pure.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "broker/connectors/local_sessions.h"
#include "broker/connectors/template.h"
#include "broker/connectors/worker.h"

namespace skein::connectors {

// The user property of a record whose value is null.
inline constexpr std::string_view kTombstoneProperty = "kafka.tombstone";

// The port through which it reads. Thread: the connector's; no call waits.
class Source {
 public:
  virtual ~Source() = default;

  // Commits all that it has given before, and reads on meanwhile. Gives up to kMaxHeldBytes, in the
  // order of their partitions. No more than `most` records are ever uncommitted.
  virtual std::vector<Delivery> Poll(size_t most, TimeMs now) = 0;
  virtual Worker::Standing Look() const = 0;
};

class Intake final : public Worker {
 public:
  // Needs valid templates.
  Intake(const Spec& spec, LocalSessions* local, std::unique_ptr<Source> source);

  std::vector<mqtt::SubscribeEntry> Subscriptions() const override { return {}; }
  // A dead letter that is replayed.
  void OnDelivery(Delivery delivery) override;
  bool Run(TimeMs now, bool sending) override;
  bool Skip() override { return false; }
  Standing Look(TimeMs now) const override;

 private:
  absl::StatusOr<mqtt::MessagePtr> Render(const Delivery& record) const;

  const Spec& spec_;
  LocalSessions& local_;
  const std::unique_ptr<Source> source_;
  const Template topic_;
  const Template payload_;
  size_t unacknowledged_ = 0;
  TimeMs oldest_ = kNever;  // of the window; kNever: it is acknowledged
};

}  // namespace skein::connectors
