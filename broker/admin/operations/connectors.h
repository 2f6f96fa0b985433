// The operations that show, steer and try connectors and rules. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/decoded.h"
#include "broker/admin/operations/messages.h"
#include "broker/connectors/spec.h"

namespace skein::ops {

struct OfConnector {
  SKEIN_REQUEST(OfConnector);
  SKEIN_FIELD(std::string, name);
};

// In the order of connectors::State.
enum class ConnectorState : uint8_t { kOffline, kStarting, kRunning, kRetrying, kFailing, kPaused };
constexpr auto NamesOf(ConnectorState /*value*/) {
  return std::to_array<std::string_view>(
      {"offline", "starting", "running", "retrying", "failing", "paused"});
}

struct Connector {
  SKEIN_OBJECT(Connector);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, type, "", {.one_of = connectors::kTypeNames});
  SKEIN_FIELD(std::string, target);
  SKEIN_FIELD(std::optional<Texts>, topics, "Its `from`, or a bridge's `topics`.");
  SKEIN_FIELD(std::optional<Nullable<std::string>>, sql);
  SKEIN_FIELD(std::optional<Nullable<std::string>>, select);
  SKEIN_FIELD(std::optional<Nullable<std::string>>, table);
  SKEIN_FIELD(Nullable<std::string>, node, "That runs it.");
  SKEIN_FIELD(ConnectorState, state);
  SKEIN_FIELD(std::optional<bool>, untried,
              "It is `running`, but no message has tested the target since it started.");
  SKEIN_FIELD(Nullable<Time>, since);
  SKEIN_FIELD(Nullable<std::string>, last_error);
  SKEIN_FIELD(Nullable<Time>, last_error_at);
  SKEIN_FIELD(Nullable<std::string>, last_notice,
              "Of a bridge that goes on: what its remote broker has lost, or does not promise.");
  SKEIN_FIELD(Nullable<Time>, last_notice_at);
  SKEIN_FIELD(uint64_t, queued_messages);
  SKEIN_FIELD(uint64_t, queued_bytes);
  SKEIN_FIELD(std::optional<bool>, queue_qos0, "QoS 0 messages are queued, too.");
  // Whole seconds are written as an integer.
  SKEIN_FIELD(std::optional<Any>, delay_seconds, "Of a rule. 0: it has no delay.",
              {.documented_as = &TypeOf<double>});
  SKEIN_FIELD(std::optional<Nullable<Time>>, next_due_at,
              "When the first message of its queue is due. Null: no delay, or no message waits.");
  SKEIN_FIELD(int64_t, oldest_seconds);
  SKEIN_FIELD(uint64_t, dead_letters);
  SKEIN_FIELD(uint64_t, sent,
              "From here to `filtered`: messages on that node, since it has the connector.");
  SKEIN_FIELD(uint64_t, received);
  SKEIN_FIELD(uint64_t, retried);
  SKEIN_FIELD(uint64_t, dead);
  SKEIN_FIELD(uint64_t, dropped);
  SKEIN_FIELD(uint64_t, expired);
  SKEIN_FIELD(uint64_t, filtered);
  SKEIN_FIELD(std::optional<Nullable<uint64_t>>, rows,
              "postgres: rows that the statement has written for them.");
  SKEIN_FIELD(std::optional<Nullable<std::string>>, warning,
              "postgres: the statement runs, but writes no rows.");
};

struct Connectors : FromAllNodes {
  SKEIN_OBJECT(Connectors);
  SKEIN_FIELD(std::vector<Connector>, connectors);
  SKEIN_INHERIT(FromAllNodes);
};

struct ListConnectors : Operation {
  SKEIN_OPERATION(ListConnectors, .method = "GET", .path = "/api/v1/connectors",
                  .tag = "connectors", .summary = "All connectors");
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<Connector>, connectors);
  };
  using Nodes = PartsOfOwners<Part>;
  using Answer = Connectors;
};

struct GetConnector : Operation {
  SKEIN_OPERATION(GetConnector, .method = "GET", .path = "/api/v1/connectors/{name}",
                  .tag = "connectors", .summary = "One connector", .statuses = {{404}});
  using Parameters = OfConnector;
  using Answer = Connector;
};

struct ConnectorOrder {
  SKEIN_OBJECT(ConnectorOrder);
  SKEIN_FIELD(uint64_t, dead_letters, "How many it has made, or has begun to replay or to drop.");
};

// The node that runs the connector carries it out.
struct ConnectorOperation : Operation {
  using Parameters = OfConnector;
  using Nodes = FirstThatHasIt;
  using Answer = ConnectorOrder;
};

struct PauseConnector : ConnectorOperation {
  SKEIN_OPERATION(PauseConnector, .method = "POST", .path = "/api/v1/connectors/{name}/pause",
                  .role = Role::kOperate, .tag = "connectors",
                  .summary = "Stop sending, also over restarts; the queue grows",
                  .statuses = {{404}, {409}});
};

struct ResumeConnector : ConnectorOperation {
  SKEIN_OPERATION(ResumeConnector, .method = "POST", .path = "/api/v1/connectors/{name}/resume",
                  .role = Role::kOperate, .tag = "connectors", .summary = "Go on after a pause",
                  .statuses = {{404}, {409}});
};

