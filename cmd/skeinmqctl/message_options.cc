#include "cmd/skeinmqctl/message_options.h"

#include <CLI/CLI.hpp>
#include <fstream>
#include <iostream>

#include "absl/strings/escaping.h"
#include "cmd/skeinmqctl/seconds.h"

namespace skein::ctl {
namespace {

// Returns nothing if the file cannot be opened.
std::optional<std::string> ReadPayload(const MessageOptions& options) {
  if (options.payload || options.file.empty()) return options.payload.value_or("");
  std::ifstream file;
  if (options.file != "-") file.open(options.file, std::ios::binary);
  if (!file) return std::nullopt;
  std::istream& in = options.file == "-" ? std::cin : file;
  return std::string(std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>());
}

}  // namespace

void MessageOptions::AddTo(CLI::App* command, const char* payload_names) {
  auto* const message = command->add_option(payload_names, payload, "The payload");
  message->type_name("TEXT");
  AddOption(command, "--file", "FILE", &file, "The payload is in this file; -: standard input")
      ->excludes(message);
  AddOption(command, "--qos", "N", &qos, "0, 1 or 2 (default: 1)")->check(CLI::Range(0, 2));
  command->add_flag("--retain", retain, "Retain it");
  AddOption(command, "--content-type", "TEXT", &content_type, "Its Content Type");
  AddOption(command, "--expiry", "SECONDS", &expiry_seconds, "Its Message Expiry Interval")
      ->transform(AsSeconds());
  AddOption(command, "--user-property", "NAME=VALUE", &user_properties,
            "Add a User Property; repeatable");
}

bool MessageOptions::Fill(AskedNode& node, ops::Publish* body) const {
  if (!node.CheckTopic(topic)) return false;
  const std::optional<std::string> bytes = ReadPayload(*this);
  if (!bytes) {
    node.Fail("cannot read " + file);
    return false;
  }
  body->topic = node.tenant.Topic(topic);
  body->payload_base64 = absl::Base64Escape(*bytes);
  body->qos = qos;
  body->retain = retain;
  body->content_type = ops::UnlessEmpty(content_type);
  body->expiry_seconds = expiry_seconds;
  std::vector<ops::Texts> pairs;
  for (const std::string& property : user_properties) {
    const size_t equals = property.find('=');
    pairs.push_back(
        {property.substr(0, equals), equals == property.npos ? "" : property.substr(equals + 1)});
  }
  body->user_properties = ops::UnlessEmpty(pairs);
  return true;
}

void TrialOptions::AddTo(CLI::App* command) {
  message.AddTo(command);
  AddOption(command, kClientFlag, "ID", &client_id, "Client id of its publisher");
  AddOption(command, kUserFlag, "NAME", &user_name, "User name of its publisher");
}

void TrialOptions::FillPublisher(const AskedNode& node, ops::TrialMessage* body) const {
  if (!client_id.empty()) body->client_id = node.tenant.ClientId(client_id);
  if (!user_name.empty()) body->user_name = node.tenant.UserName(user_name);
}

}  // namespace skein::ctl
