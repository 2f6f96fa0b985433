// A member of a Kafka consumer group.
//
// Purpose: a record becomes a message with the Kafka topic as its topic, and with key, partition,
// offset and headers as user properties. Thread: see Source; `wake` is called on librdkafka's when
// there is something to poll.
#pragma once

#include <functional>
#include <vector>

#include "broker/connectors/backoff.h"
#include "broker/connectors/intake.h"
#include "broker/connectors/io/kafka_client.h"

namespace skein::connectors {

class KafkaSource final : public Source {
 public:
  // librdkafka does not say when trouble is over. After so long a new consumer finds out: it gets
  // a record, or the end of a partition.
  static constexpr TimeMs kRenewMs = 15'000;

  KafkaSource(const Spec& spec, std::function<void()> wake) : spec_(spec), wake_(std::move(wake)) {}
  ~KafkaSource() override { Close(); }

  std::vector<Delivery> Poll(size_t most, TimeMs now) override;
  void Commit() override;
  Worker::Standing Look() const override { return {client_.trouble(), !answered_, committing_}; }

 private:
  bool Open();
  void Close();
  void TakeAnswers();
  std::vector<Delivery> Read(size_t most, TimeMs now);

  const Spec& spec_;
  std::function<void()> wake_;
  KafkaClient client_;
  rd_kafka_queue_t* records_ = nullptr;
  rd_kafka_queue_t* answers_ = nullptr;  // to commits
  Backoff backoff_;
  bool committing_ = false;
  bool answered_ = false;
  TimeMs renew_at_ = 0;
};

}  // namespace skein::connectors
