// What no client may do, whatever its rights.
//
// Purpose: topics that belong to the broker [MQTT-4.7.2-1]. shard::Access asks before the access
// rules, so that a client is told; shard::Dispatcher asks about all that is published, whatever way
// it came. Only messages that a node has made (mqtt::Message::from_broker()) have such a topic.
// Thread: pure.
#pragma once

#include <string_view>

namespace skein::auth {

// `text`, a topic or a filter, is `root` or below it.
inline bool IsBelow(std::string_view text, std::string_view root) {
  return text.starts_with(root) && (text.size() == root.size() || text[root.size()] == '/');
}

// What nodes keep for themselves among the retained messages (bans).
inline bool IsOwnTopic(std::string_view text) {
  return IsBelow(text, "$skeinmq");
}

// What the broker says about itself.
inline bool IsSysTopic(std::string_view text) {
  return IsBelow(text, "$SYS");
}

// What the broker says about its clients.
inline bool IsEventTopic(std::string_view text) {
  return IsBelow(text, "$events");
}

// What connectors could not deliver. They alone publish there.
inline bool IsDeadLetterTopic(std::string_view text) {
  return IsBelow(text, "$dead");
}

[[gnu::cold]] inline bool IsReserved(std::string_view topic) {
  return IsSysTopic(topic) || IsOwnTopic(topic) || IsBelow(topic, "$share") ||
         IsEventTopic(topic) || IsDeadLetterTopic(topic);
}

// PUBLISH, retained or not, and wills.
inline bool ClientMayPublishTo(std::string_view topic) {
  return !topic.starts_with('$') || !IsReserved(topic);
}

// A topic, or the filter of a subscription; of a shared one the part behind "$share/{name}/". Dead
// letters would show a client the messages of any topic.
inline bool ClientMayRead(std::string_view text) {
  return !IsOwnTopic(text) && !IsDeadLetterTopic(text);
}

}  // namespace skein::auth
