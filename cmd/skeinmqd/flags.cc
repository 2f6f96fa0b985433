// See flags.h. CLI11 is slow to compile and stays in this file.
#include "cmd/skeinmqd/flags.h"

#include <CLI/CLI.hpp>
#include <ostream>

#include "absl/strings/str_join.h"
#include "broker/admin/api.h"
#include "broker/server/config/keys.h"
#include "broker/server/config/values.h"
#include "cmd/commit.h"

namespace skein::config {
namespace {

constexpr char kFooter[] =
    "\nExamples:"
    "\n  skeinmqd --data-dir data"
    "\n  skeinmqd --check-config --config skeinmq.yaml"
    "\n  skeinmqd --config skeinmq.yaml --set log.level=debug\n"
    "\nLater wins: defaults, --config, environment (SKEINMQ_LOG_LEVEL for log.level), --set, flags."
    "\nExit codes: 0 stopped cleanly, 1 failure while starting or running, 2 wrong command line or "
    "configuration.";

// The command line as it was typed.
struct CommandLine {
  std::string file;
  std::vector<std::string> sets;
  std::vector<std::string> listen;
  std::vector<Assignment> keys;  // by flags of their own
  bool check_config = false;
  bool skip_absent_files = false;
  bool print_config = false;
  bool print_keys = false;
  bool print_openapi = false;
  bool version = false;
  bool repair = false;
};

void Declare(CLI::App& app, CommandLine* line) {
  app.add_option("-c,--config", line->file, "Read this YAML file")->type_name("FILE");
  app.add_option("--set", line->sets, "Set any key, repeatable; --print-keys lists them")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  app.add_option("--listen", line->listen,
                 "Serve clients here instead of the configured listeners, repeatable: "
                 "tcp://127.0.0.1:1883, tcp://[::1]:1883, "
                 "'tcp://0.0.0.0:1883?allow_anonymous=true'")
      ->type_name("URL")
      ->allow_extra_args(false);
  const Config defaults = DefaultConfig();
  const auto add = [&](const char* flag, const char* key, const char* type, const char* help) {
    const auto set = [line, flag, key](const std::string& text) {
      line->keys.push_back({flag, key, text});
    };
    const std::string usual = GetKey(*FindKey(key), defaults);
    app.add_option_function<std::string>(flag, set,
                                         std::string(help) + " (key " + key +
                                             "; default: " + (usual.empty() ? "none" : usual) + ")")
        ->type_name(type);
  };
  add("--data-dir", "data_dir", "DIR",
      "Keep sessions, queues and retained messages here; without it they end with the process");
  add("--admin-listen", "admin.listen", "ADDR:PORT",
      "Serve the admin API, the dashboard and metrics here; empty: nowhere");
  add("--node-id", "node.id", "ID", "Name of this node, unique in its cluster");
  add("--shards", "shards", "N", "Event loop threads; 0: one for each core");
  add("--cluster-listen", "cluster.listen", "ADDR:PORT", "Listen here for the other nodes");
  add("--peers", "cluster.peers", "NODE=HOST:PORT,...",
      "All nodes of a cluster without a coordinator, this one among them");
  add("--etcd", "cluster.etcd", "URL,...", "Endpoints of etcd, which keeps the list of members");
  add("--cluster-advertise", "cluster.advertise", "HOST:PORT",
      "Where the other nodes reach this one, if not at --cluster-listen");
  app.add_flag_callback(
      "--lose-sessions",
      [line] {
        line->keys.push_back({"--lose-sessions", "cluster.lose_sessions", "true"});
      },
      "Start although changed peers or another coordinator strand sessions, and end those (key "
      "cluster.lose_sessions)");
  CLI::Option* const check =
      app.add_flag("--check-config", line->check_config,
                   "Check the configuration and the files that it names, and exit");
  app.add_flag("--skip-absent-files", line->skip_absent_files,
               "With --check-config: check everything but what needs a file that is not there")
      ->needs(check);
  app.add_flag("--print-config", line->print_config, "Print the resulting configuration and exit");
  app.add_flag("--print-keys", line->print_keys, "Print all keys as a Markdown table and exit");
  app.add_flag("--print-openapi", line->print_openapi,
               "Print the OpenAPI document of the admin API and exit");
  app.add_flag("--repair", line->repair,
               "Give up what is damaged in the data directory, write it to a file there, and exit");
  app.add_flag("--version", line->version, "Print the version and exit");
  app.footer(kFooter);
}

// The command line as sources of configuration.
Sources ToSources(const CommandLine& line, const char* const* environment, Problems* problems) {
  Sources sources;
  sources.file = line.file;
  sources.listen = line.listen;
  for (; *environment != nullptr; ++environment)
    sources.environment.emplace_back(*environment);
  for (const std::string& set : line.sets) {
    const size_t equals = set.find('=');
    if (equals == set.npos) {
      problems->errors.push_back("--set: got '" + set + "'; allowed: KEY=VALUE");
    } else {
      sources.sets.push_back({"--set", set.substr(0, equals), set.substr(equals + 1)});
    }
  }
  sources.flags = line.keys;
  return sources;
}

std::string DescribeExtraArgument(const CLI::App& app, const std::string& word) {
  if (!word.starts_with('-'))
    return "unexpected argument '" + word + "'; a configuration file goes behind --config";
  const std::string typed = word.substr(0, word.find('='));
  std::string nearest = "--help";
  for (const CLI::Option* option : app.get_options()) {
    const std::string name = option->get_name();
    if (EditDistance(typed, name) < EditDistance(typed, nearest)) nearest = name;
  }
  const bool close = EditDistance(typed, nearest) <= 2;
  return "unknown option '" + typed + "'; " +
         (close ? "did you mean '" + nearest + "'?" : "see skeinmqd --help");
}

}  // namespace

void Tell(const char* kind, const std::vector<std::string>& texts, std::ostream& err) {
  for (const std::string& text : texts)
    err << "skeinmqd: " << kind << ": " << text << "\n";
}

bool UseLastGood(std::string why, Options* options) {
  if (options->config.definitions_file.empty() || options->config.data_dir.empty()) return false;
  Sources sources = options->sources;
  sources.last_good = true;
  Problems problems;
  Origins origins;
  Config config = Load(sources, &problems, &origins);
  RefuseEmptyRulesFile(config, origins, &problems);
  if (!problems.errors.empty() || config.definitions_text == options->config.definitions_text)
    return false;
  options->config = std::move(config);
  options->origins = std::move(origins);
  options->warnings = std::move(problems.warnings);
  options->refused = std::move(why);
  return true;
}

const char* Version() {
  return SKEIN_VERSION;
}

std::optional<int> ParseCommandLine(int argc, const char* const* argv,
                                    const char* const* environment, std::ostream& out,
                                    std::ostream& err, Options* options) {
  CommandLine line;
  CLI::App app("skeinmqd, the SkeinMQ MQTT broker: 3.1, 3.1.1 and 5.0", "skeinmqd");
  Declare(app, &line);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ExtrasError& error) {
    const std::vector<std::string> extra = app.remaining();
    Tell("error", {extra.empty() ? error.what() : DescribeExtraArgument(app, extra.front())}, err);
    return kExitUsage;
  } catch (const CLI::ParseError& error) {
    const bool help = error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success);
    app.exit(error, out, err);
    return help ? kExitOk : kExitUsage;
  }
  if (line.version) {
    out << "skeinmqd " << Version() << " (commit " << Commit() << ")\n";
    return kExitOk;
  }
  if (line.print_openapi) {
    out << admin::Api::OpenApiDocument();
    return kExitOk;
  }
  if (line.print_keys) {
    out << PrintMarkdown();
    return kExitOk;
  }

  Problems problems;
  options->sources = ToSources(line, environment, &problems);
  const size_t usage_errors = problems.errors.size();
  options->config = Load(options->sources, &problems, &options->origins);
  RefuseEmptyRulesFile(options->config, options->origins, &problems);
  options->warnings = problems.warnings;
  options->repair = line.repair;
  options->skip_absent_files = line.skip_absent_files;
  const bool only_asked = line.check_config || line.print_config;
  if (!only_asked && problems.errors.size() > usage_errors &&
      UseLastGood(absl::StrJoin(problems.errors, "; "), options))
    problems.errors.resize(usage_errors);
  if (line.repair && options->config.data_dir.empty())
    problems.errors.push_back("--repair: needs a data directory (--data-dir or the key data_dir)");
  if (!options->sources.file.empty() && !options->origins.contains("data_dir") &&
      !line.print_config && problems.errors.empty()) {
    problems.errors.push_back(
        options->sources.file +
        ": key 'data_dir' is missing; name a folder for durable sessions and retained messages, "
        "or write data_dir: \"\" to keep them in memory and lose them with the process");
  }
  if (only_asked) Tell("warning", problems.warnings, err);
  Tell("error", problems.errors, err);
  if (!problems.errors.empty()) return kExitUsage;
  if (line.print_config) out << PrintYaml(options->config);
  options->check = line.check_config && !line.print_config;
  if (only_asked && !options->check) return kExitOk;
  return std::nullopt;
}

}  // namespace skein::config
