// The operations that publish a message, and show what is being published. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/common.h"
#include "broker/admin/operations/decoded.h"

namespace skein::ops {

struct MessageProperties {
  SKEIN_OBJECT(MessageProperties, "The MQTT 5 properties of a message.");
  SKEIN_FIELD(std::optional<uint32_t>, expiry_seconds, "",
              {.most = UINT32_MAX - 1, .problem = "expiry_seconds: a number from 0 to 4294967294"});
  SKEIN_FIELD(std::optional<bool>, payload_is_utf8, "",
              {.problem = "payload_is_utf8: true or false"});
  SKEIN_FIELD(std::optional<std::string>, content_type, "", {.problem = "content_type: a text"});
  SKEIN_FIELD(std::optional<std::string>, response_topic, "",
              {.problem = "response_topic: a text"});
  SKEIN_FIELD(std::optional<std::string>, correlation_data_base64, "",
              {.problem = "correlation_data_base64: base64"});
  static constexpr std::string_view kNoPairs =
      R"(user_properties: a list of pairs of texts, [["name", "value"]])";
  SKEIN_FIELD(std::optional<std::vector<Texts>>, user_properties, "Pairs of a name and a value.",
              {.problem = kNoPairs});
};

struct Publish : MessageProperties {
  SKEIN_STRICT_REQUEST(Publish);
  static constexpr std::string_view kUnknownField = "$0: there is no such field";
  SKEIN_FIELD(std::string, topic, "",
              {.required = true, .checked_later = true, .problem = "topic: a text"});
  SKEIN_FIELD(std::optional<std::string>, payload, "",
              {.problem = "payload: a text; payload_base64 takes bytes"});
  SKEIN_FIELD(std::optional<std::string>, payload_base64, "",
              {.problem = "payload_base64: base64"});
  SKEIN_FIELD_OR(uint32_t, qos, 1, "",
                 {.most = 2, .problem = "qos: 0, 1 or 2", .schema = kZeroToTwoSchema});
  SKEIN_FIELD(bool, retain, "", {.problem = "retain: true or false"});
  SKEIN_FIELD(std::optional<std::string>, id,
              "Names the publish for /api/v1/pending. It becomes the Correlation Data.",
              {.problem = "id: a text"});
  SKEIN_FIELD(std::optional<std::string>, due,
              "Schedules it: a delay such as 5m, or a time such as 2027-03-01T02:00:00Z. It "
              "replaces a scheduled message with the same topic and id.",
              {.problem = "due: a text"});
  SKEIN_INHERIT(MessageProperties);
};

struct Published {
  SKEIN_OBJECT(Published);
  SKEIN_FIELD_OR(bool, accepted, true);
  SKEIN_FIELD(bool, no_subscriber, "No subscription matches. False for a scheduled message.");
  SKEIN_FIELD(std::optional<Nullable<Time>>, due_at, "Of a scheduled message.");
};

struct PublishUnavailable {
  SKEIN_OBJECT(PublishUnavailable);
  SKEIN_FIELD(std::string, error);
  SKEIN_FIELD(std::optional<bool>, unconfirmed,
              "True: the node has taken the message, but its acknowledgement is late.");
};

struct PublishMessage : Operation {
  SKEIN_OPERATION(PublishMessage, .method = "POST", .path = "/api/v1/publish",
                  .role = Role::kOperate, .tag = "messages", .summary = "Publish a message",
                  .description =
                      "Answers when a client would have been acknowledged. With QoS 2 subscribers "
                      "have their exactly once; between nodes a lost link may bring it twice.",
                  .statuses = {{503, {}, TypeOf<PublishUnavailable>}});
  using Body = Publish;
  using Answer = Published;
};

struct WatchedMessage {
  SKEIN_OBJECT(WatchedMessage);
  SKEIN_FIELD(Nullable<Time>, time);
  SKEIN_FIELD(std::optional<Nullable<std::string>>, client_id,
              "Of the publisher; null: it is not known.");
  SKEIN_FIELD(std::optional<Nullable<std::string>>, username,
              "Of the publisher; null: it is anonymous, or not known.");
  SKEIN_FIELD(std::optional<Nullable<MessageProperties>>, properties,
              "null: they are larger than 1024 bytes in a watch of topics, or else than 64 KiB.");
  SKEIN_FIELD(uint8_t, qos, "", {.schema = kZeroToTwoSchema});
  SKEIN_FIELD(bool, retain);
  SKEIN_FIELD(size_t, payload_bytes);
  SKEIN_FIELD(std::string, payload_base64,
              "The first 1024 bytes in a watch of topics, and else the first MiB.");
  SKEIN_FIELD(std::optional<DecodedPayload>, decoded, "If its topic has a format.");
};

struct WatchedTopic {
  SKEIN_OBJECT(WatchedTopic);
  SKEIN_FIELD(std::string, topic);
  SKEIN_FIELD(std::string, node, "Of the publishers. A topic has a row for each such node.");
  SKEIN_FIELD(uint64_t, count, "Its messages on that node since the watch began.");
  SKEIN_FIELD(std::vector<WatchedMessage>, messages, "The newest five at most, the oldest first.");
};

struct Topics : FromAllNodes {
  SKEIN_OBJECT(Topics);
  SKEIN_FIELD(std::vector<WatchedTopic>, topics);
  SKEIN_FIELD(std::string, last, "What to give as `after` the next time.");
  SKEIN_FIELD(uint64_t, evicted,
              "Topics that had to leave a node's 4 MiB for newer ones, since the watch began.");
  SKEIN_INHERIT(FromAllNodes);
};

struct WatchQuery {
  SKEIN_REQUEST(WatchQuery);
  SKEIN_FIELD_OR(std::string, filter, "#", "A topic filter.");
  SKEIN_FIELD(std::string, after, "`last` of the answer before.");
};

struct WatchTopics : Operation {
  SKEIN_OPERATION(WatchTopics, .method = "GET", .path = "/api/v1/topics", .role = Role::kOperate,
                  .tag = "traces", .summary = "Topics that are being published to",
                  .description =
                      "The first request for a filter begins to watch it on all nodes. The watch "
                      "ends at most 30 s after the last request. Without `after`, the answer has "
                      "all that the watch has. A filter without wildcards shows up to 64 KiB of a "
                      "payload.",
                  .statuses = {{429, "Eight other filters are being watched."}});
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<WatchedTopic>, topics);
    SKEIN_FIELD(uint64_t, last);
    SKEIN_FIELD(uint64_t, evicted);
  };
  using Parameters = WatchQuery;
  using Nodes = PartsOfOwners<Part>;
  using Answer = Topics;
};

