// The operations about bans, the configuration, the log level and authenticators. Thread: values.
#pragma once

#include <array>

#include "broker/admin/operations/cluster.h"

namespace skein::ops {

// A base of the rows that say how each node has taken an operation; see on_all_nodes.h.
struct NodeOutcome {
  SKEIN_OBJECT(NodeOutcome);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(Nullable<std::string>, error);
};

// --- bans ---

inline constexpr auto kBanSources =
    std::to_array<std::string_view>({"configuration", "operator", "flapping"});
inline constexpr char kWrongBanTarget[] = "one of client_id, user_name and address is needed";
inline constexpr char kWrongBanEnd[] = "until: a time as 2027-01-31T12:00:00Z";
inline constexpr char kWrongBanNote[] = "note: a text of at most 256 bytes";

struct BanTarget {
  SKEIN_REQUEST(BanTarget);
  SKEIN_FIELD(Nullable<std::string>, client_id, "One of client_id, user_name and address is set.",
              {.problem = kWrongBanTarget, .holds = Holds::kClientId});
  SKEIN_FIELD(Nullable<std::string>, user_name, "", {.problem = kWrongBanTarget});
  SKEIN_FIELD(Nullable<std::string>, address, "An address or a range, 192.0.2.0/24.",
              {.problem = kWrongBanTarget});
};

struct Ban : BanTarget {
  SKEIN_OBJECT(Ban);
  SKEIN_INHERIT(BanTarget);
  SKEIN_FIELD(Nullable<Time>, until, "Null: permanent.");
  SKEIN_FIELD(std::string, note);
  SKEIN_FIELD(std::string, source, "", {.one_of = kBanSources});
  SKEIN_FIELD(Nullable<std::string>, node, "Null: all nodes have it.");
};

struct Bans : FromAllNodes {
  SKEIN_OBJECT(Bans);
  SKEIN_FIELD(std::vector<Ban>, bans);
  SKEIN_INHERIT(FromAllNodes);
};

struct ListBans : Operation {
  SKEIN_OPERATION(ListBans, .method = "GET", .path = "/api/v1/bans", .tag = "settings",
                  .summary = "Clients, users and addresses that may not connect");
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<Ban>, bans);
  };
  using Nodes = PartsOf<Part>;
  using Answer = Bans;
};

struct NewBan : BanTarget {
  SKEIN_REQUEST(NewBan);
  SKEIN_INHERIT(BanTarget);
  SKEIN_FIELD(std::optional<uint64_t>, seconds, "",
              {.least = 1,
               .most = 3'153'600'000,
               .problem = "seconds: a number from 1 to 3153600000"});
  SKEIN_FIELD(std::optional<Nullable<std::string>>, until, "",
              {.problem = kWrongBanEnd, .documented_as = &TypeOf<Nullable<Time>>});
  SKEIN_FIELD(std::string, note, "", {.problem = kWrongBanNote});
};

struct CreateBan : Operation {
  SKEIN_OPERATION(CreateBan, .method = "POST", .path = "/api/v1/bans", .role = Role::kOperate,
                  .tag = "settings", .summary = "Ban a client id, a user or an address",
                  .description =
                      "On all nodes, also on offline ones when they come back. Clients that are "
                      "connected are ended within about a second.",
                  .statuses = {{201}, {409}});
  using Body = NewBan;
  using Answer = Ban;
};

struct DeletedBan {
  SKEIN_OBJECT(DeletedBan);
  SKEIN_FIELD(bool, deleted);
};

struct DeleteBan : Operation {
  SKEIN_OPERATION(DeleteBan, .method = "DELETE", .path = "/api/v1/bans", .role = Role::kOperate,
                  .tag = "settings", .summary = "Lift a ban", .statuses = {{404}, {409}});
  using Parameters = BanTarget;
  using Nodes = FirstThatHasIt;  // a ban for flapping is of one node only
  using Answer = DeletedBan;
};

// --- the configuration ---

