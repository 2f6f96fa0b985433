// See options.h. The table first, then what is done with it.
#include "broker/server/mosquitto/options.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/escaping.h"
#include "broker/server/mosquitto/text.h"

namespace skein::mosquitto {
namespace {

using enum OptionOf;
using Option = MosquittoOption;
using Setting = MosquittoSetting;
using Result = MosquittoResult;

constexpr Option Flag(std::string_view name, OptionOf of) {
  return {.name = name, .of = of, .value = OptionValue::kFlag};
}
constexpr Option Number(std::string_view name, OptionOf of, int64_t max = INT32_MAX) {
  return {.name = name, .of = of, .value = OptionValue::kNumber, .max = max};
}
constexpr Option Word(std::string_view name, OptionOf of, std::string_view words) {
  return {.name = name, .of = of, .value = OptionValue::kWord, .words = words};
}
constexpr Option Text(std::string_view name, OptionOf of) {
  return {.name = name, .of = of};
}
constexpr Option Name(std::string_view name, OptionOf of) {
  return {.name = name, .of = of, .one_word = true};
}
constexpr Option Many(Option option) {
  option.many = true;
  return option;
}

constexpr Option Carried(Option option, std::string_view key, std::string_view zero = "") {
  option.fate = Fate::kCarried;
  option.key = key;
  option.zero = zero;
  return option;
}
constexpr Option Differs(Option option, std::string_view key, std::string_view remark,
                         std::string_view zero = "") {
  option = Carried(option, key, zero);
  option.fate = Fate::kDiffers;
  option.remark = remark;
  return option;
}
constexpr Option Missing(Option option, std::string_view remark, std::string_view usual = "") {
  option.fate = Fate::kMissing;
  option.remark = remark;
  option.usual = usual;
  return option;
}
constexpr Option Needless(Option option, std::string_view remark) {
  option.fate = Fate::kNeedless;
  option.remark = remark;
  return option;
}
constexpr Option Built(Option option, void (*build)(const Setting&, Result*)) {
  option.build = build;
  return option;
}

constexpr int64_t kSmallestPacket = 64;
constexpr int64_t kLargestPacket = 268'435'460;

int64_t NumberOf(const Setting& setting) {
  return ReadInteger(setting.value).value_or(0);
}

// The smaller one counts if both options for it are there.
void BoundPackets(int64_t bytes, Result* result) {
  bytes = std::clamp(bytes, kSmallestPacket, kLargestPacket);
  std::string& key = result->keys["limits.max_packet_size"];
  if (bytes < ReadInteger(key).value_or(INT64_MAX)) key = std::to_string(bytes);
}

void MaxPacketSize(const Setting& setting, Result* result) {
  BoundPackets(NumberOf(setting), result);
}

void MessageSizeLimit(const Setting& setting, Result* result) {
  if (NumberOf(setting) <= 0)
    return result->Differs(setting,
                           "there is no 'unlimited': limits.max_packet_size is 16MiB unless set");
  BoundPackets(NumberOf(setting) + (64 << 10), result);
  result->Differs(setting,
                  "limits.max_packet_size bounds the whole packet, so 64 KiB are added for topic "
                  "and properties; a client that exceeds it is disconnected");
}

void MaxQueuedMessages(const Setting& setting, Result* result) {
  const int64_t count = NumberOf(setting);
  result->keys["limits.max_queued_messages"] = std::to_string(count > 0 ? count : UINT32_MAX);
  if (count <= 0)
    result->Differs(setting, "unlimited, but limits.max_total_queued_bytes bounds all queues");
}

void MaxQueuedBytes(const Setting& setting, Result* result) {
  const int64_t bytes = NumberOf(setting);
  result->keys["limits.max_queued_bytes"] =
      bytes > 0 ? std::to_string(std::max<int64_t>(bytes, 1024)) : "1024GiB";
}

// A listener's own there, the node's here.
void TopicAliases(const Setting& setting, Result* result) {
  std::string& key = result->keys[std::string(setting.option->key)];
  if (ReadInteger(key).value_or(-1) < NumberOf(setting)) key = setting.value;
}
constexpr Option Aliases(std::string_view name, std::string_view key) {
  Option option = Built(Number(name, kListener, UINT16_MAX), TopicAliases);
  option.key = key;
  return option;
}

void LogType(const Setting& setting, Result* result) {
  constexpr std::string_view kLevels[] = {"error", "warn", "info", "debug"};
  const std::string_view word = setting.value;
  const size_t level = word == "none" || word == "error"           ? 0
                       : word == "warning"                         ? 1
                       : word == "notice" || word == "information" ? 2
                                                                   : 3;
  std::string& key = result->keys["log.level"];
  if (key.empty() || std::find(kLevels, kLevels + level, key) != kLevels + level)
    key = kLevels[level];
}

void Persistence(const Setting& setting, Result* result) {
  if (!setting.is("true")) return;
  result->keys["data_dir"] = "/var/lib/skeinmq";
  result->Differs(setting,
                  "data is in data_dir, /var/lib/skeinmq; mosquitto.db is not read: sessions, "
                  "queues and retained messages begin empty");
}

void ClientExpiration(const Setting& setting, Result* result) {
  constexpr std::pair<char, int64_t> kUnits[] = {{'s', 1},           {'h', 3'600},
                                                 {'d', 86'400},      {'w', 7 * 86'400},
                                                 {'m', 30 * 86'400}, {'y', 365 * 86'400}};
  const std::string& text = setting.value;
  const auto unit = std::find_if(std::begin(kUnits), std::end(kUnits),
                                 [&](const auto& each) { return each.first == text.back(); });
  const int64_t count = ReadInteger(text.substr(0, text.size() - 1)).value_or(0);
  if (unit == std::end(kUnits) || count <= 0 || count > INT32_MAX) return result->Refuse(setting);
  const int64_t seconds = std::min<int64_t>(count * unit->second, UINT32_MAX - 1);
  result->keys["limits.max_session_expiry"] = std::to_string(seconds);
}

void RetainAvailable(const Setting& setting, Result* result) {
  if (setting.is("true")) return;
  result->keys["limits.max_retained_messages"] = "0";
  result->Differs(setting,
                  "a message with RETAIN is delivered but not kept, and its publisher gets 0x97 "
                  "instead of being disconnected");
}

void UserNameAsClientId(const Setting& setting, Result* result) {
  if (!setting.is("true")) return;
  result->keys["security.user_name_is_client_id"] = "true";
  result->Differs(setting,
                  "a client whose client id is not its user name is refused, not renamed; on all "
                  "listeners");
}

void HeadersSize(const Setting& setting, Result* result) {
  if (NumberOf(setting) > 32 << 10) result->Differs(setting, "headers may have 32 KiB");
}

constexpr Option kOptions[] = {
    // --- listeners
    Text("listener", kNode),
    Number("port", kListener, UINT16_MAX),
    Text("bind_address", kListener),
    Text("bind_interface", kListener),
    Word("socket_domain", kListener, "ipv4 ipv6"),
    Word("protocol", kListener, "mqtt websockets http_api"),
    Number("max_connections", kListener),
    Text("mount_point", kListener),
    Built(Flag("use_username_as_clientid", kListener), UserNameAsClientId),
    Aliases("max_topic_alias", "limits.topic_alias_maximum"),
    Aliases("max_topic_alias_broker", "limits.topic_alias_maximum_out"),
    Missing(Number("max_qos", kListener, 2), "QoS 0, 1 and 2 are served", "2"),
    Missing(Number("maximum_qos", kListener, 2), "QoS 0, 1 and 2 are served", "2"),
    Text("accept_protocol_versions", kListener),
    Number("enable_proxy_protocol", kListener, 2),
    Flag("proxy_protocol_v2_require_tls", kListener),
    Many(Text("websockets_origin", kListener)),
    Missing(Text("http_dir", kListener), "a web server serves files"),
    Needless(Number("websockets_log_level", kNode), "see log_type"),
    Built(Number("websockets_headers_size", kNode), HeadersSize),
    Needless(Number("packet_buffer_size", kNode), "buffers grow"),

    // --- TLS
    Text("certfile", kListener),
    Text("keyfile", kListener),
    Text("cafile", kListener),
    Text("capath", kListener),
    Text("crlfile", kListener),
    Flag("require_certificate", kListener),
    Flag("use_identity_as_username", kListener),
    Flag("use_subject_as_username", kListener),
    Text("ciphers", kListener),
    Text("ciphers_tls1.3", kListener),
    Word("tls_version", kListener, "tlsv1.3 tlsv1.2 tlsv1.1 tlsv1"),
    Needless(Text("dhparamfile", kListener), "OpenSSL chooses the parameters"),
    Missing(Text("tls_engine", kListener), "private keys are in files"),
    Missing(Text("tls_engine_kpass_sha1", kListener), "private keys are in files"),
    Missing(Word("tls_keyform", kListener, "pem engine"), "private keys are in files", "pem"),
    Missing(Flag("disable_client_cert_date_checks", kListener),
            "clients with an expired certificate are refused", "false"),
    Text("psk_hint", kListener),
    Text("psk_file", kSecurity),

    // --- who may connect and what clients may do
    Needless(Flag("per_listener_settings", kNode), "it says what the options below belong to"),
    Flag("allow_anonymous", kSecurity),
    Flag("listener_allow_anonymous", kListener),
    Text("password_file", kSecurity),
    Text("acl_file", kSecurity),
    Many(Text("auth_plugin", kSecurity)),
    Many(Text("plugin", kSecurity)),
    Many(Text("global_plugin", kNode)),
    Many(Text("plugin_load", kNode)),
    Many(Name("plugin_use", kListener)),
    Many(Text("auth_opt_", kPlugin)),
    Many(Text("plugin_opt_", kPlugin)),
    Needless(Flag("auth_plugin_deny_special_chars", kPlugin), "see auth_plugin"),
    Flag("allow_zero_length_clientid", kSecurity),
    Missing(Text("auto_id_prefix", kSecurity), "client ids that the broker gives begin with auto-",
            "auto-"),
    Missing(Text("listener_auto_id_prefix", kListener),
            "client ids that the broker gives begin with auto-", "auto-"),
    Missing(Text("clientid_prefixes", kNode),
            "every client is refused, since other ids would get in; write access rules with "
            "clients: [PREFIX*], remove this line, and import again"),
    Missing(Flag("check_retain_source", kNode),
            "a retained message stays when its publisher loses the right to publish it", "false"),
    Missing(Flag("enable_control_api", kNode), "skeinmqctl and the admin API do that", "false"),

    // --- sessions and messages
    Needless(Flag("allow_duplicate_messages", kNode),
             "a client with overlapping subscriptions gets a message once"),
    Carried(Number("max_inflight_messages", kNode, UINT16_MAX), "limits.max_inflight", "65535"),
    Missing(Number("max_inflight_bytes", kNode), "limits.max_inflight counts messages", "0"),
    Built(Number("max_queued_messages", kNode), MaxQueuedMessages),
    Built(Number("max_queued_bytes", kNode), MaxQueuedBytes),
    Built(Number("max_packet_size", kNode), MaxPacketSize),
    Built(Number("message_size_limit", kNode, 268'435'455), MessageSizeLimit),
    Differs(Number("max_keepalive", kNode, UINT16_MAX), "limits.server_keep_alive",
            "MQTT 3.x has no Server Keep Alive: its clients keep their own", "0"),
    Differs(Number("memory_limit", kNode, INT64_MAX), "limits.max_client_memory",
            "it bounds what clients use, not the process"),
    Carried(Number("global_max_connections", kNode), "limits.max_connections"),
    Carried(Number("global_max_clients", kNode), "limits.max_sessions"),
    Built(Name("persistent_client_expiration", kNode), ClientExpiration),
    Flag("queue_qos0_messages", kNode),
    Built(Flag("retain_available", kNode), RetainAvailable),
    Missing(Number("retain_expiry_interval", kNode),
            "publishers say how long a message lasts (Message Expiry Interval)"),
    Missing(Flag("upgrade_outgoing_qos", kNode), "a message keeps the QoS it was published with",
            "false"),
    Needless(Number("retry_interval", kNode), "messages are sent again when a client reconnects"),
    Needless(Flag("set_tcp_nodelay", kNode), "always set"),
    Carried(Number("sys_interval", kNode, UINT16_MAX), "sys.interval", "0"),

    // --- persistence
    Built(Flag("persistence", kNode), Persistence),
    Built(Flag("retained_persistence", kNode), Persistence),
    Missing(Text("persistence_location", kNode),
            "for another disk than that of /var/lib/skeinmq set "
            "data_dir",
            "/var/lib/mosquitto/"),
    Needless(Text("persistence_file", kNode), "data_dir is a folder of its own"),
    Needless(Number("autosave_interval", kNode), "queued messages are written to the disk at once"),
    Needless(Flag("autosave_on_changes", kNode), "queued messages are written to the disk at once"),

    // --- process and logs
    Text("include_dir", kNode),
    Needless(Text("pid_file", kNode), "the service manager knows it"),
    Needless(Text("user", kNode), "the service manager sets it"),
    Missing(Many(Word("log_dest", kNode, "stderr stdout syslog file topic dlt android none")),
            "logs go to standard error, and from there to the journal or the container's log",
            "stderr"),
    Built(Many(Word("log_type", kNode,
                    "error warning notice information debug subscribe unsubscribe websockets "
                    "internal none all")),
          LogType),
    Needless(Number("log_facility", kNode, 7), "see log_dest"),
    Missing(Flag("log_timestamp", kNode), "log lines begin with the time", "true"),
    Missing(Text("log_timestamp_format", kNode), "times are UTC, as in 2030-12-31T23:59:59Z"),
    Needless(Flag("connection_messages", kNode), "log.level: debug shows them"),

    // --- bridges, see bridges.cc
    Name("connection", kBridge),
    Text("address", kBridge),
    Text("addresses", kBridge),
    Many(Text("topic", kBridge)),
    Text("remote_clientid", kBridge),
    Text("clientid", kBridge),
    Text("remote_username", kBridge),
    Text("username", kBridge),
    Text("remote_password", kBridge),
    Text("password", kBridge),
    Number("keepalive_interval", kBridge, 65'535),
    Flag("try_private", kBridge),
    Word("bridge_protocol_version", kBridge, "mqttv31 mqttv311 mqttv50"),
    Text("bridge_cafile", kBridge),
    Text("bridge_capath", kBridge),
    Text("bridge_certfile", kBridge),
    Text("bridge_keyfile", kBridge),
    Text("bridge_alpn", kBridge),
    Flag("bridge_tls_use_os_certs", kBridge),
    Missing(Text("bridge_psk", kBridge), "TLS needs certificates; this bridge is left out"),
    Missing(Flag("bridge_insecure", kBridge), "the name in the certificate is always checked",
            "false"),
    Flag("bridge_outgoing_retain", kBridge),
    Needless(Flag("bridge_attempt_unsubscribe", kBridge),
             "a bridge unsubscribes only from what it has subscribed to"),
    Needless(Text("bridge_tls_version", kBridge), "the best of TLS 1.2 and 1.3 is taken"),
    Missing(Many(Text("bridge_", kBridge)), "docs/bridge.md lists what a bridge can be told"),
    Flag("cleansession", kBridge),
    Missing(Flag("local_cleansession", kBridge), "the queue is always kept", "false"),
    Missing(Text("local_username", kBridge), "no access rules hold for a bridge, only its topics"),
    Needless(Text("local_password", kBridge), "a bridge does not log in here"),
    Needless(Text("local_clientid", kBridge), "it is $connector/NAME"),
    Missing(Flag("notifications", kBridge),
            "see skeinmqctl connectors and the metric skeinmq_connector_state", "false"),
    Missing(Text("notification_topic", kBridge), "there are no notifications"),
    Needless(Flag("notifications_local_only", kBridge), "there are no notifications"),
    Needless(Text("restart_timeout", kBridge), "it tries again after 0.1 to 10 s"),
    Missing(Flag("round_robin", kBridge), "addresses are always tried in turn", "true"),
    Missing(Word("start_type", kBridge, "automatic lazy manual once"),
            "a bridge is always connected, unless it is paused", "automatic"),
    Needless(Text("idle_timeout", kBridge), "see start_type"),
    Needless(Text("threshold", kBridge), "see start_type"),
};

std::string AllowedFor(const MosquittoOption& option) {
  if (option.build == ClientExpiration) return "a number with s, h, d, w, m or y, as in 14d";
  switch (option.value) {
    case OptionValue::kFlag:
      return "true or false";
    case OptionValue::kNumber:
      return Concat("an integer up to ", std::to_string(option.max));
    case OptionValue::kWord:
      return Concat("one of: ", option.words);
    case OptionValue::kText:
      break;
  }
  return "a text";
}

}  // namespace

std::span<const MosquittoOption> MosquittoOptions() {
  return kOptions;
}

const MosquittoOption* FindMosquittoOption(std::string_view name) {
  const auto found = std::find_if(std::begin(kOptions), std::end(kOptions), [&](const Option& row) {
    // The rest of the name is the plugin's or the bridge's.
    return row.name.ends_with('_') ? name.starts_with(row.name) && name != row.name
                                   : name == row.name;
  });
  return found == std::end(kOptions) ? nullptr : found;
}

void MosquittoResult::Differs(const MosquittoSetting& setting, std::string_view why) {
  Note(setting, "differs", why);
}

void MosquittoResult::Missing(const MosquittoSetting& setting, std::string_view why) {
  Note(setting, "no counterpart", why);
}

void MosquittoResult::Note(const MosquittoSetting& setting, std::string_view kind,
                           std::string_view why) {
  notes.emplace_back(setting.order,
                     Concat(setting.where, ": ", setting.option->name, ": ", kind, ": ", why));
}

void MosquittoResult::Refuse(const MosquittoSetting& setting) {
  errors.push_back(Concat(setting.where, ": option '", setting.option->name, "': got '",
                          absl::Utf8SafeCHexEscape(setting.value),
                          "'; allowed: ", AllowedFor(*setting.option)));
}

void Carry(const MosquittoSetting& setting, MosquittoResult* result) {
  const Option& option = *setting.option;
  if (option.build != nullptr) return option.build(setting, result);
  if (option.fate == Fate::kMissing && !setting.is(option.usual))
    result->Missing(setting, option.remark);
  if (option.fate != Fate::kCarried && option.fate != Fate::kDiffers) return;
  const std::string_view value = NumberOf(setting) > 0 ? setting.value : option.zero;
  if (value.empty()) return;
  result->keys[std::string(option.key)] = value;
  if (option.fate == Fate::kDiffers) result->Differs(setting, option.remark);
}

}  // namespace skein::mosquitto
