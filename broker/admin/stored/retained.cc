// Lists and removes retained messages.
//
// Purpose: every node has all of them, so this one answers alone. Thread: any of the API's. Limits:
// one request removes up to kMostRemovedTopics, and says if there are more.
#include "broker/access/auth/topic_rules.h"
#include "broker/admin/stored/message_walk.h"
#include "broker/admin/stored/routes.h"
#include "broker/admin/stored/stored_messages.h"

namespace skein::admin {
namespace {

constexpr size_t kMostRemovedTopics = 5'000;
constexpr size_t kTopicsRemovedAtOnce = 500;

absl::Status CheckRetainedFilter(const std::string& filter) {
  RETURN_IF_ERROR(CheckMessageFilter(filter, ops::kFilterIsNeeded));
  if (!auth::IsOwnTopic(filter)) return absl::OkStatus();
  return absl::PermissionDeniedError("filter: these topics are the broker's own");
}

// A message's place is its topic.
absl::StatusOr<MessageBatch> ReadRetainedBatch(const ApiOptions& api, const std::string& filter,
                                               const std::string& after, size_t most) {
  MessageBatch batch;
  if (api.stored == nullptr) return batch;
  ASSIGN_OR_RETURN(const RetainedBatch read, api.stored->ReadRetained(filter, after, most));
  for (const mqtt::MessagePtr& message : read.messages)
    batch.entries.push_back({std::string(message->topic()), message});
  if (read.more) batch.next = batch.entries.back().place;
  return batch;
}

Result<ops::Retained> ListRetainedMessages(const ApiOptions& api,
                                           const Call<ops::ListRetained>& call) {
  const ops::ListRetained::Parameters& asked = call.parameters;
  RETURN_IF_ERROR(CheckRetainedFilter(asked.filter));
  ASSIGN_OR_RETURN(const std::string after, PlaceOf(asked.cursor));
  const ops::MessageQuery& query = asked;
  ASSIGN_OR_RETURN(const MessageWalk walk, MessageWalk::Of(api, {query}, asked.limit));
  const auto read = [&](const std::string& place, size_t most) {
    return ReadRetainedBatch(api, asked.filter, place, most);
  };
  ASSIGN_OR_RETURN(const MessageBatch page, walk.ReadPage(after, read));
  ops::Retained retained;
  for (const StoredEntry& entry : page.entries) {
    ops::RetainedMessage& row = retained.messages.emplace_back();
    walk.Fill(*entry.message, &row);
    row.qos = static_cast<uint8_t>(entry.message->qos());
    row.stored_at = ops::TimeOrNull(entry.message->received_at());
    row.expires_at = ops::TimeOrNull(entry.message->expires_at());
  }
  FillPage(CursorOf(page.next.value_or("")), page.unknown_publishers, &retained);
  return retained;
}

Result<ops::Removed> DeleteRetainedMessages(const ApiOptions& api,
                                            const Call<ops::DeleteRetained>& call) {
  const std::string& filter = call.parameters.filter;
  RETURN_IF_ERROR(CheckRetainedFilter(filter));
  uint64_t deleted = 0;
  MessageBatch batch{.next = ""};
  while (batch.next && deleted < kMostRemovedTopics) {
    ASSIGN_OR_RETURN(batch, ReadRetainedBatch(api, filter, *batch.next, kTopicsRemovedAtOnce));
    std::vector<std::string> topics;
    for (const StoredEntry& entry : batch.entries)
      topics.push_back(entry.place);
    if (topics.empty()) break;
    RETURN_IF_ERROR(api.stored->RemoveRetained(topics));
    deleted += topics.size();
  }
  return ops::Removed{deleted, batch.next.has_value()};
}

}  // namespace

void AddRetainedRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListRetained>(&api, ListRetainedMessages);
  router->Add<ops::DeleteRetained>(&api, DeleteRetainedMessages);
}

}  // namespace skein::admin
