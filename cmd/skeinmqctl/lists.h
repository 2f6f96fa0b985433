// Asks for the pages of a list, and prints them.
//
// Purpose: one way for all operations with a PageQuery and a Page. Thread: called from main.
// Errors: as AskedNode.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <iterator>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {

// How much of a list is wanted.
struct RowLimit {
  // Declares --limit and --all.
  void AddTo(CLI::App* command);

  size_t rows = ops::kDefaultRows;
  bool all = false;
};

// Returns the pages as one answer. keep: null keeps all rows.
template <class Op, class Row, class Owner>
std::optional<typename Op::Answer> AskPages(
    AskedNode& node, typename Op::Parameters parameters, std::vector<Row> Owner::*list,
    RowLimit limit, const std::type_identity_t<std::function<bool(const Row&)>>& keep = {}) {
  std::optional<typename Op::Answer> whole;
  do {
    const size_t have = whole ? (*whole.*list).size() : 0;
    parameters.limit = limit.all ? ops::kMostRows : std::min(limit.rows - have, ops::kMostRows);
    if (whole) parameters.cursor = *whole->next;
    auto answer = node.Ask<Op>({parameters});
    if (!answer) return std::nullopt;
    typename Op::Answer& page = *answer;
    if (keep) std::erase_if(page.*list, std::not_fn(keep));
    if (whole) {
      std::ranges::move(page.*list, std::back_inserter(*whole.*list));
      whole->next = page.next;
    } else {
      whole = std::move(page);
    }
  } while (whole->next && (limit.all || (*whole.*list).size() < limit.rows));
  return whole;
}

// Prints an answer that the command has put together or filtered. Returns the exit code.
template <class Answer, class Row, class Owner>
int PrintList(AskedNode& node, const Answer& answer, std::vector<Row> Owner::*list,
              const std::type_identity_t<Columns<Row>>& columns) {
  if (node.json) return node.Print(EscapeControlsInJson(ops::Encode(answer)), {});
  PrintTable(node.tenant.InOwnNames(answer.*list), columns, node.out);
  if constexpr (std::is_base_of_v<ops::FromAllNodes, Answer>) node.TellSilent(answer.silent_nodes);
  if constexpr (std::is_base_of_v<ops::Page, Answer>) {
    if (answer.next) Fail("there are more (--limit, --all)", node.err);
  }
  return kExitOk;
}

template <class Op, class Row, class Owner>
int ShowPages(AskedNode& node, const typename Op::Parameters& parameters,
              std::vector<Row> Owner::*list, RowLimit limit,
              const std::type_identity_t<Columns<Row>>& columns) {
  const auto answer = AskPages<Op>(node, parameters, list, limit);
  return answer ? PrintList(node, *answer, list, columns) : node.code;
}

}  // namespace skein::ctl
