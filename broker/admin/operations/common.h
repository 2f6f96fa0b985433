// The values that operations of several subjects share. Thread: values.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/operation.h"

namespace skein::ops {

inline constexpr std::string_view kZeroToTwoSchema = R"({"enum": [0, 1, 2]})";
inline constexpr FieldRules kZeroToTwo = {.most = 2, .schema = kZeroToTwoSchema};

enum class NodeState : uint8_t {
  kStarting,
  kServing,
  kDraining,
  kDrained,
  kLeaving,
  kOutOfService
};
constexpr auto NamesOf(NodeState /*value*/) {
  return std::to_array<std::string_view>(
      {"starting", "serving", "draining", "drained", "leaving", "out of service"});
}

inline constexpr size_t kDefaultRows = 100;
inline constexpr size_t kMostRows = 1'000;

using Texts = std::vector<std::string>;

struct SignIn {
  SKEIN_OBJECT(SignIn);
  SKEIN_FIELD(std::string, issuer);
  SKEIN_FIELD(std::string, client_id);
  SKEIN_FIELD(std::string, audience);
  SKEIN_FIELD(std::string, scope);
};

struct Error {
  SKEIN_OBJECT(Error, "What is wrong, for people.");
  SKEIN_FIELD(std::string, error);
  SKEIN_FIELD(std::optional<SignIn>, oidc,
              "With 401 and admin.oidc.client_id: where the dashboard signs in.");
};

// A base of the answers that cover the whole cluster.
struct FromAllNodes {
  SKEIN_OBJECT(FromAllNodes);
  SKEIN_FIELD(Texts, silent_nodes,
              "Nodes that did not answer within two seconds: what only they know is missing.");
};

// The bases of the parameters and the answers of a list with pages.
struct PageQuery {
  SKEIN_REQUEST(PageQuery);
  SKEIN_FIELD_OR(size_t, limit, kDefaultRows, "Rows of a page.", {.least = 1, .most = kMostRows});
  SKEIN_FIELD(std::string, cursor, "`next` of the page before.");
};
struct Page {
  SKEIN_OBJECT(Page);
  SKEIN_FIELD(Nullable<std::string>, next,
              "The cursor of the next page; null: this is the last one.");
};

struct Undeclared {
  SKEIN_OBJECT(Undeclared,
               "A connector, queue or stream whose definition has vanished. It takes no new "
               "messages, and keeps the others until it is declared again or deleted.");
  static constexpr std::string_view kKinds[] = {"connectors", "queues", "streams"};
  SKEIN_FIELD(std::string, kind, "", {.one_of = kKinds});
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(uint64_t, messages, "With its dead letters.");
};

}  // namespace skein::ops
