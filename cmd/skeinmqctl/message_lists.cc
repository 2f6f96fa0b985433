#include "cmd/skeinmqctl/message_lists.h"

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cmd/skeinmqctl/formats_command.h"

namespace skein::ctl {
namespace {

std::string PayloadOfStored(const ops::StoredMessage& message) {
  std::string payload;
  absl::Base64Unescape(message.payload_base64.value_or(""), &payload);
  return payload;
}

}  // namespace

void MessageListOptions::AddPaging(CLI::App* command) {
  const std::string help = absl::StrCat("Show at most N rows (default: ", rows, ")");
  auto* const limit =
      AddOption(command, "--limit", "N", &rows, help.c_str())->check(CLI::Range(1, 10'000'000));
  command->add_flag("--all", all, "Show all rows")->excludes(limit);
  AddOption(command, "--cursor", "TEXT", &query.cursor, "Go on where the page before has ended");
  AddOption(command, kClientFlag, "ID", &query.publisher,
            "Only messages that this client published");
}

void MessageListOptions::AddTo(CLI::App* command) {
  AddPaging(command);
  AddOption(command, "--filter", "FILTER", &query.filter, "Only topics that match it");
  AddOption(command, "--id", "ID", &query.id, "Only this message");
  command->add_flag("--payload", payload, "Print whole payloads; with --id, only its bytes");
}

ops::QueueQuery MessageListOptions::QueryIn(const SelectedTenant& tenant) const {
  ops::QueueQuery whole = query;
  if (query.filter) whole.filter = tenant.Filter(*query.filter);
  if (query.publisher) whole.publisher = tenant.ClientId(*query.publisher);
  return whole;
}

bool HasCutPayload(const ops::StoredMessage& message) {
  return PayloadOfStored(message).size() < message.payload_bytes.value_or(0);
}

void PrintPayload(AskedNode& node, const ops::StoredMessage& message, bool with_topic) {
  if (!message.topic) return;
  std::string payload = PayloadOfStored(message);
  if (with_topic) payload = DecodedOr(node, message.decoded, payload);
  if (with_topic)
    node.out << CellOf(node.tenant.OwnName(ops::Holds::kTopic, *message.topic)) << " ";
  node.out << (isatty(STDOUT_FILENO) == 1 ? EscapeControlsInLines(payload) : payload);
  if (with_topic) node.out << "\n";
}

int TellRestOfList(AskedNode& node, const ops::MessagePage& page, const ops::Texts& silent_nodes,
                   const MessageListOptions& wanted) {
  if (!node.json || wanted.all) node.TellSilent(silent_nodes);
  if (page.unknown_publishers == true)
    node.Note("--client has left out messages whose publisher is not recorded; try --filter");
  if (!node.json && page.next)
    Fail("there are more (--limit, --all); the next page: --cursor=" + CellOf(page.next), node.err);
  return wanted.all && !silent_nodes.empty() ? kExitProblem : kExitOk;
}

std::string CountedAs(uint64_t count, const char* noun) {
  return absl::StrCat(count, " ", noun, count == 1 ? "" : "s");
}

}  // namespace skein::ctl
