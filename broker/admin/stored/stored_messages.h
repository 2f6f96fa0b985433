// The port to the messages that this node stores: queues, streams and retained messages.
//
// Purpose: reads them a batch at a time, and removes them. Owner: cmd/. Thread: any of the API's.
// Errors: NotFound: the session is not on this node; Unavailable: not now.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/session/store.h"
#include "broker/shard/inspect/pending_query.h"
#include "broker/shard/streams/streams.h"

namespace skein::admin {

// An error of Withdraw(), in all releases.
inline constexpr char kNoSuchMessage[] = "no message with this id waits for the client";

// Where a read of a queue begins.
struct QueuePosition {
  uint64_t after = 0;  // a sequence
  uint64_t skip = 0;   // so many more messages; a queue in memory may have no sequences
};

struct QueueBatch {
  struct Entry {
    session::StoredDelivery delivery;
    QueuePosition behind;
  };

  std::vector<Entry> entries;
  std::optional<QueuePosition> next = {};  // nothing: no message follows
  uint64_t total = 0;                      // in flight or waiting
  session::SessionKey key = {};
  TimeMs delay_ms = 0;  // of a rule
};

struct RetainedBatch {
  std::vector<mqtt::MessagePtr> messages;  // in the order of the store
  bool more = false;                       // then `messages` is not empty
};

struct StreamsReport {
  std::vector<DeclaredStream> declared;
  std::vector<shard::streams::Figures> served;
  std::vector<shard::streams::Readers::Progress> replays;  // whose targets are here
  uint64_t quota = 0;  // limits.max_total_queued_bytes, as it is in force
};

struct ReaderLag {
  std::string client_id;
  std::string filter;
  uint64_t lag = 0;
};

class StoredMessages {
 public:
  virtual ~StoredMessages() = default;

  // Both may return fewer than `most`, though more follow.
  virtual absl::StatusOr<QueueBatch> ReadQueue(const std::string& client_id, QueuePosition from,
                                               size_t most) = 0;
  virtual absl::StatusOr<RetainedBatch> ReadRetained(const std::string& filter,
                                                     const std::string& after_topic,
                                                     size_t most) = 0;
  // Returns when the message is gone permanently. FailedPrecondition: it does not wait any more.
  virtual absl::Status Withdraw(const std::string& client_id, const std::string& message_id,
                                bool force) = 0;
  // Scans one part: the scheduled messages of a shard, or its queues. NotFound: the node has no
  // part with this number.
  virtual absl::StatusOr<shard::inspect::PendingReport> ScanPending(
      size_t part, const shard::inspect::PendingQuery& query) = 0;
  // Removes what is retained under these topics, as a client would.
  virtual absl::Status RemoveRetained(const std::vector<std::string>& topics) = 0;
  virtual absl::StatusOr<StreamsReport> SurveyStreams() = 0;
  virtual absl::StatusOr<std::shared_ptr<shard::streams::Look>> ReadStream(
      const std::string& name, const shard::streams::LookQuery& query) = 0;
  virtual absl::StatusOr<std::vector<ReaderLag>> ListReaders(const std::string& stream) = 0;
  // Returns when the erasure is done, see Eraser::IsDone().
  virtual absl::StatusOr<std::shared_ptr<const shard::streams::Erasure>> EraseFromStream(
      const shard::streams::ErasureOrder& order) = 0;
  // See Streams::SetReplay(). Returns when the change is durable.
  virtual absl::Status SetReplay(const std::string& target,
                                 const session::StreamReader& replay) = 0;
};

}  // namespace skein::admin
