#include "broker/admin/stored/message_walk.h"

#include <chrono>
#include <utility>

#include "broker/admin/answers.h"
#include "broker/base/base64.h"
#include "broker/routing/topic.h"
#include "broker/session/session.h"

namespace skein::admin {

namespace {

constexpr size_t kShownPayload = 1'024;  // bytes, unless the whole payload is asked for

}  // namespace

absl::Status CheckMessageFilter(const std::string& filter, const char* problem) {
  constexpr uint32_t kMostLevels = 128;
  const bool good = !filter.starts_with("$share/") &&
                    routing::ValidateTopicFilter(filter, kMostLevels) == routing::FilterError::kOk;
  return good ? absl::OkStatus() : absl::InvalidArgumentError(problem);
}

absl::StatusOr<MessageWalk> MessageWalk::Of(const ApiOptions& api, const ops::QueueQuery& query,
                                            size_t limit) {
  if (query.filter) {
    RETURN_IF_ERROR(CheckMessageFilter(*query.filter, "filter: a topic filter, as plant/+/temp"));
  }
  if (query.publisher == "") return absl::InvalidArgumentError("publisher: a client id");
  if (query.id == "") return absl::InvalidArgumentError("id: an id, as the list shows it");
  return MessageWalk(api, query, limit);
}

// It looks for one message more than the page takes, so that the last page has no next one.
absl::StatusOr<MessageBatch> MessageWalk::ReadPage(const std::string& after,
                                                   MessageSource source) const {
  using Clock = std::chrono::steady_clock;
  const Clock::time_point end = Clock::now() + std::chrono::milliseconds(kMostWalkMs);
  MessageBatch page{.next = after};
  size_t bytes = 0;
  for (size_t batches = 0; page.next && batches < kMostBatches; ++batches) {
    if (batches > 0 && (bytes >= kMostPayloadBytes || Clock::now() > end)) break;
    const size_t most = batches == 0 && !narrows() ? limit_ + 1 : kMostRows;
    ASSIGN_OR_RETURN(MessageBatch batch, source(*page.next, most));
    page.next = std::move(batch.next);
    for (StoredEntry& entry : batch.entries) {
      if (!Selects(entry, &page.unknown_publishers)) continue;
      if (page.entries.size() == limit_ || (query_.whole && bytes >= kMostPayloadBytes)) {
        page.next = page.entries.back().place;
        return page;
      }
      bytes += entry.message ? entry.message->payload().size() : 0;
      page.entries.push_back(std::move(entry));
    }
    if (query_.id && !page.entries.empty()) page.next.reset();
  }
  return page;
}

// Most messages name their publisher only by a hash of its client id. Older releases store that
// only with jobs.
bool MessageWalk::Selects(const StoredEntry& entry, bool* unknown_publishers) const {
  if (!entry.message) return !narrows();
  const mqtt::Message& message = *entry.message;
  if (query_.id && query_.id != entry.id && query_.id != entry.other_id) return false;
  if (query_.filter && !routing::TopicMatchesFilter(message.topic(), *query_.filter)) return false;
  if (!query_.publisher) return true;
  if (message.has_origin()) return message.origin().client_id == *query_.publisher;
  *unknown_publishers |= message.client_hash() == 0;
  return message.client_hash() == session::Session::HashOf(*query_.publisher);
}

void MessageWalk::Fill(const mqtt::Message& message, ops::StoredMessage* row) const {
  const std::string_view payload = message.payload();
  row->topic = std::string(message.topic());
  row->client_id = ops::OrNull(message.origin().client_id);
  row->payload_bytes = payload.size();
  row->payload_base64 = Base64(query_.whole ? payload : payload.substr(0, kShownPayload));
  row->decoded = viewer_.View(message.ToInit(), payload.size());
}

void FillPage(const std::string& cursor, bool unknown_publishers, ops::MessagePage* page) {
  page->next = ops::OrNull(cursor);
  if (unknown_publishers) page->unknown_publishers = true;
}

}  // namespace skein::admin
