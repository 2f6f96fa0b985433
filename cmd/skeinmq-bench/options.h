// What the command line asks for, checked: every count and time has a bound, and the target is this
// machine unless told otherwise.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cmd/skeinmq-bench/endpoint.h"
#include "cmd/skeinmq-bench/wire.h"

namespace skein::bench {

enum class Scenario { kConnect, kPairs, kPub, kSub, kFanin, kFanout, kBacklog, kDevices, kDemo };

// A device's topics: PREFIX/ID/config, PREFIX/config/ID, or PREFIX/SERIAL/config.
enum class Naming { kId, kIdLast, kSerial };

// What only `devices` has. Times are in seconds.
struct DeviceOptions {
  uint32_t total = 1000;  // of all generators
  uint32_t generators = 1;
  uint32_t generator_index = 0;
  uint32_t workers = 2;
  uint32_t session_expiry = 24 * 3600;
  Naming naming = Naming::kId;
  std::string username;            // empty: the client id
  double telemetry_interval = 10;  // of each device; 0: none
  double command_interval = 60;    // likewise
  double connect_rate = 0;         // 0: no limit
  double progress_seconds = 10;
  std::optional<double> storm_at;
  bool transient = false;
  bool offline = false;
  bool no_status = false;
  bool same_node = false;
  bool clean_up = false;
  std::vector<std::string> source_hosts;
  std::vector<Endpoint> sources;  // `source_hosts` resolved

  // This generator has count() devices, from the fleet's number first() on.
  uint32_t first() const { return FirstOf(generator_index); }
  uint32_t count() const { return FirstOf(generator_index + 1) - first(); }
  uint32_t FirstOf(uint64_t index) const {
    return static_cast<uint32_t>(total * index / generators);
  }
};

struct Options {
  Scenario scenario = Scenario::kPairs;
  // One host and many ports, many hosts and one port, or as many of both.
  std::vector<std::string> hosts = {"127.0.0.1"};
  std::vector<uint16_t> ports = {1883};
  Version version = Version::kV311;
  uint32_t clients = 50;    // what they are depends on the scenario
  uint32_t publishers = 1;  // fanout: each with `clients` subscribers
  uint32_t group = 0;       // fanin: members of a shared group; 0: one plain subscriber
  uint8_t qos = 0;
  uint32_t size = 64;   // payload bytes
  uint32_t window = 0;  // outstanding messages per publisher; 0: 64, or 4096 with a rate
  double rate = 0;  // messages (or connections) a second in total; 0: as fast as the window allows
  uint64_t count = 0;  // messages of the measured phase; 0: until `seconds` are over
  double seconds = 10;
  double warmup = 1;
  double stall_seconds = 10;  // no progress for so long is a failure
  uint16_t keep_alive = 0;
  uint32_t ack_delay_ms = 0;  // subscribers answer a message so much later
  bool durable = false;       // the sessions of subscribers
  bool durable_publishers = false;
  bool same_pace = false;        // no publisher gets more than a window ahead of another
  std::string topic;             // prefix; empty: one of this run's own
  std::vector<int> broker_pids;  // of all nodes; empty: nothing is said about the broker
  std::string id;                // prefix of client ids; empty: one of this run's own
  std::string password;
  std::string ca_file;  // empty: no TLS
  std::string tls_groups = "X25519:P-256:P-384:P-521";
  bool subscribe = false;  // connect: each client to a topic of its own
  bool leave = false;      // connect: each client disconnects as soon as it is ready
  bool json = false;
  bool allow_remote = false;
  DeviceOptions devices;

  std::vector<Endpoint> nodes;  // `hosts` and `ports` resolved; at least one
};

inline constexpr int kExitUsage = 2;

// Nothing to do: the exit code, and the user was told why.
std::optional<int> ParseOptions(int argc, const char* const* argv, Options* options);

const char* ScenarioName(Scenario scenario);

}  // namespace skein::bench
