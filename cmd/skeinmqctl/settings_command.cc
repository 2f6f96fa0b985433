// Commands about bans, logins and settings. Thread: called from main.
#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>

#include "broker/admin/operations/settings.h"
#include "cmd/skeinmqctl/differences.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/outcomes.h"
#include "cmd/skeinmqctl/seconds.h"
#include "cmd/skeinmqctl/top_command.h"

namespace skein::ctl {
namespace {

struct SettingsLine {
  std::string subject;  // a node or a level
  bool changed = false;
  bool once = false;
};

// of: a node; empty: the one that is asked. changed: without what has its default.
int ShowConfig(AskedNode& node, const std::string& of, bool changed) {
  using Row = ops::ConfigValue;
  return node.Show<ops::GetConfig>({{ops::UnlessEmpty(of)}}, [&](ops::Config config) {
    if (changed)
      std::erase_if(config.values, [](const Row& row) { return row.source == "default"; });
    PrintTable(config.values,
               {{"KEY", &Row::key}, {"SOURCE", &Row::source}, {"VALUE", &Row::value}}, node.out);
  });
}

int ReloadConfig(AskedNode& node) {
  using Row = ops::ReloadedNode;
  return ShowOutcomes<ops::ReloadConfig>(
      node, {}, {{"NODE", &Row::node}, {"RELOADED", &Row::reloaded}, {"ERROR", &Row::error}},
      [&node](const ops::Reloaded& answer) {
        PrintDifferingSettings(answer.differing_settings, "skeinmqctl: warning: ", node.err);
      });
}

// level: empty: show it.
int LogLevelOf(AskedNode& node, const std::string& level) {
  using Row = ops::NodeLogLevel;
  const Columns<Row> columns = {{"NODE", &Row::node}, {"LEVEL", &Row::level}};
  return level.empty() ? ShowOutcomes<ops::GetLogLevel>(node, {}, columns)
                       : ShowOutcomes<ops::PutLogLevel>(node, {.body = {level}}, columns);
}

struct BanOptions {
  std::string client_id, user_name, address;
  std::optional<uint64_t> seconds;
  std::string until;
  std::string note;
};

int ListBans(AskedNode& node) {
  using Row = ops::Ban;
  auto answer = node.Ask<ops::ListBans>();
  if (!answer) return node.code;
  std::erase_if(answer->bans, [&node](const Row& ban) {
    return !ban.client_id.value_or("").starts_with(node.tenant.IdPrefix()) &&
           !ban.user_name.value_or("").starts_with(node.tenant.UserPrefix());
  });
  return PrintList<ops::Bans>(node, *answer, &ops::Bans::bans,
                              {{"CLIENT", &Row::client_id},
                               {"USER", &Row::user_name},
                               {"ADDRESS", &Row::address},
                               {"UNTIL", &Row::until},
                               {"SOURCE", &Row::source},
                               {"NODE", &Row::node},
                               {"NOTE", &Row::note}});
}

int ChangeBan(AskedNode& node, const BanOptions& ban, bool add) {
  if (node.tenant && !ban.address.empty())
    return node.Fail("the ban of an address holds for all tenants; see --no-tenant", kExitUsage);
  const ops::BanTarget target{ops::OrNull(node.tenant.ClientId(ban.client_id)),
                              ops::OrNull(node.tenant.UserName(ban.user_name)),
                              ops::OrNull(ban.address)};
  if (!add) return node.Do<ops::DeleteBan>({target}, "no longer banned");
  ops::NewBan body{target, ban.seconds, {}, ban.note};
  if (!ban.until.empty()) body.until.emplace(ban.until);
  return node.Do<ops::CreateBan>({.body = body}, "banned");
}

struct AuthLine {
  std::string user_name, client_id, common_name;
  std::string authenticator = "*";
};

int TryAuthenticator(AskedNode& node, const AuthLine& line) {
  const auto answer = node.Ask<ops::TryAuthenticator>(
      {{line.authenticator},
       {line.user_name, line.client_id, ops::UnlessEmpty(line.common_name),
        node.tenant.name.value_or("")}});
  if (!answer) return node.code;
  if (node.json) {
    node.out << answer->http.body;
  } else {
    PrintFieldsOf<ops::LoginTrial>(*answer, node.out);
    if (answer->rules && answer->rules->json().is_structured())
      node.out << "rules: " << CellOf(answer->rules) << "\n";
  }
  for (const std::string& warning : answer->warnings)
    node.Warn(CellOf(warning));
  return answer->refusal ? kExitProblem : kExitOk;
}

int RecheckConnections(AskedNode& node, const AuthLine& line) {
  if (node.tenant && line.user_name.empty())
    return node.Fail("inside a tenant, give a USER; or see --no-tenant", kExitUsage);
  const auto answer =
      node.Ask<ops::RecheckLogins>({{line.authenticator}, {node.tenant.UserName(line.user_name)}});
  if (!answer) return node.code;
  node.Print(answer->http.body, "connections to recheck: " + CellOf(answer->connections));
  if (answer->silent_nodes.empty()) return kExitOk;
  return node.Fail("these nodes did not answer: " + CellOf(answer->silent_nodes));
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

void AddBanCommands(CLI::App* app, NodeCommands* commands) {
  const auto ban = std::make_shared<BanOptions>();
  CLI::App* const bans = AddGroup(app, "bans", "Clients, users and addresses that may not connect");
  commands->SetScope(commands->Add(bans, "list", "Show all bans", ListBans), Scope::kTenant);
  CLI::App* const add =
      commands->Add(bans, "add", "Ban a client id, a user or an address on all nodes",
                    [ban](AskedNode& node) { return ChangeBan(node, *ban, /*add=*/true); });
  CLI::App* const remove = commands->Add(bans, "delete", "Lift a ban", [ban](AskedNode& node) {
    return ChangeBan(node, *ban, /*add=*/false);
  });
  remove->alias("remove");
  for (CLI::App* const command : {add, remove}) {
    commands->SetScope(command, Scope::kTenant);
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
      ->add_flag("--once", line->once, "Print once, with the rates of one second");
}

}  // namespace skein::ctl
