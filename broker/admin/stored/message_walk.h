// Makes one page of any list of stored messages.
//
// Purpose: a list is a source of batches, in which each message has a place. The walk reads them
// from a cursor on, and keeps the messages that the request selects. Thread: any of the API's.
// Limits: a page ends after kMostBatches, kMostWalkMs or kMostPayloadBytes, and then has a next
// one.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "broker/admin/messages/payload_viewer.h"
#include "broker/admin/operations/stored.h"
#include "broker/session/store.h"

namespace skein::admin {

struct StoredEntry {
  std::string place;
  mqtt::MessagePtr message;  // as the list shows it; null: only a handshake is left of it
  std::string id = {};
  std::string other_id = {};  // by which a request may name it, too
  std::string worker = {};
  session::StoredDelivery stored = {};
};

struct MessageBatch {
  std::vector<StoredEntry> entries;
  std::optional<std::string> next =
      {};                           // the place behind which the list goes on; nothing: it ends
  bool unknown_publishers = false;  // see ops::MessagePage
};

// Returns at most `most` messages behind that place. An empty place is the list's beginning.
using MessageSource =
    absl::FunctionRef<absl::StatusOr<MessageBatch>(const std::string& after, size_t most)>;

// InvalidArgument with `problem`, unless it is a topic filter without "$share/".
absl::Status CheckMessageFilter(const std::string& filter, const char* problem);

class MessageWalk {
 public:
  static constexpr size_t kMostBatches = 20;
  static constexpr TimeMs kMostWalkMs = 400;
  static constexpr size_t kMostPayloadBytes = 1 << 20;
  static constexpr size_t kMostJsonBytes = 2 << 20;  // that formats make of a page's payloads

  // InvalidArgument: the query is wrong.
  static absl::StatusOr<MessageWalk> Of(const ApiOptions& api, const ops::QueueQuery& query,
                                        size_t limit);

  absl::StatusOr<MessageBatch> ReadPage(const std::string& after, MessageSource source) const;

  // Sets what all rows have.
  void Fill(const mqtt::Message& message, ops::StoredMessage* row) const;

  // Returns true if the query may leave messages out.
  bool narrows() const { return query_.filter || query_.publisher || query_.id; }

 private:
  MessageWalk(const ApiOptions& api, ops::QueueQuery query, size_t limit)
      : query_(std::move(query)), limit_(limit), viewer_(api, kMostJsonBytes) {}

  bool Selects(const StoredEntry& entry, bool* unknown_publishers) const;

  ops::QueueQuery query_;
  size_t limit_;
  mutable PayloadViewer viewer_;  // Fill() uses up its room
};

// Sets what all pages have. cursor: empty if no page follows.
void FillPage(const std::string& cursor, bool unknown_publishers, ops::MessagePage* page);

}  // namespace skein::admin