struct ConfigValue {
  SKEIN_OBJECT(ConfigValue);
  SKEIN_FIELD(std::string, key);
  SKEIN_FIELD(std::string, value, "*** for secrets.");
  SKEIN_FIELD(std::string, source,
              "default, file:LINE, definitions_file:LINE, environment or flag");
};

struct Config {
  SKEIN_OBJECT(Config);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(std::vector<ConfigValue>, values);
};

struct GetConfig : Operation {
  SKEIN_OPERATION(GetConfig, .method = "GET", .path = "/api/v1/config", .tag = "settings",
                  .summary = "The configuration in force", .statuses = {{404}});
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::optional<std::string>, node, "Of this node; else of the one that answers.");
  };
  using Nodes = PartsOf<Config>;
  using Answer = Config;
};

struct ReloadedNode : NodeOutcome {
  SKEIN_OBJECT(ReloadedNode);
  SKEIN_INHERIT(NodeOutcome);
  SKEIN_FIELD(bool, reloaded);
};

struct Reloaded : FromAllNodes {
  SKEIN_OBJECT(Reloaded);
  SKEIN_FIELD(std::vector<ReloadedNode>, nodes);
  SKEIN_INHERIT(FromAllNodes);
  SKEIN_FIELD(std::optional<std::string>, error);
  SKEIN_FIELD(DifferingSettings, differing_settings, "Absent if there are none.");
};

struct ReloadConfig : Operation {
  SKEIN_OPERATION(ReloadConfig, .method = "POST", .path = "/api/v1/config/reload",
                  .role = Role::kOperate, .tag = "settings",
                  .summary = "Read the configuration again, on all nodes",
                  .statuses = {{409, "A node has refused it.", &TypeOf<Reloaded>}});
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(bool, reloaded);
    SKEIN_FIELD(std::optional<std::string>, error);
    SKEIN_FIELD(Map<std::string>, settings);  // config::Digests
  };
  using Nodes = PartsOf<Part>;
  using Answer = Reloaded;
};

// --- the log level ---

inline constexpr auto kLogLevels =
    std::to_array<std::string_view>({"trace", "debug", "info", "warn", "error"});

struct LogLevel {
  SKEIN_REQUEST(LogLevel);
  SKEIN_FIELD(std::string, level, "",
              {.required = true,
               .one_of = kLogLevels,
               .problem = "level: trace, debug, info, warn or error"});
};

struct NodeLogLevel : NodeOutcome {
  SKEIN_OBJECT(NodeLogLevel);
  SKEIN_INHERIT(NodeOutcome);
  SKEIN_FIELD(std::string, level);
};

struct LogLevels : FromAllNodes {
  SKEIN_OBJECT(LogLevels);
  SKEIN_FIELD(std::string, level, "Of the node that answers.", {.one_of = kLogLevels});
  SKEIN_FIELD(std::vector<NodeLogLevel>, nodes);
  SKEIN_INHERIT(FromAllNodes);
  SKEIN_FIELD(std::optional<std::string>, error);
};

struct GetLogLevel : Operation {
  SKEIN_OPERATION(GetLogLevel, .method = "GET", .path = "/api/v1/log-level", .tag = "settings",
                  .summary = "The log levels");
  using Nodes = PartsOf<LogLevel>;
  using Answer = LogLevels;
};

struct PutLogLevel : GetLogLevel {
  SKEIN_OPERATION(PutLogLevel, .method = "PUT", .path = "/api/v1/log-level", .role = Role::kOperate,
                  .tag = "settings", .summary = "Set the log level of all nodes",
                  .description = "Until the next reload or restart.");
  using Body = LogLevel;
};

// --- authenticators ---

struct OfAuthenticator {
  SKEIN_REQUEST(OfAuthenticator);
  SKEIN_FIELD(std::string, name);
};

