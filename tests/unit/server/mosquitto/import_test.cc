// From mosquitto.conf to a configuration that a node takes.
#include "broker/server/mosquitto/import.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "broker/server/config/yaml_reader.h"

namespace skein::mosquitto {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

absl::StatusOr<std::vector<SourceFile>> NoFolder(const std::string& path) {
  return absl::NotFoundError(path + ": cannot be read: no such folder");
}

MosquittoImport Import(const std::string& text, const ReadFolder& folder = NoFolder) {
  return ImportMosquitto({"m.conf", text}, folder, "here", "");
}

// What a node makes of the result; there must be one.
config::Config Loaded(const std::string& text) {
  const MosquittoImport import = Import(text);
  EXPECT_THAT(import.errors, IsEmpty()) << text;
  config::Config config;
  config::Problems problems;
  config::ReadYaml("result", import.yaml, &config, &problems);
  EXPECT_THAT(problems.errors, IsEmpty()) << import.yaml;
  return config;
}

TEST(Import, TheResultChoosesItsStorageAndKeepsThePackagesToken) {
  const MosquittoImport import = ImportMosquitto({"m.conf", ""}, NoFolder, "here", "/etc/token");
  EXPECT_EQ(import.config.admin_token_file, "/etc/token");
  EXPECT_THAT(import.yaml, HasSubstr("data_dir: \"\"\n"));
  EXPECT_THAT(Import("").yaml, Not(HasSubstr("token_file")));
}

config::Listener FirstListener(const std::string& text) {
  const config::Config config = Loaded(text);
  return config.listeners.empty() ? config::Listener() : config.listeners[0];
}

// --- one row an option: the configuration that follows, and what is said about it
// -----------------

struct Case {
  const char* text;  // behind a listener with an address
  const char* yaml;  // a part of the result; empty: the option leaves no trace
  const char* note;  // a part of the only note; empty: there is none
};

constexpr Case kCases[] = {
    {"max_inflight_messages 20", "max_inflight: 20", ""},
    {"max_inflight_messages 0", "max_inflight: 65535", ""},
    {"max_queued_messages 5", "max_queued_messages: 5", ""},
    {"max_queued_messages 0", "max_queued_messages: 4294967295", "differs: unlimited, but"},
    {"max_queued_bytes 0", "max_queued_bytes: 1024GiB", ""},
    {"max_queued_bytes 5000", "max_queued_bytes: 5000", ""},
    {"max_packet_size 20", "max_packet_size: 64", ""},
    {"message_size_limit 0", "", "limits.max_packet_size is 16MiB"},
    {"message_size_limit 1000", "max_packet_size: 66536", "differs: limits.max_packet_size"},
    {"message_size_limit 1000\nmax_packet_size 5000", "max_packet_size: 5000", "differs"},
    {"max_keepalive 300", "server_keep_alive: 300", "differs: MQTT 3.x"},
    {"memory_limit 0", "", ""},
    {"memory_limit 1000000", "max_client_memory: 1000000", "differs"},
    {"global_max_connections -1", "", ""},
    {"global_max_clients 10", "max_sessions: 10", ""},
    {"persistent_client_expiration 2w", "max_session_expiry: 1209600", ""},
    {"persistent_client_expiration 14d # two weeks", "max_session_expiry: 1209600", ""},
    {"websockets_headers_size 65535", "", "headers may have 32 KiB"},
    {"persistent_client_expiration 900y", "max_session_expiry: 4294967294", ""},
    {"retain_available true", "", ""},
    {"retain_available false", "max_retained_messages: 0", "differs"},
    {"max_topic_alias 0", "topic_alias_maximum: 0", ""},
    {"sys_interval 0", "interval: 0", ""},
    {"log_type error\nlog_type warning", "level: warn", ""},
    {"log_type all\nlog_type error", "level: debug", ""},
    {"log_dest stderr", "", ""},
    {"log_dest file /var/log/m.log", "", "log_dest: no counterpart: logs go to standard error"},
    {"persistence false", "", ""},
    {"persistence true", "data_dir: /var/lib/skeinmq", "mosquitto.db is not read"},
    {"persistence_location /mnt/ssd", "", "set data_dir"},
    {"autosave_interval 10\nautosave_on_changes 1", "", ""},
    {"allow_zero_length_clientid true\naccept_protocol_versions 3, 4,5", "", ""},
    {"allow_zero_length_clientid false", "require_client_id: true", ""},
    {"password_file /p\nuse_username_as_clientid true", "user_name_is_client_id: true",
     "refused, not renamed"},
    {"queue_qos0_messages false", "", ""},
    {"queue_qos0_messages true", "queue_rules:\n  - queue_qos0: true", ""},
    {"queue_qos0_messages true\nconnection n\naddress a\ntopic a\nnotifications 0",
     "topics: [a out 0]\n    queue_qos0: true", ""},
    {"max_qos 1", "", "no counterpart: QoS 0, 1 and 2 are served"},
    {"connection north\naddress a.example\ntopic # both",
     "client_id: here.north\n    topics: [\"# both 0\"]", "no state is published"},
    {"connection n\naddress a\ntopic a/# both 1 cloud/ things/\ntry_private false\nnotifications 0",
     "version: 5", "so the bridge uses version 5"},
    {"connection n # north\naddress a\ntopic a OUT\ntry_private false\nnotifications 0",
     "version: 3.1.1\n    client_id: here.n\n", ""},
    {"connection n\naddresses a ::1:88\ntopic a\nbridge_cafile /ca\nnotifications 0",
     "url: [mqtts://a:1883, \"mqtts://[::1]:88\"]", ""},
    {"connection n\naddress a\ntopic a\nremote_password hush\nnotifications 0",
     "password: ${secret:n}", "write it to /etc/skeinmq/secrets/n"},
    {"connection n\naddress a\ntopic a\nbridge_psk 00", "", "this bridge is left out"},
    {"max_connections -1", "", ""},
    {"max_connections 10", "max_connections: 10", ""},
    {"enable_proxy_protocol 2", "proxy_from: [0.0.0.0/0, ::/0]", "name the load balancers"},
};

TEST(MosquittoImportTest, Options) {
  const std::string listener = "listener 1883 127.0.0.1\nallow_anonymous true\n";
  const std::string plain = Import(listener).yaml;
  for (const Case& each : kCases) {
    const MosquittoImport import = Import(listener + each.text + "\n");
    EXPECT_THAT(import.errors, IsEmpty()) << each.text;
    EXPECT_THAT(import.yaml, HasSubstr(each.yaml)) << each.text;
    if (*each.yaml == '\0') {
      EXPECT_EQ(import.yaml, plain) << each.text;
    }
    if (*each.note == '\0') {
      EXPECT_THAT(import.notes, IsEmpty()) << each.text;
    } else {
      EXPECT_THAT(import.notes, ElementsAre(AllOf(StartsWith("m.conf:"), HasSubstr(each.note))));
    }
  }
}

TEST(MosquittoImportTest, TheTableNamesEachOptionOnce) {
  std::set<std::string_view> names;
  for (const MosquittoOption& option : MosquittoOptions()) {
    EXPECT_TRUE(names.insert(option.name).second) << option.name;
    const bool said = option.fate == Fate::kDiffers || option.fate == Fate::kMissing ||
                      option.fate == Fate::kNeedless;
    EXPECT_EQ(said, !option.remark.empty()) << option.name;
  }
}

// --- listeners and who may connect
// ----------------------------------------------------------------

TEST(MosquittoImportTest, WithoutListenersOnlyThisMachineIsServed) {
  const config::Listener listener = FirstListener("persistence false\n");
  EXPECT_EQ(listener.address, (config::Address{"127.0.0.1", 1883}));
  EXPECT_TRUE(listener.allow_anonymous);
  EXPECT_FALSE(FirstListener("allow_anonymous false").allow_anonymous);
}

TEST(MosquittoImportTest, Addresses) {
  const std::map<std::string, std::string> hosts = {
      {"listener 1", "0.0.0.0"},
      {"listener 1 # all", "0.0.0.0"},
      {"listener 1 10.0.0.1", "10.0.0.1"},
      {"listener 1 ::1", "::1"},
      {"listener 1 mq.example", "mq.example"},
      {"listener 1\nsocket_domain ipv6", "::"},
      {"listener 1\nbind_interface eth0", "127.0.0.1"},
      {"listener 1 0.0.0.0\nbind_interface eth0", "127.0.0.1"},
      {"port 1", "0.0.0.0"},
      {"max_connections 5\nbind_address 10.0.0.1\nport 1", "10.0.0.1"}};
  for (const auto& [text, host] : hosts)
    EXPECT_EQ(FirstListener(text).address, (config::Address{host, 1})) << text;
  EXPECT_THAT(Import("listener 1\nallow_anonymous true").notes,
              ElementsAre(HasSubstr("m.conf:1: listener: differs: IPv4 only")));
  EXPECT_THAT(Import("listener 1 fe80::1%eth0").errors, ElementsAre(HasSubstr("fe80::1%eth0")));
}

TEST(MosquittoImportTest, AnonymousClientsAreRefusedUnlessItIsSaid) {
  EXPECT_FALSE(FirstListener("listener 1 ::1").allow_anonymous);
  EXPECT_THAT(Import("listener 1 ::1").notes, ElementsAre(HasSubstr("as with mosquitto 2")));
  EXPECT_TRUE(FirstListener("allow_anonymous true\nlistener 1").allow_anonymous);
  EXPECT_FALSE(FirstListener("allow_anonymous true\nlistener 1\nlistener_allow_anonymous 0")
                   .allow_anonymous);
}

TEST(MosquittoImportTest, PasswordsAndRulesAreForAllListeners) {
  const config::Config config =
      Loaded("listener 1 ::1\nlistener 2 ::1\npassword_file /p w\nacl_file /acl\n");
  ASSERT_EQ(config.listeners.size(), 2u);
  for (const config::Listener& listener : config.listeners)
    EXPECT_THAT(listener.authentication, ElementsAre("users"));
  ASSERT_EQ(config.authentication.size(), 1u);
  EXPECT_EQ(config.authentication[0].file, "/p w");
  EXPECT_EQ(config.authorization_file, "/acl");
  EXPECT_FALSE(config.allow_without_rules);
  EXPECT_TRUE(Loaded("listener 1\npassword_file /p").allow_without_rules);
}

TEST(MosquittoImportTest, PerListenerSettings) {
  const std::string text =
      "per_listener_settings true\nallow_anonymous true\n"
      "listener 1 ::1\npassword_file /one\nacl_file /acl\n"
      "listener 2 ::1\npassword_file /two\n"
      "listener 3 ::1\nallow_anonymous true\nacl_file /other\n";
  const config::Config config = Loaded(text);
  ASSERT_EQ(config.listeners.size(), 3u);
  EXPECT_THAT(config.listeners[0].authentication, ElementsAre("users"));
  EXPECT_THAT(config.listeners[1].authentication, ElementsAre("users-2"));
  EXPECT_FALSE(config.listeners[0].allow_anonymous);
  EXPECT_EQ(config.listeners[0].authorization_file, "/acl");
  EXPECT_EQ(config.listeners[1].authorization_file, "");
  EXPECT_EQ(config.listeners[2].authorization_file, "/other");
  EXPECT_EQ(config.authorization_file, "");
  EXPECT_TRUE(config.allow_without_rules);
  EXPECT_THAT(Import(text).notes,
              ElementsAre(HasSubstr("m.conf:2: allow_anonymous: ignored"),
                          HasSubstr("m.conf:10: acl_file: differs: without a")));
}

TEST(MosquittoImportTest, TheDefaultListenerOpensOnlyWhereMosquittosDoes) {
  const std::string local = "\nlistener 1884 127.0.0.1\nallow_anonymous true\n";
  for (const std::string first :
       {"protocol mqtt", "max_connections -1", "require_certificate false", "tls_version tlsv1.2",
        "max_qos 2", "max_topic_alias 10", "use_username_as_clientid false", "http_dir /www",
        "per_listener_settings true\nacl_file /acl"}) {
    EXPECT_EQ(Loaded(first + local).listeners.size(), 1u) << first;
    EXPECT_THAT(Import(first + local).notes, ElementsAre(HasSubstr(": ignored: "))) << first;
  }
  for (const std::string first : {"protocol websockets", "max_connections 5", "cafile /ca"}) {
    EXPECT_EQ(Loaded(first + local).listeners.size(), 2u) << first;
    EXPECT_THAT(Import(first + local).notes[0], HasSubstr("warning: before the first listener"));
    EXPECT_EQ(FirstListener(first + "\nallow_anonymous true").address.host, "127.0.0.1") << first;
  }
  EXPECT_EQ(Loaded("protocol mqtt\nlistener 1883").listeners.size(), 1u);
  EXPECT_FALSE(FirstListener("per_listener_settings true\nallow_anonymous false").allow_anonymous);
}

TEST(MosquittoImportTest, ThePluginsForPasswordsAndRules) {
  const std::string text =
      "listener 1 ::1\nplugin /usr/lib/mosquitto_password_file.so\nplugin_opt_password_file /p\n"
      "global_plugin C:\\m\\mosquitto_acl_file.dll\nplugin_opt_acl_file /acl\n";
  const config::Config config = Loaded(text);
  ASSERT_EQ(config.authentication.size(), 1u);
  EXPECT_EQ(config.authentication[0].file, "/p");
  EXPECT_EQ(config.authorization_file, "/acl");
  EXPECT_THAT(Import(text).notes, IsEmpty());
  EXPECT_FALSE(FirstListener("allow_anonymous true\nplugin mosquitto_acl_file.so").allow_anonymous);
}

TEST(MosquittoImportTest, AnOpenListenerDoesNotOpenAGuardedOne) {
  const config::Config config = Loaded(
      "per_listener_settings true\nlistener 1 ::1\nallow_anonymous true\n"
      "listener 2 ::1\npassword_file /p\nplugin /persist_me/mosquitto_dynamic_security.so\n");
  ASSERT_EQ(config.listeners.size(), 2u);
  EXPECT_TRUE(config.listeners[0].allow_anonymous && config.allow_without_rules);
  EXPECT_EQ(config.listeners[1].authorization_file, "/dev/null");
  const config::Listener prefixed =
      FirstListener("listener 1\nallow_anonymous true\npassword_file /p\nclientid_prefixes x-");
  EXPECT_TRUE(!prefixed.allow_anonymous && prefixed.authentication.empty());
}

TEST(MosquittoImportTest, DynamicSecurityGuardsOnlyTheListenersOfItsFile) {
  const std::string plugin = "plugin /mosquitto_dynamic_security.so\nplugin_opt_config_file ";
  const config::Config config = Loaded(
      "per_listener_settings true\nlistener 1 ::1\ncertfile /c\nkeyfile /k\ncafile /a\n"
      "require_certificate true\nuse_identity_as_username true\n" +
      plugin + "/one\nlistener 2 ::1\nallow_anonymous true\n" + plugin + "/two\nlistener 3 ::1\n" +
      plugin + "/one\nplugin /other.so\n");
  EXPECT_EQ(config.initial_users_file, "/one");
  ASSERT_EQ(config.authentication.size(), 1u);
  EXPECT_TRUE(config.authentication[0].registered);
  for (const config::Listener& closed : {config.listeners.at(1), config.listeners.at(2)})
    EXPECT_TRUE(!closed.allow_anonymous && closed.authentication.empty());
}

// What guarded a listener and is not there any more does not leave it open.
TEST(MosquittoImportTest, ClosedRatherThanOpen) {
  for (const char* plugin : {"auth_plugin /a.so\nauth_opt_x y", "plugin /a.so\nplugin_opt_x y",
                             "global_plugin /a.so", "plugin_load a /a.so"}) {
    const std::string open = std::string("listener 1 ::1\nallow_anonymous true\n") + plugin;
    EXPECT_FALSE(FirstListener(open).allow_anonymous) << plugin;
    EXPECT_FALSE(Loaded(open + "\npassword_file /p").allow_without_rules) << plugin;
    EXPECT_THAT(Import(open).notes, ElementsAre(HasSubstr("no counterpart: there are no plugins")));
  }
  EXPECT_TRUE(FirstListener("listener 1\nallow_anonymous true\nplugin /mosquitto_persist_sqlite.so")
                  .allow_anonymous);
  for (const char* guard : {"listener 0 /run/mqtt.sock", "listener 2\nmount_point a",
                            "listener 2\npsk_hint x", "listener 2\nprotocol http_api"}) {
    EXPECT_EQ(
        Loaded(std::string("listener 1 ::1\nallow_anonymous true\n") + guard).listeners.size(), 1u)
        << guard;
    EXPECT_THAT(Import(guard).errors, ElementsAre("no listener is left to import")) << guard;
  }
}

// --- TLS
// ------------------------------------------------------------------------------------------

constexpr char kTls[] = "listener 8883 ::1\npassword_file /p\ncertfile /c.pem\nkeyfile /k.pem\n";

TEST(MosquittoImportTest, Tls) {
  const config::Listener plain = FirstListener(kTls);
  EXPECT_EQ(plain.scheme, config::Scheme::kTls);
  EXPECT_THAT(plain.cert_files, ElementsAre("/c.pem"));
  EXPECT_THAT(plain.key_files, ElementsAre("/k.pem"));
  EXPECT_EQ(plain.client_certificates, config::ClientCertificates::kNone);
  EXPECT_THAT(Import(kTls).notes, IsEmpty());
  EXPECT_EQ(FirstListener(std::string(kTls) + "protocol websockets").scheme, config::Scheme::kWss);
  EXPECT_TRUE(FirstListener(std::string(kTls) + "tls_version tlsv1.3").only_tls13);
  EXPECT_THAT(Import("listener 1\ncertfile /c").errors,
              ElementsAre("m.conf:2: certfile and keyfile go together"));
  for (const std::string old : {"AES128-SHA:ECDHE-RSA-AES128-GCM-SHA256", "HIGH:!aNULL"}) {
    EXPECT_EQ(FirstListener(kTls + ("ciphers " + old)).ciphers, old);
    EXPECT_THAT(Import(kTls + ("ciphers " + old)).notes, ElementsAre(HasSubstr("old ciphers")));
  }
  EXPECT_THAT(Import(std::string(kTls) + "ciphers ECDHE+AESGCM:!aNULL").notes, IsEmpty());
}

TEST(MosquittoImportTest, ClientCertificates) {
  const std::string required =
      std::string(kTls) + "cafile /ca.pem\nrequire_certificate true\ncrlfile /crl.pem\n";
  const config::Listener both = FirstListener(required);
  EXPECT_EQ(both.client_certificates, config::ClientCertificates::kRequired);
  EXPECT_EQ(both.client_ca_file, "/ca.pem");
  EXPECT_EQ(both.crl_file, "/crl.pem");
  EXPECT_THAT(both.authentication, ElementsAre("users"));
  const std::string identity = required + "allow_anonymous true\nuse_identity_as_username true";
  const config::Listener names = FirstListener(identity);
  EXPECT_THAT(names.authentication, ElementsAre("certificates"));
  EXPECT_FALSE(names.allow_anonymous);
  EXPECT_THAT(Import(std::string(kTls) + "require_certificate true").errors,
              ElementsAre(HasSubstr("m.conf:5: require_certificate needs a cafile")));
  EXPECT_EQ(
      FirstListener(std::string(kTls) + "require_certificate true\ncapath /ca/").client_ca_file,
      "/ca.pem");
}

// cert.pem is the leaf alone, and mosquitto finds the rest in cafile.
TEST(MosquittoImportTest, CertificatesOfLetsEncrypt) {
  EXPECT_THAT(
      FirstListener("listener 1\ncertfile /etc/letsencrypt/live/x/cert.pem\nkeyfile /k").cert_files,
      ElementsAre("/etc/letsencrypt/live/x/fullchain.pem"));
}

// --- files and mistakes
// ---------------------------------------------------------------------------

TEST(MosquittoImportTest, FilesOfAFolder) {
  const ReadFolder folder = [](const std::string& path) {
    EXPECT_EQ(path, "/conf.d");
    return std::vector<SourceFile>{{"a.conf", "listener 1 ::1\nmax_connections 5\n"},
                                   {"b.conf", "allow_anonymous true\nnonsense\n"}};
  };
  const MosquittoImport import = Import("include_dir /conf.d\n", folder);
  EXPECT_THAT(import.errors, ElementsAre(StartsWith("b.conf:2: unknown option 'nonsense'")));
  EXPECT_THAT(Import("include_dir /x").errors, ElementsAre(HasSubstr("no such folder")));
}

TEST(MosquittoImportTest, MistakesAreNamedWithTheirPlace) {
  const std::map<std::string, std::string> mistakes = {
      {"alow_anonymous true", "m.conf:1: unknown option 'alow_anonymous'; did you mean 'allow_"},
      {"# x\n\nallow_anonymous maybe",
       "m.conf:3: option 'allow_anonymous': got 'maybe'; allowed: true"},
      {"allow_anonymous", "got ''; allowed: true or false"},
      {"password_file", "option 'password_file': got ''; allowed: a text"},
      {"max_inflight_messages 70000", "allowed: an integer up to 65535"},
      {"max_inflight_messages x", "got 'x'; allowed: an integer"},
      {"protocol coap", "got 'coap'; allowed: one of: mqtt websockets"},
      {"persistent_client_expiration 5", "allowed: a number with s, h, d, w, m or y"},
      {"listener x", "option 'listener' got 'x'; allowed: a port"},
      {"listener 70000", "allowed: a port"},
      {"listener 0", "the path of a Unix socket"},
      {"port 0", "option 'port': got '0'"},
      {"acl_file /a\nacl_file /b", "m.conf:2: option 'acl_file' is given twice, first at m.conf:1"},
      {"topic # out", "option 'topic' belongs after a 'connection'"},
      {"listener 1\nplugin_use a", "which no plugin_load before it names"},
      {"listener 1 ::1\nport 2\nrequire_certificate true", "give it to different listeners"},
      {"listener 1 ::1\nlistener 1 ::1",
       "would refuse the result: listeners: tcp://[::1]:1 is given"},
      {"connection a\naddress a\ntopic a\nbridge_alpn x", "connection 'a': url: ca_file"},
      {"connection a/b\naddress a\ntopic a\nconnection a-b\naddress a\ntopic a", "two connections"},
      {"acl_file /a\nplugin mosquitto_acl_file.so\nplugin_opt_acl_file /b", "merge the two"},
      {"acl_file /a\nper_listener_settings true", "belongs before allow_anonymous"},
      {"auth_opt_x y", "belongs after a 'plugin'"},
      {"\x1b[2J x", "unknown option '\\x1b[2J'"}};
  for (const auto& [text, error] : mistakes) {
    const MosquittoImport import = Import(text);
    EXPECT_THAT(import.errors, ElementsAre(HasSubstr(error))) << text;
    EXPECT_EQ(import.yaml, "") << text;
  }
}

// As with mosquitto.
TEST(MosquittoImportTest, TheLastFlagCounts) {
  EXPECT_TRUE(FirstListener("listener 1\nallow_anonymous false\nallow_anonymous true # or not")
                  .allow_anonymous);
}

}  // namespace
}  // namespace skein::mosquitto