struct SkipMessage : ConnectorOperation {
  SKEIN_OPERATION(SkipMessage, .method = "POST", .path = "/api/v1/connectors/{name}/skip",
                  .role = Role::kOperate, .tag = "connectors",
                  .summary = "Make dead letters of what it is stuck on",
                  .statuses = {{404}, {409}});
};

struct CopyRetained : ConnectorOperation {
  SKEIN_OPERATION(CopyRetained, .method = "POST", .path = "/api/v1/connectors/{name}/copy",
                  .role = Role::kOperate, .tag = "connectors",
                  .summary = "Copy a bridge's retained messages again, over a new connection",
                  .statuses = {{404}, {409}});
};

struct TrialMessage : Publish {
  SKEIN_STRICT_REQUEST(TrialMessage);
  SKEIN_INHERIT(Publish);
  SKEIN_FIELD(std::string, client_id, "Of its publisher.",
              {.problem = "client_id: a text of at most 65535 bytes"});
  SKEIN_FIELD(std::string, user_name, "", {.problem = "user_name: a text of at most 65535 bytes"});
};

struct Trial {
  SKEIN_OBJECT(Trial);
  static constexpr std::string_view kResults[] = {"sent", "dead", "retrying", "failing"};
  SKEIN_FIELD(std::string, result,
              "What would become of the message, or the state that the connector would be in.",
              {.one_of = kResults});
  SKEIN_FIELD(Nullable<std::string>, error);
  SKEIN_FIELD(Nullable<uint64_t>, rows,
              "postgres: that the statement has written. With `select`: that it gives.");
  SKEIN_FIELD(Nullable<std::string>, body,
              "http: of the request. With `select`: a line for each row.");
  SKEIN_FIELD(Texts, warnings);
};

struct TryConnector : Operation {
  SKEIN_OPERATION(TryConnector, .method = "POST", .path = "/api/v1/connectors/{name}/try",
                  .role = Role::kOperate, .tag = "connectors",
                  .summary = "Try one message, of which the target keeps nothing",
                  .description =
                      "For postgres the node that is asked runs the statement and rolls back. For "
                      "http it shows the body and sends nothing. For republish, and kafka with "
                      "`select`, it shows the rows. Others: 409. One trial at a time on a node.",
                  .statuses = {{200, "It was tried; `result` says how it went."}, {404}, {409}});
  using Parameters = OfConnector;
  using Body = TrialMessage;
  using Answer = Trial;
};

struct SqlTrialRequest : TrialMessage {
  SKEIN_STRICT_REQUEST(SqlTrialRequest);
  SKEIN_INHERIT(TrialMessage);
  SKEIN_FIELD(std::string, select, "", {.problem = "select: a text of at most 65535 bytes"});
  SKEIN_FIELD(std::string, require, "", {.problem = "require: a text of at most 65535 bytes"});
  SKEIN_FIELD(std::string, format, "Decodes the payload instead of the topic's format.",
              {.problem = "format: the name of a format"});
  // Null, a single text and an object of texts are taken, too.
  SKEIN_FIELD(Any, publish_to, "", {.documented_as = &TypeOf<Texts>});
};

struct SqlRow {
  SKEIN_OBJECT(SqlRow);
  SKEIN_FIELD(std::string, topic);
  SKEIN_FIELD(uint8_t, qos, "", {.schema = R"({"enum": [0, 1]})"});
  SKEIN_FIELD(bool, retain);
  SKEIN_FIELD(Nullable<std::string>, payload, "Null if it is binary.");
  SKEIN_FIELD(std::string, payload_base64);
  SKEIN_FIELD(std::optional<Nullable<Time>>, due_at, "If the rule would schedule it.");
};

struct SqlTrial {
  SKEIN_OBJECT(SqlTrial);
  static constexpr std::string_view kResults[] = {"rows", "dead", "passed", "failed", "invalid"};
  SKEIN_FIELD(std::string, result,
              "A rule gives rows or dead, and a check passed or failed. invalid: the SQL is wrong.",
              {.one_of = kResults});
  SKEIN_FIELD(Nullable<std::string>, error);
  SKEIN_FIELD(Texts, warnings,
              "SQL that cannot mean what it says, and fields that have another type.");
  SKEIN_FIELD(Texts, missing_fields,
              "The paths of up to 8 fields that the SQL has read, and that are missing or null.");
  SKEIN_FIELD(std::vector<SqlRow>, rows);
  SKEIN_FIELD(std::optional<DecodedPayload>, decoded, "Of the message that was tried.");
};

struct TryRule : Operation {
  SKEIN_OPERATION(TryRule, .method = "POST", .path = "/api/v1/rules/try", .role = Role::kOperate,
                  .tag = "connectors", .summary = "Run the SQL of a rule or a check on one message",
                  .description =
                      "Nothing is published. Give either `select` or `require`. With only "
                      "`format`, the payload is just decoded.",
                  .statuses = {{200, "It was tried; `result` says how it went."}, {404}});
  using Body = SqlTrialRequest;
  using Answer = SqlTrial;
};

}  // namespace skein::ops
