#include "cmd/skeinmqctl/formats_command.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <vector>

#include "broker/base/read_file.h"
#include "broker/rules/formats/schema.h"
#include "broker/server/config/yaml_reader.h"
#include "cmd/skeinmqctl/message_options.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

struct FormatTrialOptions {
  std::string name;
  MessageOptions message{.topic = "sample"};
};

int TryFormat(AskedNode& node, const FormatTrialOptions& options) {
  ops::SqlTrialRequest body;
  if (!options.message.Fill(node, &body)) return node.code;
  body.format = options.name;
  const auto trial = node.Ask<ops::TryRule>({.body = body});
  if (!trial) return node.code;
  const ops::DecodedPayload decoded = ops::ValueOrEmpty(trial->decoded);
  if (node.json) node.out << trial->http.body;
  if (decoded.warning) node.Warn(EscapeControls(*decoded.warning));
  if (!decoded.json) return node.Fail(EscapeControls(decoded.error.value_or("it is not decoded")));
  if (!node.json) node.out << EscapeControlsInJson(*decoded.json) << "\n";
  return kExitOk;
}

}  // namespace

void AddFormatCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const group = AddGroup(app, "formats", "Binary payloads as JSON; `apply` creates them");
  const auto options = std::make_shared<FormatTrialOptions>();
  CLI::App* const command =
      commands->Add(group, "try", "Print a payload as JSON, or why it does not decode",
                    [options](AskedNode& node) { return TryFormat(node, *options); });
  command->add_option("NAME", options->name, "The format's name")->required();
  AddOption(command, "--file", "FILE", &options->message.file,
            "The payload is in this file; -: standard input")
      ->required();
  AddOption(command, "--topic", "TOPIC", &options->message.topic, "Sparkplug reads its levels");
  AddDefinitionVerbs(group, commands, "formats", {"delete"});
}

std::string DecodedOr(AskedNode& node, const std::optional<ops::DecodedPayload>& decoded,
                      const std::string& payload) {
  if (decoded && decoded->error) node.Warn(EscapeControls(*decoded->error));
  return decoded && decoded->json ? *decoded->json : payload;
}

void PrintDecoded(const ops::DecodedPayload& decoded, std::ostream& out) {
  if (decoded.json) out << "decoded: " << EscapeControlsInJson(*decoded.json) << "\n";
  if (decoded.error) out << "not decoded: " << EscapeControls(*decoded.error) << "\n";
  if (decoded.warning) out << "warning: " << EscapeControls(*decoded.warning) << "\n";
}

absl::StatusOr<ops::Map<std::string>> ReadProtoFiles(const std::string& document_file,
                                                     const std::string& document) {
  config::Config read;
  config::Problems ignored;
  config::ReadYaml(document_file, document, &read, &ignored, nullptr, config::YamlScope::kCaller);
  ops::Map<std::string> files;
  absl::Status failure;
  const auto read_file = [&](const std::string& path) -> std::optional<std::string> {
    const absl::StatusOr<std::string> text =
        ReadText(std::filesystem::path(document_file).parent_path() / path);
    failure = text.status();
    return text.ok() ? std::optional(files[path] = *text) : std::nullopt;
  };
  for (config::PayloadFormat& format : read.formats) {
    if (rules::NamesProtoFile(format.proto) &&
        !rules::LoadProtoFiles(read_file, &format.proto, &format.imports))
      return failure;
  }
  return files;
}

}  // namespace skein::ctl
