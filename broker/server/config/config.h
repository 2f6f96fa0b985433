// What an operator can choose, as plain data.
//
// Purpose: the result of defaults, file, environment and flags (loader.h). The wiring in main.cc
// reads it and hands each part only what that part needs; nothing below cmd/ sees this header.
// Thread: a value; never changed after start.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/access/tenants/names.h"
#include "broker/access/tenants/spec.h"
#include "broker/base/auto_subscription.h"
#include "broker/base/declared_queue.h"
#include "broker/base/declared_stream.h"
#include "broker/base/limits.h"
#include "broker/base/log.h"
#include "broker/base/queue_rule.h"
#include "broker/connectors/spec.h"
#include "broker/net/tcp_options.h"
#include "broker/rules/formats/formats.h"
#include "broker/shard/topology/share_strategy.h"

namespace skein::config {

// Where a web server says yes or no; in the order of auth::HttpDialect::Response.
enum class HttpResponse : uint8_t { kResult, kStatus, kJson, kText };

// When a record counts as durable.
enum class Durability : uint8_t {
  kFsync,   // it is on the disk
  kOs,      // the operating system has it: survives the process, not a power cut
  kMemory,  // at once: survives a clean stop only
};

enum class AclFormat : uint8_t { kMosquitto, kVerneMq };
enum class LogFormat : uint8_t { kText, kJson };

// Who may read /metrics.
enum class MetricsAccess : uint8_t { kOpen, kToken, kOff };

enum class Rebalance : uint8_t { kOff, kAuto };

// Where to bind. `host` is a numeric address or a name to resolve, IPv6 without its brackets.
struct Address {
  std::string host;
  uint16_t port = 0;  // 0 = the kernel picks

  bool operator==(const Address&) const = default;
};

enum class Scheme : uint8_t { kTcp, kTls, kWs, kWss, kHttp, kHttps };
enum class ClientCertificates : uint8_t { kNone, kOptional, kRequired };

struct Listener {
  Address address{"127.0.0.1", 1883};
  // For logs and metrics; the URL unless given.
  std::string name;
  // Whether a client without credentials is served. Unset in the configuration: only on loopback.
  bool allow_anonymous = false;
  // Connections on this listener; more are closed at accept.
  uint32_t max_connections = 1'000'000;

  Scheme scheme = Scheme::kTcp;
  // Connections without an accepted CONNECT; more are closed at accept.
  uint32_t max_handshakes = 10'000;
  // PUBLISH of one client a second, and their bytes; more are read later. 0: no limit.
  uint32_t publish_rate = 0;
  uint64_t publish_bytes = 0;
  // A client that is over these for so long without a rest is disconnected; seconds, 0: never.
  uint32_t publish_patience = 0;
  // The same of all clients of the listener together.
  uint32_t total_publish_rate = 0;
  uint64_t total_publish_bytes = 0;
  // New connections a second, of all and of one source; more are refused. 0: no limit.
  uint32_t connection_rate = 0;
  uint32_t connection_rate_per_source = 0;
  // Seconds between the TCP probes of an idle connection. 0: none.
  uint32_t tcp_keep_alive = net::kTcpKeepAliveSeconds;
  std::string tenant = {};  // of all its clients; empty: their credentials may name one
  bool mount_response_topic = true;
  // Names of authenticators, in the order in which they are asked.
  std::vector<std::string> authentication;
  // Load balancers that send a PROXY header, as addresses or ranges; empty: there is none.
  std::vector<std::string> proxy_from;
  // Empty: the rules of the node.
  std::string authorization_file;

  // tls:// and wss://
  std::vector<std::string> cert_files;
  std::vector<std::string> key_files;  // beside cert_files
  std::string key_password_file;
  std::string client_ca_file;
  ClientCertificates client_certificates = ClientCertificates::kNone;
  std::string crl_file;
  bool only_tls13 = false;
  std::string ciphers;
  std::string ciphersuites;
  bool session_resumption = true;
  uint16_t tls_record_bytes = 0;  // 0: small, until the client shows that it takes more
  std::string psk_file = {};
  std::string psk_hint = {};

  // ws:// and wss://
  std::vector<std::string> paths = {"/mqtt"};
  std::vector<std::string> origins = {"*"};
  std::vector<std::string> forwarded_from;
  uint32_t max_message_bytes = 256u << 20;

