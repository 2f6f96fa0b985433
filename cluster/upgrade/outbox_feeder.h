// Carries an inherited outbox from its files to the shards.
//
// Purpose: see cluster/upgrade/inherited_outbox.h. A file is removed when its messages are durable
// in a shard's outbox; a crash between the two repeats the messages of that file. Owner and thread:
// Clustering, the main thread. Errors: they are logged once, and the file stays.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "broker/base/log.h"
#include "broker/shard/node/broker.h"

namespace skein::cluster {

class OutboxFeeder {
 public:
  OutboxFeeder(std::string data_dir, Logger* log) : data_dir_(std::move(data_dir)), log_(*log) {}

  // Feeds as much as the shards can keep now. Call it again, about once a second.
  void Run(shard::Broker* broker);

 private:
  struct Order;
  static constexpr int kPatientRuns = 60;  // then the log says that the messages still wait

  absl::Status Feed(shard::Broker* broker);
  // Offers the page to each shard in turn, starting at shard_. Returns true when the page is
  // durable on one of them.
  bool Offer(shard::Broker* broker);

  const std::string data_dir_;
  Logger& log_;
  std::shared_ptr<Order> order_;  // the page under way
  // The partition of the last page. Pages of the same partition go to the same shard.
  std::optional<session::PartitionId> home_;
  ShardId shard_ = 0;
  int runs_ = 0;
  bool over_ = false;
};

}  // namespace skein::cluster
