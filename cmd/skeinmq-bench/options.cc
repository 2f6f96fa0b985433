// See options.h. CLI11 is slow to compile and stays in this file.
#include "cmd/skeinmq-bench/options.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bench {
namespace {

constexpr uint32_t kMaxClients = 1'000'000;
constexpr uint32_t kMaxPublishers = 65'535;  // a stamp holds 16 bits
constexpr uint32_t kMaxPayload = 256 * 1024 * 1024 - 128 * 1024;
constexpr double kMaxSeconds = 24 * 3600;

constexpr std::pair<const char*, Scenario> kScenarios[] = {
    {"connect", Scenario::kConnect}, {"pairs", Scenario::kPairs}, {"pub", Scenario::kPub},
    {"sub", Scenario::kSub},         {"fanin", Scenario::kFanin}, {"fanout", Scenario::kFanout},
    {"backlog", Scenario::kBacklog},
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

std::string Complete(Options* options) {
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
  const std::string wrong = Complete(options);
  if (wrong.empty()) return std::nullopt;
  std::cerr << "skeinmq-bench: " << wrong << "\n";
  return kExitUsage;
}

}  // namespace skein::bench
