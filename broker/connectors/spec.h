// What an operator says about one connector.
//
// Purpose: an entry of `connectors` in the configuration; docs/configuration.md explains each
// field. Thread: a value.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/queue_rule.h"
#include "broker/base/types.h"

namespace skein::connectors {

enum class Type : uint8_t { kMqtt, kHttp, kKafka, kKafkaConsumer, kPostgres, kRepublish };
inline constexpr std::array<std::string_view, 6> kTypeNames = {
    "mqtt", "http", "kafka", "kafka_consumer", "postgres", "republish"};

// The body of a webhook's request.
enum class Format : uint8_t { kJson, kRaw, kLines };

// Whose retained messages a `both` pattern copies when it is new.
enum class RetainedFrom : uint8_t { kRemote, kLocal, kNone };

// A list whose elements may have commas in them; of a map, "name: value".
struct Lines : std::vector<std::string> {
  using std::vector<std::string>::vector;
};
// The name is empty if the line has none.
std::pair<std::string, std::string> SplitLine(std::string_view line);

// How many other rules may read a rule's results, see RuleGraph.
struct Readers {
  uint16_t all = 0;
  uint16_t in_cycle = 0;  // their results may come back to this rule
};

// They change with the other rules, so the copies of a Spec share them, and they replace no
// connector.
struct SharedReaders {
  std::shared_ptr<std::atomic<Readers>> now = std::make_shared<std::atomic<Readers>>();

  bool operator==(const SharedReaders& /*other*/) const { return true; }
};

// Also an entry of `targets`, which has only a name, a type, an address and credentials.
struct Spec {
  std::string name;
  Type type = Type::kMqtt;
  std::string target = {};  // it has supplied the address and the credentials
  std::string host = {};    // replaces the host of the target's url
  Lines hosts = {};         // of a target: what `host` may be
  Lines url;
  Lines from;
  uint16_t window = 1'000;
  uint32_t max_refusals = 20;
  bool queue_qos0 = true;
  WhenFull when_full = WhenFull::kDefault;
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  size_t certificates = 0;  // a hash of what these three hold: another one replaces the connector

  Lines topics;
  std::string client_id;
  std::string username;
  std::string password;
  bool v5 = true;
  bool try_private = true;
  bool clean_session = false;
  bool outgoing_retain = true;
  uint16_t keep_alive = 30;  // seconds
  RetainedFrom retained_from = RetainedFrom::kRemote;
  std::string alpn;
  uint32_t max_rate = UINT32_MAX;  // messages a second

  Lines headers;
  Lines signing_secret;
  Format format = Format::kJson;
  uint32_t batch = 100;
  uint32_t concurrency = 8;
  uint32_t timeout_ms = 10'000;

  Lines brokers;
  Lines properties;
  std::string group;
  std::string topic;
  std::string key = "${topic}";
  std::string payload = "${payload}";
  Qos qos = Qos::kAtLeastOnce;
  bool retain = false;

  std::string sql;
  std::string table;
  bool publisher = false;

  std::string select;
  Lines publish_to;
  uint32_t delay_ms = 0;

  std::vector<std::string> secrets;  // what ResolveSecrets() has put into the fields above
  // Why this node cannot run a connector of the catalog. It then only keeps its queue.
  std::string flaw = {};
  SharedReaders readers = {};

  bool operator==(const Spec&) const = default;
};

// Whether the connector asks for the client id and the user name of publishers: by `publisher`, or
// by naming them in a template or in its statement. A republisher needs them to end loops.
bool WantsOrigin(const Spec& spec);
// The topic filters of all that do.
std::vector<std::string> OriginFilters(const std::vector<Spec>& specs);
// Returns the rules, and one more for each connector.
QueueRules WithConnectorRules(QueueRules rules, const std::vector<Spec>& specs);
// Whether one of `from` matches.
bool Subscribes(const Spec& spec, std::string_view topic);

// Replaces each ${secret:NAME} by what `read` gives for NAME. An error names no secret's value.
using ReadSecret = std::function<absl::StatusOr<std::string>(const std::string& name)>;
absl::Status ResolveSecrets(const ReadSecret& read, Spec* spec);
// Reads the files of secrets_dir.
ReadSecret SecretsIn(const std::string& folder);

}  // namespace skein::connectors
