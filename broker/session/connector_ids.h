// What the broker and its connectors agree on beyond MQTT.
//
// Purpose: a connector is an MQTT 5 client inside the process with two durable sessions,
// $connector/{name} and $connector/{name}/dead. Source of the rules: docs/adr/0019. Thread: pure.
#pragma once

#include <string_view>

#include "broker/base/types.h"
#include "broker/session/queue_ids.h"

namespace skein::session {

inline constexpr std::string_view kConnectorIdPrefix = "$connector/";

// The first user property of each PUBLISH to a connector that has subscribed with an identifier:
// "{time of receipt} {sequence in the queue} {Message::client_hash()}". The first two are the same
// in each repetition.
inline constexpr std::string_view kReceiptProperty = "r";
// Behind these: the first two are the message's mqtt::Identity instead.
inline constexpr std::string_view kIdentityMark = " identity";
// At the end of a receipt: the next two user properties are the message's origin. A client cannot
// forge it, since its own properties follow the receipt.
inline constexpr std::string_view kOriginMark = " origin";

// A user property of CONNECT: what all topics begin with that the connector publishes to. If that
// is not inside one tenant, a tenant's full queue answers with 0x97, and does not end the
// connection.
inline constexpr std::string_view kTopicsBelowProperty = "below";

// A connector remembers a note as a subscription of its second session to $dead/{name}/note/{note}.
inline constexpr std::string_view kDeadTopicPrefix = "$dead/";
inline constexpr std::string_view kNoteLevel = "/note/";
// While this note is set, the broker keeps the messages of a rule in its queue.
inline constexpr std::string_view kPausedNote = "paused";

inline bool IsConnectorId(std::string_view client_id) {
  return client_id.starts_with(kConnectorIdPrefix);
}

// The user property that names each bridge or rule that a message has passed.
inline constexpr std::string_view kViaProperty = "skeinmq-via";

inline bool IsMarkOfRule(std::string_view name, std::string_view value) {
  return name == kViaProperty && IsConnectorId(value);
}

// What of a client id decides its partition: the sessions of one connector or queue stay together.
inline std::string_view PartitionKey(std::string_view client_id) {
  if (!IsConnectorId(client_id)) return QueueIdOf(client_id);
  return client_id.substr(0, client_id.find('/', kConnectorIdPrefix.size()));
}

// The second session of a connector or a queue.
inline bool KeepsDeadLetters(std::string_view client_id) {
  return PartitionKey(client_id).size() < client_id.size();
}

}  // namespace skein::session
