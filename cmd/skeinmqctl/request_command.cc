// `skeinmqctl request`: publishes a message, and prints the reply.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "absl/strings/str_cat.h"
#include "broker/base/base64.h"
#include "broker/base/json_reader.h"
#include "broker/base/random.h"
#include "broker/routing/topic.h"
#include "broker/server/http_listener/reply_match.h"
#include "cmd/skeinmqctl/live_messages.h"
#include "cmd/skeinmqctl/message_options.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/table.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

struct RequestOptions {
  MessageOptions message;
  std::string reply;
  std::string match;
  uint32_t seconds = 10;
};

std::string JsonOrPayload(const std::optional<ops::DecodedPayload>& decoded,
                          const std::string& payload) {
  return decoded && decoded->json ? *decoded->json : payload;
}

// Returns the request as `--match` reads it, or nothing if the node's `code` is set. A trial
// decodes the payload with its topic's format, and publishes nothing.
std::optional<std::string> MatchedRequest(AskedNode& node, const ops::Publish& request) {
  const std::string payload = StrictBase64(*request.payload_base64).value_or("");
  if (payload.size() > http::ReplyMatch::kMaxBytes || IsJson(payload)) return payload;
  ops::SqlTrialRequest body;
  body.topic = request.topic;
  body.payload_base64 = request.payload_base64;
  body.require = "true";
  const auto trial = node.Ask<ops::TryRule>({.body = body});
  if (!trial) return std::nullopt;
  return JsonOrPayload(trial->decoded, payload);
}

int PrintReply(AskedNode& node, const ops::LiveMessage& reply, const std::string& payload) {
  node.Print(CellOf(reply) + "\n",
             isatty(STDOUT_FILENO) == 1 ? EscapeControlsInLines(payload) : payload);
  if (reply.payload_bytes == payload.size()) return kExitOk;
  return node.Fail(
      absl::StrCat("these are the first ", payload.size(), " of ", reply.payload_bytes, " bytes"));
}

int AwaitReply(AskedNode& node, LiveMessages* live, const http::ReplyMatch& match,
               const RequestOptions& options) {
  int code = kExitOk;
  const auto read = [&](const ops::LiveMessage& message, const std::string& payload) {
    const ops::MessageProperties properties =
        ops::ValueOrEmpty(message.properties).value_or(ops::MessageProperties());
    const auto correlation = StrictBase64(properties.correlation_data_base64.value_or(""));
    const std::string json = JsonOrPayload(message.decoded, payload);
    http::JsonMembers members(json);
    if (!match.Accepts(correlation.value_or(""), &members)) return true;
    code = PrintReply(node, message, payload);
    return false;
  };
  const LiveMessages::End end = live->Follow(options.seconds, read);
  if (end != LiveMessages::End::kTimeout) return end == LiveMessages::End::kDone ? code : node.code;
  return node.Fail(absl::StrCat(
      "no reply came within ", options.seconds, " s, but the device may have the request",
      options.match.empty() ? "; a reply without Correlation Data needs --match" : ""));
}

int RequestFromDevice(AskedNode& node, const RequestOptions& options) {
  ops::Publish body;
  if (!options.message.Fill(node, &body) || !node.CheckTopic(options.reply)) return node.code;
  if (options.reply.empty() || routing::HasWildcard(options.reply) ||
      options.reply == options.message.topic)
    return node.Fail("--reply: a topic without wildcards, other than that of the request",
                     kExitUsage);
  const std::string id = NewPublishId();
  const bool by_field = !options.match.empty() && options.match != http::ReplyMatch::kAny;
  const std::optional<std::string> json = by_field ? MatchedRequest(node, body) : "";
  if (!json) return node.code;
  http::JsonMembers request(*json);
  const auto match = http::ReplyMatch::Of(id, options.match, &request);
  if (!match.ok()) return node.Fail(absl::StrCat("--", match.status().message()), kExitUsage);
  body.correlation_data_base64 = Base64(id);
  body.response_topic = node.tenant.Topic(options.reply);
  // The expiry would also delete the retained value.
  if (!body.expiry_seconds && !body.retain) body.expiry_seconds = options.seconds;
  LiveMessages live(&node, {*body.response_topic});
  if (!live.Begin()) return node.code;
  const auto published = node.Ask<ops::PublishMessage>({.body = body});
  if (!published) return node.code;
  if (published->no_subscriber)
    return node.Fail("no client's subscription matches " + CellOf(options.message.topic));
  return AwaitReply(node, &live, *match, options);
}

}  // namespace

void AddRequestCommand(CLI::App* app, NodeCommands* commands) {
  const auto options = std::make_shared<RequestOptions>();
  CLI::App* const command =
      commands->Add(app, "request", "Publish a message, and print the reply",
                    [options](AskedNode& node) { return RequestFromDevice(node, *options); });
  commands->SetScope(command, Scope::kTenant);
  command->add_option("TOPIC", options->message.topic, "Its topic")->required();
  options->message.AddTo(command, "PAYLOAD,-m,--message");
  AddOption(command, "--reply", "TOPIC", &options->reply, "The topic of the reply")->required();
  AddOption(command, "--match", "FIELD", &options->match,
            "For MQTT 3 devices: a field that is equal in both, or `any` for the first message");
  AddOption(command, "--timeout", "SECONDS", &options->seconds,
            "Fail after so long; without --retain also the default of --expiry (default: 10)")
      ->transform(AsSeconds(1, 86'400));
}

}  // namespace skein::ctl
