#include "broker/shard/retained/known_values.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "broker/base/check.h"
#include "broker/base/hash.h"
#include "skein/entries/v1/entries.pb.h"

namespace skein::shard::retained {

using session::PartitionId;

namespace {

constexpr size_t kListedTopicBytes = 80;  // of a listed topic

uint64_t ContentOf(const mqtt::Message& message) {
  return StableHash(message.payload()) | 1;
}

}  // namespace

// --- watermarks ---

void KnownValues::Begin(PartitionId partition) {
  parts_[partition];
  if (cluster_.IsServedHere(partition)) Reopen(partition);
}

bool KnownValues::Reopen(PartitionId partition) {
  Part* const part = parts_.Find(partition);
  if (part == nullptr) return false;
  if (part->watermark == kNever) {
    SetWatermark(partition, env_.now - kFirstLagMs);
    return false;
  }
  if (!std::exchange(part->complete, false)) return true;
  const NodeNumber heir = std::exchange(part->heir, kNoNode);
  SetWatermark(partition, part->watermark);
  // The heir may have failed before it could write anything.
  return heir != kNoNode && !WasHandedOver(partition, heir);
}

bool KnownValues::WasHandedOver(PartitionId partition, NodeNumber heir) const {
  return cluster_.clustered() && heir == env_.options.node &&
         cluster_.partition(partition).servings > 0;
}

void KnownValues::Complete(PartitionId partition, NodeNumber heir) {
  const TimeMs watermark = WatermarkOf(partition);
  if (watermark == kNever) return;
  parts_[partition] = {watermark, /*complete=*/true, heir};
  SetWatermark(partition, watermark);
}

TimeMs KnownValues::WatermarkOf(PartitionId partition) const {
  const Part* const part = parts_.Find(partition);
  return part == nullptr ? kNever : part->watermark;
}

void KnownValues::SetWatermark(PartitionId partition, TimeMs watermark) {
  Part& part = parts_[partition];
  part.watermark = watermark;
  entries::v1::RetainedWatermark value;
  value.set_time_ms(watermark);
  value.set_complete(part.complete);
  if (part.heir != kNoNode) value.set_heir(part.heir);
  if (part.complete) value.set_writer(env_.options.node);
  journal_.Append({partition, 0},
                  session::PutEntry{EntryKind::kRetainedWatermark, {}, value.SerializeAsString()});
}

bool KnownValues::Beat() {
  if (env_.now >= advance_at_ && !parts_.empty()) {
    advance_at_ = env_.now + kAdvanceMs;
    PartitionSet due;
    parts_.ForEach([&](PartitionId partition, const Part& part) {
      if (!cluster_.IsServedHere(partition)) return;
      if (part.watermark == kNever) Reopen(partition);
      if (part.watermark != kNever) due.Add(partition);
    });
    AdvanceTo(env_.now - kLagMs, due);
  }
  return !std::exchange(overflowed_, false);
}

// A node without retained writes writes no watermarks.
void KnownValues::AdvanceTo(TimeMs watermark, const PartitionSet& partitions) {
  const TimeMs last_write = env_.ports.progress->recent_writes.last_at();
  partitions.ForEach([&](PartitionId partition) {
    const TimeMs before = WatermarkOf(partition);
    if (before <= last_write && before < watermark) SetWatermark(partition, watermark);
  });
  UnlistIf([&](const Value& value) {
    return partitions.Has(value.partition) && value.listed_at < watermark;
  });
}

// --- topics ---

void KnownValues::OnDeliveredOnce(const mqtt::Message& message, const PartitionSet& partitions) {
  if (parts_.empty() || partitions.empty()) return;
  const uint64_t content = ContentOf(message);
  partitions.ForEach([&](PartitionId partition) { Put(message.topic(), partition, content); });
}

void KnownValues::OnDelivered(const mqtt::Message& message, const DeliveryScope* scope) {
  const auto found = topics_.find(AsAbsl(message.topic()));
  if (found == topics_.end()) return;
  const uint64_t content = ContentOf(message);
  auto& values = found->second;
  const auto is_replaced = [&](const Value& value) {
    if (value.content == content || value.content == kUnknownContent) return false;
    if (scope != nullptr && !scope->all && !scope->partitions.Has(value.partition)) return false;
    EraseEntry(message.topic(), value.partition);
    return true;
  };
  values.erase(std::remove_if(values.begin(), values.end(), is_replaced), values.end());
  if (values.empty()) topics_.erase(found);
}

void KnownValues::OnReplayed(const mqtt::Message& stored, PartitionId partition) {
  const uint64_t listed = ListedContent(stored.topic(), partition);
  if (listed != kUnknownContent && listed != ContentOf(stored))
    Invalidate(stored.topic(), partition);
}

void KnownValues::Put(std::string_view topic, PartitionId partition, uint64_t content) {
  if (WatermarkOf(partition) == kNever || !journal_.MayWrite(partition)) return;
  if (bytes_ > kMostBytes) {
    overflowed_ = true;
    AdvanceTo(env_.now + 1, parts_.ids());
  }
  // The publisher's clock may be ahead, and the topic has to outlast its write's time.
  const TimeMs listed_at = std::max(env_.now, env_.ports.retained->WrittenAt(topic));
  if (!List(topic, {partition, content, listed_at})) return;
  entries::v1::RetainedTopic value;
  value.set_content(content);
  journal_.Append({partition, 0},
                  session::PutEntry{EntryKind::kRetainedTopic, topic, value.SerializeAsString()});
}

bool KnownValues::List(std::string_view topic, const Value& value) {
  auto& values = topics_[AsAbsl(topic)];
  const auto known = absl::c_find_if(
      values, [&value](const Value& each) { return each.partition == value.partition; });
  if (known != values.end()) return std::exchange(*known, value).content != value.content;
  values.push_back(value);
  bytes_ += topic.size() + kListedTopicBytes;
  return true;
}

void KnownValues::EraseEntry(std::string_view topic, PartitionId partition) {
  bytes_ -= topic.size() + kListedTopicBytes;
  if (journal_.MayWrite(partition))
    journal_.Append({partition, 0}, session::EraseEntry{EntryKind::kRetainedTopic, topic});
}

void KnownValues::UnlistIf(const std::function<bool(const Value&)>& is_over) {
  for (auto each = topics_.begin(); each != topics_.end();) {
    auto& [topic, values] = *each;
    const auto over = std::partition(values.begin(), values.end(), std::not_fn(is_over));
    for (auto value = over; value != values.end(); ++value)
      EraseEntry(topic, value->partition);
    values.erase(over, values.end());
    const auto visited = each++;
    if (values.empty()) topics_.erase(visited);
  }
  if (topics_.empty()) topics_.rehash(0);
}

uint64_t KnownValues::ListedContent(std::string_view topic, PartitionId partition) const {
  const auto found = topics_.find(AsAbsl(topic));
  if (found == topics_.end()) return kUnknownContent;
  const auto listed = absl::c_find_if(
      found->second, [partition](const Value& value) { return value.partition == partition; });
  return listed == found->second.end() ? kUnknownContent : listed->content;
}

bool KnownValues::Has(const mqtt::Message& message, PartitionId partition) const {
  const uint64_t listed = ListedContent(message.topic(), partition);
  return listed != kUnknownContent && listed == ContentOf(message);
}

void KnownValues::ForEachTopic(const Visit& visit) const {
  for (const auto& [topic, values] : topics_) {
    PartitionSet partitions;
    for (const Value& value : values)
      partitions.Add(value.partition);
    visit(topic, partitions);
  }
}

// --- partitions ---

void KnownValues::RestoreStoredEntry(PartitionId partition, const session::StoredEntry& stored) {
  const auto& [kind, key] = stored.name;
  if (kind != EntryKind::kRetainedWatermark && kind != EntryKind::kRetainedTopic) return;
  if (kind == EntryKind::kRetainedTopic) {
    entries::v1::RetainedTopic value;
    SKEIN_CHECK(value.ParseFromString(stored.value))
        << "a damaged entry in partition " << partition;
    List(key, {partition, value.content(), env_.now});
  } else {
    entries::v1::RetainedWatermark value;
    SKEIN_CHECK(value.ParseFromString(stored.value))
        << "a damaged entry in partition " << partition;
    // A publish that has waited for the stopped owner may have ended with its own node. A process
    // that has heard of that stop would have seen such a failure.
    const auto writer = static_cast<NodeNumber>(value.writer());
    const bool failed_over =
        !value.has_heir() && writer != env_.options.node && !cluster_.HasAnnouncedStop(writer);
    parts_[partition] = {value.time_ms(), value.complete() && !failed_over,
                         value.has_heir() ? static_cast<NodeNumber>(value.heir()) : kNoNode};
  }
}

void KnownValues::OnPartitionLeft(PartitionId partition) {
  UnlistIf([partition](const Value& value) { return value.partition == partition; });
}

}  // namespace skein::shard::retained
