#include "broker/server/mosquitto/bridges.h"

#include <algorithm>
#include <iomanip>
#include <sstream>

#include "absl/strings/str_split.h"
#include "broker/base/typed_text.h"
#include "broker/connectors/bridge_routes.h"
#include "broker/connectors/topic_pattern.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/mosquitto/text.h"

namespace skein::mosquitto {
namespace {

constexpr const char* kSecretsDir = "/etc/skeinmq/secrets";

// Options have an older name, too.
const MosquittoSetting* EitherOf(const MosquittoSettings& bridge, const char* name,
                                 const char* other) {
  return bridge.Find(name) != nullptr ? bridge.Find(name) : bridge.Find(other);
}

// mosquitto takes what follows the last colon for the port, which is 1883 also with TLS.
std::vector<std::string> BridgeUrls(const MosquittoSetting& addresses, bool tls) {
  std::vector<std::string> urls =
      absl::StrSplit(addresses.value.substr(0, addresses.value.find('#')), absl::ByAnyChar(" \t"),
                     absl::SkipEmpty());
  for (std::string& url : urls) {
    const size_t colon = url.rfind(':');
    if (colon == url.npos) {
      url += ":1883";
    } else if (url.find(':') != colon && url[0] != '[') {
      url = "[" + url.insert(colon, "]");
    }
    url.insert(0, tls ? "mqtts://" : "mqtt://");
  }
  return urls;
}

// mosquitto's default is QoS 0, and ours is 1.
std::string WithExplicitQos(const std::string& line) {
  std::istringstream in(line);
  int words = 0;
  for (std::string word; in >> std::quoted(word);)
    ++words;
  return line + (words == 1 ? " out 0" : (words == 2 ? " 0" : ""));
}

std::vector<std::string> BridgeTopics(const MosquittoSettings& bridge, MosquittoResult* result) {
  std::vector<std::string> topics;
  for (const MosquittoSetting& setting : bridge.all()) {
    if (setting.option->name != "topic") continue;
    const size_t comment = std::min(setting.value.find(" #"), setting.value.find("\t#"));
    const std::string line(WithoutBlanks(std::string_view(setting.value).substr(0, comment)));
    if (connectors::TopicPattern::Parse(line))
      topics.push_back(WithExplicitQos(line));
    else
      result->errors.push_back(Concat(
          setting.where,
          ": option 'topic': allowed: PATTERN [out|in|both [QOS [LOCAL-PREFIX REMOTE-PREFIX]]]"));
  }
  return topics;
}

const char* BridgeVersion(const MosquittoSettings& bridge, const std::vector<std::string>& topics,
                          MosquittoResult* result) {
  const MosquittoSetting* const version = bridge.Find("bridge_protocol_version");
  if (version != nullptr && version->is("mqttv50")) return "5";
  connectors::Spec spec;
  spec.topics.assign(topics.begin(), topics.end());
  if (bridge.Value("try_private") == "false" && connectors::BridgeRoutes(spec).NeedsNoLocal()) {
    result->Differs(*bridge.Find("try_private"),
                    "with MQTT 3.1.1 what goes out would come back, so the bridge uses version 5; "
                    "for a broker without it, give 'in' and 'out' different topics");
    return "5";
  }
  if (version != nullptr && version->is("mqttv31"))
    result->Differs(*version, "a bridge speaks 3.1.1 or 5");
  return "3.1.1";
}

void AddBridgeLogin(const MosquittoSettings& bridge, const std::string& name, std::string_view host,
                    YamlRecord* record, MosquittoResult* result) {
  const MosquittoSetting* const id = EitherOf(bridge, "remote_clientid", "clientid");
  record->push_back(
      {"client_id", {id != nullptr ? id->value : Concat(host, ".", bridge.Value("connection"))}});
  if (const MosquittoSetting* const user = EitherOf(bridge, "remote_username", "username"))
    record->push_back({"username", {user->value}});
  if (const MosquittoSetting* const password = EitherOf(bridge, "remote_password", "password")) {
    record->push_back({"password", {"${secret:" + name + "}"}});
    result->keys["secrets_dir"] = kSecretsDir;
    result->Differs(*password, Concat("it is not copied; write it to ", kSecretsDir, "/", name));
  }
}

YamlRecord ImportBridge(const MosquittoSettings& bridge, std::string_view host,
                        MosquittoResult* result) {
  const MosquittoSetting& connection = bridge.all().front();
  const MosquittoSetting* const addresses = EitherOf(bridge, "address", "addresses");
  if (addresses == nullptr || bridge.Find("topic") == nullptr) {
    result->errors.push_back(
        Concat(connection.where, ": option 'connection' needs an 'address' and a 'topic'"));
    return {};
  }
  std::string name = connection.value.substr(0, 64);
  std::replace_if(
      name.begin(), name.end(),
      [](char c) {
        return !config::IsNodeId({&c, 1});
      },
      '-');
  const bool tls = EitherOf(bridge, "bridge_cafile", "bridge_capath") != nullptr ||
                   bridge.IsTrue("bridge_tls_use_os_certs");
  const std::vector<std::string> urls = BridgeUrls(*addresses, tls);
  const std::vector<std::string> topics = BridgeTopics(bridge, result);
  YamlRecord record = {{"name", {name}},
                       {"type", {"mqtt"}},
                       {"url", urls, urls.size() != 1},
                       {"version", {BridgeVersion(bridge, topics, result)}}};
  if (bridge.Find("notifications") == nullptr) {
    result->Differs(connection,
                    "no state is published to $SYS/broker/connection/ID/state; see skeinmqctl "
                    "connectors and the metric skeinmq_connector_state");
  }
  if (const MosquittoSetting* const folder = bridge.Find("bridge_capath"))
    result->Differs(*folder, "the authorities are those of ca_file, or else the system's");
  AddBridgeLogin(bridge, name, host, &record, result);
  constexpr std::pair<const char*, const char*> kSame[] = {
      {"keepalive_interval", "keep_alive"}, {"try_private", "try_private"},
      {"bridge_cafile", "ca_file"},         {"bridge_certfile", "cert_file"},
      {"bridge_keyfile", "key_file"},       {"bridge_alpn", "alpn"},
      {"cleansession", "clean_session"},    {"bridge_outgoing_retain", "outgoing_retain"}};
  for (const auto& [theirs, ours] : kSame) {
    if (const MosquittoSetting* const setting = bridge.Find(theirs))
      record.push_back({ours, {setting->value}});
  }
  record.push_back({"topics", topics, true});
  return record;
}

}  // namespace

std::vector<YamlRecord> ImportBridges(const MosquittoConf& conf, std::string_view host,
                                      MosquittoResult* result) {
  std::vector<YamlRecord> records;
  for (const MosquittoSettings& bridge : conf.bridges) {
    for (const MosquittoSetting& setting : bridge.all())
      Carry(setting, result);
    if (bridge.Find("bridge_psk") != nullptr) continue;
    records.push_back(ImportBridge(bridge, host, result));
    if (conf.node.IsTrue("queue_qos0_messages")) records.back().push_back({"queue_qos0", {"true"}});
  }
  return records;
}

}  // namespace skein::mosquitto
