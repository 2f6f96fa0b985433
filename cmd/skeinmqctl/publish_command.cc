// `skeinmqctl publish`.
#include <CLI/CLI.hpp>
#include <memory>

#include "absl/strings/escaping.h"
#include "cmd/skeinmqctl/message_options.h"
#include "cmd/skeinmqctl/publish_wait.h"
#include "cmd/skeinmqctl/seconds.h"

namespace skein::ctl {
namespace {

struct PublishOptions {
  MessageOptions message;
  std::optional<std::string> due;
  bool wait = false;
  WaitOptions waiting;
};

int Publish(AskedNode& node, const PublishOptions& options) {
  ops::Publish body;
  if (!options.message.Fill(node, &body)) return node.code;
  if (options.wait) return PublishAndWait(node, body, options.waiting);
  body.correlation_data_base64 = ops::UnlessEmpty(absl::Base64Escape(options.waiting.id));
  body.due = options.due;
  return node.Show<ops::PublishMessage>({.body = body}, [&](const ops::Published& answer) {
    if (answer.due_at) {
      node.out << "scheduled for " << CellOf(*answer.due_at) << "\n";
      return;
    }
    node.out << (answer.no_subscriber ? "published; no client's subscription matches\n"
                                      : "published\n");
  });
}

}  // namespace

void AddMessageCommands(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<PublishOptions>();
  CLI::App* const publish =
      commands->Add(app, "publish", "Publish a message",
                    [options](AskedNode& node) { return Publish(node, *options); });
  publish->add_option("TOPIC", options->message.topic, "Its topic")->required();
  options->message.AddTo(publish, "PAYLOAD,-m,--message");
  commands->SetScope(publish, Scope::kTenant)->alias("pub");
  publish->add_flag("--wait", options->wait,
                    "Print its receipts; exit code 0 if all say `acknowledged`");
  AddOption(publish, "--timeout", "SECONDS", &options->waiting.seconds,
            "Fail after so long (default: 30)")
      ->transform(AsSeconds(1, 86'400))
      ->needs("--wait");
  publish
      ->add_flag("--summary", options->waiting.summary,
                 "Only count the receipts, as for a large fleet")
      ->needs("--wait");
  publish
      ->add_option("--due", options->due,
                   "Schedule it: a delay such as 5m, or a time such as 2027-03-01T02:00:00Z")
      ->type_name("WHEN")
      ->excludes("--wait");
  AddOption(publish, "--id", "ID", &options->waiting.id,
            "Name it for `skeinmqctl pending`; this is its Correlation Data");
}

}  // namespace skein::ctl
