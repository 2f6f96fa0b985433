#include "broker/admin/stored/session_source.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/str_format.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::admin {
namespace {

std::string PlaceOfPosition(QueuePosition position) {
  return absl::StrFormat("%016x-%016u", position.skip, position.after);
}

absl::StatusOr<QueuePosition> PositionOfPlace(const std::string& place) {
  QueuePosition position{.after = shard::receipts::SequenceOf(place)};
  std::from_chars(place.data(), place.data() + place.size(), position.skip, 16);
  if (place.empty() || (PlaceOfPosition(position) == place && position.skip <= UINT32_MAX))
    return position;
  return absl::InvalidArgumentError("cursor: not one of this API's");
}

absl::Status NoSessionHere(const std::string& client_id) {
  return absl::NotFoundError("there is no client '" + client_id + "'");
}

}  // namespace

std::string PlaceInQueue(uint64_t sequence) {
  return PlaceOfPosition({.after = sequence});
}

SessionSource::SessionSource(const ApiOptions& api, std::string client_id,
                             const std::optional<std::string>& id)
    : api_(api),
      client_id_(std::move(client_id)),
      only_(shard::receipts::SequenceOf(id.value_or(""))) {}

absl::StatusOr<MessageBatch> SessionSource::Read(const std::string& after, size_t most) {
  ASSIGN_OR_RETURN(QueuePosition from, PositionOfPlace(after));
  is_here_ = false;
  if (api_.stored == nullptr) return NoSessionHere(client_id_);
  if (only_ != 0) from = {.after = only_ - 1};
  ASSIGN_OR_RETURN(QueueBatch queue, api_.stored->ReadQueue(client_id_, from, most));
  is_here_ = true;
  total_ = std::max<uint64_t>(queue.total, queue.entries.size());
  delay_ms_ = queue.delay_ms;
  MessageBatch batch;
  if (queue.next && only_ == 0) batch.next = PlaceOfPosition(*queue.next);
  for (auto& [delivery, behind] : queue.entries) {
    StoredEntry entry{PlaceOfPosition(behind), delivery.message};
    if (delivery.message && queue.key.number != 0 && delivery.sequence != 0)
      entry.id = shard::receipts::MessageId(queue.key, delivery.sequence, *delivery.message);
    entry.stored = std::move(delivery);
    batch.entries.push_back(std::move(entry));
  }
  return batch;
}

absl::StatusOr<MessageBatch> SessionSource::ReadIfHere(const std::string& after, size_t most) {
  absl::StatusOr<MessageBatch> batch = Read(after, most);
  if (absl::IsNotFound(batch.status())) return MessageBatch();
  return batch;
}

absl::Status WithdrawHere(const ApiOptions& api, const std::string& client_id,
                          const std::string& message_id, bool force) {
  if (api.stored == nullptr) return NoSessionHere(client_id);
  return api.stored->Withdraw(client_id, message_id, force);
}

}  // namespace skein::admin
