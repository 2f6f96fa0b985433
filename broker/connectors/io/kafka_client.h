// A handle of librdkafka, set up as a connector needs it.
//
// Purpose: the settings that promises rest on are fixed, all others are the operator's
// (`properties`). Thread: one at a time, but for trouble(). Errors: those of settings name the
// property.
#pragma once

#include <librdkafka/rdkafka.h>
#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "broker/base/mutex.h"
#include "broker/connectors/delivery.h"
#include "broker/connectors/spec.h"
#include "broker/net/pem_files.h"

namespace skein::connectors {

// Returns those files of a connector, of any type, that ReadPemFiles() has to read. Kafka also
// takes a folder or "probe" as its authorities, and an encrypted key.
net::PemFiles PemFilesOf(const Spec& spec);
// What an error means that is not about one message.
Result KafkaTrouble(rd_kafka_resp_err_t error, std::string why);

class KafkaClient {
 public:
  // Whether librdkafka takes the settings. Connects to nothing.
  static absl::Status Check(const Spec& spec);

  using OnReport = void (*)(rd_kafka_t*, const rd_kafka_message_t*, void*);

  KafkaClient() = default;
  KafkaClient(const KafkaClient&) = delete;
  ~KafkaClient() { Close(); }

  // on_report: of a producer, for each record.
  absl::Status Open(const Spec& spec, OnReport on_report);
  // Of a consumer, before Open(): called while it is polled, when the group has given it its
  // partitions. False: it reads none of them.
  void set_on_assigned(std::function<bool(int partitions)> on_assigned) {
    on_assigned_ = std::move(on_assigned);
  }
  // Gives up what is under way.
  void Close();
  // Null: it is not open.
  rd_kafka_t* get() const { return handle_; }
  // It has to be closed and opened again.
  bool broken() const {
    return rd_kafka_fatal_error(handle_, nullptr, 0) != RD_KAFKA_RESP_ERR_NO_ERROR;
  }

  // What librdkafka has last complained of while the handle was polled.
  Result trouble() const;
  void set_trouble(Result trouble);

 private:
  static void OnRebalance(rd_kafka_t* handle, rd_kafka_resp_err_t event,
                          rd_kafka_topic_partition_list_t* partitions, void* self);

  rd_kafka_t* handle_ = nullptr;
  std::function<bool(int)> on_assigned_;
  bool reads_assignment_ = false;
  mutable Mutex mutex_;
  Result trouble_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::connectors
