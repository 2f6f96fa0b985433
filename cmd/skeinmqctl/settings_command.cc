// Commands about bans, logins, settings and backups; see admin_command.h.
#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>

#include "broker/base/json_text.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/differences.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

struct BanOptions {
  std::string client_id, user_name, address;
  std::optional<uint64_t> seconds;
  std::string until;
  std::string note;
};

struct SettingsLine {
  std::string subject;  // a node or a level
  bool changed = false;
  bool once = false;
};

using Json = nlohmann::json;

// How each node has taken it. A 409 says that some have not.
int ShowNodes(AskedNode& node, const HttpRequest& request, const std::vector<JsonColumn>& columns) {
  const absl::StatusOr<HttpAnswer> answer = AskServer(node.server, request);
  if (!answer.ok()) return node.Fail(answer.status());
  const Json json = Json::parse(answer->body, nullptr, false);
  const bool told = json.is_object() && json.contains("nodes");
  if (!told || (answer->status != 200 && answer->status != 409)) return node.Refuse(*answer);
  if (node.json) {
    node.out << answer->body;
  } else {
    PrintTable(columns, json["nodes"], node.out);
  }
  if (json.contains("warning"))
    node.err << "skeinmqctl: warning: " << TextOf(json, "warning") << "\n";
  PrintDifferingSettings(json, "skeinmqctl: warning: ", node.err);
  const bool silent = json.contains("silent_nodes") && !json["silent_nodes"].empty();
  if (silent) node.err << "skeinmqctl: silent: " << json["silent_nodes"].dump() << "\n";
  if (answer->status != 200) return node.Refuse(*answer);
  return silent ? kExitProblem : kExitOk;
}

// of: a node; empty: the one that is asked. changed: without what has its default.
int ShowConfig(AskedNode& node, const std::string& of, bool changed) {
  HttpRequest request{"GET", "/api/v1/config"};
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
  return ShowNodes(node, {"POST", "/api/v1/config/reload"},
                   {{"NODE", "node"}, {"RELOADED", "reloaded"}, {"ERROR", "error"}});
}

// level: empty: show it.
int LogLevelOf(AskedNode& node, const std::string& level) {
  HttpRequest request{"GET", "/api/v1/log-level"};
  if (!level.empty()) {
    request.method = "PUT";
    request.body = Json{{"level", level}}.dump();
  }
  return ShowNodes(node, request, {{"NODE", "node"}, {"LEVEL", "level"}});
}

const std::vector<JsonColumn> kBanColumns = {
    {"CLIENT", "client_id"}, {"USER", "user_name"}, {"ADDRESS", "address"}, {"UNTIL", "until"},
    {"SOURCE", "source"},    {"NODE", "node"},      {"NOTE", "note"}};

int ListBans(AskedNode& node) {
  const auto keep = [&node](const Json& ban) {
    return RawTextOf(ban, "client_id").starts_with(node.tenant.IdPrefix()) ||
           RawTextOf(ban, "user_name").starts_with(node.tenant.UserPrefix());
  };
  return ShowRows(node, "/api/v1/bans", "bans", keep, kBanColumns);
}

int ChangeBan(AskedNode& node, BanOptions ban, int (*change)(AskedNode&, const BanOptions&)) {
  if (node.tenant && !ban.address.empty())
    return node.Fail("the ban of an address holds for all tenants; see --no-tenant", kExitUsage);
  ban.client_id = node.tenant.ClientId(ban.client_id);
  ban.user_name = node.tenant.UserName(ban.user_name);
  return change(node, ban);
}

int AddBan(AskedNode& node, const BanOptions& ban) {
  nlohmann::ordered_json body;
  if (!ban.client_id.empty()) body["client_id"] = ban.client_id;
  if (!ban.user_name.empty()) body["user_name"] = ban.user_name;
  if (!ban.address.empty()) body["address"] = ban.address;
  if (ban.seconds) body["seconds"] = *ban.seconds;
  if (!ban.until.empty()) body["until"] = ban.until;
  if (!ban.note.empty()) body["note"] = ban.note;
  return Do(node, {"POST", "/api/v1/bans", {}, JsonLine(body)}, "banned");
}

int RemoveBan(AskedNode& node, const BanOptions& ban) {
  HttpRequest request{"DELETE", "/api/v1/bans"};
  if (!ban.client_id.empty()) request.query.emplace_back("client_id", ban.client_id);
  if (!ban.user_name.empty()) request.query.emplace_back("user_name", ban.user_name);
  if (!ban.address.empty()) request.query.emplace_back("address", ban.address);
  return Do(node, request, "no longer banned");
}

struct AuthLine {
  std::string user_name, client_id, common_name, tenant;
  std::string authenticator = "*";
};

HttpRequest AuthRequest(const AuthLine& line, const char* action) {
  nlohmann::json body = {{"user_name", line.user_name}};
  if (!line.client_id.empty()) body["client_id"] = line.client_id;
  if (!line.common_name.empty()) body["cert_common_name"] = line.common_name;
  if (!line.tenant.empty()) body["tenant"] = line.tenant;
  const std::string path = "/api/v1/authentication/" + EscapeSegment(line.authenticator) + action;
  return {"POST", path, {}, JsonText(body)};
}

