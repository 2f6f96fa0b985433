#include "cmd/skeinmqctl/json.h"

#include <array>
#include <nlohmann/json.hpp>

#include "broker/base/base64.h"
#include "broker/base/json_text.h"
#include "broker/shard/schedule/envelope.h"
#include "cmd/skeinmqctl/terminal_text.h"
#include "skein/entries/v1/entries.pb.h"

namespace skein::ctl {
namespace {

using OrderedJson = nlohmann::ordered_json;

constexpr uint32_t kExpiresNever = UINT32_MAX;

OrderedJson TimeJson(TimeMs time) {
  return time == kNever ? OrderedJson() : OrderedJson(time);
}

OrderedJson MessageJson(const mqtt::Message& message) {
  OrderedJson json;
  json["topic"] = message.topic();
  json["qos"] = static_cast<int>(message.qos());
  json["retain"] = message.retain();
  json["received_at_ms"] = message.received_at();
  json["expiry_seconds"] =
      message.has_expiry() ? OrderedJson(message.expiry_seconds()) : OrderedJson();
  json["properties"] = Base64(message.properties());
  json["payload"] = Base64(message.payload());
  return json;
}

OrderedJson StoredSubscriptionJson(const std::string& filter,
                                   const routing::SubscriptionOptions& options) {
  OrderedJson json;
  json["filter"] = filter;
  json["qos"] = static_cast<int>(options.qos);
  json["no_local"] = options.no_local;
  json["retain_as_published"] = options.retain_as_published;
  json["retain_handling"] = options.retain_handling;
  json["identifier"] = options.identifier == 0 ? OrderedJson() : OrderedJson(options.identifier);
  return json;
}

// The broker's own queues have names that no client can have, see docs/internals/formats.md.
const char* TypeOfQueue(std::string_view client_id) {
  if (!client_id.starts_with('\0')) return "session";
  return client_id.substr(1).starts_with("outbox/") ? "outbox" : "dedup_window";
}

}  // namespace

std::string JsonLine(const OrderedJson& json, bool pretty) {
  return EscapeControlsInJson(JsonText(json, pretty ? 2 : -1)) + "\n";
}

std::string SessionJson(const session::SessionImage& image, bool pretty) {
  OrderedJson json;
  json["type"] = image.of_stream ? "stream" : TypeOfQueue(image.client_id);
  json["client_id"] = image.client_id;
  json["partition"] = image.key.partition;
  json["number"] = image.key.number;
  json["version"] = image.version;
  json["expiry_seconds"] =
      image.expiry_seconds == kExpiresNever ? OrderedJson() : OrderedJson(image.expiry_seconds);
  json["connected"] = image.disconnected_at == kNever;
  json["disconnected_at_ms"] = TimeJson(image.disconnected_at);
  json["will"] = OrderedJson();
  if (image.will) {
    json["will"] = MessageJson(*image.will->message);
    json["will"]["delay_seconds"] = image.will->delay_seconds;
  }
  json["will_due_ms"] = TimeJson(image.will_due);
  json["subscriptions"] = OrderedJson::array();
  for (const auto& [filter, options] : image.subscriptions)
    json["subscriptions"].push_back(StoredSubscriptionJson(filter, options));
  for (const session::StreamReader& reader : image.readers) {
    OrderedJson& each =
        json["readers"].emplace_back(StoredSubscriptionJson(reader.key, reader.options));
    for (const session::StreamSource& source : reader.sources) {
      each["sources"].push_back({{"stream", source.stream},
                                 {"filters", source.filters},
                                 {"next_sequence", source.position.next}});
    }
  }
  json["inbound_packet_ids"] = OrderedJson::array();
  for (const session::InboundTaken& taken : image.inbound)
    json["inbound_packet_ids"].push_back(taken.packet_id);
  json["first_sequence"] = image.first_sequence;
  json["last_sequence"] = image.last_sequence;
  json["last_sent"] = image.last_sent;
  json["queued_messages"] = image.queued_messages;
  json["queued_bytes"] = image.queued_bytes;
  return JsonLine(json, pretty);
}

std::string QueuedJson(const std::string& client_id, const session::StoredDelivery& delivery) {
  OrderedJson json;
  json["type"] = "queued";
  json["client_id"] = client_id;
  json["sequence"] = delivery.sequence;
  json["packet_id"] = delivery.packet_id == 0 ? OrderedJson() : OrderedJson(delivery.packet_id);
  json["released"] = delivery.released;
  json["delivery_qos"] = static_cast<int>(delivery.qos);
  json["delivery_retain"] = delivery.retain;
  json["subscription_identifiers"] = delivery.subscription_ids;
  json["message"] = delivery.message ? MessageJson(*delivery.message) : OrderedJson();
  return JsonLine(json);
}

std::string ClientEntryJson(const session::ClientEntry& entry) {
  OrderedJson json;
  json["type"] = NameOf(entry.kind);
  json["partition"] = entry.key.partition;
  json["number"] = entry.key.number;
  if (entry.kind == EntryKind::kPresenceNumbers) {
    json["up_to"] = entry.up_to;
    return JsonLine(json);
  }
  json["client_id"] = entry.client_id;
  if (entry.will) {
    json["due_ms"] = TimeJson(entry.due);
    json["message"] = MessageJson(*entry.will);
  } else {
    json["user_name"] = entry.user_name;
  }
  return JsonLine(json);
}

std::string PartitionEntryJson(session::PartitionId partition, const session::StoredEntry& entry) {
  OrderedJson json;
  json["type"] = NameOf(entry.name.kind);
  json["partition"] = partition;
  if (entry.name.kind == EntryKind::kRetainedTopic) json["topic"] = entry.name.key;
  if (entry.name.kind == EntryKind::kScheduled) {
    const shard::schedule::Contents contents = shard::schedule::Open(*entry.message);
    json["due_ms"] = contents.due;
    json["message"] = MessageJson(*entry.message->With(contents.message));
  }
  if (entry.name.kind == EntryKind::kStreamMark) {
    const auto mark = session::DecodeStreamMark(entry.value).value_or(session::StreamMark());
    json["sequence"] = mark.sequence;
    json["bytes"] = mark.bytes;
  }
  return JsonLine(json);
}

std::string CatalogEntryJson(const session::StoredEntry& entry) {
  OrderedJson json;
  json["type"] = NameOf(entry.name.kind);
  json["revision"] = entry.revision;
  entries::v1::Ban ban;
  if (entry.name.kind == EntryKind::kBan && ban.ParseFromString(entry.value)) {
    constexpr std::array kFields = {"client_id", "user_name", "address"};
    json[kFields[ban.kind() % kFields.size()]] = ban.who();
    json["until_ms"] = TimeJson(ban.has_until_ms() ? ban.until_ms() : kNever);
    json["note"] = ban.note();
  } else if (entry.name.kind == EntryKind::kUser || entry.name.kind == EntryKind::kRole ||
             entry.name.kind >= EntryKind::kTenant) {
    json["name"] = entry.name.key;  // the value has password hashes: `users export` gives those
  } else if (entry.name.kind != EntryKind::kCatalogHead) {
    json["id"] = Base64(entry.name.key);
  }
  return JsonLine(json);
}

std::string RetainedJson(const mqtt::Message& message) {
  OrderedJson json;
  json["type"] = "retained";
  json["message"] = MessageJson(message);
  return JsonLine(json);
}

}  // namespace skein::ctl
