// `skeinmqctl subscribe`; see live_messages.h.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cmd/skeinmqctl/formats_command.h"
#include "cmd/skeinmqctl/live_messages.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

struct SubscribeOptions {
  std::vector<std::string> filters;
  std::optional<uint32_t> count;
  std::optional<uint32_t> seconds;
  bool raw = false;
};

void PrintLiveMessage(AskedNode& node, const ops::LiveMessage& message, const std::string& payload,
                      bool raw) {
  if (node.json) {
    node.out << CellOf(message) << "\n";
  } else if (raw) {
    node.out << (isatty(STDOUT_FILENO) == 1 ? EscapeControlsInLines(payload) : payload) << "\n";
  } else {
    const std::string shown = DecodedOr(node, message.decoded, payload);
    node.out << EscapeControls(node.tenant.OwnName(ops::Holds::kTopic, message.topic)) << " "
             << EscapeControls(shown) << "\n";
  }
}

int Subscribe(AskedNode& node, const SubscribeOptions& options) {
  std::vector<std::string> whole;
  for (const std::string& filter : options.filters) {
    if (!node.CheckTopic(filter)) return node.code;
    if (filter.starts_with("$queue/"))
      return node.Fail(
          "this command takes no jobs; give the queue's topics, or see `queues waiting`",
          kExitUsage);
    whole.push_back(node.tenant.Filter(filter));
  }
  LiveMessages live(&node, whole);
  if (!live.Begin()) return node.code;
  node.err << "following " << EscapeControls(absl::StrJoin(options.filters, ", "))
           << "; Ctrl-C ends it" << std::endl;
  uint64_t seen = 0;
  bool cut = false;
  const LiveMessages::End end = live.Follow(
      options.seconds, [&](const ops::LiveMessage& message, const std::string& payload) {
        PrintLiveMessage(node, message, payload, options.raw);
        if (message.payload_bytes != payload.size()) {
          cut = true;
          node.Warn(absl::StrCat("these are the first ", payload.size(), " of ",
                                 message.payload_bytes, " bytes"));
        }
        return ++seen != options.count;
      });
  if (end == LiveMessages::End::kFailed) return node.code;
  if (end == LiveMessages::End::kTimeout && options.count)
    return node.Fail(absl::StrCat(seen, " of ", *options.count, " messages came within ",
                                  *options.seconds, " s"));
  return cut || live.incomplete() ? kExitProblem : kExitOk;
}

}  // namespace

void AddSubscribeCommand(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<SubscribeOptions>();
  CLI::App* const command =
      commands->Add(app, "subscribe", "Print the messages that are published from now on",
                    [options](AskedNode& node) { return Subscribe(node, *options); });
  commands->SetScope(command, Scope::kTenant)->alias("sub");
  command->add_option("FILTER,-t,--topic", options->filters, "Topic filters")
      ->type_name("FILTER")
      ->required();
  AddOption(command, "--count", "N", &options->count, "End after N messages")
      ->check(CLI::Range(1, 1'000'000'000));
  AddOption(command, "--seconds,--timeout", "SECONDS", &options->seconds,
            "End after so long; exit code 1 if --count is not reached")
      ->transform(AsSeconds(1, 31'536'000));
  command->add_flag("--raw", options->raw, "Print only each payload and a line feed")
      ->excludes("--json");
}

}  // namespace skein::ctl
