// The problems of clients, and the evidence that nodes send each other for them. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/admin/operations/common.h"
#include "broker/base/stats.h"
#include "broker/shard/kernel/incident_log.h"

namespace skein::ops {

inline constexpr std::string_view kAboutProblems =
    "What is wrong with the client now: one problem of each kind at most, causes first.";
inline constexpr std::string_view kAboutCommands =
    "The last ten messages for the client that got a receipt, newest first. They are in memory.";
inline constexpr std::string_view kAboutClientSearch =
    "A part of the client id or the user name, ignoring ASCII case; or an IP address, a CIDR "
    "range, or the beginning of an address.";

struct Problem {
  SKEIN_OBJECT(Problem);
  SKEIN_FIELD(std::string, kind, "", {.one_of = shard::kProblemNames});
  SKEIN_FIELD(std::string, text, "For people. It quotes the client, and its wording may change.");
  SKEIN_FIELD(uint64_t, count, "Times; for `dropped`, messages; for `throttled`, seconds.");
  SKEIN_FIELD(Nullable<Time>, since);
  SKEIN_FIELD(Nullable<Time>, at, "The last time.");
  SKEIN_FIELD(Nullable<std::string>, topic, "Or filter, of the last case; its first 256 bytes.");
  SKEIN_FIELD(Nullable<std::string>, rule,
              "The access rule or the limit that decided. For `dead_letter` and `job_failed`: "
              "`rule NAME`, `connector NAME`, `queue NAME` or `group FILTER`.");
  SKEIN_FIELD(Nullable<std::string>, action,
              "What the access rules denied last. Null for other causes, such as a limit.",
              {.one_of = std::span(shard::kDeniedActionNames).subspan(1)});
};

struct CommandResult {
  SKEIN_OBJECT(CommandResult);
  SKEIN_FIELD(std::string, id, "As in its receipt.");
  SKEIN_FIELD(std::string, topic, "Its first 256 bytes.", {.holds = Holds::kTopic});
  SKEIN_FIELD(std::string, outcome, "", {.one_of = std::span(kReceiptOutcomeNames).first(5)});
  SKEIN_FIELD(Nullable<std::string>, reason, "Why it was dropped.");
  SKEIN_FIELD(bool, sent, "False: the client never got the message.");
  SKEIN_FIELD(std::optional<std::string>, publish_id,
              "Its Correlation Data, if that is a text of up to 256 bytes.");
};

struct CommandOutcome : CommandResult {
  SKEIN_OBJECT(CommandOutcome);
  SKEIN_INHERIT(CommandResult);
  SKEIN_FIELD(Nullable<Time>, received_at);
  SKEIN_FIELD(Nullable<Time>, time, "When it ended.");
};

struct ClientOutcome : CommandOutcome {
  SKEIN_OBJECT(ClientOutcome);
  SKEIN_FIELD(std::string, client_id, "", {.holds = Holds::kClientId});
  SKEIN_INHERIT(CommandOutcome);
};

struct Outcomes : FromAllNodes {
  SKEIN_OBJECT(Outcomes);
  SKEIN_FIELD(Map<uint64_t>, counts,
              "Receipts by their outcome, of the latest publish on each topic.");
  SKEIN_FIELD(bool, complete,
              "False: no receipt is known, a node is silent, or one may have forgotten receipts.");
  SKEIN_FIELD(std::vector<ClientOutcome>, clients,
              "Those that the nodes remember. Failures come first.");
  SKEIN_INHERIT(FromAllNodes);
};

struct ListOutcomes : Operation {
  SKEIN_OPERATION(ListOutcomes, .method = "GET", .path = "/api/v1/outcomes", .tag = "messages",
                  .summary = "How a publish has ended, by its id",
                  .description =
                      "Its topic needs receipts. Each node remembers the latest 8,192 publishes "
                      "and clients, until it restarts.");
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, id, "The Correlation Data of the publish, as a text.",
                {.required = true});
    SKEIN_FIELD_OR(size_t, limit, kDefaultRows, "Clients.", {.least = 1, .most = kMostRows});
    SKEIN_FIELD(std::optional<std::string>, tenant, "Only of this tenant's clients.");
  };
  struct Publish {
    SKEIN_OBJECT(Publish);
    SKEIN_FIELD(std::string, topic);
    SKEIN_FIELD(TimeMs, received_at);
    SKEIN_FIELD(Map<uint64_t>, counts);
  };
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<Publish>, publishes);
    SKEIN_FIELD(std::vector<ClientOutcome>, clients);
    SKEIN_FIELD(TimeMs, forgotten_until);
  };
  using Nodes = PartsOf<Part>;
  using Answer = Outcomes;
};