  bool tls() const {
    return scheme == Scheme::kTls || scheme == Scheme::kWss || scheme == Scheme::kHttps;
  }
  bool http() const { return scheme == Scheme::kHttp || scheme == Scheme::kHttps; }
  // Returns true if it admits anonymous callers, and only this machine reaches it.
  bool trusts_local() const;
  bool websocket() const { return scheme == Scheme::kWs || scheme == Scheme::kWss; }
  bool operator==(const Listener&) const = default;
};

enum class AuthenticatorType : uint8_t {
  kPasswordFile,
  kCertificate,
  kScramFile,
  kJwt,
  kHttp,
  kBuiltin,
  kPostgres,
  kPsk,
  kKubernetes
};
enum class RowHash : uint8_t { kAuto, kPlain, kMd5, kSha1, kSha256, kSha512 };
inline constexpr std::string_view kRowHashes[] = {"auto", "plain",  "md5",
                                                  "sha1", "sha256", "sha512"};
enum class SaltPosition : uint8_t { kSuffix, kPrefix, kDisable };
enum class CertificateName : uint8_t { kCommonName, kDns, kUri, kEmail, kSubject };

// One of the authenticators that listeners name.
struct Authenticator {
  std::string name;
  AuthenticatorType type = AuthenticatorType::kPasswordFile;
  // password_file
  std::string file;
  bool unknown_user_denied = false;  // builtin: true, unless it is given
  bool unknown_user_given = false;
  uint32_t remember_seconds = 300;
  // jwt: exactly one of the first four
  std::string jwks_file;
  std::string jwks_url;
  std::string public_key_file;
  std::string secret_file;
  std::vector<std::string> algorithms;  // empty: those that fit the kind of keys
  std::string issuer;
  std::string audience;
  uint32_t leeway_seconds = 30;
  bool require_expiry = true;
  bool token_is_user_name = false;
  std::string user_name_claim = "sub";
  std::string client_id_claim;
  std::string superuser_claim;
  std::string acl_claim = "acl";
  std::string tenant_claim;
  uint32_t refresh_seconds = 300;
  uint32_t max_key_age_seconds = 86'400;
  // kubernetes, which also has most of the above
  connectors::Lines accounts;
  // http, and jwks_url
  std::string url;
  std::vector<std::string> headers;
  std::string headers_file;
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  uint32_t timeout_ms = 5'000;
  uint32_t cache_allowed_seconds = 0;
  uint32_t cache_denied_seconds = 0;
  bool read_tenant = false;
  uint32_t breaker_failures = 5;
  uint32_t breaker_pause_seconds = 10;
  uint32_t recheck_seconds = 0;
  // any type; its requests also have the headers, certificates and timeout above
  std::string acl_url;
  uint32_t acl_cache_seconds = 60;
  bool go_auth = false;
  HttpResponse response = HttpResponse::kResult;
  std::string superuser_url;  // http alone
  connectors::Lines rename;
  // postgres, which also has most of the above
  std::string password;
  std::string query;
  std::string acl_query;
  RowHash hash = RowHash::kAuto;
  SaltPosition salt_position = SaltPosition::kSuffix;
  uint32_t concurrency = 4;
  bool serves_tenants = false;  // derived: listeners of several tenants ask it
  // certificate
  CertificateName from = CertificateName::kCommonName;
  bool client_id_must_match = false;
  bool registered = false;
  // builtin
  bool key_is_client_id = false;
  bool serves_when_unsure = false;  // also with `registered`

  bool uses_builtin_users() const { return type == AuthenticatorType::kBuiltin || registered; }
  // The TLS handshake proves the user name.
  bool uses_handshake() const {
    return type == AuthenticatorType::kCertificate || type == AuthenticatorType::kPsk;
  }

  bool operator==(const Authenticator&) const = default;
};

// Who may not connect. Exactly one of the first three is set.
struct Ban {
  std::string client_id;
  std::string user_name;
  std::string address;
  std::string until;  // RFC 3339; empty: for good
  std::string note;

  bool operator==(const Ban&) const = default;
};

struct TopicMetric {
  std::string filter;

