// Asks for a list of stored messages, and prints its rows or its payloads.
//
// Purpose: one set of options and one way of paging for all such lists. A command prints all that
// was asked for, or says how to go on. Thread: called from main. Errors: as AskedNode. A payload
// that cannot be read whole is an error.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <optional>
#include <ostream>
#include <string>
#include <type_traits>
#include <utility>

#include "broker/admin/operations/queues.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {

struct MessageListOptions {
  // These add options to a command, which this object must outlive. The first adds --limit, --all,
  // --cursor and --client; the second also --filter, --id and --payload.
  void AddPaging(CLI::App* command);
  void AddTo(CLI::App* command);

  // With the names that the node knows.
  ops::QueueQuery QueryIn(const SelectedTenant& tenant) const;

  ops::QueueQuery query = {};
  size_t rows = ops::kUsualMessages;
  bool all = false;
  bool payload = false;  // the payloads are needed whole
};

bool HasCutPayload(const ops::StoredMessage& message);

// with_topic: as the line "TOPIC PAYLOAD", decoded if it has a format; otherwise only the payload's
// bytes.
void PrintPayload(AskedNode& node, const ops::StoredMessage& message, bool with_topic);

// It asks for whole payloads only if it has to.
template <class Op>
std::optional<Answered<typename Op::Answer>> AskMessagePage(AskedNode& node,
                                                            typename Op::Parameters parameters,
                                                            bool whole) {
  auto page = node.Ask<Op>({parameters});
  if (!page || !whole || std::ranges::none_of(page->messages, HasCutPayload)) return page;
  parameters.whole = true;
  auto again = node.Ask<Op>({parameters});
  bool good = again && std::ranges::none_of(again->messages, HasCutPayload);
  if constexpr (requires { page->silent_nodes; })  // a node may refuse, or its answer be too large
    good = good && again->silent_nodes.size() <= page->silent_nodes.size();
  if (good) return again;
  node.Fail("a payload cannot be read whole");
  return std::nullopt;
}

// Returns the pages as one answer. page_rows: the most that the operation gives at a time.
template <class Op>
std::optional<Answered<typename Op::Answer>> AskMessages(AskedNode& node,
                                                         typename Op::Parameters parameters,
                                                         const MessageListOptions& wanted,
                                                         size_t page_rows) {
  const size_t rows = wanted.all ? SIZE_MAX : wanted.rows;
  parameters.limit = std::min(rows, page_rows);
  auto list = AskMessagePage<Op>(node, parameters, wanted.payload);
  while (list && list->next && list->messages.size() < rows) {
    parameters.cursor = *list->next;
    parameters.limit = std::min(rows - list->messages.size(), page_rows);
    auto page = AskMessagePage<Op>(node, parameters, wanted.payload);
    if (!page) return std::nullopt;
    std::ranges::move(page->messages, std::back_inserter(list->messages));
    list->next = page->next;
    if (page->unknown_publishers) list->unknown_publishers = true;
    if constexpr (requires { page->silent_nodes; }) {
      for (const std::string& silent : page->silent_nodes) {
        if (std::ranges::count(list->silent_nodes, silent) == 0)
          list->silent_nodes.push_back(silent);
      }
    }
    list->http.body.clear();
  }
  return list;
}

// Tells on `err` what the list lacks, and returns the exit code.
int TellRestOfList(AskedNode& node, const ops::MessagePage& page, const ops::Texts& silent_nodes,
                   const MessageListOptions& wanted);

// Prints what AskMessages() has returned: as JSON, as payloads, or by print(list).
template <class Op>
int PrintMessages(AskedNode& node, const std::optional<Answered<typename Op::Answer>>& list,
                  const MessageListOptions& wanted, auto print) {
  using Answer = typename Op::Answer;
  if (!list) return node.code;
  const Answer& answer = *list;
  if (wanted.query.id && list->messages.empty())
    return node.Fail("there is no message with this id", kExitRefused);
  if (node.json) {
    node.out << EscapeControlsInJson(list->http.body.empty() ? ops::Encode(answer)
                                                             : list->http.body);
  } else if (wanted.payload) {
    for (const ops::StoredMessage& message : list->messages)
      PrintPayload(node, message, /*with_topic=*/!wanted.query.id);
  } else {
    print(node.tenant.InOwnNames(answer));
  }
  ops::Texts silent_nodes;
  // One node has all dead letters of a queue, and without its answer the request fails.
  if constexpr (requires { list->silent_nodes; } && !std::is_same_v<Op, ops::ListDeadJobs>)
    silent_nodes = list->silent_nodes;
  return TellRestOfList(node, *list, silent_nodes, wanted);
}

template <class Op>
int ShowMessages(AskedNode& node, const typename Op::Parameters& parameters,
                 const MessageListOptions& wanted, size_t page_rows, auto print) {
  return PrintMessages<Op>(node, AskMessages<Op>(node, parameters, wanted, page_rows), wanted,
                           print);
}

// "1 job", "2 jobs".
std::string CountedAs(uint64_t count, const char* noun);

}  // namespace skein::ctl