// What one node knows about one client, see inspect::Evidence. Empty lists are left out.
struct Evidence {
  struct ConnectionEnd {
    SKEIN_OBJECT(ConnectionEnd);
    SKEIN_FIELD(TimeMs, at);
    SKEIN_FIELD(bool, orderly);
  };
  struct Incident {
    SKEIN_OBJECT(Incident);
    SKEIN_FIELD(std::string, kind);
    SKEIN_FIELD(uint64_t, count);
    SKEIN_FIELD(TimeMs, since);
    SKEIN_FIELD(TimeMs, at);
    SKEIN_FIELD(std::string, username);
    SKEIN_FIELD(std::string, address);
    SKEIN_FIELD(std::string, reason);
    SKEIN_FIELD(std::string, topic);
    SKEIN_FIELD(std::string, rule);
    SKEIN_FIELD(Nullable<std::string>, action);
    SKEIN_FIELD(std::optional<std::vector<ConnectionEnd>>, ends);
  };
  struct Command : CommandResult {
    SKEIN_OBJECT(Command);
    SKEIN_INHERIT(CommandResult);
    SKEIN_FIELD(TimeMs, received_at);
    SKEIN_FIELD(TimeMs, time);
  };
  SKEIN_OBJECT(Evidence);
  SKEIN_FIELD(std::string, client_id);
  SKEIN_FIELD(TimeMs, now);
  SKEIN_FIELD(TimeMs, login_at);
  SKEIN_FIELD(bool, connected);
  SKEIN_FIELD(bool, durable);
  SKEIN_FIELD(std::string, username);
  SKEIN_FIELD(std::string, address);
  SKEIN_FIELD(std::optional<std::vector<Incident>>, incidents);
  SKEIN_FIELD(std::optional<std::vector<Command>>, commands);
};

// A base of the nodes' parts from which the asking node diagnoses a client.
struct WithEvidence {
  SKEIN_OBJECT(WithEvidence);
  SKEIN_FIELD(std::optional<std::vector<Evidence>>, evidence);
};

struct ClientProblems {
  SKEIN_OBJECT(ClientProblems);
  SKEIN_FIELD(std::string, client_id, "", {.holds = Holds::kClientId});
  SKEIN_FIELD(Nullable<std::string>, username);
  SKEIN_FIELD(Nullable<std::string>, address);
  SKEIN_FIELD(bool, connected);
  SKEIN_FIELD(std::vector<Problem>, problems, kAboutProblems);
};

struct Problems : FromAllNodes {
  SKEIN_OBJECT(Problems);
  SKEIN_FIELD(std::vector<ClientProblems>, clients);
  SKEIN_FIELD(uint64_t, total, "Clients with a problem among those examined.");
  SKEIN_FIELD(bool, truncated, "There may be more clients than rows.");
  SKEIN_INHERIT(FromAllNodes);
};

struct ListProblems : Operation {
  SKEIN_OPERATION(ListProblems, .method = "GET", .path = "/api/v1/problems", .tag = "clients",
                  .summary = "Clients that have a problem, with or without a session",
                  .description =
                      "About 1000 clients are examined at most. The kinds take turns, so many "
                      "problems of one kind hide no other kind.");
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::optional<std::string>, kind, "Only clients with such a problem.",
                {.one_of = shard::kProblemNames});
    SKEIN_FIELD(std::string, search, kAboutClientSearch);
    SKEIN_FIELD_OR(size_t, limit, kDefaultRows, "Clients.", {.least = 1, .most = kMostRows});
    SKEIN_FIELD(std::optional<std::string>, tenant, "Only of this tenant's clients.");
  };
  using Answer = Problems;
};

// With `suspects` in the body, a node answers with its evidence on them. Else it names its own.
struct ExamineSuspects : Operation {
  SKEIN_OPERATION(ExamineSuspects, .method = "GET", .path = "/api/v1/problems",
                  .between_nodes = true);
  using Parameters = ListProblems::Parameters;
  struct Body {
    SKEIN_REQUEST(Body);
    SKEIN_FIELD(std::vector<uint32_t>, hashes);  // of aliases, whose clients are wanted
    SKEIN_FIELD(Texts, suspects);
  };
  struct Answer : WithEvidence {
    SKEIN_OBJECT(Answer);
    SKEIN_FIELD(std::optional<Texts>, suspects);
    SKEIN_INHERIT(WithEvidence);
  };
};

}  // namespace skein::ops
