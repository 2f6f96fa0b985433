// The fields of an entry of `connectors` and of `targets`, see record_lists.h.
#include <algorithm>
#include <array>
#include <optional>

#include "absl/algorithm/container.h"
#include "absl/strings/str_split.h"
#include "broker/connectors/topic_pattern.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/record_lists.h"
#include "broker/server/config/targets.h"

namespace skein::config {
namespace {

using connectors::Spec;

constexpr std::string_view kBridgeVersions[] = {"3.1.1", "5"};
constexpr std::string_view kRetainedFrom[] = {"remote", "local", "none"};
constexpr std::string_view kBodyFormats[] = {"json", "raw", "lines"};

bool IsPair(std::string_view line) {
  return !connectors::SplitLine(line).first.empty();
}

bool IsPattern(std::string_view line) {
  return connectors::TopicPattern::Parse(line).has_value();
}

bool IsProtocolName(std::string_view text) {
  return text.size() <= 255;
}

constexpr Field kConnectorFields[] = {
    Text<&Spec::name>("name", kNodeIdAllowed, "Names its queue: under a new name it has a new one.",
                      IsNodeId)
        .Usually("required"),
    Word<&Spec::type>("type", connectors::kTypeNames,
                      "A bridge, a webhook, to Kafka, from Kafka, to PostgreSQL, or a rule.")
        .Usually("required"),
    Text<&Spec::target>("target", kNodeIdAllowed,
                        "An entry of `targets`, which then supplies the type and its own fields.",
                        IsNodeId),
    Text<&Spec::host>("host", "a host name that fits the target's `hosts`",
                      "mqtt: it replaces the host in the target's `url`.", IsBridgeHost),
    Text<&Spec::url>(
        "url", "mqtt://, mqtts://, http://, https:// or postgresql://...",
        "mqtt: the remote broker, or a list of the nodes of one cluster. http: where to POST. "
        "postgres: the database.",
        IsGiven)
        .Usually("required but for Kafka and republish"),
    Text<&Spec::from>(
        "from", "a list",
        "http, kafka, postgres, republish: topic filters. kafka_consumer: Kafka topics.", IsGiven)
        .Usually("required but for mqtt"),
    Number<&Spec::qos>("qos", Unit::kCount, {0, 1},
                       "http, kafka, postgres, republish: of the subscriptions; with 0 all "
                       "messages count as QoS 0. "
                       "kafka_consumer: of what it publishes."),
    Flag<&Spec::queue_qos0>(
        "queue_qos0",
        "mqtt, http, kafka, postgres, republish: QoS 0 messages wait for the target on disk, too. "
        "With `qos: 0`, or if all outgoing `topics` have QoS 0, the default is false."),
    Word<&Spec::when_full>("when_full", kWhenFullWords,
                           "mqtt, http, kafka, postgres, republish: as in queue_rules."),
    Number<&Spec::window>("window", Unit::kCount, {1, 60'000},
                          "Messages under way, and so the most that a failure repeats. With "
                          "`format: lines` the default is 60000."),
    Number<&Spec::max_refusals>(
        "max_refusals", Unit::kCount, {0, UINT32_MAX},
        "When the target refuses more messages in a row, they wait until it takes another one. "
        "With postgres or `format: lines` the default is unlimited.")
        .OrUnlimited(),
    Text<&Spec::ca_file>("ca_file", "a path", "Authorities that the target is checked by.")
        .Usually("the system's"),
    Text<&Spec::cert_file>("cert_file", "a path", "A client certificate to show."),
    Text<&Spec::key_file>("key_file", "a path", "Its key."),
    Text<&Spec::topics>(
        "topics",
        "a list of PATTERN [out|in|both [QOS [LOCAL-PREFIX REMOTE-PREFIX]]], in quotes if it "
        "begins with #",
        "mqtt: as the `topic` lines of mosquitto.conf, but the default QoS is 1; the first that "
        "fits decides.",
        IsPattern)
        .Usually("required for mqtt"),
    Text<&Spec::client_id>("client_id", "a text",
                           "mqtt: at the remote broker, which keeps a session under it.", IsGiven)
        .Usually("required for mqtt"),
    Text<&Spec::username>("username", "a text",
                          "mqtt: at the remote broker. postgres: if `url` has none."),
    Text<&Spec::password>("password", "a text", "mqtt, postgres: best as `${secret:NAME}`."),
    Word<&Spec::v5>("version", kBridgeVersions, "mqtt: of the protocol."),
    Flag<&Spec::try_private>(
        "try_private",
        "mqtt: tell the remote broker that this is a bridge: with 3.1.1 as mosquitto does, with 5 "
        "by a user property."),
    Flag<&Spec::clean_session>("clean_session",
                               "mqtt: for a remote broker that keeps no sessions. What it receives "
                               "while the bridge is away does not come in."),
    Flag<&Spec::outgoing_retain>("outgoing_retain",
                                 "mqtt: false clears RETAIN, for a remote broker that refuses it."),
    Number<&Spec::keep_alive>("keep_alive", Unit::kSeconds, {1, 65'535},
                              "mqtt: it reconnects after one and a half times as much silence."),
    Word<&Spec::retained_from>(
        "retained_from", kRetainedFrom,
        "mqtt: whose retained messages a new `both` pattern copies; none: no pattern copies any."),
    Text<&Spec::alpn>("alpn", "up to 255 characters",
                      "mqtt: the protocol to ask for in the TLS handshake.", IsProtocolName),
    Number<&Spec::max_rate>("max_rate", Unit::kCount, {1, UINT32_MAX},
                            "mqtt: messages that go out in one second, at most.")
        .OrUnlimited(),
    Text<&Spec::headers>("headers", "a map of names and values",
                         "http: of each request. kafka: of each record; values are templates.",
                         IsPair),
    Text<&Spec::signing_secret>("signing_secret", "a text, or a list while it is changed",
                                "http: requests are signed with each."),
    Word<&Spec::format>(
        "format", kBodyFormats,
        "http: a JSON array of messages, one payload as it is, or payloads joined by line breaks."),
    Number<&Spec::batch>("batch", Unit::kCount, {1, 10'000},
                         "http, postgres: messages in one request or statement, at most. With "
                         "postgres the default is 500, with `format: lines` 5000."),
    Number<&Spec::concurrency>("concurrency", Unit::kCount, {1, 64},
                               "http, postgres: requests or statements at a time; never two with "
                               "the same topic. With postgres the default is 2."),
    Number<&Spec::timeout_ms>(
        "timeout", Unit::kMilliseconds, {10, 3'600'000},
        "http, postgres: then the request or statement is repeated. mqtt: for "
        "an acknowledgement. kafka: then a new producer repeats the batch; the default is 5m."),
    Text<&Spec::brokers>("brokers", "a list of HOST:PORT",
                         "kafka, kafka_consumer: bootstrap servers.", IsGiven)
        .Usually("required for Kafka"),
    Text<&Spec::properties>("properties", "a map of names and values",
                            "kafka, kafka_consumer: settings of librdkafka, such as those of SASL.",
                            IsPair),
    Text<&Spec::group>("group", "a text", "kafka_consumer: the consumer group.", IsGiven)
        .Usually("required for kafka_consumer"),
    Text<&Spec::topic>("topic", "a template",
                       "kafka: the Kafka topic; `/` becomes `.`. kafka_consumer: the MQTT topic.",
                       IsGiven)
        .Usually("required for Kafka"),
    Text<&Spec::key>("key", "a template", "kafka: the record's key; empty: none."),
    Text<&Spec::payload>("payload", "a template", "http, kafka, kafka_consumer: what is sent."),
    Flag<&Spec::retain>("retain", "kafka_consumer: it publishes retained messages."),
    Text<&Spec::sql>("sql", "one SQL statement",
                     "postgres: it is run for each batch, and reads `messages`.", IsGiven)
        .Usually("postgres needs this or `table`"),
    Text<&Spec::table>("table", "NAME or SCHEMA.NAME",
                       "postgres: whole messages are inserted into it.", IsGiven),
    Flag<&Spec::publisher>("publisher",
                           "http, kafka, postgres: messages carry the client id and the user name "
                           "of their publisher."),
    Text<&Spec::select>("select", "one SELECT statement",
                        "republish, http, kafka: it is run for each message, and each row is sent.",
                        IsGiven)
        .Usually("required for republish"),
    Text<&Spec::publish_to>("publish_to", "a list of topic filters",
                            "republish: a row for any other topic makes its message a dead letter.",
                            IsGiven)
        .Usually("required for republish"),
    Number<&Spec::delay_ms>("delay", Unit::kMilliseconds, {0, 2'592'000'000},
                            "republish: each message waits so long after it was received. It "
                            "needs `queue_qos0`."),
};

constexpr Field ConnectorField(std::string_view name) {
  const Field* field = kConnectorFields;
  while (field->name != name)
    ++field;
  return *field;
}

constexpr std::array kTargetFields = {
    Text<&Spec::name>("name", kNodeIdAllowed, "As connectors name it.", IsNodeId)
        .Usually("required"),
    Word<&Spec::type>("type", connectors::kTypeNames,
                      "republish is refused, because a rule needs no target. A target of type "
                      "kafka also serves kafka_consumer.")
        .Usually("required"),
    ConnectorField("url").Usually("required but for Kafka"),
    Text<&Spec::hosts>("hosts", "a list of host names, or of *.DOMAIN",
                       "mqtt: a connector may choose one of these as its `host`.", IsHostPattern),
    ConnectorField("brokers"),
    ConnectorField("username"),
    ConnectorField("password"),
    Text<&Spec::headers>("headers", "a map of names and values", "http: of each request.", IsPair),
    ConnectorField("signing_secret"),
    ConnectorField("properties"),
    ConnectorField("ca_file"),
    ConnectorField("cert_file"),
    ConnectorField("key_file"),
};

// By connectors::Type.
struct FieldNames {
  const char* required;
  const char* optional;
};
constexpr FieldNames kFieldsOfType[] = {
    {"url topics client_id",
     "max_refusals username password version try_private keep_alive retained_from alpn "
     "host hosts clean_session outgoing_retain max_rate timeout queue_qos0 when_full"},
    {"url from",
     "max_refusals qos headers signing_secret format batch concurrency timeout payload publisher "
     "queue_qos0 when_full select"},
    {"brokers from topic",
     "max_refusals qos headers properties key payload publisher timeout queue_qos0 "
     "when_full select"},
    {"brokers from topic group", "qos properties payload retain"},
    {"url from",
     "max_refusals qos username password batch concurrency timeout sql table publisher queue_qos0 "
     "when_full"},
    {"from select publish_to", "qos queue_qos0 when_full delay"},
};
constexpr const char* kFieldsOfAll = "name type target window ca_file cert_file key_file";

RecordList::Use UseOf(const Field& field, const void* record) {
  const FieldNames& names =
      kFieldsOfType[static_cast<size_t>(static_cast<const Spec*>(record)->type)];
  const auto among = [&](const char* list) {
    return absl::c_linear_search(absl::StrSplit(list, ' '), std::string(field.name));
  };
  if (among(names.required)) return RecordList::Use::kRequired;
  return among(names.optional) || among(kFieldsOfAll) ? RecordList::Use::kOptional
                                                      : RecordList::Use::kNone;
}

RecordList::Use UseInConnector(const Field& field, const void* record) {
  const Spec& spec = *static_cast<const Spec*>(record);
  const bool supplied = !spec.target.empty() && IsTargetField(field.name, spec.type);
  return supplied ? RecordList::Use::kNone : UseOf(field, record);
}

RecordList::Use UseInTarget(const Field& field, const void* record) {
  const bool own = field.name == "name" || field.name == "type" ||
                   IsTargetField(field.name, static_cast<const Spec*>(record)->type);
  return own ? UseOf(field, record) : RecordList::Use::kNone;
}

// The operator has asked for messages that may be lost.
bool SendsOnlyQos0(const Spec& spec) {
  if (spec.type != connectors::Type::kMqtt) return spec.qos == Qos::kAtMostOnce;
  std::optional<Qos> highest;
  for (const std::string& line : spec.topics) {
    const auto pattern = connectors::TopicPattern::Parse(line);
    if (pattern && pattern->local.sends) highest = std::max(highest, std::optional(pattern->qos));
  }
  return highest == Qos::kAtMostOnce;
}

// Databases take telemetry of many devices, of which one must not stop the others. InfluxDB 3
// answers once a second, so the window has to hold the points of two seconds.
std::string_view DefaultOfType(const Field& field, const void* record) {
  const Spec& spec = *static_cast<const Spec*>(record);
  const bool postgres = spec.type == connectors::Type::kPostgres;
  const bool lines = spec.format == connectors::Format::kLines;
  if (field.name == "max_refusals" && (postgres || lines)) return "unlimited";
  if (field.name == "timeout" && spec.type == connectors::Type::kKafka) return "5m";
  if (field.name == "queue_qos0" && spec.delay_ms == 0 &&
      (spec.type == connectors::Type::kKafkaConsumer || SendsOnlyQos0(spec)))
    return "false";
  if (field.name == "window" && lines) return "60000";
  if (field.name == "batch" && lines) return "5000";
  if (field.name == "batch" && postgres) return "500";
  return field.name == "concurrency" && postgres ? "2" : "";
}

}  // namespace

constinit const RecordList kConnectors = [] {
  RecordList list = ListOf<&Config::connectors>(kConnectorFields, "a map of these");
  list.use = UseInConnector;
  list.own_default = DefaultOfType;
  return list;
}();

constinit const RecordList kTargets = [] {
  RecordList list = ListOf<&Config::targets>(kTargetFields, "a map of these");
  list.use = UseInTarget;
  return list;
}();

}  // namespace skein::config
