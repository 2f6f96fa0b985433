// From the connector's queue to Kafka or a web server, in batches.
//
// Purpose: a message is acknowledged when the target has it, or when it is a dead letter. The
// messages of a topic share a lane; a lane has one batch under way, and what comes meanwhile is its
// next one. A batch that fails goes again as it was; one that is refused is halved until the wrong
// message is alone. Thread: pure. Limits: the connector's window; kBatchBytes.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "broker/connectors/backoff.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/target.h"
#include "broker/connectors/worker.h"

namespace skein::connectors {

class Sink final : public Worker {
 public:
  static constexpr size_t kBatchBytes = 768u << 10;
  // A batch that is under way for longer counts as trouble.
  static constexpr TimeMs kSlowMs = 5'000;

  // A lane for each channel. batch: messages at most.
  Sink(const Spec& spec, LocalSessions* local, std::vector<std::unique_ptr<Channel>> channels,
       size_t batch);
  ~Sink() override;

  std::vector<mqtt::SubscribeEntry> Subscriptions() const override;
  void OnDelivery(Delivery delivery) override;
  bool Run(TimeMs now, bool sending) override;
  bool Skip() override;
  Standing Look(TimeMs now) const override;

 private:
  struct Lane {
    std::unique_ptr<Channel> channel;
    std::deque<Delivery> waiting;
    Batch under_way;
    TimeMs sent_at = 0;
    size_t batch = 0;  // of the next one, at most
    Backoff backoff;
    Result trouble;
    bool skipping = false;  // if what is under way fails again
  };

  void Send(Lane* lane, TimeMs now);
  void OnResults(Lane* lane, std::vector<Result> results, TimeMs now);
  void SkipBatch(Lane* lane);
  void Bury(const Delivery& delivery, std::string_view why);
  void Finish(const Delivery& delivery);

  const Spec& spec_;
  LocalSessions& local_;
  const size_t batch_;
  std::vector<Lane> lanes_;
  Refusals refusals_;
  size_t bytes_ = 0;
};

}  // namespace skein::connectors
