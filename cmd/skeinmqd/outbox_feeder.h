// Carries an inherited outbox from its files to the shards.
//
// Purpose: see storage/rocksdb/inherited_outbox.h. A file is removed when its messages are durable
// in a shard's outbox; a crash between the two repeats the messages of that file. Owner and thread:
// Clustering, the main thread. Errors: they are logged once, and the file stays.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "broker/base/log.h"
#include "broker/node/broker.h"

namespace skein {

class OutboxFeeder {
 public:
  OutboxFeeder(std::string data_dir, Logger* log) : data_dir_(std::move(data_dir)), log_(*log) {}

  // Feeds as much as the shards can keep now. Call it again, about once a second.
  void Run(shard::Broker* broker);

 private:
  struct Order;
  static constexpr int kPatientRuns = 60;  // then the log says that the messages still wait

  absl::Status Feed(shard::Broker* broker);
  // To the first shard from shard_ on that can keep the page. True: it is durable there.
  bool Offer(shard::Broker* broker);

  const std::string data_dir_;
  Logger& log_;
  std::shared_ptr<Order> order_;              // the page under way
  std::optional<session::PartitionId> home_;  // of the last page: those of a queue go to one shard
  ShardId shard_ = 0;
  int runs_ = 0;
  bool over_ = false;
};

}  // namespace skein
