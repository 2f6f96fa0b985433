// See loader.h.
#include "broker/server/config/loader.h"

#include <algorithm>
#include <set>

#include "broker/base/mask_url.h"
#include "broker/base/read_file.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/config/definitions_file.h"
#include "broker/server/config/keys.h"
#include "broker/server/config/listener_url.h"
#include "broker/server/config/tenancy.h"
#include "broker/server/config/transport_rules.h"
#include "broker/server/config/web_server_checks.h"
#include "broker/server/config/yaml_reader.h"

namespace skein::config {
namespace {

void ReadConfigFile(const std::string& file, Config* config, Problems* problems, Origins* origins) {
  const absl::StatusOr<std::string> text = ReadFile(file);
  if (!text.ok()) {
    problems->errors.emplace_back(text.status().message());
    return;
  }
  std::map<std::string, int> lines;
  ReadYaml(file, *text, config, problems, &lines);
  for (const auto& [key, line] : lines)
    (*origins)[key] = "file:" + std::to_string(line);
}

void ReadTenantsFile(Config* config, Problems* problems) {
  Config read;
  Origins keys;
  ReadConfigFile(config->tenants_file, &read, problems, &keys);
  if (keys.size() != 1 || !keys.contains("tenants.list"))
    problems->errors.push_back(config->tenants_file +
                               ": only tenants.list is expected; [] is none");
  config->tenant_list = std::move(read.tenant_list);
}

void Apply(const Assignment& assignment, const char* origin, Config* config, Problems* problems,
           Origins* origins) {
  const Key* const key = FindKey(assignment.key);
  if (key == nullptr) {
    problems->RefuseUnknown(assignment.origin, assignment.key, NearestKey(assignment.key));
  } else if (const auto allowed = SetKey(*key, assignment.value, config)) {
    problems->Refuse(assignment.origin, assignment.key, assignment.value, *allowed);
  } else {
    (*origins)[assignment.key] = origin;
  }
}

// Kubernetes gives every container variables about the Services of its namespace; a Service that is
// called skeinmq yields SKEINMQ_SERVICE_HOST, SKEINMQ_PORT_1883_TCP and so on.
bool IsServiceLink(std::string_view name, std::string_view value) {
  const bool url =
      value.starts_with("tcp://") || value.starts_with("udp://") || value.starts_with("sctp://");
  const auto has = [&](std::string_view part) { return name.find(part) != name.npos; };
  return name.ends_with("_SERVICE_HOST") || has("_SERVICE_PORT") || (has("_PORT") && url) ||
         (has("_PORT_") && (has("_TCP_") || has("_UDP_") || has("_SCTP_")));
}

void ReadEnvironment(const std::vector<std::string>& environment, Config* config,
                     Problems* problems, Origins* origins) {
  for (const std::string& entry : environment) {
    const size_t equals = entry.find('=');
    if (!entry.starts_with("SKEINMQ_") || equals == entry.npos) continue;
    const std::string name = entry.substr(0, equals);
    const Key* found = nullptr;
    for (const Key& key : Keys()) {
      if (EnvironmentName(key.name) == name) found = &key;
    }
    if (found != nullptr) {
      Apply({"environment " + name, std::string(found->name), entry.substr(equals + 1)},
            "environment", config, problems, origins);
    } else if (!IsServiceLink(name, entry.substr(equals + 1))) {
      problems->warnings.push_back(
          "environment " + name + " names no key and is ignored" +
          (name == "SKEINMQ_PORT" ? "; set SKEINMQ_LISTENERS=tcp://HOST:PORT" : ""));
    }
  }
}

void ReplaceListeners(const std::vector<std::string>& urls, Config* config, Problems* problems) {
  if (urls.empty()) return;
  config->listeners.clear();
  for (const std::string& url : urls) {
    ListenerDraft draft;
    if (const auto allowed = SetListenerUrl(url, &draft)) {
      problems->Refuse("--listen", "listeners", url, *allowed);
    } else {
      config->listeners.push_back(FinishListener(draft));
    }
  }
}

void CheckAuthentication(const Config& config, const Listener& listener, Problems* problems) {
  const std::string at = "listener '" + listener.name + "'";
  for (const std::string& name : listener.authentication) {
    std::string known;
    bool found = false;
    for (const Authenticator& each : config.authentication) {
      found = found || each.name == name;
      if (const char* const why = each.name == name ? WhyIneffective(each, listener) : nullptr)
        problems->warnings.push_back(at + ": authenticator '" + name + "' has no effect: " + why);
      known += (known.empty() ? "" : ", ") + each.name;
    }
    if (!found) {
      problems->errors.push_back(at + ": there is no authenticator '" + name +
                                 "'; known: " + (known.empty() ? "none" : known));
    }
  }
  if (!listener.allow_anonymous && listener.authentication.empty()) {
    problems->warnings.push_back(
        at +
        " will refuse every client: it names no authentication, and anonymous clients are allowed "
        "only on loopback or with allow_anonymous: true");
  }
}

// Listeners on port 0 share a URL; authentication is looked up by name, so the names that they get
// from it must differ.
void TellApart(Config* config) {
  std::set<std::string> names;
  for (Listener& listener : config->listeners) {
    const std::string url = FormatUrl(listener);
    if (listener.address.port != 0 || listener.name != url) continue;
    for (size_t i = 2; !names.insert(listener.name).second; ++i)
      listener.name = url + "#" + std::to_string(i);
  }
}

void CheckAuthenticator(const Authenticator& each, Problems* problems) {
  const std::string at = "authentication '" + each.name + "': ";
  const bool needs_file =
      each.type == AuthenticatorType::kPasswordFile || each.type == AuthenticatorType::kScramFile;
  if (needs_file && each.file.empty()) problems->errors.push_back(at + "file is missing");
  const int keys = int{!each.jwks_file.empty()} + int{!each.jwks_url.empty()} +
                   int{!each.public_key_file.empty()} + int{!each.secret_file.empty()};
  if (each.type == AuthenticatorType::kJwt && keys != 1) {
    problems->errors.push_back(
        at + "exactly one of jwks_file, jwks_url, public_key_file and secret_file is needed");
  }
  if (each.type == AuthenticatorType::kKubernetes) {
    // Any pod can get a token with any audience, and tokens for other services must not work here.
    if (each.audience.empty() || each.accounts.empty())
      problems->errors.push_back(at + "audience and accounts are both needed");
    if (keys != int{!each.jwks_url.empty()})
      problems->errors.push_back(at + "the keys come from the API server or from jwks_url");
  } else if (!each.accounts.empty()) {
    problems->errors.push_back(at + "accounts is for the type kubernetes");
  }
  if (each.type == AuthenticatorType::kHttp && each.url.empty())
    problems->errors.push_back(at + "url is missing");
  if (!each.uses_handshake() && each.client_id_must_match) {
    problems->warnings.push_back(at +
                                 "client_id_must_match has no effect: it is for the type "
                                 "certificate or psk; see security.user_name_is_client_id");
  }
  if (each.type != AuthenticatorType::kJwt && each.type != AuthenticatorType::kKubernetes &&
      !(each.issuer + each.audience + each.client_id_claim).empty()) {
    problems->warnings.push_back(
        at + "issuer, audience and client_id_claim have no effect: they are for the type jwt");
  }
  if (each.cert_file.empty() != each.key_file.empty())
    problems->errors.push_back(at + "cert_file and key_file go together");
  for (const std::string& url : {each.url, each.jwks_url, each.acl_url, each.superuser_url}) {
    const bool here = url.starts_with("http://127.") || url.starts_with("http://localhost") ||
                      url.starts_with("http://[::1]");
    if (url.starts_with("http://") && !here)
      problems->warnings.push_back(at + MaskUrl(url) +
                                   " is not https: what is sent can be read and changed");
  }
}

void CheckLoginSource(const Authenticator& each, Problems* problems) {
  const std::string at = "authentication '" + each.name + "': ";
  if (each.type == AuthenticatorType::kPostgres) {
    if (each.query.empty()) problems->errors.push_back(at + "query is missing");
    if (each.cache_allowed_seconds > 0 || each.cache_denied_seconds > 0)
      problems->errors.push_back(at + "cache_allowed and cache_denied are for the type http");
    return;
  }
  if (!(each.query + each.acl_query + each.password).empty())
    problems->errors.push_back(at + "query, acl_query and password are for the type postgres");
  if (each.recheck_seconds > 0 && each.type != AuthenticatorType::kHttp)
    problems->errors.push_back(at + "recheck is for the types http and postgres");
}

void CheckBuiltinUsers(const Config& config, const Authenticator& each, Problems* problems) {
  const std::string at = "authentication '" + each.name + "': ";
  if (each.registered && !each.uses_handshake())
    problems->errors.push_back(at + "registered is for the type certificate or psk");
  if (each.key_is_client_id && each.type != AuthenticatorType::kBuiltin)
    problems->errors.push_back(at + "key is for the type builtin");
  if (!each.uses_builtin_users()) return;
  if (config.data_dir.empty())
    problems->errors.push_back(at + "built-in users are kept on disk; set data_dir");
  if (each.type != AuthenticatorType::kBuiltin) return;
  for (const Listener& listener : config.listeners) {
    const std::vector<std::string>& chain = listener.authentication;
    const auto own = std::find(chain.begin(), chain.end(), each.name);
    for (const Authenticator& other : config.authentication) {
      const auto place = std::find(chain.begin(), chain.end(), other.name);
      if (own == chain.end() || place == chain.end() || other.type == AuthenticatorType::kBuiltin ||
          other.uses_handshake())
        continue;
      // SCRAM is no login by password, so the built-in users are not asked about it.
      const bool hidden =
          place > own && each.unknown_user_denied && other.type != AuthenticatorType::kScramFile;
      problems->warnings.push_back(
          "listener '" + listener.name + "': " +
          (hidden ? "'" + other.name + "' is not asked about named users, since '" + each.name +
                        "' denies those that it does not know; put it first"
                  : "a user that is deleted from '" + each.name + "' can still log in by '" +
                        other.name + "' if that knows the name; remove it there, too"));
    }
  }
}

void CompleteAuthenticators(Config* config) {
  for (Authenticator& each : config->authentication) {
    if (each.type == AuthenticatorType::kBuiltin && !each.unknown_user_given)
      each.unknown_user_denied = true;
    if (each.type == AuthenticatorType::kPostgres)
      each.serves_tenants = ServesSeveralTenants(*config, each);
  }
}

// What only shows when everything is read.
void CheckListeners(const Config& config, Problems* problems) {
  std::set<std::string> addresses;
  std::set<std::string> names;
  std::set<std::string> used;
  for (const Listener& listener : config.listeners) {
    const std::string address = FormatAddress(listener.address);
    if (listener.address.port != 0 && !addresses.insert(address).second) {
      problems->errors.push_back("listeners: " + FormatUrl(listener) + " is given twice");
    } else if (!names.insert(listener.name).second) {
      problems->errors.push_back("listeners: the name '" + listener.name + "' is given twice");
    }
    CheckTransport(listener, problems);
    CheckAuthentication(config, listener, problems);
    used.insert(listener.authentication.begin(), listener.authentication.end());
  }
  std::set<std::string> authenticators;
  for (const Authenticator& each : config.authentication) {
    if (!authenticators.insert(each.name).second)
      problems->errors.push_back("authentication: the name '" + each.name + "' is given twice");
    if (!used.contains(each.name))
      problems->warnings.push_back("authentication '" + each.name + "': no listener names it");
    CheckAuthenticator(each, problems);
    CheckLoginSource(each, problems);
    CheckWebServer(each, problems);
    CheckBuiltinUsers(config, each, problems);
  }
  WarnOfUnaskedLogins(config, problems);
}

void CheckBans(const Config& config, Problems* problems) {
  for (size_t i = 0; i < config.bans.size(); ++i) {
    const Ban& ban = config.bans[i];
    const int named =
        int{!ban.client_id.empty()} + int{!ban.user_name.empty()} + int{!ban.address.empty()};
    if (named != 1)
      problems->errors.push_back("bans[" + std::to_string(i) +
                                 "]: exactly one of client_id, user_name and address is needed");
    const std::string name = ban.client_id + ban.user_name;
    if (name.ends_with('*') || name.find(", ") != name.npos || WithoutBlanks(name) != name) {
      problems->warnings.push_back("bans[" + std::to_string(i) + "]: '" + name +
                                   "' bans exactly this name; write one entry for each name");
    }
  }
}

void NoteDerivedLimits(const Origins& origins, Config* config) {
  if (config->data_dir.empty()) return;
  Limits& limits = config->limits;
  limits.derives_retained_messages = !origins.contains("limits.max_retained_messages");
  limits.derives_retained_bytes = !origins.contains("limits.max_retained_bytes");
  limits.derives_total_queued_bytes = !origins.contains("limits.max_total_queued_bytes");
  limits.derives_connector_queued_bytes = !origins.contains("limits.max_connector_queued_bytes");
  limits.derives_total_connector_bytes = !origins.contains("limits.max_total_connector_bytes");
  limits.derives_outbox_bytes = !origins.contains("limits.max_outbox_bytes");
}

// A template with an unset variable writes them. So does --print-config, hence no error.
void WarnOfEmptyPaths(const Config& config, const Origins& origins, Problems* problems) {
  const auto check = [&](const std::string& key, const std::string& path) {
    const auto origin = origins.find(key);
    if (!path.empty() || origin == origins.end()) return false;
    problems->warnings.push_back("key '" + key + "' (" + origin->second +
                                 ") is empty, so it restricts nothing; name a file, or remove it");
    return true;
  };
  if (check("authorization.file", config.authorization_file))
    problems->emptied.insert("authorization.file");
  if (!config.authorization_file.empty()) problems->restricting.insert("authorization.file");
  check("admin.token_file", config.admin_token_file);
}

void CheckAdminFields(const Config& config, Problems* problems) {
  std::set<std::string> names;
  for (const AdminToken& token : config.admin_tokens) {
    if (!names.insert(token.name).second)
      problems->errors.push_back("admin.tokens: the name '" + token.name + "' is given twice");
  }
  const bool tls = !config.admin_tls_cert_file.empty();
  if (tls != !config.admin_tls_key_file.empty())
    problems->errors.push_back("admin.tls: cert_file and key_file go together");
  if (!tls && !config.admin_tls_client_ca_file.empty())
    problems->errors.push_back("admin.tls.client_ca_file: needs admin.tls.cert_file");
  if (config.admin_tls_client_ca_file.empty() != config.admin_client_roles.empty())
    problems->errors.push_back("admin.tls: client_ca_file and client_roles go together");
}

// It becomes a part of the dashboard's content security policy, so it has no special characters.
bool IsIssuer(const std::string& url) {
  if (url.find_first_of(" \t\r\n;,'\"*?#@") != url.npos) return false;
  if (url.starts_with("https://")) return url.size() > 8;
  if (!url.starts_with("http://")) return false;
  const std::string host = url.substr(7, url.find_first_of(":/", 7) - 7);
  return host == "localhost" || host == "127.0.0.1";
}

void CheckOidc(const Config& config, Problems* problems) {
  const auto refuse = [&](const std::string& why) {
    problems->errors.push_back("admin.oidc: " + why);
  };
  const std::string& issuer = config.oidc_issuer;
  if ((issuer + config.oidc_audience + config.oidc_client_id).empty() && config.oidc_roles.empty())
    return;
  if (issuer.empty() || config.oidc_audience.empty() || config.oidc_roles.empty())
    return refuse("issuer, audience and roles are all needed");
  if (!IsIssuer(issuer)) refuse("issuer: allowed: https://HOST[/PATH]; http only for localhost");
  for (const Authenticator& each : config.authentication) {
    if (each.type != AuthenticatorType::kJwt) continue;
    const bool same_issuer =
        each.secret_file.empty() && (each.issuer.empty() || each.issuer == issuer);
    if (each.audience == config.oidc_audience || (each.audience.empty() && same_issuer))
      refuse("authentication '" + each.name +
             "' is not kept apart from operators; give devices an audience of their own");
  }
}

void CheckAdmin(const Config& config, Problems* problems) {
  for (const AdminToken& token : config.admin_tokens) {
    if (problems->errors.empty() && !token.role_given && !token.users && token.tenant.empty())
      problems->errors.push_back("admin.tokens '" + token.name + "': key 'role' is missing");
    if (!token.tenant.empty() && token.role_given)
      problems->errors.push_back("admin.tokens '" + token.name +
                                 "': a token with a tenant has no role");
  }
  CheckAdminFields(config, problems);
  CheckOidc(config, problems);
  if (!config.admin_listen || IsLoopback(config.admin_listen->host)) return;
  if (config.admin_token_file.empty() && config.admin_tokens.empty() &&
      config.admin_client_roles.empty() && config.oidc_issuer.empty()) {
    problems->errors.push_back(
        "admin.listen: other machines reach " + FormatAddress(*config.admin_listen) +
        "; that needs admin.token_file, admin.tokens or admin.tls.client_roles, or an address on "
        "the loopback");
  } else if (config.admin_tls_cert_file.empty() && !config.admin_allow_plaintext) {
    problems->warnings.push_back(
        "admin.listen: without admin.tls.cert_file tokens cross the network in the clear");
  }
}

void CheckTenants(const Config& config, Problems* problems) {
  std::set<std::string> names;  // each with a slash, so that an inner one follows its outer one
  for (const Listener& listener : config.listeners) {
    if (!listener.tenant.empty()) names.insert(listener.tenant + "/");
  }
  if (config.tenant_list.size() > tenants::kMaxTenants)
    problems->errors.push_back("tenants.list: more than " + std::to_string(tenants::kMaxTenants));
  std::set<std::string> listed;
  for (const tenants::Spec& tenant : config.tenant_list) {
    const std::string place = "tenants.list '" + tenant.name + "': ";
    if (!listed.insert(tenant.name).second) problems->errors.push_back(place + "it is given twice");
    if (names.insert(tenant.name + "/").second && config.tenants_root.empty())
      problems->errors.push_back(place + "tenants.root is empty, so a listener has to name it");
  }
  const auto outer = std::ranges::adjacent_find(
      names, [](const auto& first, const auto& next) { return next.starts_with(first); });
  if (outer != names.end())
    problems->errors.push_back("tenants: the topics of " + *std::next(outer) + " are inside " +
                               *outer);
  for (const Authenticator& each : config.authentication) {
    if (!each.tenant_claim.empty() && each.type != AuthenticatorType::kJwt)
      problems->errors.push_back("authentication '" + each.name + "': tenant_claim needs type jwt");
    if (each.read_tenant && each.type != AuthenticatorType::kHttp)
      problems->errors.push_back("authentication '" + each.name + "': read_tenant needs type http");
  }
}

void CheckAuthorization(const Config& config, Problems* problems) {
  if (!config.initial_users_file.empty() &&
      std::ranges::none_of(config.authentication, &Authenticator::uses_builtin_users))
    problems->errors.push_back("initial_users_file: needs an authenticator of type builtin");
  const bool own_rules =
      std::none_of(config.listeners.begin(), config.listeners.end(),
                   [](const Listener& listener) { return listener.authorization_file.empty(); });
  // Built-in users bring their rules, and a database may.
  const bool all_bring_rules = std::all_of(
      config.authentication.begin(), config.authentication.end(), [](const Authenticator& each) {
        return each.uses_builtin_users() || !each.acl_query.empty() || !each.acl_url.empty() ||
               each.query.find(" acl") != std::string::npos;
      });
  if (all_bring_rules || !config.authorization_file.empty() || own_rules ||
      config.allow_without_rules)
    return;
  problems->warnings.push_back(
      "authentication is configured without access rules: clients may neither publish nor "
      "subscribe; give authorization.file, or authorization.allow_without_rules: true");
}

void ApplyOverrides(const Sources& sources, Config* config, Problems* problems, Origins* origins) {
  ReadEnvironment(sources.environment, config, problems, origins);
  for (const Assignment& assignment : sources.sets)
    Apply(assignment, "flag", config, problems, origins);
  for (const Assignment& assignment : sources.flags)
    Apply(assignment, "flag", config, problems, origins);
}

// A variable or a flag may name the file, although both override its keys.
void AddDefinitions(const Sources& sources, Config* config, Problems* problems, Origins* origins) {
  Config named = *config;
  Problems reported_later;
  Origins unread;
  ApplyOverrides(sources, &named, &reported_later, &unread);
  if (named.definitions_file.empty()) return;
  const std::string file = sources.last_good ? LastGoodFileOf(named) : named.definitions_file;
  ReadDefinitionsFile(file, named.definitions_trusted, config, problems, origins);
}

}  // namespace

void RefuseEmptyRulesFile(const Config& config, const Origins& origins, Problems* problems) {
  // With authentication, no rules mean no rights. --print-config writes both keys.
  if (!problems->emptied.contains("authorization.file") || !config.authentication.empty() ||
      origins.contains("authorization.allow_without_rules"))
    return;
  problems->errors.push_back(
      "key 'authorization.file' (" + origins.at("authorization.file") +
      ") is empty, as with an unset variable of a template, so every client could do everything; "
      "name a file, remove the key, or set allow_without_rules: true beside it");
}

Config Load(const Sources& sources, Problems* problems, Origins* origins) {
  Config config = DefaultConfig();
  Origins unread;
  if (origins == nullptr) origins = &unread;
  origins->clear();
  if (!sources.file.empty()) ReadConfigFile(sources.file, &config, problems, origins);
  AddDefinitions(sources, &config, problems, origins);
  ApplyOverrides(sources, &config, problems, origins);
  ReplaceListeners(sources.listen, &config, problems);
  if (!sources.listen.empty()) (*origins)["listeners"] = "flag";
  if (!config.tenants_file.empty()) ReadTenantsFile(&config, problems);
  NoteDerivedLimits(*origins, &config);
  TellApart(&config);
  CompleteAuthenticators(&config);
  Check(config, *origins, problems);
  return config;
}

void Check(const Config& config, const Origins& origins, Problems* problems) {
  CheckDefinitions(config, problems);
  CheckAdmin(config, problems);
  CheckAuthorization(config, problems);
  WarnOfEmptyPaths(config, origins, problems);
  if (config.user_secrets_file.empty() != config.user_secrets_dir.empty())
    problems->errors.push_back("user_secrets: file and dir go together");
  // A value that was refused is not there.
  if (problems->errors.empty()) CheckBans(config, problems);
  if (problems->errors.empty()) CheckTenants(config, problems);
  if (problems->errors.empty()) {
    CheckCluster(config, origins.contains("node.id"), problems);
    CheckListeners(config, problems);
    CheckTenancy(config, problems);
  }
}

}  // namespace skein::config
