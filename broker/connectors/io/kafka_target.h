// An idempotent Kafka producer: a message is one record.
//
// Purpose: topic, key, value and headers as docs/kafka.md describes them. librdkafka retries
// without duplicates until the connector's timeout; then the producer is replaced. Thread: see
// Target. Limits: librdkafka forgets no topic, so the producer is also replaced after kMaxTopics.
#pragma once

#include <atomic>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/connectors/io/kafka_client.h"
#include "broker/connectors/target.h"
#include "broker/connectors/template.h"

namespace skein::connectors {

class KafkaTarget final : public Target {
 public:
  static constexpr size_t kMaxTopics = 10'000;

  explicit KafkaTarget(const Spec& spec);

  std::vector<Result> Send(const Batch& batch) override;
  void Cancel() override { cancelled_ = true; }
  Result Trouble() const override { return client_.trouble(); }

 private:
  // An error: the message makes no record. Else *report is set now or by a later poll.
  absl::Status Produce(const Delivery& delivery, rd_kafka_resp_err_t* report);
  absl::Status AddHeaders(Values* values, rd_kafka_headers_t* headers) const;
  Result Judge(rd_kafka_resp_err_t report) const;
  // Waits until Kafka has answered each record.
  Result Flush();

  const Spec& spec_;
  const Template topic_;
  const Template key_;
  const Template payload_;
  std::vector<std::pair<std::string, Template>> headers_;
  KafkaClient client_;
  std::set<std::string> topics_;
  std::atomic<bool> cancelled_ = false;
};

// At most 249 of letters, digits, '.', '_' and '-'.
bool IsKafkaTopic(std::string_view name);

}  // namespace skein::connectors