int TryAuthenticator(AskedNode& node, AuthLine line) {
  line.tenant = node.tenant.name.value_or("");  // of the listener
  const std::optional<HttpAnswer> answer = node.Ask(AuthRequest(line, "/try"));
  if (!answer) return node.code;
  nlohmann::json trial = nlohmann::json::parse(answer->body, nullptr, false);
  if (!trial.contains("warnings")) return node.NotUnderstood();
  if (node.json) {
    node.out << answer->body;
  } else {
    PrintFields(trial, node.out);
    if (trial["rules"].is_structured()) node.out << "rules: " << TextOf(trial, "rules") << "\n";
  }
  for (const nlohmann::json& warning : trial["warnings"])
    node.err << "skeinmqctl: warning: " << TextOf({{"text", warning}}, "text") << "\n";
  return trial["refusal"].is_null() ? kExitOk : kExitProblem;
}

int RecheckConnections(AskedNode& node, AuthLine line) {
  if (node.tenant && line.user_name.empty())
    return node.Fail("inside a tenant, give a USER; or see --no-tenant", kExitUsage);
  line.user_name = node.tenant.UserName(line.user_name);
  const auto answer = node.AskJson(AuthRequest(line, "/recheck"));
  if (!answer) return node.code;
  if (!answer->contains("silent_nodes")) return node.NotUnderstood();
  node.Print(JsonText(*answer) + "\n", "connections to recheck: " + TextOf(*answer, "connections"));
  if ((*answer)["silent_nodes"].empty()) return kExitOk;
  return node.Fail("these nodes did not answer: " + TextOf(*answer, "silent_nodes"));
}

}  // namespace

void AddAuthCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<AuthLine>();
  CLI::App* const group = AddGroup(app, "auth", "Logins by a database or a web server");
  CLI::App* const try_it =
      commands->Add(group, "try", "Show what the database says about a user",
                    [line](AskedNode& node) { return TryAuthenticator(node, *line); });
  try_it->add_option("NAME", line->authenticator, "Of the authenticator")->required();
  try_it->add_option("USER", line->user_name, "The user name")->required();
  AddOption(try_it, kClientFlag, "ID", &line->client_id, "The client id");
  AddOption(try_it, "--common-name", "NAME", &line->common_name, "Of its certificate");
  commands->SetScope(try_it, Scope::kAsGiven);
  CLI::App* const recheck =
      commands->Add(group, "recheck", "Ask about connected clients again, on all nodes",
                    [line](AskedNode& node) { return RecheckConnections(node, *line); });
  commands->SetScope(recheck, Scope::kUsers);
  recheck->add_option("USER", line->user_name, "Only this user's connections");
  AddOption(recheck, "--authenticator", "NAME", &line->authenticator, "Only this one's");
}

int Backup(AskedNode& node, const std::string& name) {
  HttpRequest request{"POST", "/api/v1/backup"};
  request.body = JsonText(Json{{"name", name}});
  return ShowNodes(node, request,
                   {{"NODE", "node"},
                    {"DONE", "done"},
                    {"BYTES", "bytes"},
                    {"PATH", "path"},
                    {"ERROR", "error"}});
}

void AddBanCommands(CLI::App* app, NodeCommands* commands) {
  const auto ban = std::make_shared<BanOptions>();
  CLI::App* const bans = AddGroup(app, "bans", "Clients, users and addresses that may not connect");
  commands->SetScope(bans, Scope::kTenant);
  commands->Add(bans, "list", "Show all bans", ListBans);
  CLI::App* const add =
      commands->Add(bans, "add", "Ban a client id, a user or an address on all nodes",
                    [ban](AskedNode& node) { return ChangeBan(node, *ban, AddBan); });
  CLI::App* const remove = commands->Add(bans, "delete", "Lift a ban", [ban](AskedNode& node) {
    return ChangeBan(node, *ban, RemoveBan);
  });
  remove->alias("remove");
  for (CLI::App* const command : {add, remove}) {
    auto* const who = command->add_option_group("target");
    AddOption(who, kClientFlag, "ID", &ban->client_id, "A client id");
    AddOption(who, kUserFlag, "NAME", &ban->user_name, "A user");
    AddOption(who, "--address", "ADDRESS", &ban->address, "An address or a range");
    who->require_option(1);
  }
  auto* const seconds =
      add->add_option("--seconds", ban->seconds, "For so long (default: permanently)")
          ->transform(AsSeconds());
  seconds->type_name("N");
  AddOption(add, "--until", "TIME", &ban->until, "Until then, as 2027-01-31T12:00:00Z")
      ->excludes(seconds);
  AddOption(add, "--note", "TEXT", &ban->note, "The reason, for other operators");
}

void AddSettingsCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<SettingsLine>();
  CLI::App* const config = commands->Add(
      app, "config", "Show the configuration in force, and where each value comes from",
      [line](AskedNode& node) { return ShowConfig(node, line->subject, line->changed); });
  AllowVerb(config, "show");
  AddOption(config, "--node", "ID", &line->subject, "Of this node (default: the one of --server)");
  config->add_flag("--changed", line->changed, "Leave out keys that have their default");
  commands->Add(app, "reload", "Read the configuration again, on all nodes", ReloadConfig);
  commands
      ->Add(app, "log-level", "Show the log level of all nodes, or set it until the next reload",
            [line](AskedNode& node) { return LogLevelOf(node, line->subject); })
      ->add_option("LEVEL", line->subject, "trace, debug, info, warn or error")
      ->check(CLI::IsMember({"trace", "debug", "info", "warn", "error"}));
  commands
      ->Add(app, "top", "Show the load of all nodes, updated every second",
            [line](AskedNode& node) { return Top(node, line->once); })
      ->add_flag("--once", line->once, "Print once, without rates");
}

}  // namespace skein::ctl