  bool operator==(const TopicMetric&) const = default;
};

struct ReceiptRule {
  std::vector<std::string> topics;
  std::string name = {};

  bool operator==(const ReceiptRule&) const = default;
};

// How much all clients of the node together may publish a second to some topics.
struct TopicLimit {
  std::string filter;
  uint32_t publish_rate = 0;   // 0: any number
  uint64_t publish_bytes = 0;  // the same

  bool operator==(const TopicLimit&) const = default;
};

struct StampRule {
  connectors::Lines topics;
  std::vector<std::string> with = {"client_id", "user_name", "received_at"};
  std::string name = {};

  bool operator==(const StampRule&) const = default;
};

struct PayloadCheck {
  std::string name;
  connectors::Lines topics;
  std::string require;
  bool refuses = true;

  bool operator==(const PayloadCheck&) const = default;
};

struct PayloadFormat {
  std::string name;
  connectors::Lines topics;
  rules::FormatType type = rules::FormatType::kProtobuf;
  std::string proto;
  rules::ProtoFiles imports;
  std::string message;

  rules::FormatSpec spec() const { return {name, topics, type, proto, imports, message}; }
  bool operator==(const PayloadFormat&) const = default;
};

// What an operator may do; each may what the one before it may.
enum class AdminRole : uint8_t { kRead, kOperate, kAdmin };

struct AdminToken {
  std::string name;  // for the log
  AdminRole role = AdminRole::kRead;
  std::string file;
  bool users = false;
  bool role_given = false;  // else it may only do what `users` allows
  std::string tenant = {};  // it may only manage this tenant's users

  bool operator==(const AdminToken&) const = default;
};

using AdminRoles = std::map<std::string, AdminRole>;

// A node of the cluster and where its peers reach it.
struct ClusterPeer {
  std::string node;
  Address address;

