#include "broker/shard/publish/hint_target.h"

#include <charconv>

#include "absl/strings/str_cat.h"
#include "broker/shard/acks/dedup_window.h"

namespace skein::shard::publish {
namespace {

// No client id has U+0000 in it [MQTT-1.5.4-2].
constexpr std::string_view kOutboxPrefix("\0outbox/", 8);
constexpr std::string_view kUnroutedMark = "*/";

// Consumes a number and the character `end` after it.
std::optional<uint64_t> TakeNumberBefore(char end, std::string_view* text) {
  uint64_t number = 0;
  const auto [rest, error] = std::from_chars(text->data(), text->data() + text->size(), number);
  const auto digits = static_cast<size_t>(rest - text->data());
  if (error != std::errc() || !text->substr(digits).starts_with(end)) return std::nullopt;
  text->remove_prefix(digits + 1);
  return number;
}

std::optional<HintTarget> ParseUnrouted(std::string_view text, size_t partitions) {
  HintTarget target;
  while (const std::optional<uint64_t> partition = TakeNumberBefore(',', &text)) {
    if (*partition >= partitions) return std::nullopt;
    target.unrouted.Add(static_cast<session::PartitionId>(*partition));
  }
  if (target.unrouted.empty() || !text.starts_with('/')) return std::nullopt;
  text.remove_prefix(1);
  while (const std::optional<uint64_t> group = TakeNumberBefore(',', &text))
    target.served_groups.push_back(*group);
  if (!text.empty()) return std::nullopt;
  return target;
}

}  // namespace

GroupHash HashOfGroup(std::string_view group) {
  return GroupDedupId(1, group);
}

PartitionSet HintTarget::Ordered() const {
  PartitionSet ordered = unrouted;
  if (!is_unrouted() && group.empty()) ordered.Add(partition);
  return ordered;
}

std::string HintTarget::ClientId() const {
  std::string id(kOutboxPrefix);
  if (!is_unrouted()) return absl::StrCat(id, partition, "/", group);
  id += kUnroutedMark;
  unrouted.ForEach([&id](session::PartitionId each) { absl::StrAppend(&id, each, ","); });
  id += '/';
  for (const GroupHash each : served_groups)
    absl::StrAppend(&id, each, ",");
  return id;
}

bool HintTarget::IsClientId(std::string_view client_id) {
  return client_id.starts_with(kOutboxPrefix);
}

std::optional<HintTarget> HintTarget::Parse(std::string_view client_id, size_t partitions) {
  if (!IsClientId(client_id)) return std::nullopt;
  std::string_view text = client_id.substr(kOutboxPrefix.size());
  if (text.starts_with(kUnroutedMark))
    return ParseUnrouted(text.substr(kUnroutedMark.size()), partitions);
  const std::optional<uint64_t> partition = TakeNumberBefore('/', &text);
  if (!partition || *partition >= partitions) return std::nullopt;
  return HintTarget{static_cast<session::PartitionId>(*partition), std::string(text)};
}

}  // namespace skein::shard::publish
