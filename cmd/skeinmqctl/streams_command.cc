// `skeinmqctl streams` and the commands below it; see node_commands.h.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <ostream>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "broker/access/auth/rule_text.h"
#include "broker/admin/operations/streams.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/message_lists.h"
#include "cmd/skeinmqctl/stored_commands.h"

namespace skein::ctl {
namespace {

struct StreamLine {
  ops::OfStreamReplay which;
  ops::StreamPeriod period;
  MessageListOptions list;
  std::optional<std::string> topic;
  std::optional<size_t> last;
};

bool IsOfSelectedTenant(const AskedNode& node, const ops::Stream& stream) {
  return !node.tenant || stream.tenant.value_or("") == *node.tenant.name;
}

// Returns nothing, and sets the node's `code`, if the stream is not the selected tenant's.
std::optional<std::string> FindOwnStream(AskedNode& node, const std::string& name) {
  if (!node.tenant) return name;
  const auto all = node.Ask<ops::ListStreams>();
  if (!all) return std::nullopt;
  const auto found = std::ranges::find(all->streams, name, &ops::Stream::name);
  if (found != all->streams.end() && IsOfSelectedTenant(node, *found)) return name;
  node.Fail("the tenant " + auth::Quoted(*node.tenant.name) + " has no stream " +
                auth::Quoted(name) + " of its own; see --no-tenant",
            kExitRefused);
  return std::nullopt;
}

std::string TextOfSkipped(const ops::StreamReplay& replay) {
  if (!replay.skipped) return ", an unknown number skipped";
  return *replay.skipped == 0 ? "" : ", " + std::to_string(*replay.skipped) + " skipped";
}

int ListDeclaredStreams(AskedNode& node) {
  using Row = ops::Stream;
  auto all = node.Ask<ops::ListStreams>();
  if (!all) return node.code;
  std::erase_if(all->streams, [&node](const Row& row) { return !IsOfSelectedTenant(node, row); });
  PrintList<ops::Streams>(node, *all, &ops::Streams::streams,
                          {{"STREAM", &Row::name},
                           {"OWNER", &Row::owner},
                           {"MESSAGES", &Row::messages},
                           {"BYTES", &Row::bytes},
                           {"MAX-BYTES", &Row::max_bytes},
                           {"OLDEST", &Row::oldest_at},
                           {"READERS", &Row::readers},
                           {"LAG", &Row::lag},
                           {"FROM", [](const Row& row) { return absl::StrJoin(row.from, ","); }}});
  if (node.json) return kExitOk;
  for (const Row& row : all->streams) {
    for (const ops::StreamReplay& replay : row.replays)
      node.out << "replay of " << CellOf(row.name) << " into " << CellOf(replay.into) << ": "
               << CountedAs(replay.left, "message") << " left" << TextOfSkipped(replay) << '\n';
  }
  TellUndeclared(node, "streams");
  node.TellSilent(all->silent_nodes);
  return kExitOk;
}

std::string BeginningOfPayload(const ops::StreamMessage& message) {
  constexpr size_t kShownBytes = 80;
  std::string payload;
  absl::Base64Unescape(message.payload_base64.value_or(""), &payload);
  return payload.size() > kShownBytes ? payload.substr(0, kShownBytes) + "..." : payload;
}

int ReadStream(AskedNode& node, StreamLine& line) {
  using Op = ops::ListStreamMessages;
  using Row = ops::StreamMessage;
  if (line.topic) line.list.query.filter = line.topic;
  if (node.tenant && !line.list.query.filter) line.list.query.filter = "#";
  line.list.rows = line.last.value_or(line.list.rows);
  Op::Parameters asked{{line.which.name}, line.list.QueryIn(node.tenant), line.period};
  asked.newest_first = line.last.has_value();
  auto list = AskMessages<Op>(node, asked, line.list, ops::kMostRows);
  if (list && line.last) {
    std::ranges::reverse(list->messages);
    list->next.reset();
    list->http.body.clear();
  }
  return PrintMessages<Op>(node, list, line.list, [&](const ops::StreamMessages& all) {
    PrintTable(all.messages,
               {{"SEQUENCE", &Row::id},
                {"RECEIVED", &Row::received_at},
                {"TOPIC", &Row::topic},
                {"PAYLOAD", BeginningOfPayload}},
               node.out);
  });
}

int BeginStreamReplay(AskedNode& node, StreamLine& line) {
  if (node.tenant && !line.list.query.filter) line.list.query.filter = "#";
  const auto begun = node.Ask<ops::ReplayStream>(
      {{line.which, line.period, line.list.QueryIn(node.tenant).filter}});
  return begun ? node.Print(begun->http.body, "replaying; `skeinmqctl streams list` shows how far")
               : node.code;
}

// The replay of a shared stream may be another tenant's.
int EndStreamReplay(AskedNode& node, StreamLine& line) {
  if (!FindOwnStream(node, line.which.name)) return node.code;
  const auto ended = node.Ask<ops::CancelStreamReplay>({line.which});
  return ended ? node.Print(ended->http.body, "cancelled") : node.code;
}

}  // namespace

void AddStreamCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const streams = AddGroup(app, "streams", "History: the past messages of some topics");
  commands->SetScope(
      commands->Add(streams, "list", "Show all streams with their size and their readers' lag",
                    ListDeclaredStreams),
      Scope::kTenant);
  const auto line = std::make_shared<StreamLine>();
  const auto add = [&](const char* name, const char* help, int (*run)(AskedNode&, StreamLine&)) {
    CLI::App* const command = commands->Add(
        streams, name, help, [line, run](AskedNode& node) { return run(node, *line); });
    commands->SetScope(command, Scope::kTenant);
    command->add_option("NAME", line->which.name, "The stream's name")->required();
    if (run != ReadStream)
      AddOption(command, "--into", "TARGET", &line->which.into, "connector/NAME or queue/NAME")
          ->required();
    if (run == EndStreamReplay) return command;
    AddOption(command, "--since", "TIME", &line->period.since,
              "From this time on: 6h, 2030-12-31T00:00:00Z or earliest")
        ->required(run == BeginStreamReplay);
    AddOption(command, "--until", "TIME", &line->period.until, "Up to this time");
    return command;
  };
  CLI::App* const read = add("read", "Show a stream's messages, the oldest first", ReadStream);
  line->list.AddTo(read);
  AddOption(read, "--topic", "TOPIC", &line->topic, "Only this topic")->excludes("--filter");
  AddOption(read, "--last", "N", &line->last, "Only the newest N")
      ->check(CLI::Range(1, 10'000'000))
      ->excludes("--limit", "--all", "--cursor");
  AddOption(
      add("replay", "Refill one connector or queue; no other gets the messages", BeginStreamReplay),
      "--filter", "FILTER", &line->list.query.filter, "Only topics that match it");
  add("cancel", "End a replay", EndStreamReplay);
  AddStreamEraseCommand(streams, commands);
  AddDefinitionVerbs(streams, commands, "streams", {"delete"}, FindOwnStream, Scope::kTenant);
}

}  // namespace skein::ctl
