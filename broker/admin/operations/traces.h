// The operations that explain and trace the way of messages. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/common.h"
#include "broker/admin/operations/connectors.h"
#include "broker/admin/operations/problems.h"
#include "broker/shard/inspect/explain.h"
#include "broker/shard/trace/book.h"

namespace skein::ops {

struct Publisher {
  SKEIN_OBJECT(Publisher, "Whether a client may publish, or may subscribe.");
  SKEIN_FIELD(std::string, client_id);
  SKEIN_FIELD(Nullable<std::string>, username, "That it was judged with.");
  SKEIN_FIELD(Nullable<std::string>, node, "Of its session.");
  SKEIN_FIELD(bool, known, "It has a session.");
  SKEIN_FIELD(bool, connected);
  SKEIN_FIELD(Nullable<bool>, allowed, "null: that depends on its user; give `username`.");
  SKEIN_FIELD(Nullable<std::string>, rule);
  SKEIN_FIELD(Nullable<std::string>, why);
  SKEIN_FIELD(std::optional<bool>, subscribed, "Only of a subscriber: it has this very filter.");
};

struct ReceivingConnector {
  SKEIN_OBJECT(ReceivingConnector);
  SKEIN_FIELD(std::string, state, "As in /api/v1/connectors.");
  SKEIN_FIELD(uint64_t, dead_letters);
};

struct Receiver {
  SKEIN_OBJECT(Receiver);
  SKEIN_FIELD(Nullable<std::string>, client_id, "null: all subscribers on an unreachable node.");
  SKEIN_FIELD(Nullable<std::string>, node, "Of its session.");
  SKEIN_FIELD(Nullable<std::string>, edge, "Where the client is connected.");
  SKEIN_FIELD(Nullable<std::string>, owner, "Of its client id.");
  SKEIN_FIELD(std::string, filter);
  SKEIN_FIELD(uint8_t, qos, "As it was granted.", kZeroToTwo);
  SKEIN_FIELD(Nullable<std::string>, share, "The shared group, of which one member is given it.");
  SKEIN_FIELD(Nullable<std::string>, strategy, "By which that is picked.");
  SKEIN_FIELD(bool, connected);
  SKEIN_FIELD(bool, durable);
  SKEIN_FIELD(std::string, would, "", {.one_of = shard::inspect::kWouldNames});
  SKEIN_FIELD(std::string, why);
  SKEIN_FIELD(Nullable<bool>, receipt, "It would give one. null: the message gets none.");
  SKEIN_FIELD(Nullable<std::string>, rule, "Of the access rules; null: there are none.");
  SKEIN_FIELD(Nullable<ReceivingConnector>, connector, "null: the receiver is a client.");
};

struct ExplainedCheck {
  SKEIN_OBJECT(ExplainedCheck);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, require);
  SKEIN_FIELD(std::string, action, "", {.one_of = rules::kCheckActions});
  SKEIN_FIELD(std::optional<SqlTrial>, trial, "With `payload`.");
};

struct ExplainedRule {
  SKEIN_OBJECT(ExplainedRule);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, select);
  SKEIN_FIELD(Texts, publish_to);
  SKEIN_FIELD(std::optional<SqlTrial>, trial, "With a `payload` that no check refuses.");
};

struct NodeExplanation {
  SKEIN_OBJECT(NodeExplanation);
  SKEIN_FIELD(std::string, topic);
  SKEIN_FIELD(Nullable<Publisher>, publisher);
  SKEIN_FIELD(Nullable<Publisher>, subscriber, "Whether it may subscribe to `topic`.");
  SKEIN_FIELD(std::optional<Texts>, stamps, "The user properties that this node would stamp.");
  SKEIN_FIELD(std::optional<std::string>, format, "The name of the topic's format.");
  SKEIN_FIELD(std::optional<DecodedPayload>, decoded, "With a format and a payload.");
  SKEIN_FIELD(std::optional<std::vector<ExplainedCheck>>, checks);
  SKEIN_FIELD(std::optional<std::string>, refused_by, "A check that refuses `payload`.");
  SKEIN_FIELD(std::optional<std::vector<ExplainedRule>>, rules);
  SKEIN_FIELD(bool, retained, "A message is retained under the topic now.");
  SKEIN_FIELD(std::vector<Receiver>, receivers);
  SKEIN_FIELD(bool, truncated, "There are more receivers.");
};

