#include "cmd/skeinmqctl/usage.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "broker/server/config/values.h"

namespace skein::ctl {
namespace {

// Examples for --help. A command shows all examples that begin with its name. A group of commands
// shows the first example of each subcommand.
constexpr std::string_view kExamples[] = {
    "store inspect --data-dir /var/lib/skeinmq --client-id pump-7",
    "store verify --data-dir /var/lib/skeinmq",
    "store export --data-dir /var/lib/skeinmq --retained",
    "passwd users.txt ann",
    "passwd --delete users.txt ann",
    "passwd users.txt --generate --count 1000 --output secrets.csv",
    "passwd users.txt --import devices.csv --device-secrets",
    "import /etc/mosquitto/mosquitto.conf --output skeinmq.yaml",
    "restore --from /mnt/backups/nightly --node mq-0 --data-dir /var/lib/skeinmq",
    "cluster status",
    "cluster ready",
    "cluster wait --timeout 600",
    "cluster partitions --json",
    "cluster copies",
    "cluster recover",
    "cluster finalize",
    "cluster routes --prefix plant/",
    "cluster drain --wait 60",
    "cluster rebalance --wait 300",
    "cluster leave --wait 60",
    "cluster leave --dead-node mq-2 --lose-sessions",
    "backup --to /mnt/backups --keep 7",
    "upgrade-check --server https://mq.example.com:9883",
    "clients list --offline --slow",
    "clients list --search pump --sort traffic",
    "clients problems",
    "clients show pump-7",
    "clients show pump-7 --tenant acme",
    "clients kick pump-7",
    "clients delete pump-7",
    "clients delete --offline-for 30d --dry-run",
    "clients delete-all --user pump-7",
    "queues list",
    "queues show jobs",
    "queues waiting jobs --limit 5",
    "queues running jobs",
    "queues dead jobs",
    "queues purge jobs",
    "queues replay jobs --limit 1",
    "queues drop jobs",
    "queues pause jobs",
    "queues resume jobs",
    "queues delete jobs",
    "streams list",
    "streams read readings --topic fleet/sensor-1/telemetry --last 100",
    "streams read readings --since 2h --until 1h --all --payload",
    "streams replay readings --since 6h --into connector/archive",
    "streams cancel readings --into connector/archive",
    "streams erase readings --filter fleet/sensor-1/#",
    "streams delete readings --force",
    "decommission --user sensor-1 --filter fleet/sensor-1/#",
    "queue pump-7 --limit 5",
    "withdraw pump-7 5c1e0f6b9a7d3e42-17",
    "subscriptions --client pump-7",
    "events --kind client.refused --follow",
    "retained list 'plant/#'",
    "retained show plant/1/state",
    "retained delete 'plant/1/#'",
    "publish plant/1/command --message stop",
    "publish firmware/latest --file image.bin --retain",
    "publish plant/1/command --message stop --wait --timeout 10",
    "publish all/config --file config.json --id config-42 --expiry 7d",
    "request plant/1/command --message status --reply plant/1/reply",
    "pending list config-42",
    "pending count --filter all/config",
    "pending withdraw config-42",
    "subscribe 'plant/#'",
    "subscribe -t plant/+/state -t 'alarms/#'",
    "subscribe plant/+/telemetry --tenant acme --count 1 --seconds 60 --raw",
    "contexts list",
    "contexts show",
    "contexts add prod --server https://mq.example.com:9883 --token-file prod.token",
    "contexts add acme --context prod --tenant acme",
    "contexts set prod --ca ca.crt",
    "contexts use prod",
    "contexts reset",
    "contexts delete prod",
    "bans list",
    "bans add --address 192.0.2.0/24 --seconds 3600",
    "bans delete --address 192.0.2.0/24",
    "users list --role sensor",
    "users add pump-7 --role sensor --client-id pump-7",
    "users show pump-7",
    "users set pump-7 --role sensor --role valve",
    "users rotate pump-7 --keep-old",
    "users rotate pump-7 --finish",
    "users rotate --role sensor --keep-old --output secrets.csv",
    "users rotations --role sensor",
    "users disable pump-7",
    "users enable pump-7",
    "users delete pump-7",
    "users generate --count 1000 --role sensor --output secrets.csv",
    "users import dynamic-security.json --dry-run",
    "users import emqx.csv --hash sha256 --salt-position suffix --try pump-7",
    "users export --output users.jsonl",
    "roles list",
    "roles set sensor --publish 'devices/%u/#' --read 'commands/%u/#'",
    "roles set sensor --file sensor.yaml",
    "roles add sensor --publish 'devices/%u/#'",
    "roles grant sensor --publish 'jobs/%u'",
    "roles revoke sensor --publish 'jobs/%u'",
    "roles show sensor",
    "roles delete sensor",
    "auth try devices sensor-17",
    "auth recheck sensor-17",
    "tenants list",
    "tenants add acme",
    "tenants set acme --max-connections 5000 --max-queued-bytes 200MiB",
    "tenants show acme",
    "tenants disable acme",
    "tenants enable acme",
    "tenants delete acme",
    "tenants add-token acme --note portal",
    "tenants tokens acme",
    "tenants revoke-token acme 5c1e0f6b9a7d3e42",
    "connectors list",
    "connectors show head-office",
    "connectors waiting head-office --limit 5",
    "connectors withdraw head-office 5c1e0f6b9a7d3e42-17",
    "connectors dead head-office --limit 5",
    "connectors try readings --topic plant/7/telemetry --message 21.5",
    "connectors pause head-office",
    "connectors resume head-office",
    "connectors skip head-office",
    "connectors copy head-office",
    "connectors replay head-office",
    "connectors drop head-office",
    "connectors delete head-office",
    "rules list",
    "rules show alarms",
    "rules waiting later --limit 5",
    "rules withdraw later 5c1e0f6b9a7d3e42-17",
    "rules dead alarms --limit 5",
    "rules replay alarms",
    "rules drop alarms",
    "rules pause alarms",
    "rules resume alarms",
    "rules delete alarms",
    "rules try --require 'payload_size<100' --live plant/+/telemetry",
    "formats try reading --file sample.bin",
    "formats delete reading",
    "diff -f plant.yaml",
    "apply -f plant.yaml",
    "apply -f rules/ -f queues.yaml",
    "apply -f plant.yaml --owner git --prune",
    "definitions list",
    "definitions show queues jobs",
    "definitions export --owner git",
    "definitions pause queues jobs",
    "definitions resume queues jobs",
    "definitions delete connectors alarms",
    "config --changed",
    "reload",
    "log-level debug",
    "top --once",
    "explain plant/1/temperature --client pump-7",
    "explain 'commands/#' --client pump-7",
    "trace --topic 'plant/#' --seconds 30",
    "completion bash",
    "sleep 15"};

// The parts of `skeinmqctl --help`. Its examples are those of each part's first command.
struct Task {
  const char* heading;
  const char* commands;
};
constexpr Task kTasks[] = {
    {"Commands to send and read messages",
     "publish request subscribe retained streams pending queue withdraw"},
    {"Commands to find out what a device does", "clients subscriptions events explain trace"},
    {"Commands to control access", "users roles tenants bans auth passwd decommission"},
    {"Commands to process and forward data",
     "apply diff definitions rules formats connectors queues"},
    {"Commands to run the cluster", "cluster top config reload log-level upgrade-check sleep"},
    {"Commands to back up and migrate", "backup restore store import"},
    {"Commands to set up this tool", "contexts completion"}};

std::vector<std::string> NamesOfTask(const Task& task) {
  return absl::StrSplit(task.commands, ' ');
}

std::vector<CLI::App*> CommandsOf(CLI::App* app) {
  return app->get_subcommands([](CLI::App* each) { return !each->get_name().empty(); });
}

std::string NamesOf(const std::set<CLI::Option*>& options) {
  std::set<std::string> names;
  for (const CLI::Option* const option : options)
    names.insert(option->get_name());
  return absl::StrJoin(names, ", ");
}

// CLI11 puts its types and constraints between an option and its description.
class PlainFormatter final : public CLI::Formatter {
 public:
  std::string make_option_opts(const CLI::Option* option) const override {
    if (option->get_type_size() == 0 || !option->nonpositional()) return {};
    const std::string type = option->get_type_name();
    if (const size_t choices = type.find(":{"); choices != type.npos)
      return " " + type.substr(choices + 1);
    const std::string name = type.substr(0, type.find(':'));
    return name == "INT" || name == "UINT" ? " N" : " " + name;
  }

