// Prints how each node has taken an operation that runs on all of them.
//
// Purpose: the counterpart of broker/admin/on_all_nodes.h. Thread: called from main. Errors: a
// node that refuses gives kExitRefused, and a silent one kExitProblem. The table is printed first.
#pragma once

#include <ostream>

#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {

// warn(answer) tells what else the answer has to say.
template <class Op>
int ShowOutcomes(AskedNode& node, const Question<Op>& question,
                 const Columns<typename decltype(Op::Answer::nodes)::value_type>& columns,
                 const std::function<void(const typename Op::Answer&)>& warn = {}) {
  const absl::StatusOr<HttpAnswer> http = node.Try(question);
  if (!http.ok()) return node.Fail(http.status());
  const auto answer = ops::Decode<typename Op::Answer>(http->body);
  if (!answer.ok() || (http->status != 200 && http->status != 409)) return node.Refuse(*http);
  if (node.json) {
    node.out << http->body;
  } else {
    PrintTable(answer->nodes, columns, node.out);
  }
  if (warn) warn(*answer);
  const bool silent = !answer->silent_nodes.empty();
  if (silent) Fail("silent: " + CellOf(answer->silent_nodes), node.err);
  if (http->status != 200) return node.Refuse(*http);
  return silent ? kExitProblem : kExitOk;
}

}  // namespace skein::ctl
