// Commands about publishing, settings and backups; see admin_command.h.
#include <fstream>
#include <iostream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "broker/base/json_text.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;

// How each node has taken it. A 409 says that some have not.
int ShowNodes(AskedNode& node, const HttpRequest& request, const std::vector<Column>& columns) {
  const absl::StatusOr<HttpAnswer> answer = HttpClient(node.server).Ask(request);
  if (!answer.ok()) return node.Fail(std::string(answer.status().message()));
  const Json json = Json::parse(answer->body, nullptr, false);
  const bool told = json.is_object() && json.contains("nodes");
  if (!told || (answer->status != 200 && answer->status != 409)) return node.Refuse(*answer);
  if (node.json) {
    node.out << answer->body;
  } else {
    PrintTable(columns, json["nodes"], node.out);
  }
  const bool silent = json.contains("silent_nodes") && !json["silent_nodes"].empty();
  if (silent) node.err << "skeinmqctl: silent: " << json["silent_nodes"].dump() << "\n";
  if (answer->status != 200) return node.Refuse(*answer);
  return silent ? kExitProblem : kExitOk;
}

std::optional<std::string> PayloadOf(AskedNode& node, const PublishOptions& publish) {
  if (publish.message) return *publish.message;
  if (publish.file.empty()) return std::string();
  std::ifstream file;
  if (publish.file != "-") {
    file.open(publish.file, std::ios::binary);
    if (!file) {
      node.Fail("cannot read " + publish.file);
      return std::nullopt;
    }
  }
  std::istream& in = publish.file == "-" ? std::cin : file;
  return std::string(std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>());
}

Json MessageBody(const PublishOptions& publish, const std::string& payload) {
  Json body = {{"topic", publish.topic},
               {"payload_base64", absl::Base64Escape(payload)},
               {"qos", publish.qos},
               {"retain", publish.retain}};
  if (!publish.content_type.empty()) body["content_type"] = publish.content_type;
  if (publish.expiry_seconds) body["expiry_seconds"] = *publish.expiry_seconds;
  for (const std::string& property : publish.user_properties) {
    const size_t equals = property.find('=');
    body["user_properties"].push_back(
        {property.substr(0, equals), equals == property.npos ? "" : property.substr(equals + 1)});
  }
  return body;
}

}  // namespace

int TryConnector(AskedNode& node, const std::string& name, const TrialOptions& trial) {
  const std::optional<std::string> payload = PayloadOf(node, trial.message);
  if (!payload) return node.code;
  Json body = MessageBody(trial.message, *payload);
  body["client_id"] = trial.client_id;
  body["user_name"] = trial.user_name;
  const std::optional<HttpAnswer> answer =
      node.Ask({"POST", "/api/v1/connectors/" + EscapeSegment(name) + "/try", {}, JsonText(body)});
  if (!answer) return node.code;
  const Json json = Json::parse(answer->body, nullptr, false);
  if (!json.is_object() || !json.contains("warnings")) return node.NotUnderstood();
  const std::string result = TextOf(json, "result");
  if (node.json) {
    node.out << answer->body;
  } else if (result != "sent") {
    node.out << (result == "dead" ? "it would be a dead letter"
                                  : "the connector would be " + result)
             << ": " << TextOf(json, "error") << "\n";
  } else if (const Json shown = json.value("body", Json()); shown.is_string()) {
    for (const absl::string_view line :
         absl::StrSplit(shown.get<std::string>(), '\n', absl::SkipEmpty()))
      node.out << TextOf({{"line", std::string(line)}}, "line") << "\n";
  } else {
    node.out << "rows: " << TextOf(json, "rows") << " (rolled back)\n";
  }
  for (const Json& warning : json["warnings"])
    node.err << "skeinmqctl: warning: " << TextOf({{"text", warning}}, "text") << "\n";
  return result == "sent" ? kExitOk : kExitProblem;
}

int Publish(AskedNode& node, const PublishOptions& publish) {
  const std::optional<std::string> payload = PayloadOf(node, publish);
  if (!payload) return node.code;
  const std::string text = JsonText(MessageBody(publish, *payload));
  return node.Show({"POST", "/api/v1/publish", {}, text}, [&](const Json& answer) {
    node.out << (answer.value("no_subscriber", false) ? "published; no subscription matches\n"
                                                      : "published\n");
    return true;
  });
}

int ShowConfig(AskedNode& node, const std::string& of, bool changed) {
  HttpRequest request{"GET", "/api/v1/config", {}, {}};
  if (!of.empty()) request.query.emplace_back("node", of);
  return node.Show(request, [&](const Json& answer) {
    if (!answer.contains("values") || !answer["values"].is_array()) return false;
    Json rows = Json::array();
    for (const Json& row : answer["values"]) {
      if (!changed || TextOf(row, "source") != "default") rows.push_back(row);
    }
    PrintTable({{"KEY", "key"}, {"SOURCE", "source"}, {"VALUE", "value"}}, rows, node.out);
    return true;
  });
}

int ReloadConfig(AskedNode& node) {
  return ShowNodes(node, {"POST", "/api/v1/config/reload", {}, {}},
                   {{"NODE", "node"}, {"RELOADED", "reloaded"}, {"ERROR", "error"}});
}

int LogLevelOf(AskedNode& node, const std::string& level) {
  HttpRequest request{"GET", "/api/v1/log-level", {}, {}};
  if (!level.empty()) {
    request.method = "PUT";
    request.body = Json{{"level", level}}.dump();
  }
  return ShowNodes(node, request, {{"NODE", "node"}, {"LEVEL", "level"}});
}

int Backup(AskedNode& node, const std::string& name) {
  HttpRequest request{"POST", "/api/v1/backup", {}, {}};
  request.body = JsonText(Json{{"name", name}});
  return ShowNodes(node, request,
                   {{"NODE", "node"},
                    {"DONE", "done"},
                    {"BYTES", "bytes"},
                    {"PATH", "path"},
                    {"ERROR", "error"}});
}

}  // namespace skein::ctl
