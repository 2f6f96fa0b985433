// Runs an operation on all nodes, and tells how each has taken it.
//
// Purpose: one answer for all such operations. It has `silent_nodes`, an optional `error`, and
// `nodes`, whose rows derive from ops::NodeOutcome. Thread: any of the API's. Errors: 409 if a node
// refuses, or if this node fails. Another node's failure only makes it silent.
#pragma once

#include <utility>

#include "broker/admin/nodes.h"

namespace skein::admin {

inline constexpr char kNotAllNodesHaveDoneIt[] = "not all nodes have done it";

// fill(part, &row) copies what a node has answered into its row.
template <class Answer, class Part>
Answer OutcomesOfNodes(const NodeAnswers<Part>& parts, auto fill) {
  Answer answer;
  answer.silent_nodes = parts.silent;
  for (const NodeAnswer<Part>& each : parts.answers) {
    auto& row = answer.nodes.emplace_back();
    row.node = each.node;
    if (each.value) fill(*each.value, &row);
    if (each.response.status == 200) continue;
    row.error = ErrorOf(each.response);
    answer.error = kNotAllNodesHaveDoneIt;
  }
  return answer;
}

// mine: this node's part, which it has done by now.
template <class Op>
typename Op::Answer RunOnAllNodes(const ApiOptions& api, const Call<Op>& call,
                                  const Result<PartOf<Op>>& mine, auto fill) {
  auto answer =
      OutcomesOfNodes<typename Op::Answer>(GatherParts(api, call, mine, kLongPatienceMs), fill);
  if (mine.status() != 200) answer.error = kNotAllNodesHaveDoneIt;
  return answer;
}

template <class Answer>
Result<Answer> ConflictIfError(Answer answer) {
  const int status = answer.error ? 409 : 200;
  return {std::move(answer), status};
}

}  // namespace skein::admin
