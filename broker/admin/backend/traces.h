// Explain and trace on this node.
//
// Purpose: asks the node's shards and keeps what they see (broker/shard/trace/book.h). Thread: any
// of the admin API's; the shards write to sink(). Limits: those of shards.h and of the book.
// Errors: as Traces has them.
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/backend/broker_source.h"
#include "broker/admin/traces/traces.h"
#include "broker/base/mutex.h"
#include "broker/shard/node/broker.h"
#include "broker/shard/trace/topic_watches.h"

namespace skein::admin {

class AdminTraces final : public Traces {
 public:
  explicit AdminTraces(BrokerSource* node) : node_(*node) {}

  trace::Sink* sink() { return &book_; }
  void ForgetClients(std::string_view id_prefix) { book_.ForgetClients(id_prefix); }

  TimeMs Now() override;
  absl::StatusOr<inspect::Explanation> Explain(const inspect::ExplainQuery& query) override;
  absl::Status StartTrace(const trace::Spec& spec) override;
  bool EndTrace(const std::string& id) override;
  std::optional<trace::Reading> ReadTrace(const std::string& id, uint64_t after,
                                          size_t most) override;
  std::vector<trace::Spec> All() override;
  std::string NewTraceId() override;
  absl::StatusOr<trace::TopicChanges> WatchTopics(const std::string& filter,
                                                  uint64_t after) override;
  absl::StatusOr<trace::FeedPage> ReadFeed(const std::string& filter, std::optional<uint64_t> after,
                                           const trace::FeedMarks& marks) override;

 private:
  // Tells the shards if a lease has changed, or if the last attempt has failed.
  absl::Status UpdateShards(shard::Broker* broker, bool changed);
  // The shards follow the traces of the book, and the watches.
  absl::Status TellShards(shard::Broker* broker);

  BrokerSource& node_;
  trace::Book book_;
  trace::TopicWatches watches_;
  trace::MessageFeeds feeds_;
  std::atomic<bool> shards_behind_{false};  // some shard has not heard of the last watch
  Mutex telling_;                           // one change after the other
};

}  // namespace skein::admin