#define SKEIN_LOGIN_NAME(name) \
  { .problem = #name ": allowed: texts in user_name, client_id, cert_common_name, tenant" }
struct TrialLogin {
  SKEIN_STRICT_REQUEST(TrialLogin);
  static constexpr std::string_view kUnknownField = "$0: allowed: texts in $1";
  SKEIN_FIELD(std::string, user_name, "", SKEIN_LOGIN_NAME(user_name));
  SKEIN_FIELD(std::string, client_id, "", SKEIN_LOGIN_NAME(client_id));
  SKEIN_FIELD(std::optional<std::string>, cert_common_name, "", SKEIN_LOGIN_NAME(cert_common_name));
  SKEIN_FIELD(std::string, tenant, "The tenant of the listener.", SKEIN_LOGIN_NAME(tenant));
};
#undef SKEIN_LOGIN_NAME

inline constexpr std::string_view kStoredRulesSchema = R"({"anyOf": [
    {"type": "array", "items": {"type": "object", "properties": {
        "permission": {"type": ["string", "null"]}, "action": {"type": ["string", "null"]},
        "topic": {"type": ["string", "null"]},
        "topics": {"type": ["array", "null"], "items": {"type": "string"}}}}},
    {"type": "object", "properties": {
        "pub": {"type": ["array", "null"], "items": {"type": "string"}},
        "sub": {"type": ["array", "null"], "items": {"type": "string"}},
        "all": {"type": ["array", "null"], "items": {"type": "string"}}}}]})";

struct LoginTrial {
  SKEIN_OBJECT(LoginTrial);
  SKEIN_FIELD(bool, found);
  SKEIN_FIELD(std::optional<std::string>, hash, "The kind of hash.");
  SKEIN_FIELD(int64_t, milliseconds);
  SKEIN_FIELD(std::optional<std::string>, refusal, "Why no password would log in.");
  SKEIN_FIELD(std::optional<Any>, rules,
              "As the database has them. Missing if the node's rules decide.",
              {.schema = kStoredRulesSchema});
  SKEIN_FIELD(std::optional<bool>, superuser);
  SKEIN_FIELD(std::optional<std::string>, tenant, "The tenant that the client would get.");
  SKEIN_FIELD(std::optional<std::string>, user_name, "The name that the client would get.");
  SKEIN_FIELD(Texts, warnings);
};

struct TryAuthenticator : Operation {
  SKEIN_OPERATION(TryAuthenticator, .method = "POST", .path = "/api/v1/authentication/{name}/try",
                  .role = Role::kOperate, .tag = "settings",
                  .summary = "Show what the database says about a user",
                  .description =
                      "The node that is asked runs the queries of an authenticator of the type "
                      "postgres. No hash is shown. 409: the query is wrong. 503: the database "
                      "cannot be reached.",
                  .statuses = {{404}, {409}});
  using Parameters = OfAuthenticator;
  using Body = TrialLogin;
  using Answer = LoginTrial;
};

struct Recheck {
  SKEIN_STRICT_REQUEST(Recheck);
  static constexpr std::string_view kUnknownField = "$0: allowed: texts in $1";
  SKEIN_FIELD(std::string, user_name, "", {.problem = "user_name: allowed: texts in user_name"});
};

struct Rechecked : FromAllNodes {
  SKEIN_OBJECT(Rechecked);
  SKEIN_FIELD(uint64_t, connections);
  SKEIN_INHERIT(FromAllNodes);
};

struct RecheckLogins : Operation {
  SKEIN_OPERATION(RecheckLogins, .method = "POST", .path = "/api/v1/authentication/{name}/recheck",
                  .role = Role::kOperate, .tag = "settings",
                  .summary = "Ask about connected clients again, on all nodes",
                  .description =
                      "The name `*` stands for all authenticators. Without `user_name` all users "
                      "are rechecked. The answer does not wait for the recheck.",
                  .statuses = {{404}});
  using Parameters = OfAuthenticator;
  using Body = Recheck;
  using Nodes = PartsOf<Rechecked>;
  using Answer = Rechecked;
};

}  // namespace skein::ops
