// `skeinmqctl pending`: the queues that still hold a publish.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <ostream>

#include "absl/strings/str_cat.h"
#include "broker/routing/topic.h"
#include "cmd/skeinmqctl/message_lists.h"
#include "cmd/skeinmqctl/publish_wait.h"
#include "cmd/skeinmqctl/question.h"

namespace skein::ctl {
namespace {

struct PendingLine {
  std::string id;
  std::string filter;
  bool force = false;
  bool yes = false;
};

// Returns the sum of all pages, without their rows. goes_on(page) may end it by returning false.
template <class Op>
std::optional<ops::Pending> AskAllPending(AskedNode& node, typename Op::Parameters query,
                                          auto goes_on) {
  ops::Pending all;
  do {
    const auto page = node.Ask<Op>({query});
    if (!page || !goes_on(*page)) return std::nullopt;
    all.AddFigures(*page);
    for (const std::string& silent : page->silent_nodes) {
      if (std::ranges::count(all.silent_nodes, silent) == 0) all.silent_nodes.push_back(silent);
    }
    query.cursor = page->next.value_or("");
  } while (!query.cursor.empty());
  return all;
}

int ReportPendingGaps(AskedNode& node, const ops::Pending& all) {
  if (all.other_topic) {
    node.Note(
        "messages that may be replies, another tenant's, or delayed under another topic are left "
        "out, as on " +
        CellOf(node.tenant.OwnName(ops::Holds::kTopic, *all.other_topic)) +
        "; if that is the command, give its topic with --filter");
  }
  if (!all.silent_nodes.empty())
    return node.Fail("the clients of these nodes are missing, which do not answer: " +
                     CellOf(all.silent_nodes));
  if (all.unread > 0) {
    return node.Fail(CountedAs(all.unread, "queue") +
                     " moved to another node meanwhile; repeat the command");
  }
  if (all.waiting + all.withdrawn == 0 && !all.scheduled && !all.delayed && !all.other_topic) {
    node.Note(
        "no such message is scheduled, and no durable client or rule with a delay holds one: it "
        "was "
        "acknowledged, has expired, was dropped or withdrawn, or was never queued");
  }
  return kExitOk;
}

// "3 messages in the rule later" for each rule.
ops::Texts DelayedTexts(const ops::Pending& all) {
  ops::Texts texts;
  for (const auto& [rule, messages] : all.delayed.value_or(ops::Map<uint64_t>()))
    texts.push_back(CountedAs(messages, "message") + " in the rule " + CellOf(rule));
  return texts;
}

std::string WaitingText(const ops::Pending& all) {
  std::string text = absl::StrCat("waiting for ", CountedAs(all.waiting, "client"), " (",
                                  all.offline, " offline)");
  for (const std::string& delayed : DelayedTexts(all))
    absl::StrAppend(&text, "\ndelayed: ", delayed);
  if (all.scheduled) absl::StrAppend(&text, "\nscheduled: ", CountedAs(*all.scheduled, "message"));
  for (const auto& [queue, messages] : all.held.value_or(ops::Map<uint64_t>()))
    absl::StrAppend(&text, "\n", CellOf(queue), ": ", CountedAs(messages, "message"));
  return text;
}

int CountPendingClients(AskedNode& node, const ops::PendingQuery& query,
                        const PendingLine& /*line*/) {
  const auto all = CountPending(node, query, [] { return true; });
  if (!all) return node.code;
  node.Print(ops::Encode(*all), WaitingText(*all));
  return ReportPendingGaps(node, *all);
}

int ListPendingClients(AskedNode& node, const ops::PendingQuery& query,
                       const PendingLine& /*line*/) {
  using Row = ops::PendingClient;
  std::vector<Row> rows;
  const auto keep = [&rows](const ops::Pending& page) {
    rows.insert(rows.end(), page.clients.begin(), page.clients.end());
    return true;
  };
  auto all = AskAllPending<ops::ListPending>(node, {query, ops::kMostRows}, keep);
  if (!all) return node.code;
  std::ranges::sort(rows, {}, &Row::client_id);
  all->clients = std::move(rows);
  using Scheduled = ops::ScheduledMessage;
  if (all->scheduled_messages)
    std::ranges::stable_sort(*all->scheduled_messages, {}, [](const Scheduled& each) {
      return each.due_at.value_or(ops::Time()).ms;
    });
  if (!node.json && all->scheduled_messages) {
    PrintTable(*node.tenant.InOwnNames(*all).scheduled_messages,
               {{"DUE", &Scheduled::due_at}, {"ID", &Scheduled::id}, {"TOPIC", &Scheduled::topic}},
               node.out);
  }
  if (!node.json && (!all->scheduled || all->waiting > 0)) {
    PrintTable(node.tenant.InOwnNames(*all).clients,
               {{"CLIENT", &Row::client_id},
                {"CONNECTED", &Row::connected},
                {"SENT", &Row::sent},
                {"RECEIVED", &Row::received_at},
                {"TOPIC", &Row::topic}},
               node.out);
  }
  node.Print(node.json ? EscapeControlsInJson(ops::Encode(*all)) : "", WaitingText(*all));
  return ReportPendingGaps(node, *all);
}

int WithdrawFromAllClients(AskedNode& node, const ops::PendingQuery& query,
                           const PendingLine& line) {
  if (line.id.empty() && routing::HasWildcard(line.filter) && !line.yes && IsInteractive() &&
      !Confirm(node, "Withdraw every message under '" + line.filter + "' from all clients on " +
                         node.server.url + "?"))
    return node.code;
  const auto all = WithdrawAllPending(node, query, line.force);
  if (!all) return node.code;
  node.Print(ops::Encode(*all), CountedAs(all->withdrawn, "message") + " withdrawn");
  int code = ReportPendingGaps(node, *all);
  ops::Texts too_late = DelayedTexts(*all);
  if (all->scheduled) too_late.push_back(CountedAs(*all->scheduled, "scheduled message"));
  for (const std::string& due : too_late)
    code = node.Fail("already due: " + due + "; repeat the command to search the clients' queues");
  // A publish that was not found has not been stopped.
  const bool missed = all->withdrawn == 0 && (!line.id.empty() || all->other_topic);
  if (all->waiting == 0) return missed ? kExitProblem : code;
  return node.Fail(
      absl::StrCat("too late for ", CountedAs(all->waiting, "client"), " (", all->offline,
                   " offline): it has been sent; --force ends it for those that are offline"));
}

}  // namespace

std::optional<ops::Pending> CountPending(AskedNode& node, const ops::PendingQuery& query,
                                         const std::function<bool()>& goes_on) {
  return AskAllPending<ops::ListPending>(node, {query, 0},
                                         [&](const ops::Pending&) { return goes_on(); });
}

std::optional<ops::Pending> WithdrawAllPending(AskedNode& node, const ops::PendingQuery& query,
                                               bool force) {
  return AskAllPending<ops::WithdrawPending>(node, {query, force},
                                             [](const ops::Pending&) { return true; });
}

std::string DescribePending(const ops::Pending& all) {
  return WaitingText(all);
}

void AddPendingCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<PendingLine>();
  CLI::App* const group = AddGroup(
      app, "pending", "Where a publish still waits: for its due time, or for durable clients");
  const auto add = [&](const char* verb, const char* help, auto* run) {
    CLI::App* const command = commands->Add(group, verb, help, [line, run](AskedNode& node) {
      if (line->id.empty() && line->filter.empty())
        return node.Fail("give the id of a publish, or --filter", kExitUsage);
      if (!node.CheckTopic(line->filter)) return node.code;
      return run(node, {line->id, node.tenant.Filter(line->filter), node.tenant.IdPrefix()}, *line);
    });
    command->add_option("ID", line->id, "The id of the publish, as in `publish --id`");
    AddOption(command, "--filter", "FILTER", &line->filter,
              "Only these topics; without ID, all their messages");
    return commands->SetScope(command, Scope::kTenant);
  };
  add("list", "Show the scheduled messages, and the clients whose queues hold it",
      ListPendingClients);
  add("count", "Count those clients and messages; 0 does not mean that it has arrived",
      CountPendingClients);
  CLI::App* const withdraw =
      add("withdraw", "Remove it from the schedule, and from the queues of clients and rules",
          WithdrawFromAllClients);
  withdraw->add_flag("--force", line->force,
                     "Also if it was sent into a connection that has ended");
  AddYesFlag(withdraw, &line->yes);
}

}  // namespace skein::ctl
