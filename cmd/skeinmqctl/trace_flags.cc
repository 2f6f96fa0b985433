// The commands `trace` and `explain`, see node_commands.h.
#include <CLI/CLI.hpp>
#include <memory>

#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/trace_command.h"

namespace skein::ctl {

void AddTraceCommands(CLI::App* app, NodeCommands* commands) {
  const auto explain = std::make_shared<ExplainOptions>();
  CLI::App* const who = commands->Add(
      app, "explain",
      "Show which clients would get a message published now, and why others would not",
      [explain](AskedNode& node) { return ExplainTopic(node, *explain); });
  who->add_option("TOPIC", explain->topic, "The topic of the message, or a filter to subscribe to")
      ->required();
  who->add_option("--client", explain->client_id,
                  "Say whether this client may publish and subscribe")
      ->type_name("ID");
  who->add_option("--user,--username", explain->user_name, "The user that the client logs in as")
      ->type_name("NAME");
  who->add_flag("--subscribe", explain->subscribe, "Judge the client only as a subscriber");
  who->add_option("--qos", explain->qos, "Of the message (default: 1)")->check(CLI::Range(0, 2));
  who->add_flag("--retain", explain->retain, "It would have RETAIN set");
  who->add_option("--payload-bytes", explain->payload_bytes, "How large it would be (default: 0)");
  who->add_option("--limit", explain->limit, "Show so many receivers (default: 100)");

  const auto trace = std::make_shared<TraceOptions>();
  CLI::App* const how = commands->Add(
      app, "trace",
      "Follow a client or a topic through all nodes, and say what happens to messages",
      [trace](AskedNode& node) { return TraceMessages(node, *trace); });
  CLI::Option* const client =
      how->add_option("--client", trace->client_id, "What this client does, and is given")
          ->type_name("ID");
  how->add_option("--topic", trace->topic, "Messages with topics that match")
      ->type_name("FILTER")
      ->excludes(client);
  how->add_option("--seconds", trace->seconds, "End after so long (default: 60; at most 3600)")
      ->check(CLI::Range(1, 3'600));
}

}  // namespace skein::ctl