struct Explanation : NodeExplanation, FromAllNodes {
  SKEIN_OBJECT(Explanation);
  SKEIN_INHERIT(NodeExplanation, FromAllNodes);
  SKEIN_FIELD(std::vector<Problem>, problems, kAboutProblems);
  SKEIN_FIELD(std::optional<std::string>, banned_address,
              "An address or range that is banned, and has the client's last address.");
};

struct ExplainTopic : Operation {
  SKEIN_OPERATION(
      ExplainTopic, .method = "GET", .path = "/api/v1/explain", .tag = "traces",
      .summary = "Clients that would get a message published now, and why others would not",
      .description = "Nothing is published, counted or changed.");
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, topic, "A topic name, or a filter to subscribe to.",
                {.required = true, .problem = "topic: is needed"});
    SKEIN_FIELD(std::string, client_id, "Of the publisher or subscriber.");
    SKEIN_FIELD(std::string, username, "That it logs in with; default: that of its session.");
    SKEIN_FIELD_OR(uint32_t, qos, 1, "Of the message.", kZeroToTwo);
    SKEIN_FIELD(bool, retain, "It would have RETAIN set.");
    SKEIN_FIELD(uint32_t, payload_bytes, "How large it would be.", {.most = 16 << 20});
    SKEIN_FIELD_OR(uint32_t, limit, kDefaultRows, "Receivers.", {.least = 1, .most = kMostRows});
    SKEIN_FIELD(bool, subscribe, "Judge the client only as a subscriber. A wildcard implies it.");
    SKEIN_FIELD(std::optional<std::string>, payload, "The topic's checks and rules are run on it.");
    SKEIN_FIELD(std::optional<std::string>, payload_base64, "The same for bytes.");
  };
  struct Part : NodeExplanation, WithEvidence {
    SKEIN_OBJECT(Part);
    SKEIN_INHERIT(NodeExplanation, WithEvidence);
  };
  using Nodes = PartsOfOwners<Part>;
  using Answer = Explanation;
};

struct TraceSubject {
  SKEIN_REQUEST(TraceSubject);
  SKEIN_FIELD(std::string, client_id, "What to follow; or:", {.problem = "client_id: a text"});
  SKEIN_FIELD(std::string, topic, "A topic filter.", {.problem = "topic: a text"});
};

struct NewTrace : TraceSubject {
  SKEIN_STRICT_REQUEST(NewTrace);
  static constexpr std::string_view kUnknownField = "'$0' is not known here";
  SKEIN_INHERIT(TraceSubject);
  SKEIN_FIELD_OR(uint32_t, seconds, 60, "",
                 {.least = 1,
                  .most = trace::Book::kMostSeconds,
                  .problem = "seconds: a number from 1 to 3600"});
};

struct StartedTrace : FromAllNodes {
  SKEIN_OBJECT(StartedTrace);
  SKEIN_FIELD(std::string, id);
  SKEIN_FIELD(int64_t, seconds);
  SKEIN_INHERIT(FromAllNodes);
};

struct CreateTrace : Operation {
  SKEIN_OPERATION(CreateTrace, .method = "POST", .path = "/api/v1/traces", .role = Role::kOperate,
                  .tag = "traces", .summary = "Follow a client or a topic on all nodes",
                  .description =
                      "A trace ends by itself. 8 at a time; each node keeps the last 10000 events "
                      "of each.",
                  .statuses = {{201, "It is followed."}, {429, "8 traces run already."}});
  using Body = NewTrace;
  using Answer = StartedTrace;
};

// A trace as nodes tell each other of it. Their clocks may differ.
struct SharedTrace : TraceSubject {
  SKEIN_REQUEST(SharedTrace);
  SKEIN_FIELD(std::string, id);
  SKEIN_INHERIT(TraceSubject);
  SKEIN_FIELD(std::optional<uint64_t>, milliseconds);  // until its end
};

struct JoinTrace : Operation {
  SKEIN_OPERATION(JoinTrace, .method = "POST", .path = "/api/v1/traces", .statuses = {{201}},
                  .between_nodes = true);
  using Body = SharedTrace;
  using Answer = StartedTrace;
};