  // A command that no task names is listed last, under "Subcommands".
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode mode) const override {
    std::string text;
    for (const Task& task : kTasks) {
      if (app->get_parent() != nullptr) break;
      absl::StrAppend(&text, "\n", task.heading, ":\n");
      for (const std::string& name : NamesOfTask(task))
        text += make_subcommand(app->get_subcommand(name));
    }
    return text + CLI::Formatter::make_subcommands(app, mode);
  }

  std::string make_option_desc(const CLI::Option* option) const override {
    std::string text = option->get_description();
    if (option->get_required() && option->nonpositional()) text += "; required";
    if (!option->get_needs().empty()) text += "; needs " + NamesOf(option->get_needs());
    if (!option->get_excludes().empty()) text += "; not with " + NamesOf(option->get_excludes());
    return text;
  }
};

// Returns the known word that is closest to `typed`, or an empty string if none is close.
std::string NearestWord(const std::string& typed, const std::vector<std::string>& known) {
  std::string nearest;
  size_t least = std::max<size_t>(2, typed.size() / 3) + 1;
  for (const std::string& word : known) {
    const size_t edits = word.starts_with(typed) ? 1 : config::EditDistance(typed, word);
    if (edits >= least) continue;
    least = edits;
    nearest = word;
  }
  return nearest;
}

// Returns an error text for the first word that the command does not know, or an empty string.
std::string DescribeUnknownWord(CLI::App* command) {
  const std::vector<std::string> rest = command->remaining();
  if (rest.empty()) return {};
  const bool option = rest[0].starts_with('-');
  std::vector<std::string> known;
  if (option) {
    for (const CLI::Option* const each : command->get_options())
      known.push_back(each->get_name());
  } else {
    for (const CLI::App* const each : CommandsOf(command))
      known.push_back(each->get_name());
  }
  if (known.empty()) return absl::StrCat("unexpected argument '", rest[0], "'");
  const std::string word = rest[0].substr(0, rest[0].find('='));
  const std::string nearest = NearestWord(word, known);
  return absl::StrCat("unknown ", option ? "option '" : "command '", word, "'; ",
                      nearest.empty() ? absl::StrCat("allowed: ", absl::StrJoin(known, ", "))
                                      : absl::StrCat("did you mean '", nearest, "'?"));
}

std::string DescribeFailure(CLI::App* app, const CLI::Error& error) {
  std::string path = app->get_name();
  std::string what = DescribeUnknownWord(app);
  while (what.empty() && !app->get_subcommands().empty() &&
         !app->get_subcommands()[0]->get_name().empty()) {
    app = app->get_subcommands()[0];
    path += " " + app->get_name();
    what = DescribeUnknownWord(app);
  }
  if (what.empty() && !CommandsOf(app).empty() && error.get_name() == "RequiredError") {
    what = "a command is missing; allowed: " +
           absl::StrJoin(CommandsOf(app), ", ", [](std::string* text, const CLI::App* each) {
             text->append(each->get_name());
           });
  }
  return absl::StrCat(path, ": ", what.empty() ? error.what() : what, "\nSee '", path,
                      " --help'.\n");
}

std::string ExamplesOf(const std::string& path, CLI::App* command) {
  std::string text = "Examples:";
  const auto add = [&](const std::string& prefix, size_t most) {
    for (const std::string_view example : kExamples) {
      if (!(std::string(example) + " ").starts_with(prefix) || most == 0) continue;
      text.append("\n  skeinmqctl ").append(example);
      --most;
    }
  };
  if (path.empty()) {
    for (const Task& task : kTasks)
      add(NamesOfTask(task).front() + " ", 1);
    return text;
  }
  if (CommandsOf(command).empty()) add(path, SIZE_MAX);
  for (const CLI::App* const each : CommandsOf(command))
    add(path + each->get_name() + " ", 1);
  return text;
}

// path: with a blank at its end.
void DescribeCommand(const std::string& path, CLI::App* command,
                     const std::shared_ptr<CLI::Formatter>& formatter) {
  command->formatter(formatter);
  if (command->get_name().empty()) {  // a group of options
    command->footer("");
    return;
  }
  const std::string usual = command->get_footer();
  command->footer("\n" + ExamplesOf(path, command) + (usual.empty() ? "" : "\n" + usual));
  for (CLI::App* const each : command->get_subcommands([](CLI::App*) { return true; }))
    DescribeCommand(path + each->get_name() + " ", each, formatter);
}

}  // namespace

void DescribeUsage(CLI::App* app) {
  for (const Task& task : kTasks) {
    for (const std::string& name : NamesOfTask(task))
      app->get_subcommand(name)->group("");  // PlainFormatter lists it
  }
  DescribeCommand("", app, std::make_shared<PlainFormatter>());
  app->failure_message(
      [app](const CLI::App*, const CLI::Error& error) { return DescribeFailure(app, error); });
}

}  // namespace skein::ctl
