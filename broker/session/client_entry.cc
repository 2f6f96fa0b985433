#include "broker/session/client_entry.h"

#include <charconv>
#include <string_view>

#include "broker/session/will_login_codec.h"
#include "skein/entries/v1/entries.pb.h"

namespace skein::session {
namespace {

// No client id has U+0000 in it [MQTT-1.5.4-2]. A number follows; then for a will of another node's
// client '@' and that node; then '/' and the client id.
constexpr std::string_view kLegacyOnline("\0online/", 8);
constexpr std::string_view kLegacyNumbers("\0numbers/", 9);
constexpr std::string_view kLegacyWill("\0will/", 6);

// Returns the number.
uint64_t ParseLegacyName(std::string_view name, ClientEntry* entry) {
  name.remove_prefix(name.find('/') + 1);
  const char* const end = name.data() + name.size();
  uint64_t number = 0;
  const char* const rest = std::from_chars(name.data(), end, number).ptr;
  if (rest != end && *rest == '@') std::from_chars(rest + 1, end, entry->edge.emplace());
  if (const size_t slash = name.find('/'); slash != std::string_view::npos)
    entry->client_id = name.substr(slash + 1);
  return number;
}

}  // namespace

std::string EncodeClientEntry(const ClientEntry& entry) {
  entries::v1::ClientEntry value;
  value.set_client_id(entry.client_id);
  value.set_claim(entry.claim);
  value.set_user_name(entry.user_name);
  value.set_up_to(entry.up_to);
  if (entry.edge) value.set_edge(*entry.edge);
  if (entry.due != kNever) value.set_due_ms(entry.due);
  if (entry.login != nullptr) value.set_login(EncodeWillLogin(*entry.login));
  return value.SerializeAsString();
}

std::optional<ClientEntry> DecodeClientEntry(PartitionId partition, const StoredEntry& stored) {
  entries::v1::ClientEntry value;
  if (!value.ParseFromString(stored.value)) return std::nullopt;
  return ClientEntry{stored.name.kind,
                     {partition, BigEndianOf(stored.name.key)},
                     value.client_id(),
                     value.claim(),
                     value.user_name(),
                     value.up_to(),
                     stored.message,
                     value.has_edge() ? std::optional(value.edge()) : std::nullopt,
                     value.has_due_ms() ? value.due_ms() : kNever,
                     DecodeWillLogin(value.login())};
}

std::optional<ClientEntry> LegacyEntryOf(const SessionImage& image) {
  const std::string& name = image.client_id;
  ClientEntry entry{EntryKind::kWill, image.key};
  if (name.starts_with(kLegacyNumbers)) {
    entry.kind = EntryKind::kPresenceNumbers;
    entry.up_to = ParseLegacyName(name, &entry);
    return entry;
  }
  if (name.starts_with(kLegacyOnline)) {
    entry.kind = EntryKind::kOnline;
    entry.claim = ParseLegacyName(name, &entry);
    entry.user_name = image.user_name;
    return entry;
  }
  if (!image.will || image.expiry_seconds != 0) return std::nullopt;
  entry.will = image.will->message;
  if (name.starts_with(kLegacyWill)) {
    entry.claim = ParseLegacyName(name, &entry);
    entry.due = image.disconnected_at;
    return entry;
  }
  // A will that is due: a session that is over, under the id of its client.
  if (image.disconnected_at == kNever || image.will_due == kNever) return std::nullopt;
  entry.client_id = name;
  entry.due = image.will_due;
  return entry;
}

}  // namespace skein::session