struct LiveMessage : WatchedMessage {
  SKEIN_OBJECT(LiveMessage);
  SKEIN_INHERIT(WatchedMessage);
  SKEIN_FIELD(std::string, topic, "", {.holds = Holds::kTopic});
  SKEIN_FIELD(std::string, node, "That has accepted it.");
};

struct LiveMessages : FromAllNodes {
  SKEIN_OBJECT(LiveMessages);
  SKEIN_FIELD(std::vector<LiveMessage>, messages, "The oldest first.");
  SKEIN_FIELD(std::string, last, "What to give as `after` the next time.");
  SKEIN_FIELD(uint64_t, lost, "Messages since `after` that had to leave a node's 4 MiB unread.");
  SKEIN_FIELD(Texts, interrupted_nodes,
              "Nodes that were not followed for a while, such as after a restart: an unknown "
              "number of their messages is missing.");
  SKEIN_INHERIT(FromAllNodes);
};

struct FollowMessages : Operation {
  SKEIN_OPERATION(FollowMessages, .method = "GET", .path = "/api/v1/messages",
                  .role = Role::kOperate, .tag = "messages",
                  .summary = "Each message that is being published",
                  .description =
                      "The first request for a filter begins to follow it on all nodes, until 15 "
                      "to 30 s after the last request. Without `after`, it begins now, with no "
                      "message. The caller is no subscriber: it gets no retained message, and "
                      "slows no publisher.",
                  .statuses = {{429, "Sixteen other filters are being followed."}});
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<LiveMessage>, messages);
    SKEIN_FIELD(uint64_t, last);
    SKEIN_FIELD(uint64_t, lost);
    SKEIN_FIELD(bool, interrupted);
  };
  using Parameters = WatchQuery;
  using Nodes = PartsOfOwners<Part>;
  using Answer = LiveMessages;
};

}  // namespace skein::ops
