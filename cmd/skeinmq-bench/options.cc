// See options.h. CLI11 is slow to compile and stays in this file.
#include "cmd/skeinmq-bench/options.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bench {
namespace {

constexpr uint32_t kMaxClients = 1'000'000;
constexpr uint32_t kMaxPublishers = 65'535;  // a stamp holds 16 bits
constexpr uint32_t kMaxPayload = 256 * 1024 * 1024 - 128 * 1024;
constexpr double kMaxSeconds = 24 * 3600;
constexpr uint32_t kMaxOwnDevices = 10'000'000;
constexpr char kDevicesGroup[] = "Options of devices";

constexpr std::pair<const char*, Scenario> kScenarios[] = {
    {"connect", Scenario::kConnect}, {"pairs", Scenario::kPairs},     {"pub", Scenario::kPub},
    {"sub", Scenario::kSub},         {"fanin", Scenario::kFanin},     {"fanout", Scenario::kFanout},
    {"backlog", Scenario::kBacklog}, {"devices", Scenario::kDevices}, {"demo", Scenario::kDemo},
};

constexpr char kFooter[] = R"(
Scenarios (N is --clients):
  connect   N connections that stay idle for --seconds; --rate: connections a second
  pairs     N publishers, each with one subscriber of its own
  pub       N publishers, nobody listening from here (topics PREFIX/0 ... PREFIX/N-1)
  sub       N subscribers to PREFIX/#, nobody publishing from here
  fanin     N publishers, one subscriber; --group G: a shared group of G
  fanout    one publisher, N subscribers; --publishers P: that P times, each with its own topic
  backlog   N pairs: --count messages are published while the durable subscribers are offline,
            and then fetched
  devices   a fleet with wills, subscriptions, statuses, telemetry and commands, all with QoS 1.
            Devices reconnect, and a repeated message is no failure. Its defaults: --version 5,
            --id device-, --topic fleet, --keep-alive 300, --stall-seconds 120, --window 200
            (devices that enrol at once), --password $SKEINMQ_BENCH_PASSWORD. SIGUSR1 starts a
            reconnect storm; SIGTERM or SIGINT ends --seconds early
  demo      the 50 sensors of deploy/quickstart.sh --demo, until Ctrl-C. It measures nothing, and
            takes only --host, --port, --allow-remote and --password

--host and --port may name all nodes of a cluster: as many of both, or many of one. Clients are
spread evenly, the two of a pair independently of each other.

Exit code: 0 all well, 1 lost or repeated messages or a protocol error, 2 wrong usage.)";

void DeclareLogin(CLI::App* app, Options* options) {
  app->add_option(
      "--id", options->id,
      "Client ids begin with this, and go on with p, s or c (publisher, subscriber, connect) and a "
      "number");
  app->add_option("--password", options->password,
                  "Log in with it, and with the client id as user name");
  app->add_option("--tls", options->ca_file,
                  "Use TLS, and trust this file's authorities for any host name")
      ->type_name("CA_FILE")
      ->check(CLI::ExistingFile.description(""));
  app->add_option("--tls-groups", options->tls_groups,
                  "Key exchanges to offer; the first decides what a handshake costs "
                  "(X25519:P-256:P-384:P-521)");
}

