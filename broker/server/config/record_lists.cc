#include "broker/server/config/record_lists.h"

#include <algorithm>

#include "absl/time/time.h"
#include "broker/access/auth/service_accounts.h"
#include "broker/access/auth/token_keys.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/base/address_range.h"
#include "broker/base/typed_text.h"
#include "broker/routing/topic.h"
#include "broker/rules/checks.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/web_server_checks.h"
#include "broker/session/queue_ids.h"
#include "broker/shard/stamps/stamps.h"

namespace skein::config {
namespace {

constexpr std::string_view kTypes[] = {"password_file", "certificate", "scram_file",
                                       "jwt",           "http",        "builtin",
                                       "postgres",      "psk",         "kubernetes"};
constexpr std::string_view kSaltPlaces[] = {"suffix", "prefix", "disable"};
constexpr std::string_view kUserKeys[] = {"user_name", "client_id"};
constexpr std::string_view kWhenUnsure[] = {"refuse", "serve"};
constexpr std::string_view kTokenPlaces[] = {"password", "user_name"};
constexpr std::string_view kNames[] = {"cn", "dns", "uri", "email", "subject"};
constexpr std::string_view kUnknownUser[] = {"ignore", "deny"};
constexpr std::string_view kDialects[] = {"emqx", "go_auth"};
constexpr std::string_view kResponses[] = {"result", "status", "json", "text"};

bool IsAuthenticatorName(std::string_view text) {
  return !text.empty() && text.size() <= 64 && text.find(',') == text.npos;
}

bool IsUrl(std::string_view text) {
  return text.starts_with("https://") || text.starts_with("http://");
}

bool IsBackendUrl(std::string_view text) {
  return IsUrl(text) || text.starts_with("postgres") || text.starts_with("${secret:");
}

constexpr RecordList WithDatabaseDefaults(RecordList list) {
  list.own_default = [](const Field& field, const void* record) -> std::string_view {
    if (static_cast<const Authenticator*>(record)->type != AuthenticatorType::kPostgres) return "";
    return field.name == "recheck" ? "1m" : field.name == "unknown_user" ? "deny" : "";
  };
  return list;
}

bool AreAlgorithms(std::string_view text) {
  const std::vector<std::string> names = SplitList(text);
  return std::all_of(names.begin(), names.end(), [](const std::string& name) {
    return auth::ParseTokenAlgorithm(name).has_value();
  });
}

bool AreHeaders(std::string_view text) {
  const std::vector<std::string> headers = SplitList(text);
  return std::all_of(headers.begin(), headers.end(), [](const std::string& header) {
    return header.find(": ") != header.npos && header.find_first_of("\r\n") == header.npos;
  });
}

bool IsAddressRange(std::string_view text) {
  return AddressRange::Parse(text).has_value();
}

bool IsTime(std::string_view text) {
  absl::Time time;
  std::string error;
  return absl::ParseTime(absl::RFC3339_full, {text.data(), text.size()}, &time, &error);
}

// YAML and RFC 3339 allow a blank for the T.
constexpr Field UntilField(Field field) {
  field.set = [](const Field& self, std::string_view text, void* record) -> Refusal {
    std::string time(text);
    if (time.size() > 10 && time[10] == ' ') time[10] = 'T';
    return RefusalUnless(ReadValue(self, time, &static_cast<Ban*>(record)->until), self);
  };
  return field;
}

// A field whose default depends on others: it notes that it was given.
template <typename Record, auto kValue, bool Record::*kGiven>
constexpr Field NotingField(Field field) {
  field.set = [](const Field& self, std::string_view text, void* record) -> Refusal {
    const Refusal refusal = Text<kValue>("", "", "").set(self, text, record);
    if (!refusal) static_cast<Record*>(record)->*kGiven = true;
    return refusal;
  };
  return field;
}

constexpr Field UnknownUserField(Field field) {
  field.get = [](const Field& self, const void* record) {
    const auto* const each = static_cast<const Authenticator*>(record);
    if (each == nullptr || (!each->unknown_user_given && !each->unknown_user_denied))
      return std::string();
    return std::string(self.words[each->unknown_user_denied ? 1 : 0]);
  };
  return NotingField<Authenticator, &Authenticator::unknown_user_denied,
                     &Authenticator::unknown_user_given>(field);
}

constexpr Field TokenRoleField(Field field) {
  field.get = [](const Field& self, const void* record) {
    const auto* const token = static_cast<const AdminToken*>(record);
    if (token == nullptr || !token->role_given) return std::string();
    return std::string(self.words[static_cast<size_t>(token->role)]);
  };
  return NotingField<AdminToken, &AdminToken::role, &AdminToken::role_given>(field);
}

bool IsTopicFilter(std::string_view text) {
  return !text.starts_with("$share/") &&
         routing::ValidateTopicFilter(text, UINT16_MAX) == routing::FilterError::kOk;
}

bool IsQueueSource(std::string_view text) {
  return IsTopicFilter(text) && auth::ClientMayRead(text) && !session::IsQueueId(text) &&
         WithoutBlanks(text) == text && text.find(", ") == text.npos;
}

constexpr Field kAuthenticatorFields[] = {
    Text<&Authenticator::name>("name", "1..64 characters without a comma", "As listeners name it.",
                               IsAuthenticatorName)
        .Usually("required"),
    Word<&Authenticator::type>(
        "type", kTypes,
        "How clients are authenticated. scram_file: MQTT 5 enhanced authentication, SCRAM-SHA-256. "
        "builtin: the users of `skeinmqctl users`; it needs data_dir. psk: the identity in the "
        "listener's psk_file is the user name. kubernetes: a jwt of a service account.")
        .Usually("required"),
    Text<&Authenticator::file>("file", "a path",
                               "Lines of `user:hash`, made by `skeinmqctl passwd` (`--scram` for "
                               "scram_file) or mosquitto_passwd. For password_file also a folder "
                               "with a file for each user, which has the password.",
                               IsGiven)
        .Usually("required for password_file and scram_file"),
    UnknownUserField(Word<&Authenticator::unknown_user_denied>(
                         "unknown_user", kUnknownUser,
                         "password_file, builtin, postgres: an unknown user is "
                         "left to the next authenticator, or denied. postgres denies by default."))
        .Usually("ignore; deny for builtin"),
    Word<&Authenticator::key_is_client_id>("key", kUserKeys,
                                           "builtin: which field of CONNECT names the user."),
    Word<&Authenticator::serves_when_unsure>(
        "when_unsure", kWhenUnsure,
        "builtin, registered: what a node does that may have missed a revocation. refuse: CONNACK "
        "0x88. serve: it goes by the users that it has, and may let a revoked one in."),
    Number<&Authenticator::remember_seconds>(
        "remember", Unit::kSeconds, {0, 86'400},
        "password_file, builtin, postgres: for how long the same login, good or "
        "bad, is not hashed again; 0: always hashed."),
    Word<&Authenticator::from>("from", kNames, "certificate: which name in it is the user name."),
    Flag<&Authenticator::client_id_must_match>(
        "client_id_must_match",
        "certificate, psk: the client id must be that name; a client without one gets it."),
    Flag<&Authenticator::registered>(
        "registered",
        "certificate, psk: that name must be an enabled built-in user, and gets its rules."),
    Text<&Authenticator::jwks_file>("jwks_file", "a path", "jwt: the keys, a JWK Set.")
        .Usually("one of four for jwt"),
    Text<&Authenticator::jwks_url>("jwks_url", "http://... or https://...",
                                   "jwt, kubernetes: where the keys are fetched.", IsUrl)
        .Usually("one of four for jwt"),
    Text<&Authenticator::public_key_file>("public_key_file", "a path",
                                          "jwt: the key, PEM, a public key or a certificate.")
        .Usually("one of four for jwt"),
    Text<&Authenticator::secret_file>(
        "secret_file", "a path",
        "jwt: the secret, without the line breaks around it; 32 bytes at least.")
        .Usually("one of four for jwt"),
    Text<&Authenticator::algorithms>(
        "algorithms", "of HS256, HS384, HS512, RS256, ..., PS256, ..., ES256, ES384, ES512, EdDSA",
        "jwt: algorithms of signatures that are accepted.", AreAlgorithms)
        .Usually("HS256, HS384, HS512 with secret_file, else RS, PS, ES and EdDSA"),
    Text<&Authenticator::issuer>("issuer", "a text", "jwt: what the claim `iss` must be.")
        .Usually("any"),
    Text<&Authenticator::audience>(
        "audience", "a text",
        "jwt: what the claim `aud` must be or hold. Without it, a token that has `aud` is refused. "
        "kubernetes needs it.")
        .Usually("none"),
    Text<&Authenticator::accounts>("accounts", "a list of NAMESPACE/NAME or NAMESPACE/*",
                                   "kubernetes: the service accounts that may log in.",
                                   auth::IsAccountPattern)
        .Usually("required for kubernetes"),
    Number<&Authenticator::leeway_seconds>("leeway", Unit::kSeconds, {0, 3'600},
                                           "jwt: by how much clocks may differ."),
    Flag<&Authenticator::require_expiry>("require_expiry",
                                         "jwt: a token without `exp` is refused."),
    Word<&Authenticator::token_is_user_name>("token_from", kTokenPlaces,
                                             "jwt: where the token is."),
    Text<&Authenticator::user_name_claim>("user_name_claim", "a claim",
                                          "jwt: the user name; required in the token."),
    Text<&Authenticator::client_id_claim>(
        "client_id_claim", "a claim",
        "jwt: the client id; required in the token then. A client without one gets it.")
        .Usually("none"),
    Text<&Authenticator::superuser_claim>("superuser_claim", "a claim",
                                          "jwt: `true` in it puts the client above all rules.")
        .Usually("none"),
    Text<&Authenticator::tenant_claim>("tenant_claim", "a claim",
                                       "jwt: the tenant; required in the token then.", IsGiven)
        .Usually("none"),
    Text<&Authenticator::acl_claim>("acl_claim", "a claim",
                                    "jwt: access rules, which replace the node's."),
    Number<&Authenticator::refresh_seconds>("refresh", Unit::kSeconds, {10, 86'400},
                                            "jwt: how often jwks_url is fetched."),
    Number<&Authenticator::max_key_age_seconds>(
        "max_key_age", Unit::kSeconds, {60, 31'536'000},
        "jwt: for how long keys of jwks_url are used when it does not answer."),
    Text<&Authenticator::url>(
        "url", "http://... or https://..., or postgresql://USER@HOST/DATABASE",
        "http: the authentication server; it gets a POST. postgres requires it, too.", IsBackendUrl)
        .Usually("required for http"),
    Text<&Authenticator::acl_url>(
        "acl_url", "http://... or https://...",
        "Any type: it is asked about each topic and filter of these clients.", IsBackendUrl)
        .Usually("none"),
    Number<&Authenticator::acl_cache_seconds>(
        "acl_cache", Unit::kSeconds, {1, 86'400},
        "An answer of acl_url that is older is renewed at its next use."),
    Word<&Authenticator::go_auth>(
        "dialect", kDialects,
        "http, acl_url: the broker or plugin that the server was written for."),
    Word<&Authenticator::response>(
        "response", kResponses,
        "http, acl_url: go_auth requires status, json or text, as in its http_response_mode."),
    Text<&Authenticator::superuser_url>(
        "superuser_url", "http://... or https://...",
        "go_auth: it is asked after each login whether the user is a superuser.", IsBackendUrl)
        .Usually("none"),
    Text<&Authenticator::rename>("rename", kRenamingAllowed,
                                 "http, acl_url: the server's names for fields of the requests.",
                                 IsRenaming),
    Text<&Authenticator::headers>("headers", "lines of the form Name: value",
                                  "http, acl_url: sent with each request.", AreHeaders),
    Text<&Authenticator::headers_file>(
        "headers_file", "a path",
        "http, acl_url: more of them, one a line: for those that are secret."),
    Text<&Authenticator::ca_file>(
        "ca_file", "a path",
        "http, postgres, jwks_url, acl_url: authorities that the server is checked by.")
        .Usually("the system's"),
    Text<&Authenticator::cert_file>("cert_file", "a path",
                                    "http, postgres, acl_url: a client certificate to show."),
    Text<&Authenticator::key_file>("key_file", "a path", "http, postgres, acl_url: its key."),
    Number<&Authenticator::timeout_ms>(
        "timeout", Unit::kMilliseconds, {10, 60'000},
        "http, postgres, jwks_url, acl_url: a later answer is none."),
    Number<&Authenticator::cache_allowed_seconds>(
        "cache_allowed", Unit::kSeconds, {0, 86'400},
        "http: how long a yes to the same CONNECT is remembered."),
    Number<&Authenticator::cache_denied_seconds>("cache_denied", Unit::kSeconds, {0, 86'400},
                                                 "http: the same for a no."),
    Flag<&Authenticator::read_tenant>(
        "read_tenant", "http: `tenant` in the answer puts the client into that tenant."),
    Number<&Authenticator::breaker_failures>(
        "breaker_failures", Unit::kCount, {1, 1'000'000},
        "http, postgres: so many failures within breaker_pause, and half of all: the broker sends "
        "a test request; if that fails, too, clients are refused at once for breaker_pause."),
    Number<&Authenticator::breaker_pause_seconds>("breaker_pause", Unit::kSeconds, {1, 3'600},
                                                  "http, postgres: see breaker_failures."),
    Number<&Authenticator::recheck_seconds>(
        "recheck", Unit::kSeconds, {0, 86'400},
        "http, postgres: how often each connected client is asked about again; 0: never. The "
        "default for postgres is 1m."),
    Text<&Authenticator::password>("password", "a text", "postgres: best as `${secret:NAME}`."),
    Text<&Authenticator::query>("query", "one SELECT", "postgres: finds the row of a client.",
                                IsGiven)
        .Usually("required for postgres"),
    Text<&Authenticator::acl_query>(
        "acl_query", "one SELECT", "postgres: finds its rules, which replace the node's.", IsGiven),
    Word<&Authenticator::hash>("hash", kRowHashes,
                               "postgres: of password_hash. auto: it names its own kind."),
    Word<&Authenticator::salt_position>("salt_position", kSaltPlaces,
                                        "postgres: where the salt was added to the password."),
    Number<&Authenticator::concurrency>("concurrency", Unit::kCount, {1, 64},
                                        "postgres: connections, plus two for the recheck."),
};

constexpr Field kBanFields[] = {
    Text<&Ban::client_id>("client_id", "a text", "The client id.", IsGiven).Usually("one of three"),
    Text<&Ban::user_name>("user_name", "a text", "The user name.", IsGiven).Usually("one of three"),
    Text<&Ban::address>(
        "address", "an address or a range, 192.0.2.0/24",
        "Where the client connects from; behind a load balancer, what its PROXY header says.",
        IsAddressRange)
        .Usually("one of three"),
    UntilField(
        Text<&Ban::until>("until", "a time, 2030-12-31T23:59:59Z", "When the ban is over.", IsTime))
        .Usually("permanent"),
    Text<&Ban::note>("note", "a text", "For people.", IsGiven),
};

bool AreReceiptFilters(std::string_view text) {
  const std::vector<std::string> filters = SplitList(text);
  return !filters.empty() && std::all_of(filters.begin(), filters.end(), [](const auto& filter) {
    return IsTopicFilter(filter) && auth::ClientMayPublishTo(filter);
  });
}

constexpr Field kReceiptFields[] = {
    Text<&ReceiptRule::topics>(
        "topics", "a list of topic filters, none for the broker's own topics",
        "QoS 1 and 2 messages on these topics get receipts.", AreReceiptFilters)
        .Usually("required"),
    Text<&ReceiptRule::name>("name", kNodeIdAllowed, "Only the admin API requires it.", IsNodeId),
};

bool AreStamps(std::string_view text) {
  const std::vector<std::string> words = SplitList(text);
  return !words.empty() && std::ranges::all_of(words, [](std::string_view word) {
    return std::ranges::count(stamps::kKinds, word, &stamps::Kind::word) > 0;
  });
}

constexpr Field kStampFields[] = {
    Text<&StampRule::topics>("topics", "a list of topic filters",
                             "A topic gets the stamps of all entries that match it.", IsTopicFilter)
        .Usually("required"),
    Text<&StampRule::with>("with", "a list of client_id, user_name, received_at",
                           "The stamps to add.", AreStamps),
    Text<&StampRule::name>("name", kNodeIdAllowed, "Only the admin API requires it.", IsNodeId),
};

bool IsCheckFilter(std::string_view text) {
  return IsTopicFilter(text) && auth::ClientMayPublishTo(text);
}

constexpr Field kCheckFields[] = {
    Text<&PayloadCheck::name>("name", kNodeIdAllowed, "Names it in logs and metrics.", IsNodeId)
        .Usually("required"),
    Text<&PayloadCheck::topics>(
        "topics", "a list of topic filters, none for the broker's own topics",
        "A message must pass all checks that match its topic.", IsCheckFilter)
        .Usually("required"),
    Text<&PayloadCheck::require>("require", "an SQL condition",
                                 "A message fails unless it is true.", IsGiven)
        .Usually("required"),
    Word<&PayloadCheck::refuses>("action", rules::kCheckActions,
                                 "With count, a message that fails is delivered all the same."),
};

constexpr Field kTopicLimitFields[] = {
    Text<&TopicLimit::filter>("filter", "a topic filter",
                              "Which topics; + and # as in a subscription.", IsTopicFilter)
        .Usually("required"),
    Number<&TopicLimit::publish_rate>(
        "publish_rate", Unit::kCount, kRates,
        "PUBLISH a second of all clients of the node together; beyond, those that publish there "
        "are throttled. 0 is no limit."),
    Number<&TopicLimit::publish_bytes>("publish_bytes", Unit::kBytes, kRates, "The same in bytes."),
};

constexpr Field kTopicMetricFields[] = {
    Text<&TopicMetric::filter>("filter", "a topic filter",
                               "Which topics; + and # as in a subscription. It labels the metrics.",
                               IsTopicFilter)
        .Usually("required"),
};

constexpr Field kDeclaredQueueFields[] = {
    Text<&DeclaredQueue::name>("name", kNodeIdAllowed, "Workers subscribe to `$share/NAME/FROM`.",
                               IsNodeId)
        .Usually("required"),
    Text<&DeclaredQueue::from>("from",
                               "one topic filter, not below $share, $queue, $dead or $skeinmq",
                               "The topics whose messages are its jobs.", IsQueueSource)
        .Usually("required"),
    Number<&DeclaredQueue::max_messages>(
        "max_messages", Unit::kCount, {0, Limits::kAnyMessages},
        "Jobs that may wait for a worker; 0: limits.max_queued_messages.")
        .OrUnlimited(),
    Number<&DeclaredQueue::max_bytes>("max_bytes", Unit::kBytes, {0, Limits::kAnyBytes},
                                      "Their bytes; 0: limits.max_queued_bytes.")
        .OrUnlimited(),
    Word<&DeclaredQueue::queue_drop>("queue_drop", kQueueDropWords,
                                     "Instead of limits.queue_drop."),
    Word<&DeclaredQueue::when_full>("when_full", kWhenFullWords, "As in queue_rules."),
    Flag<&DeclaredQueue::queue_qos0>("queue_qos0", "QoS 0 messages wait for a worker, too."),
    Flag<&DeclaredQueue::upgrade_qos0>("upgrade_qos0",
                                       "Workers get QoS 0 messages with QoS 1, which departs from "
                                       "MQTT. With `queue_qos0: false` the default is false."),
    Number<&DeclaredQueue::max_deliveries>(
        "max_deliveries", Unit::kCount, {1, UINT32_MAX},
        "After so many failed deliveries, a job is a dead letter.")
        .OrUnlimited(),
    Number<&DeclaredQueue::ack_deadline_seconds>(
        "ack_deadline", Unit::kSeconds, {0, 604'800},
        "A worker that keeps a job unacknowledged for so long loses its connection; 0: never."),
    Number<&DeclaredQueue::window>("window", Unit::kCount, {0, UINT16_MAX},
                                   "Unacknowledged jobs of one worker; 0: its Receive Maximum, or "
                                   "32 with MQTT 3.x."),
    Word<&DeclaredQueue::order>("order", kQueueOrderWords,
                                "Keeps the jobs of each topic, or of each publisher, in order. "
                                "default: as the group's strategy in shared_subscriptions says."),
};

template <tenants::Quota kWhich>
constexpr Field TenantQuotaField() {
  constexpr tenants::QuotaField kQuota = tenants::kQuotas[static_cast<size_t>(kWhich)];
  return Number<kQuota.value>(kQuota.name, kQuota.in_bytes() ? Unit::kBytes : Unit::kCount,
                              {0, kQuota.most}, kQuota.help);
}

constexpr Field kTenantFields[] = {
    Text<&tenants::Spec::name>("name", tenants::kPathAllowed, "Its level in the topics.",
                               tenants::IsPath)
        .Usually("required"),
    TenantQuotaField<tenants::Quota::kConnections>(),
    TenantQuotaField<tenants::Quota::kSessions>(),
    TenantQuotaField<tenants::Quota::kPublishRate>(),
    TenantQuotaField<tenants::Quota::kPublishBytes>(),
    TenantQuotaField<tenants::Quota::kQueuedBytes>(),
    TenantQuotaField<tenants::Quota::kRetainedBytes>(),
    TenantQuotaField<tenants::Quota::kUsers>(),
    Flag<&tenants::Spec::disabled>("disabled", "Its clients are disconnected and refused."),
};

constexpr Field kQueueRuleFields[] = {
    Text<&QueueRule::user_name>("user_name", kNamePattern, "The authenticated user of the session.",
                                IsNamePattern)
        .Usually("any"),
    Text<&QueueRule::client_id>("client_id", kNamePattern, "The client id.", IsNamePattern)
        .Usually("any"),
    Number<&QueueRule::max_queued_messages>("max_queued_messages", Unit::kCount,
                                            {0, Limits::kAnyMessages},
                                            "Instead of limits.max_queued_messages; 0: that one.")
        .OrUnlimited(),
    Number<&QueueRule::max_queued_bytes>("max_queued_bytes", Unit::kBytes, {0, Limits::kAnyBytes},
                                         "Instead of limits.max_queued_bytes; 0: that one.")
        .OrUnlimited(),
    Word<&QueueRule::queue_drop>("queue_drop", kQueueDropWords, "Instead of limits.queue_drop."),
    Word<&QueueRule::when_full>(
        "when_full", kWhenFullWords,
        "At a bound of the queue, and at the node's quota. drop: messages are dropped. refuse: "
        "publishers are throttled, then refused (0x97). default: as limits.when_node_full says."),
    Flag<&QueueRule::queue_qos0>(
        "queue_qos0",
        "A durable session queues QoS 0 messages while its client is offline or slow."),
    Flag<&QueueRule::upgrade_qos0>("upgrade_qos0",
                                   "Subscriptions of QoS 1 or 2 get QoS 0 messages with QoS 1, "
                                   "which departs from MQTT. It switches `queue_qos0` on."),
};

constexpr Field kAdminTokenFields[] = {
    Text<&AdminToken::name>("name", kNodeIdAllowed, "The operator's name in the log.", IsNodeId)
        .Usually("required"),
    TokenRoleField(Word<&AdminToken::role>(
                       "role", kAdminRoles,
                       "What it allows: reading; also changes that can be undone; everything."))
        .Usually("required without users"),
    Flag<&AdminToken::users>(
        "users", "It may read and change built-in users and roles; without a role, nothing else."),
    Text<&AdminToken::tenant>("tenant", tenants::kPathAllowed,
                              "It may manage this tenant's built-in users only, and has no role.",
                              tenants::IsPath)
        .Usually("none"),
    Text<&AdminToken::file>("file", "a path",
                            "File whose first line is the token. It is read at each request.",
                            IsGiven)
        .Usually("required"),
};

}  // namespace

constinit const RecordList kAuthenticators =
    WithDatabaseDefaults(ListOf<&Config::authentication>(kAuthenticatorFields, "a map of these"));
constinit const RecordList kBans =
    ListOf<&Config::bans>(kBanFields, "a map with one of the first three of these");
constinit const RecordList kReceipts = ListOf<&Config::receipts>(kReceiptFields, "a map of these");
constinit const RecordList kChecks = ListOf<&Config::checks>(kCheckFields, "a map of these");
constinit const RecordList kStamps = ListOf<&Config::stamps>(kStampFields, "a map of these");
constinit const RecordList kTopicLimits =
    ListOf<&Config::topic_limits>(kTopicLimitFields, "a map of these");
constinit const RecordList kTopicMetrics =
    ListOf<&Config::topic_metrics>(kTopicMetricFields, "a map of these");
constinit const RecordList kDeclaredQueues = [] {
  RecordList list = ListOf<&Config::queues>(kDeclaredQueueFields, "a map of these");
  list.own_default = [](const Field& field, const void* record) -> std::string_view {
    const bool keeps = static_cast<const DeclaredQueue*>(record)->queue_qos0;
    return field.name == "upgrade_qos0" && !keeps ? "false" : "";
  };
  return list;
}();
constinit const RecordList kTenantList =
    ListOf<&Config::tenant_list>(kTenantFields, "a map of these");
constinit const RecordList kQueueRules =
    ListOf<&Config::queue_rules>(kQueueRuleFields, "a map of these");
constinit const RecordList kAdminTokens =
    ListOf<&Config::admin_tokens>(kAdminTokenFields, "a map of these");

}  // namespace skein::config