  bool operator==(const ClusterPeer&) const = default;
};

struct Config {
  std::string node_id = "skeinmq-0";
  std::string node_zone;
  std::string node_machine;
  // Empty: nothing is written to disk.
  std::string data_dir;
  Durability durability = Durability::kFsync;
  uint64_t storage_block_cache_bytes = 64u << 20;
  uint64_t storage_write_buffer_bytes = 64u << 20;
  uint64_t storage_reserve_bytes = 1u << 30;
  uint64_t storage_checkpoint_bytes = 48u << 20;
  // Event loop threads; 0 = one a core.
  uint16_t shards = 0;
  // Empty: this node is alone.
  std::vector<ClusterPeer> cluster_peers;
  std::string cluster_name = "skeinmq";
  std::optional<Address> cluster_listen;
  std::string cluster_ca_file;
  std::string cluster_cert_file;
  std::string cluster_key_file;
  bool cluster_insecure = false;
  bool cluster_lose_sessions = false;
  uint32_t cluster_join_timeout_ms = 10'000;
  uint32_t cluster_digest_interval_ms = 10'000;
  // etcd, as http://HOST:PORT or https://HOST:PORT; empty: cluster_peers, if there is a cluster.
  std::vector<std::string> cluster_etcd;
  std::optional<Address> cluster_advertise;  // unset: cluster_listen
  std::string cluster_etcd_user;
  std::string cluster_etcd_password_file;
  std::string cluster_etcd_ca_file;
  std::string cluster_etcd_cert_file;
  std::string cluster_etcd_key_file;
  std::string cluster_kubernetes;  // the Lease
  std::string cluster_kubernetes_account = "/var/run/secrets/kubernetes.io/serviceaccount";
  std::string cluster_kubernetes_statefulset;
  std::vector<std::string> cluster_seeds;  // HOST:PORT
  // What keeps the cluster's state, as its key is named; null: nothing does.
  const char* coordinator() const {
    return !cluster_etcd.empty() ? "etcd" : !cluster_kubernetes.empty() ? "kubernetes" : nullptr;
  }
  uint32_t cluster_lease_seconds = 5;
  uint32_t cluster_evict_after = 3;  // seconds
  uint32_t cluster_copies = 0;       // 0: not set
  uint32_t cluster_min_copies = 1;
  uint32_t cluster_version = 0;          // 0: not set
  uint32_t cluster_replace_after = 300;  // seconds
  uint32_t cluster_drain_timeout_ms = 30'000;
  uint32_t cluster_grace_period = 0;  // seconds; 0: not known
  uint32_t cluster_drain_rate = 1'000;
  bool cluster_keep_connections = false;
  uint32_t cluster_move_wait_ms = 5'000;
  uint32_t cluster_hold_wills_ms = 0;
  Rebalance cluster_rebalance = Rebalance::kOff;
  LogLevel log_level = LogLevel::kInfo;
  LogFormat log_format = LogFormat::kText;
  // Where operators ask the node; unset: nowhere.
  std::optional<Address> admin_listen = Address{"127.0.0.1", 9883};
  std::string admin_token_file;
  bool admin_allow_plaintext = false;
  std::vector<std::string> admin_forwarded_from;
  std::string admin_base_path;
  std::vector<AdminToken> admin_tokens;
  std::string admin_tls_cert_file;
  std::string admin_tls_key_file;
  std::string admin_tls_client_ca_file;
  AdminRoles admin_client_roles;  // by common name
  std::string oidc_issuer;
  std::string oidc_audience;
  std::string oidc_client_id;
  std::string oidc_scope = "openid profile email";
  std::string oidc_name_claim = "email";
  std::string oidc_roles_claim = "groups";
  AdminRoles oidc_roles;  // by a value of that claim
  std::string oidc_ca_file;
  // Where backups are made; empty: nowhere.
  std::string backup_directory;
  MetricsAccess metrics = MetricsAccess::kOpen;
  // What the broker says about itself below $SYS; seconds, 0: nothing.
  uint32_t sys_interval = 10;
  bool sys_client_events = false;
  bool presence_events = false;
  std::vector<ReceiptRule> receipts;
  std::vector<connectors::Spec> connectors;
  std::vector<connectors::Spec> targets;
  std::string definitions_file;  // Load() adds its keys
  std::string definitions_text;  // what it has read there
  bool definitions_trusted = false;
  bool admin_definitions = true;
  std::string secrets_dir;
  // Users whose passwords are Secrets of Kubernetes, and where these are put. Empty: none.
  std::string user_secrets_file, user_secrets_dir;
  std::vector<Listener> listeners;
  std::vector<Authenticator> authentication;
  // Empty: no rules.
  std::string authorization_file;
  AclFormat acl_format = AclFormat::kMosquitto;
  // The built-in users that a new cluster starts with. Empty: none.
  std::string initial_users_file;
  // What clients may do where there are authenticators but no rules.
  bool allow_without_rules = false;
  // A proven user name must be the client id.
  bool user_name_is_client_id = false;
  bool require_client_id = false;
  // Nobody is given the session of another user.
  bool session_keeps_user = true;
  std::vector<Ban> bans;
  std::vector<StampRule> stamps;
  std::vector<PayloadCheck> checks;
  std::vector<PayloadFormat> formats;
  std::vector<TopicLimit> topic_limits;
  std::vector<TopicMetric> topic_metrics;
  QueueRules queue_rules;
  std::vector<AutoSubscription> auto_subscribe;
  // A client that connects more often than this within the window is banned for a while; 0: none.
  uint32_t flapping_connects = 0;
  uint32_t flapping_window = 60;  // seconds
  uint32_t flapping_ban = 300;    // seconds
  uint16_t worker_threads = 2;
  uint32_t worker_queue = 1'000;
  // Look at the files for changes.
  bool reload_watch = true;
  // How members of shared groups are chosen: usually, and of groups with a strategy of their own.
  shard::ShareStrategy share_strategy = shard::ShareStrategy::kRoundRobin;
  std::map<std::string, shard::ShareStrategy> share_groups;
  uint32_t share_qos0_after = shard::kQos0AfterSeconds;
  bool queue_prefix = true;
  std::vector<DeclaredQueue> queues;
  std::vector<DeclaredStream> streams;
  std::string tenants_root{tenants::kDefaultRoot};
  std::vector<tenants::Spec> tenant_list;
  std::string tenants_file;  // Load() reads tenant_list from it
  Limits limits;
  uint64_t max_users = 0;  // 0 in both: see users::FitToMemory()
  uint64_t max_user_bytes = 0;
};

}  // namespace skein::config