void DeclareDevices(CLI::App* app, DeviceOptions* devices) {
  using CLI::Range;
  const std::map<std::string, Naming> namings = {
      {"id", Naming::kId}, {"id-last", Naming::kIdLast}, {"serial", Naming::kSerial}};
  const auto add = [&](const char* name, auto* value, const char* help) {
    return app->add_option(name, *value, help)->group(kDevicesGroup);
  };
  const auto flag = [&](const char* name, bool* value, const char* help) {
    return app->add_flag(name, *value, help)->group(kDevicesGroup);
  };
  add("--devices", &devices->total, "Of all generators together (1000)")
      ->check(Range(1, 1'000'000'000));
  add("--generators", &devices->generators, "Processes that share the devices (1)")
      ->check(Range(1, 100'000));
  add("--generator-index", &devices->generator_index, "Which of them this is, from 0 on (0)");
  add("--username", &devices->username, "Of all clients (the client id)");
  add("--naming", &devices->naming,
      "id: PREFIX/ID/config; id-last: PREFIX/config/ID; serial: without the client id (id)")
      ->transform(CLI::CheckedTransformer(namings).description(""));
  add("--workers", &devices->workers,
      "Members of this generator's shared group, and as many senders of commands (2)")
      ->check(Range(1, 1000));
  add("--telemetry-interval", &devices->telemetry_interval,
      "Seconds between a device's messages; 0: none (10)")
      ->check(Range(0.0, kMaxSeconds));
  add("--command-interval", &devices->command_interval,
      "Seconds between commands to a device; 0: none (60)")
      ->check(Range(0.0, kMaxSeconds));
  add("--storm-at", &devices->storm_at, "All devices reconnect after so many of --seconds")
      ->check(Range(0.0, kMaxSeconds));
  add("--connect-rate", &devices->connect_rate,
      "Devices a second that this generator enrols or visits (0: no limit)")
      ->check(Range(0.0, 1e8));
  add("--session-expiry", &devices->session_expiry, "Seconds, with MQTT 5 (86400)")
      ->check(Range(1u, UINT32_MAX));
  add("--progress-seconds", &devices->progress_seconds, "Between lines on standard error (10)")
      ->check(Range(0.1, kMaxSeconds));
  add("--source", &devices->source_hosts, "Local ADDRESS,... to connect from")
      ->delimiter(',')
      ->allow_extra_args(false);
  flag("--transient", &devices->transient, "A device's session ends with its connection");
  flag("--offline", &devices->offline,
       "Devices enrol and leave, and fetch their commands after --seconds")
      ->excludes("--transient", "--storm-at");
  flag("--no-status", &devices->no_status, "Devices have no retained status and no will");
  flag("--same-node", &devices->same_node, "A device waits for its node, and tries no other");
  flag("--clean-up", &devices->clean_up, "Remove the run's sessions and statuses at the end");
}

void Declare(CLI::App* app, Options* options) {
  using CLI::Range;
  const std::map<std::string, Scenario> scenarios(std::begin(kScenarios), std::end(kScenarios));
  const std::map<std::string, Version> versions = {{"3.1.1", Version::kV311}, {"5", Version::kV5}};
  app->footer(kFooter);
  app->add_option("SCENARIO", options->scenario, "See below")
      ->required()
      ->transform(CLI::CheckedTransformer(scenarios).description(""));
  const auto add = [&](const char* name, auto* value, const char* help) {
    return app->add_option(name, *value, help);
  };
  const auto add_list = [&](const char* name, auto* values, const char* help) {
    return app->add_option(name, *values, help)->delimiter(',')->allow_extra_args(false);
  };
  add_list("--host", &options->hosts, "The broker, or HOST,... of a cluster (127.0.0.1)");
  add_list("--port", &options->ports, "Its port, or PORT,... (1883)")->check(Range(1, 65'535));
  app->add_flag("--allow-remote", options->allow_remote, "--host may be another machine");
  add("--version", &options->version, "Protocol version, 3.1.1 or 5 (3.1.1)")
      ->transform(CLI::CheckedTransformer(versions).description(""));
  add("--clients", &options->clients, "N (50)")->check(Range(1u, kMaxClients));
  add("--publishers", &options->publishers, "Of fanout (1)")->check(Range(1u, kMaxPublishers));
  add("--group", &options->group, "Of fanin")->check(Range(1u, kMaxPublishers));
  add("--qos", &options->qos, "Of publishes and subscriptions (0)")->check(Range(0, 2));
  add("--size", &options->size, "Bytes of payload, at least 16 (64)")
      ->check(Range(0u, kMaxPayload));
  add("--window", &options->window,
      "Messages a publisher may have outstanding: not yet acknowledged or not yet with every "
      "subscriber (64; with --rate 4096)")
      ->check(Range(1, 32'768));
  add("--rate", &options->rate,
      "Messages a second in total, whatever the broker does; latency counts from the moment a "
      "message was due")
      ->check(Range(0.0, 1e8));
  app->add_flag("--same-pace", options->same_pace,
                "No publisher gets more than a window ahead of another, so that pairs on one node "
                "do not outweigh those on two");
  app->add_flag("--durable", options->durable,
                "Subscribers, or the clients of connect, have durable sessions. These stay in the "
                "broker after the run; with MQTT 5 they expire after a minute");
  app->add_flag("--durable-publishers", options->durable_publishers,
                "Publishers have durable sessions");
  add("--ack-delay-ms", &options->ack_delay_ms, "Subscribers answer a message after so long (0)")
      ->check(Range(0, 5'000));
  add("--count", &options->count, "End after so many messages, not after --seconds")
      ->check(Range(1, 1'000'000'000));
  add("--seconds", &options->seconds, "Measured time (10)")->check(Range(0.0, kMaxSeconds));
  add("--warmup", &options->warmup, "Time before measuring starts (1)")
      ->check(Range(0.0, kMaxSeconds));
  add("--stall-seconds", &options->stall_seconds, "No progress for so long is a failure (10)")
      ->check(Range(0.1, kMaxSeconds));
  add("--keep-alive", &options->keep_alive, "connect: keep alive, with pings (0: none)")
      ->check(Range(0, 65'535));
  add("--topic", &options->topic, "PREFIX")->check([](const std::string& topic) {
    return topic.find_first_of("+#") == topic.npos ? "" : "a topic has no wildcards";
  });
  DeclareLogin(app, options);
  app->add_flag("--subscribe", options->subscribe, "connect: client I subscribes to PREFIX/I");
  app->add_flag("--leave", options->leave, "connect: each client disconnects when it is ready");
  add_list("--broker-pid", &options->broker_pids,
           "Report the CPU time and memory of the broker, or PID,... of all nodes together")
      ->check(Range(1, 1 << 30));
  app->add_flag("--json", options->json, "One JSON object instead of a table");
  DeclareDevices(app, &options->devices);
}

// What is wrong; empty: nothing.
std::string ResolveAll(Options* options) {
  const size_t hosts = options->hosts.size();
  const size_t ports = options->ports.size();
  if (hosts != ports && hosts > 1 && ports > 1)
    return absl::StrCat("--host names ", hosts, " nodes and --port ", ports,
                        ": give as many of both, or one");
  for (size_t at = 0; at < std::max(hosts, ports); ++at) {
    const std::string& host = options->hosts[hosts == 1 ? 0 : at];
    absl::StatusOr<Endpoint> node = Resolve(host, options->ports[ports == 1 ? 0 : at]);
    if (!node.ok()) return std::string(node.status().message());
    if (!node->IsLoopback() && !options->allow_remote)
      return absl::StrCat("--host ", host,
                          " is not this machine: load on others needs --allow-remote");
    options->nodes.push_back(*std::move(node));
  }
  return "";
}

// What is wrong; empty: nothing.
std::string CompleteBacklog(Options* options) {
  constexpr uint64_t kMaxWindow = 32'768;
  if (options->count == 0 || options->qos == 0 || options->version != Version::kV311)
    return "backlog needs --count, --qos 1 or 2, and MQTT 3.1.1";
  if (options->count > kMaxWindow * options->clients)
    return absl::StrCat("--count: at most ", kMaxWindow, " for each of --clients");
  options->durable = true;
  options->window = static_cast<uint32_t>((options->count - 1) / options->clients + 1);
  return "";
}

// What is wrong; empty: nothing.
std::string FindMisplaced(const CLI::App& app, Scenario scenario) {
  constexpr std::string_view kCommon[] = {
      "SCENARIO",   "--host",    "--port",          "--allow-remote", "--version", "--size",
      "--window",   "--seconds", "--stall-seconds", "--keep-alive",   "--topic",   "--id",
      "--password", "--tls",     "--tls-groups",    "--json",         "--durable"};
  for (const CLI::Option* given : app.parse_order()) {
    const std::string name = given->get_name();
    if (std::find(std::begin(kCommon), std::end(kCommon), name) != std::end(kCommon)) continue;
    const bool of_devices = given->get_group() == kDevicesGroup;
    if (of_devices != (scenario == Scenario::kDevices))
      return absl::StrCat(name, of_devices ? " is for devices" : " is not for devices");
  }
  return "";
}

void SetDeviceDefaults(const CLI::App& app, Options* options) {
  if (app.count("--version") == 0) options->version = Version::kV5;
  if (app.count("--keep-alive") == 0) options->keep_alive = 300;
  if (app.count("--stall-seconds") == 0) options->stall_seconds = 120;
  if (options->window == 0) options->window = 200;
  if (options->id.empty()) options->id = "device-";
  if (options->topic.empty()) options->topic = "fleet";
  const char* const password = std::getenv("SKEINMQ_BENCH_PASSWORD");
  if (options->password.empty() && password != nullptr) options->password = password;
}

// What is wrong; empty: nothing.
std::string CompleteDevices(Options* options) {
  DeviceOptions& devices = options->devices;
  if (std::isnan(options->seconds + options->stall_seconds + devices.telemetry_interval +
                 devices.command_interval + devices.connect_rate + devices.progress_seconds +
                 devices.storm_at.value_or(0)))
    return "a time or a rate is not a number";
  if (devices.generator_index >= devices.generators)
    return "--generator-index counts from 0, and must be below --generators";
  if (devices.total < devices.generators) return "--devices: at least one for each of --generators";
  if (devices.count() > kMaxOwnDevices)
    return absl::StrCat("--devices: at most ", kMaxOwnDevices, " for each of --generators");
  if (devices.storm_at && *devices.storm_at >= options->seconds)
    return "--storm-at must be below --seconds";
  if (options->durable && devices.transient) return "--durable excludes --transient";
  if (options->id.find_first_of("+#") != std::string::npos)
    return "--id is part of topics, and so has no wildcards";
  for (const std::string& host : devices.source_hosts) {
    absl::StatusOr<Endpoint> source = Resolve(host, 0);
    if (!source.ok()) return absl::StrCat("--source ", host, " is no address");
    devices.sources.push_back(*std::move(source));
  }
  return ResolveAll(options);
}

// What is wrong; empty: nothing.
std::string CompleteDemo(const CLI::App& app, Options* options) {
  constexpr std::string_view kAllowed[] = {"SCENARIO", "--host", "--port", "--allow-remote",
                                           "--password"};
  for (const CLI::Option* given : app.parse_order()) {
    const std::string name = given->get_name();
    if (std::find(std::begin(kAllowed), std::end(kAllowed), name) == std::end(kAllowed))
      return absl::StrCat(name, " is not for demo");
  }
  SetDeviceDefaults(app, options);
  return ResolveAll(options);
}

std::string Complete(const CLI::App& app, Options* options) {
  if (options->scenario == Scenario::kDemo) return CompleteDemo(app, options);
  if (std::string wrong = FindMisplaced(app, options->scenario); !wrong.empty()) return wrong;
  if (options->scenario == Scenario::kDevices) {
    SetDeviceDefaults(app, options);
    return CompleteDevices(options);
  }
  const bool many_publishers =
      options->scenario != Scenario::kConnect && options->scenario != Scenario::kSub;
  if (many_publishers && options->clients > kMaxPublishers)
    return absl::StrCat("--clients: at most ", kMaxPublishers, " here");
  if (options->publishers > 1 && options->scenario != Scenario::kFanout)
    return "--publishers is for fanout; elsewhere --clients says it";
  if (uint64_t{options->publishers} * options->clients > kMaxClients)
    return absl::StrCat("--publishers and --clients: at most ", kMaxClients, " subscribers");
  if (options->group > 0 && options->scenario != Scenario::kFanin) return "--group is for fanin";
  if ((options->subscribe || options->leave) && options->scenario != Scenario::kConnect)
    return "--subscribe and --leave are for connect";
  const bool subscribers =
      options->scenario != Scenario::kConnect && options->scenario != Scenario::kPub;
  if (options->ack_delay_ms > 0 && (options->qos == 0 || !subscribers))
    return "--ack-delay-ms needs --qos 1 or 2, and a scenario with subscribers";
  if (options->scenario == Scenario::kBacklog) {
    if (std::string wrong = CompleteBacklog(options); !wrong.empty()) return wrong;
  }
  if (options->id.empty()) options->id = absl::StrCat("b", getpid());
  if (options->window == 0) options->window = options->rate > 0 ? 4096 : 64;
  if (options->topic.empty()) {
    const bool meets_another_run =
        options->scenario == Scenario::kPub || options->scenario == Scenario::kSub;
    options->topic = meets_another_run ? "bench" : absl::StrCat("bench/", getpid());
  }
  return ResolveAll(options);
}

}  // namespace

const char* ScenarioName(Scenario scenario) {
  for (const auto& [name, each] : kScenarios) {
    if (each == scenario) return name;
  }
  return "?";
}

std::optional<int> ParseOptions(int argc, const char* const* argv, Options* options) {
  CLI::App app("skeinmq-bench, load on an MQTT broker", "skeinmq-bench");
  Declare(&app, options);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error, std::cout, std::cerr) == 0 ? 0 : kExitUsage;
  }
  const std::string wrong = Complete(app, options);
  if (wrong.empty()) return std::nullopt;
  std::cerr << "skeinmq-bench: " << wrong << "\n";
  return kExitUsage;
}

}  // namespace skein::bench
