#include "broker/connectors/selection.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/absl_view.h"
#include "broker/connectors/statement.h"

namespace skein::connectors {
namespace {

std::string SummaryOfRows(const Batch& rows) {
  const absl::string_view topic = AsAbsl(rows[0].message->topic());
  if (rows.size() == 1) return absl::StrCat("the rule made 1 row, for ", topic);
  return absl::StrCat("the rule made ", rows.size(), " rows, the first for ", topic);
}

}  // namespace

void Selection::Add(Delivery delivery) {
  if (delivery.packet_id == 0 && message_bytes_ >= kMaxHeldQos0Bytes)
    return local_.tally().Add(Outcome::kDropped);
  message_bytes_ += delivery.message->cost();
  waiting_.push_back(std::move(delivery));
}

TimeMs Selection::due_at() const {
  return waiting_.empty() ? kNever : waiting_.front().message->received_at() + spec_.delay_ms;
}

// The broker keeps a message in the queue until it is due, but not the job of a shared group, and
// it may learn of a new delay later than the connector does.
bool Selection::HasWork(TimeMs now) const {
  return !waiting_.empty() && row_bytes_ < kMaxHeldBytes &&
         (spec_.delay_ms == 0 || due_at() <= now);
}

Batch Selection::TakeRows(TimeMs now) {
  Batch rows;
  for (int i = 0; i < kSlice && HasWork(now); ++i) {
    Evaluate(std::move(waiting_.front()), now, &rows);
    waiting_.pop_front();
  }
  return rows;
}

void Selection::Evaluate(Delivery delivery, TimeMs now, Batch* rows) {
  if (delivery.message->expired(now)) {
    local_.tally().Add(Outcome::kExpired);
    return Acknowledge(delivery, "it expired before the rule ran");
  }
  rules::FieldNotes notes;
  absl::StatusOr<Batch> made =
      rule_.Apply(delivery, &notes, local_.formats().Of(delivery.message->ToInit()));
  local_.NoteUnknownFields(*delivery.message, notes.unknown);
  if (!notes.mistyped.empty())
    local_.notices().push_back(
        {Notice::Kind::kMistypedField,
         PrintableError(delivery.message->topic()) + ": " + absl::StrJoin(notes.mistyped, "; ")});
  if (!made.ok()) return Bury(delivery, std::string(made.status().message()));
  if (made->empty()) {
    local_.tally().Add(Outcome::kFiltered);
    return Acknowledge(delivery, "the rule made no row");
  }
  const auto source = std::make_shared<RowSource>(
      RowSource{std::move(delivery), made->size(), SummaryOfRows(*made)});
  source->noted = notes.unknown.count > 0;
  for (Delivery& row : *made) {
    row.source = source;
    row_bytes_ += row.message->cost() + kRowOverheadBytes;
    rows->push_back(std::move(row));
  }
}

void Selection::Finish(const Delivery& row, std::string_view failure) {
  row_bytes_ -= row.message->cost() + kRowOverheadBytes;
  RowSource& source = *row.source;
  if (source.failure.empty() && !failure.empty())
    source.failure = absl::StrCat("row ", row.row, ": ", AsAbsl(failure));
  if (--source.unfinished > 0) return;
  if (source.failure.empty()) return Acknowledge(source.original, source.summary);
  Bury(source.original, source.failure);
}

void Selection::Bury(const Delivery& delivery, std::string_view why) {
  local_.dead_letters().Add(delivery, why, [this, delivery] { Acknowledge(delivery, {}); });
}

void Selection::Acknowledge(const Delivery& delivery, std::string_view summary) {
  message_bytes_ -= delivery.message->cost();
  if (delivery.packet_id != 0) local_.queue().AcknowledgeWithText(delivery.packet_id, summary);
}

uint64_t Selection::CountWaitingQos0() const {
  return static_cast<uint64_t>(std::ranges::count(waiting_, 0, &Delivery::packet_id));
}

}  // namespace skein::connectors