struct TraceSummary {
  SKEIN_OBJECT(TraceSummary);
  SKEIN_FIELD(std::string, id);
  SKEIN_FIELD(Nullable<std::string>, client_id);
  SKEIN_FIELD(Nullable<std::string>, topic);
  SKEIN_FIELD(uint64_t, seconds_left);
};

struct TraceList {
  SKEIN_OBJECT(TraceList);
  SKEIN_FIELD(std::vector<TraceSummary>, traces);
};

struct ListTraces : Operation {
  SKEIN_OPERATION(ListTraces, .method = "GET", .path = "/api/v1/traces", .role = Role::kOperate,
                  .tag = "traces", .summary = "The traces that this node follows");
  using Answer = TraceList;
};

struct TraceEvent {
  SKEIN_OBJECT(TraceEvent);
  SKEIN_FIELD(uint64_t, id, "Counts the trace's events on its node.");
  SKEIN_FIELD(Time, time);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(std::string, step, "", {.one_of = trace::kStepNames});
  SKEIN_FIELD(Nullable<std::string>, client_id, "The client of the event.");
  SKEIN_FIELD(Nullable<std::string>, topic, "Or the filter of a subscription.");
  SKEIN_FIELD(Nullable<std::string>, message,
              "The same for all steps of a message, on all nodes, until it is read from disk.");
  SKEIN_FIELD(uint8_t, qos, "", kZeroToTwo);
  SKEIN_FIELD(bool, dup);
  SKEIN_FIELD(bool, retain);
  SKEIN_FIELD(Nullable<uint16_t>, packet_id);
  SKEIN_FIELD(Nullable<std::string>, why);
  SKEIN_FIELD(Nullable<std::string>, rule, "Of the access rules, where one decided.");
  SKEIN_FIELD(std::vector<Nullable<std::string>>, nodes, "Other nodes that it is about.");
  SKEIN_FIELD(std::optional<DecodedPayload>, decoded, "Of `received`, if the topic has a format.");
};

struct Trace : TraceSummary {
  SKEIN_OBJECT(Trace);
  SKEIN_INHERIT(TraceSummary);
  SKEIN_FIELD(std::vector<TraceEvent>, events);
  SKEIN_FIELD(std::string, last, "For `after` of the next request.");
  SKEIN_FIELD(uint64_t, lost, "Events that had to go before they were read.");
  SKEIN_FIELD(bool, done, "Its time is over, and there is no more.");
  SKEIN_FIELD(Texts, silent_nodes, "Nodes that did not answer.");
};

struct GetTrace : Operation {
  SKEIN_OPERATION(GetTrace, .method = "GET", .path = "/api/v1/traces/{id}", .role = Role::kOperate,
                  .tag = "traces", .summary = "What has happened since",
                  .description = "At most 1000 events of each node.", .statuses = {{404}});
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, id);
    SKEIN_FIELD(std::string, after, "`last` of the answer before; empty: from the first.");
  };
  using Answer = Trace;
};

// With a body, a node that has missed the trace joins it first.
struct ReadTraceOfNode : Operation {
  SKEIN_OPERATION(ReadTraceOfNode, .method = "GET", .path = "/api/v1/traces/{id}",
                  .between_nodes = true);
  using Parameters = GetTrace::Parameters;
  using Body = SharedTrace;
  struct Answer {
    SKEIN_OBJECT(Answer);
    SKEIN_FIELD(SharedTrace, spec);
    SKEIN_FIELD(std::vector<TraceEvent>, events);
    SKEIN_FIELD(uint64_t, last);
    SKEIN_FIELD(uint64_t, lost);
    SKEIN_FIELD(bool, done);
  };
};

struct DeletedTrace : FromAllNodes {
  SKEIN_OBJECT(DeletedTrace);
  SKEIN_FIELD(bool, deleted);
  SKEIN_INHERIT(FromAllNodes);
};

struct DeleteTrace : Operation {
  SKEIN_OPERATION(DeleteTrace, .method = "DELETE", .path = "/api/v1/traces/{id}",
                  .role = Role::kOperate, .tag = "traces", .summary = "End a trace",
                  .statuses = {{404}});
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, id);
  };
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(bool, deleted);
  };
  using Nodes = PartsOf<Part>;
  using Answer = DeletedTrace;
};

}  // namespace skein::ops
