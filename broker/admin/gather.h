// This node's part of an answer and those of the other nodes.
//
// Purpose: asks the others once this node has said its part, and reads what they say. Thread: any
// of the API's. Errors: who does not answer, or with something else than the JSON that is due, is
// silent; an answer 400 or 404 is one.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/admin/answers.h"
#include "broker/admin/peers.h"

namespace skein::admin {

inline constexpr int kUsualPatienceMs = 2'000;
// For a request to the other nodes whose answers only add to what is known.
inline constexpr int kShortPatienceMs = 750;
// For a request that takes longer than a look.
inline constexpr int kLongPatienceMs = 4'000;

struct ApiOptions;

struct Part {
  std::string node;
  int status = 200;
  std::shared_ptr<Json> json;  // never null
};

struct Parts {
  std::vector<Part> parts;  // this node's first
  std::vector<std::string> silent;
};

// self, mine: this node's name and its part. With from_node nobody else is asked.
Parts Gather(const Request& request, Peers* peers, const std::string& self, const Response& mine);

// A node that has refused its part, such as one of an older release that does not know a
// parameter, counts as silent. 404 is no refusal.
void AddRefusals(Parts* parts);
// The same with 404, which an older release answers for a route that it lacks.
void AddFailures(Parts* parts);

// Returns {"nodes": [...], "silent_nodes": [...]} and the fields of `more`. The status is 409 if a
// node has refused, or if `more` has an "error".
Response AnswerOfNodes(const Parts& parts, const std::map<std::string, std::string>& more = {});
// The same for this node's answer and those of all others, which it asks.
Response OnAll(const ApiOptions& api, const Request& request, const Response& mine);

// The rows of all parts that have a list of that name, in no order.
std::vector<Json> RowsOf(Parts* parts, const char* list);

// A field of a row; empty or 0 if it is missing or has another type.
std::string StringOf(const Json& row, const char* name);
uint64_t CountOf(const Json& row, const char* name);

// For what one node knows: the first answer that is not a 404, this node's before others. 503 if
// nobody knows it and somebody is silent.
Response FirstOf(const Request& request, Peers* peers, const Response& mine);
// That 503.
Response NotAmongAnswers(const std::vector<std::string>& silent);

}  // namespace skein::admin
