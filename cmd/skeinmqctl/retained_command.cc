// `skeinmqctl retained`; see stored_commands.h.
#include <CLI/CLI.hpp>
#include <memory>
#include <ostream>

#include "absl/strings/str_cat.h"
#include "broker/routing/topic.h"
#include "cmd/skeinmqctl/message_lists.h"
#include "cmd/skeinmqctl/question.h"
#include "cmd/skeinmqctl/stored_commands.h"

namespace skein::ctl {
namespace {

struct RetainedLine {
  std::string filter;
  MessageListOptions list = {.rows = ops::kDefaultRows};
  bool yes = false;
};

// What `retained delete` prints with --json.
struct DeletedRetained {
  SKEIN_LOCAL_STRUCT(DeletedRetained, kAnswer);
  SKEIN_FIELD(uint64_t, deleted);
};

int ListRetainedTopics(AskedNode& node, const RetainedLine& line) {
  using Row = ops::RetainedMessage;
  const std::string filter = line.filter.empty() ? "#" : line.filter;
  if (!node.CheckTopic(filter)) return node.code;
  const auto print = [&](const ops::Retained& retained) {
    PrintTable(retained.messages,
               {{"STORED", &Row::stored_at},
                {"QOS", &Row::qos},
                {"BYTES", &Row::payload_bytes},
                {"TOPIC", &Row::topic}},
               node.out);
  };
  const ops::MessageQuery& query = line.list.QueryIn(node.tenant);
  return ShowMessages<ops::ListRetained>(node, {{node.tenant.Filter(filter)}, query}, line.list,
                                         ops::kMostRows, print);
}

// It prints page by page, because all matches may not fit into memory.
int ShowRetainedPayloads(AskedNode& node, const RetainedLine& line) {
  if (!node.CheckTopic(line.filter)) return node.code;
  const bool wildcard = line.filter.find_first_of("+#") != std::string::npos;
  ops::ListRetained::Parameters query{{node.tenant.Filter(line.filter)}};
  bool any = false;
  do {
    const auto page = AskMessagePage<ops::ListRetained>(node, query, /*whole=*/true);
    if (!page) return node.code;
    for (const ops::RetainedMessage& message : page->messages) {
      if (node.json) node.out << EscapeControlsInJson(ops::Encode(message));
      if (!node.json) PrintPayload(node, message, /*with_topic=*/wildcard);
    }
    any |= !page->messages.empty();
    query.cursor = page->next.value_or("");
  } while (!query.cursor.empty());
  return any ? kExitOk : node.Fail("nothing is retained under '" + line.filter + "'", kExitRefused);
}

// Returns false if the node's `code` is set.
bool ConfirmRetainedDeletion(AskedNode& node, const std::string& filter) {
  ops::ListRetained::Parameters query{{node.tenant.Filter(filter)}};
  query.limit = ops::kMostRows;
  const auto page = node.Ask<ops::ListRetained>({query});
  if (!page) return false;
  const bool more = page->next.has_value();
  if (page->messages.empty() && !more) return true;
  return Confirm(node, absl::StrCat("Delete ", more ? "more than " : "",
                                    CountedAs(page->messages.size(), "retained message"),
                                    " under '", filter, "' on ", node.server.url, "?"));
}

int DeleteRetainedTopics(AskedNode& node, const RetainedLine& line) {
  if (!node.CheckTopic(line.filter)) return node.code;
  if (routing::HasWildcard(line.filter) && !line.yes && IsInteractive() &&
      !ConfirmRetainedDeletion(node, line.filter))
    return node.code;
  const std::optional<uint64_t> deleted = DeleteAllRetained(node, node.tenant.Filter(line.filter));
  if (!deleted) return node.code;
  return node.Print(ops::Encode(DeletedRetained{*deleted}), std::to_string(*deleted) + " removed");
}

}  // namespace

std::optional<uint64_t> DeleteAllRetained(AskedNode& node, const std::string& filter) {
  uint64_t deleted = 0;
  for (bool more = true; more;) {
    const auto removed = node.Ask<ops::DeleteRetained>({{filter}});
    if (!removed) return std::nullopt;
    deleted += removed->deleted;
    more = removed->more;
  }
  return deleted;
}

void AddRetainedCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<RetainedLine>();
  CLI::App* const retained = AddGroup(app, "retained", "Retained messages");
  const auto add = [&](const char* name, const char* help,
                       int (*run)(AskedNode&, const RetainedLine&)) {
    const auto command = [line, run](AskedNode& node) { return run(node, *line); };
    return commands->SetScope(commands->Add(retained, name, help, command), Scope::kTenant);
  };
  CLI::App* const list =
      add("list", "Show retained messages that match a filter", ListRetainedTopics);
  list->add_option("FILTER,--filter", line->filter, "A topic filter (default: #)");
  line->list.AddPaging(list);
  add("show", "Print the payload of a retained message, or all that match a filter",
      ShowRetainedPayloads)
      ->alias("get")
      ->add_option("TOPIC", line->filter, "Its topic, or a topic filter")
      ->required();
  CLI::App* const remove = add(
      "delete", "Remove retained messages that match a filter, on all nodes", DeleteRetainedTopics);
  remove->add_option("FILTER", line->filter, "A topic filter")->required();
  AddYesFlag(remove, &line->yes);
}

}  // namespace skein::ctl
